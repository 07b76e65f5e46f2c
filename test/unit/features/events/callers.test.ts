// Who did it: what a commit stores about its caller, and what events show of that.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { eventDocument, eventNameOf } from '../../../../src/features/events/event-document.ts';
import { decodeCaller, encodeCaller } from '../../../../src/contracts/event-caller.ts';
import { withCaller } from '../../../../src/objects/commit/commit-note.ts';
import { eventCallerOf } from '../../../../src/s3/service/event-caller.ts';
import { someBucket, someObject } from '../../../support/sample-records.ts';
import { ACCOUNT } from '../../../support/service-bench.ts';

const CALLER = {
  principalId: 'AWS:AROAEXAMPLE:ana@example.org',
  address: '2001:db8::7',
  requestId: '4442587FB7D0A2F9',
};

test('a stored caller still decodes, and one of a later version counts as none', () => {
  const golden = readFileSync('test/golden/events/caller-v1.txt', 'utf8');
  expect(decodeCaller(golden)).toEqual(CALLER);
  expect(encodeCaller(CALLER)).toBe(golden);
  expect([golden.replace('v=1', 'v=2'), '', undefined].map(decodeCaller)).toEqual(Array(3).fill(undefined));
});

test('no text of a caller can pass for another header', () => {
  const caller = { principalId: 'a\r\nNats-Msg-Id: 1\u2028&address=1.2.3.4', requestId: 'r' };
  expect(encodeCaller(caller)).toMatch(/^[\w%+&=.-]+$/);
  expect(decodeCaller(encodeCaller(caller))).toEqual(caller);
});

test.each([
  [{ notification: {} }, { kind: 'copied', caller: CALLER }],
  [{}, { kind: 'copied' }],
])('settings in the view: %j', (settings, note) => {
  const metadata = { viewedBucket: () => ({ record: { settings } }) };
  expect(
    withCaller({ metadata }, { bucket: someBucket('photos'), caller: CALLER }, { kind: 'copied' }),
  ).toEqual(note);
});

test.each([
  [{}, 'Anonymous', '192.0.2.1'],
  [{ accountId: ACCOUNT }, `AWS:${ACCOUNT}`, '192.0.2.1'],
  [{ accountId: ACCOUNT, sessionToken: 'token' }, 'AWS:AROAEXAMPLE:job', '192.0.2.1'],
  [{ accountId: ACCOUNT, origin: undefined, natsClient: { address: '::1' } }, `AWS:${ACCOUNT}`, '::1'],
  [{ accountId: ACCOUNT, origin: undefined }, `AWS:${ACCOUNT}`, undefined],
  [{ accountId: ACCOUNT, origin: { logSource: 'photos' } }, 's3.amazonaws.com', 's3.amazonaws.com'],
])('the caller %j is %s', async (context, principalId, address) => {
  const parts = {
    identities: { identityOf: () => undefined },
    sessions: { identityOf: () => ({ userId: 'AROAEXAMPLE:job' }) },
  };
  const call = { context: { requestId: 'r', origin: { sourceIp: '192.0.2.1' }, ...context } };
  expect(await eventCallerOf(parts, call)).toEqual({ principalId, address, requestId: 'r' });
});

test.each([
  [{ record: { ...someObject(), request: 'r' } }, [ACCOUNT, '0.0.0.0', 'r']],
  [{}, [ACCOUNT, '0.0.0.0', '']],
  [{ note: { kind: 'expired' } }, ['s3.amazonaws.com', 's3.amazonaws.com', '']],
])('a commit without a caller has valid placeholders (%#)', (commit, expected) => {
  const change = {
    bucket: someBucket('photos', { account: ACCOUNT }),
    key: 'k',
    sequence: 1,
    storedMs: 0,
    ...commit,
  };
  const [{ userIdentity, requestParameters, responseElements }] = eventDocument(
    change,
    eventNameOf(change),
    'id',
  ).Records;
  expect([
    userIdentity.principalId,
    requestParameters.sourceIPAddress,
    responseElements['x-amz-request-id'],
  ]).toEqual(expected);
});
