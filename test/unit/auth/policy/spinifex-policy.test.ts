// Spinifex's policies get the verdicts that the Go Predastore gave them (spinifex-verdicts.json).

import { readFileSync } from 'node:fs';
import { describe, expect, test } from '@jest/globals';
import { authorize, endpointVerdict } from '../../../../src/auth/authorize.ts';
import { compileBucketAccess } from '../../../../src/auth/bucket-access.ts';
import { endpointPolicyOf } from '../../../../src/auth/policy/endpoint-policy.ts';
import { ANONYMOUS } from '../../../../src/auth/policy/principal.ts';
import { policyForPrefix } from '../../../../src/auth/policy/prefix-policy.ts';
import { parseSpinifexPolicy } from '../../../../src/auth/policy/spinifex-policy.ts';
import { requestValuesOf } from '../../../../src/s3/service/access/request-values.ts';

const { identities, endpoints } = JSON.parse(readFileSync('test/support/spinifex-verdicts.json', 'utf8'));
const { 'a repeated Condition': repeated, ...readable } = identities;

const accountId = '111111111111';
const callerOf = (...arns) => ({ accountId, arns, actsAsAccount: false, ofSpinifex: true });
const CALLERS = {
  user: { caller: callerOf('user'), userName: 'ann', userId: 'AIDA' },
  role: { caller: callerOf('session', 'role'), userId: 'AROA:job' },
  anonymous: undefined,
};
const REQUESTS = {
  get: ['s3:GetObject', { Key: 'home/ann/a' }],
  getOther: ['s3:GetObject', { Key: 'b' }],
  list: ['s3:ListBucket', {}],
  listHome: ['s3:ListBucket', { Prefix: 'home/ann/' }],
  listSecret: ['s3:ListBucket', { Prefix: 'secret/' }],
  versions: ['s3:ListBucketVersions', { Prefix: 'home/ann/' }],
  buckets: ['s3:ListAllMyBuckets', {}],
};

function questionOf(identity, action, request) {
  const bucket = action === 's3:ListAllMyBuckets' ? undefined : { name: 'data', account: accountId };
  const nowMs = Date.UTC(2027, 0, 1, 0, 0, 0, 500);
  const sources = { context: { origin: { secure: true } }, request, identity, bucket, region: 'here', nowMs };
  const [caller, values] = [identity?.caller ?? ANONYMOUS, requestValuesOf(sources)];
  return { action, caller, bucket, access: compileBucketAccess('data', {}), key: request.Key, values };
}

/** For each caller, the names of the requests that are allowed. */
function verdicts(callers, verdictOf) {
  const allowedTo = (caller) =>
    Object.keys(REQUESTS).filter(
      (name) => verdictOf(questionOf(CALLERS[caller], ...REQUESTS[name])) === 'allow',
    );
  return Object.fromEntries(Object.keys(callers).map((caller) => [caller, allowedTo(caller).join(' ')]));
}

test.each(Object.entries(readable))('%s', (_, { policy, accepted: _accepted, ...inGo }) => {
  const identity = [parseSpinifexPolicy(policy)];
  expect(verdicts(inGo, (question) => authorize({ ...question, identity }))).toEqual(inGo);
});

test.each(Object.entries(endpoints))('%s', (_, { policy, accepted: _accepted, ...inGo }) => {
  const verdictOf = (question) =>
    endpointVerdict({ ...question, endpoint: { ...question, policy: endpointPolicyOf(policy) } });
  expect(verdicts(inGo, verdictOf)).toEqual(inGo);
});

test('a policy whose repeated elements Go would merge is refused', () => {
  expect(() => parseSpinifexPolicy(repeated.policy)).toThrow('repeats');
});

test('an empty list of principals voids an Allow, and the conditions of a Deny', () => {
  const all = { Effect: 'Allow', Action: '*', Resource: '*' };
  const never = { ...all, Effect: 'Deny', Condition: { Bool: { 'aws:SecureTransport': false } } };
  const verdictOf = (...Statement) => {
    const identity = [parseSpinifexPolicy(JSON.stringify({ Version: '2012-10-17', Statement }))];
    return authorize({ ...questionOf(CALLERS.user, ...REQUESTS.get), identity });
  };
  expect(verdictOf(all, never)).toBe('allow');
  expect(verdictOf({ ...all, Principal: [] })).toBe('deny');
  expect(verdictOf(all, { ...never, Principal: [] })).toBe('deny');
});

test('a Deny of a prefix also covers its versions, although it does not in the Go version', () => {
  const identity = [parseSpinifexPolicy(identities['a Deny of the empty prefix'].policy)];
  const question = questionOf(CALLERS.user, 's3:ListBucketVersions', { Prefix: 'secret/' });
  expect(authorize({ ...question, identity })).toBe('deny');
});

describe('`?`, which is a byte in the Go version and a character at AWS,', () => {
  const ALL = { Effect: 'Allow', Action: '*', Resource: '*' };
  const ARN = 'arn:aws:s3:::data/';
  const policyOf = (...Statement) =>
    parseSpinifexPolicy(JSON.stringify({ Version: '2012-10-17', Statement }));
  const like = (operator) => (text) => ({ Resource: '*', Condition: { [operator]: { 's3:prefix': text } } });

  /** The pattern, a text, and whether it matches by both readings, by one or by none. */
  const CASES = [
    ['é?/*', 'éa/', 'both'],
    ['${aws:username}?/*', 'anna/', 'both'],
    ['?/*', 'é/', 'one'],
    ['??/*', 'é/', 'one'],
    ['?/*', '😀/', 'one'],
    ['?a/*', 'éb/', 'none'],
    ['${?}${?}/*', 'é/', 'none'],
  ];

  describe.each([
    ['Resource', (text) => ({ Resource: ARN + text }), 'both', 'none'],
    ['NotResource', (text) => ({ NotResource: ARN + text }), 'none', 'both'],
    ['StringLike', like('StringLike'), 'both', 'none'],
    ['StringNotLike', like('StringNotLike'), 'none', 'both'],
  ])('in %s', (element, partOf, allowedWith, notDeniedWith) => {
    const isResource = element.endsWith('Resource');
    function isAllowed(policy, text) {
      const request = isResource ? ['s3:GetObject', { Key: text }] : ['s3:ListBucket', { Prefix: text }];
      return authorize({ ...questionOf(CALLERS.user, ...request), identity: [policy] }) === 'allow';
    }

    test.each(CASES)('allows only what both readings allow: %s and %s', (pattern, text, matching) => {
      const allow = policyOf({ Effect: 'Allow', Action: '*', ...partOf(pattern) });
      const deny = policyOf(ALL, { Effect: 'Deny', Action: '*', ...partOf(pattern) });
      expect(isAllowed(allow, text)).toBe(matching === allowedWith);
      expect(isAllowed(deny, text)).toBe(matching === notDeniedWith);
    });
  });

  test.each(CASES)('is as strict for all keys of a prefix: %s and %s', (pattern, text, matching) => {
    const { values } = questionOf(CALLERS.user, ...REQUESTS.get);
    const counts = (Effect) =>
      policyForPrefix(policyOf({ Effect, Action: '*', Resource: ARN + pattern }), {
        prefix: ARN + text,
        values,
        varies: () => false,
      }).statements.length > 0;
    expect([counts('Allow'), counts('Deny')]).toEqual([matching === 'both', matching !== 'none']);
  });
});
