// A parameter in a header of a NATS request is refused, for every operation. Other headers pass.

import { expect, test } from '@jest/globals';
import { operations } from '../../../../src/contracts/operations.ts';
import { refuseIgnoredHeaders } from '../../../../src/net/bus/rpc/ignored-headers.ts';

const OF_ANY_MESSAGE = /^(content-(type|length|encoding|language)|cache-control|expires)$/;

function refusalOf(operation, header, parameters = {}) {
  try {
    refuseIgnoredHeaders(new Map([[header, '*']]), operation, parameters);
    return undefined;
  } catch (error) {
    return `${error.code}: ${error.message}`;
  }
}

test('every header that S3 binds to a member is refused, unless the request has that member', () => {
  const bound = Object.values(operations).flatMap((operation) =>
    Object.entries(operation.request.parts.members).flatMap(([member, { place }]) => {
      const header = place.header ?? (place.headers && `${place.headers}colour`);
      return header === undefined || OF_ANY_MESSAGE.test(header) ? [] : [{ operation, member, header }];
    }),
  );
  expect(bound.length).toBeGreaterThan(300);
  for (const { operation, member, header } of bound) {
    expect(refusalOf(operation, header)).toBe(
      `ValidationError: Over NATS, the header ${header} has no effect. Send it as the member ${member} of the request.`,
    );
    expect(refusalOf(operation, header, { [member]: '*' })).toBeUndefined();
  }
});

test('a condition is refused under the name of its member, and by an operation that lacks it', () => {
  expect(refusalOf(operations.PutObject, 'ifnonematch')).toContain('the member IfNoneMatch');
  expect(refusalOf(operations.PutObject, 'if-unmodified-since')).toContain('PutObject has no such condition');
});

test('the headers of tracers, signers and libraries pass in every operation', () => {
  const harmless = `traceparent tracestate baggage b3 x-b3-traceid x-amzn-trace-id nats-msg-id nats-request-info
    authorization host x-amz-date x-amz-content-sha256 x-amz-security-token x-amz-request-id x-amz-user-agent
    amz-sdk-request user-agent accept date content-type content-length content-encoding key bucket x-region`;
  for (const operation of Object.values(operations))
    expect(harmless.split(/\s+/).filter((header) => refusalOf(operation, header))).toEqual([]);
});
