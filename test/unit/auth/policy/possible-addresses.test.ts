// Conditions on the address of a NATS login that does not name it, but whose key has known addresses.

import { expect, test } from '@jest/globals';
import { evaluate, parseIdentityPolicy } from '../../../../src/auth/policy/document.ts';
import { POSSIBLE_ADDRESSES, UNKNOWN_VALUE } from '../../../../src/auth/policy/pattern.ts';
import { accountCaller } from '../../../../src/auth/policy/principal.ts';

const [INSIDE, OUTSIDE] = ['192.0.2.1', '198.51.100.1'];

test.each([
  ['Deny', 'IpAddress', [OUTSIDE], 'none'],
  ['Deny', 'IpAddress', [OUTSIDE, INSIDE], 'deny'],
  ['Deny', 'IpAddress', [], 'deny'],
  ['Allow', 'NotIpAddress', [OUTSIDE], 'allow'],
  ['Allow', 'NotIpAddress', [OUTSIDE, INSIDE], 'none'],
  ['Allow', 'NotIpAddress', [], 'none'],
  ['Allow', 'IpAddress', [INSIDE], 'none'],
])('%s with %s gives a key at %j the verdict %s', (Effect, operator, possible, verdict) => {
  const Condition = { [operator]: { 'aws:SourceIp': '192.0.2.0/24' } };
  const Statement = [{ Effect, Action: 's3:GetObject', Resource: '*', Condition }];
  const policy = parseIdentityPolicy(JSON.stringify({ Version: '2012-10-17', Statement }));
  const known = new Map([
    ['aws:sourceip', UNKNOWN_VALUE],
    [POSSIBLE_ADDRESSES, possible],
  ]);
  const request = { action: 's3:getobject', resource: 'arn:aws:s3:::photos/k' };
  const caller = accountCaller('111111111111');
  expect(evaluate(policy, { ...request, caller, values: (key) => known.get(key) })).toBe(verdict);
});
