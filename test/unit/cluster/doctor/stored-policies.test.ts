// Policies that release 0.9.0 stored, and that the store would now refuse.

import { expect, test } from '@jest/globals';
import { evaluate, parseBucketPolicy, parseIdentityPolicy } from '../../../../src/auth/policy/document.ts';
import { checkStoredPolicies } from '../../../../src/cluster/doctor/stored-policies.ts';

const denying = (more) =>
  `{"Statement": {"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": "*"${more}}}`;
const TWICE = denying(', "Condition": {}, "Condition": {}');
const MISDATED = denying(', "Condition": {"DateLessThan": {"aws:CurrentTime": "2040-02-30"}}');

test.each([TWICE, MISDATED])('such a policy of a bucket or a key still denies (%#)', (text) => {
  const question = {
    action: 's3:getobject',
    resource: 'arn:aws:s3:::logs/a',
    caller: { accountId: '111122223333', arns: [] },
    values: (key) => (key === 'aws:currenttime' ? '2030-01-01T00:00:00Z' : undefined),
  };
  expect(evaluate(parseBucketPolicy(text, { bucket: 'logs' }), question)).toBe('deny');
  expect(evaluate(parseIdentityPolicy(text.replace('"Principal": "*", ', '')), question)).toBe('deny');
});

test('doctor names each with its cause', () => {
  const buckets = Object.entries({ logs: TWICE, sound: denying('') }).map(([name, policy]) => ({
    name,
    settings: { policy },
  }));
  const sources = {
    usage: { buckets: () => [{ name: 'plain' }, ...buckets] },
    accessKeys: { list: () => [{ id: 'root' }, { id: 'scanner', policy: MISDATED }] },
    roles: { list: () => [{ account: '1', name: 'ci', policy: '', trustPolicy: TWICE }] },
  };
  expect(checkStoredPolicies(sources).map(({ detail }) => detail)).toEqual([
    expect.stringMatching(/^In bucket logs, the trust of role ci of account 1: .* "Condition" twice/),
    expect.stringMatching(/^In key scanner: .* "2040-02-30"/),
  ]);
});
