// The VPC endpoint of a request crosses the bus whole, or the request is not served.

import { expect, test } from '@jest/globals';
import { contextHeaders, HEADER } from '../../../../src/net/bus/rpc/envelope.ts';
import { OriginSigner } from '../../../../src/net/bus/rpc/origin-signature.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { ENDPOINT, policyOf } from '../../../support/proxy-header.ts';

const signer = new OriginSigner(Buffer.alloc(32, 1), new TestClock());
const context = { requestId: 'r' };
const text = '€'.repeat(1024);
const origin = {
  userAgent: text,
  referer: text,
  endpoint: { ...ENDPOINT, policy: policyOf({}).padEnd(20_480, '\n') },
};

test('the largest origin arrives intact, and its policy can be neither removed nor replaced', () => {
  const header = signer.sign('GetObject', context, origin);
  expect(signer.verify(header, 'GetObject', context)).toEqual(origin);
  const bare = header.slice(0, header.lastIndexOf('.'));
  for (const changed of [
    bare,
    `${bare}.`,
    `${bare}.${Buffer.from(policyOf({})).toString('base64url')}`,
    `${header}.`,
  ])
    expect(signer.verify(changed, 'GetObject', context)).toBeUndefined();
});

test.each([{}, { accountId: ENDPOINT.accountId }])(
  'earlier releases find the account of %j malformed',
  (caller) => {
    // They accept an empty header and twelve digits.
    expect(contextHeaders({ ...context, ...caller, origin }).get(HEADER.accountId)).not.toMatch(
      /^(\d{12})?$/,
    );
  },
);
