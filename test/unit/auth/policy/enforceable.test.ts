// Policies that were written for AWS are accepted if all that the store cannot enforce can never match.

import { expect, test } from '@jest/globals';
import { evaluate, parseIdentityPolicy } from '../../../../src/auth/policy/document.ts';
import { openEnforceable } from '../../../../src/auth/policy/enforceable.ts';
import { operations } from '../../../../src/contracts/operations.ts';

const Version = '2012-10-17';
const document = (...Statement) => JSON.stringify({ Version, Statement });
const statement = (Effect) => (Action, Resource, Condition) => ({ Effect, Action, Resource, Condition });
const [allow, deny] = [statement('Allow'), statement('Deny')];
const PHOTOS = 'arn:aws:s3:::photos/*';
const READ = allow('s3:GetObject', PHOTOS);
const NO_MFA = { BoolIfExists: { 'aws:MultiFactorAuthPresent': 'false' } };
const TABLE = 'arn:aws:dynamodb:*:*:table/${aws:PrincipalOrgID}';

/** What a node decides about reading a photo. It may be of a release that knows only supported parts. */
function verdictOf(...written) {
  const policy = parseIdentityPolicy(document(...openEnforceable(document(...written)).statements));
  expect(policy.statements.filter(({ unsupported }) => unsupported)).toEqual([]);
  const caller = { accountId: '111122223333', arns: [], actsAsAccount: false };
  const values = (key) => (key === 'aws:username' ? 'sam' : undefined);
  return evaluate(policy, { action: 's3:getobject', resource: 'arn:aws:s3:::photos/cat', caller, values });
}

test.each([
  allow('ec2:StartInstances', '*', { StringEquals: { 'aws:ResourceTag/team': 'a' } }),
  deny('ec2:*', '*', NO_MFA),
  deny(['iam:CreateUser', 'iam:*MFADevice', 'kms:ScheduleKeyDeletion', 's3:CreateJob'], '*', NO_MFA),
  allow('iam:PassRole', '*', { StringEquals: { 'iam:PassedToService': 'ec2.amazonaws.com' } }),
  allow('kms:CreateGrant', '*', { Bool: { 'kms:GrantIsForAWSResource': true } }),
  deny('*', 'arn:aws:rds:*:*:db:*', NO_MFA),
  deny('*', TABLE),
  deny('s3:*', 'arn:aws:s3:*:111122223333:accesspoint/*', NO_MFA),
  deny('s3:*', 'arn:aws:kms:*:*:key/*', NO_MFA),
  deny('*', '*', { StringEquals: { 'ec2:InstanceType': 'p5.48xlarge' }, ...NO_MFA }),
  deny('*', '*', { Null: { 'ec2:Vpc': false } }),
  { ...deny(undefined, '*', NO_MFA), NotAction: ['s3:*', 'iam:*', 'sts:*', 'kms:*', 'predastore:*'] },
  { ...allow(undefined, '*', NO_MFA), NotAction: ['s3:*', 'iam:*', 'sts:*', 'kms:*'] },
])('a statement that never matches is accepted, and decides nothing: %j', (other) => {
  expect([verdictOf(READ, other), verdictOf(other)]).toEqual(['allow', 'none']);
});

test.each([
  [[allow(['s3:GetObject', 'dynamodb:GetItem'], [PHOTOS, TABLE])], 'allow'],
  [[allow('*', ['arn:aws:s3:::other/*', TABLE])], 'none'],
  [[READ, deny('*', ['arn:aws:s3:::other/*', TABLE])], 'allow'],
  [[READ, deny('*', [PHOTOS, TABLE])], 'deny'],
  [[READ, { ...deny('*'), NotResource: TABLE }], 'deny'],
  [[READ, { ...deny('*'), NotResource: [TABLE, PHOTOS] }], 'allow'],
  [[READ, deny('*', '*', { StringNotEquals: { 'ec2:Region': 'a' } })], 'deny'],
  [[allow('*', '*', { StringEqualsIfExists: { 'ec2:Region': 'a', 'aws:username': 'sam' } })], 'allow'],
  [[allow('*', '*', { StringEqualsIfExists: { 'ec2:Region': 'a', 'aws:username': 'kim' } })], 'none'],
])('the rest of a statement for several services is enforced: %j', (statements, verdict) => {
  expect(verdictOf(...statements)).toBe(verdict);
});

test.each([
  ...['*', 's3:Get*', '*:GetObject', 'S3:getobject', ['ec2:*', 'kms:Decrypt'], 'sts:TagSession'].map(
    (action) => deny(action, '*', NO_MFA),
  ),
  ...['iam:PassRole', 's3:TagResource', 'predastore:Admin'].map((action) => deny(action, '*', NO_MFA)),
  { ...deny(undefined, '*', NO_MFA), NotAction: ['iam:*', 'sts:*'] },
  { ...deny('s3:*', undefined, NO_MFA), NotResource: 'arn:aws:rds:*:*:db:*' },
  deny('s3:*', 'arn:*:s3:*:*:photos/*', NO_MFA),
  deny('s3:*', 'arn:aws:${aws:PrincipalOrgID}'),
  allow('s3:*', 'arn:aws:s3:::${aws:PrincipalOrgID}/*'),
  deny('*', '*', { StringEquals: { 's33:prefix': 'a' } }),
  deny('*', '*', { StringEquals: { 'jwt:groups': 'a' } }),
  deny('*', '*', { ArnLike: { 'ec2:SourceInstanceARN': '*' } }),
  allow('*', '*', { StringEqualsIfExists: { 'ec2:Region': 'a' }, ...NO_MFA }),
])('an unsupported part that could match is refused: %j', (other) => {
  expect(() => verdictOf(READ, other)).toThrow(/^Statement 2: It can apply to requests to this store/);
});

test('a Deny on every action that an operation of S3 declares is known to match', () => {
  const actions = Object.values(operations).flatMap(({ action = '' }) => (/^s3:/.test(action) ? action : []));
  for (const action of actions) expect(() => verdictOf(deny(action, '*', NO_MFA))).toThrow(/can apply/);
});

test.each([
  [allow('ec2:*'), 'Missing required field Resource'],
  [allow('ec2:*', []), 'Resource must be a string'],
  [{ ...allow('ec2:*', '*'), Principal: '*' }, 'Statement 1: A Principal'],
  [{ ...allow('ec2:*', '*'), Conditions: {} }, 'Unknown field Conditions'],
  [allow('ec2:*', '*', { Equal: { 'ec2:Vpc': 'a' } }), 'Unknown condition operator Equal'],
  [{ ...allow('s3:*', '*'), NotResource: PHOTOS }, 'both Resource and NotResource'],
])('a statement that AWS refuses is refused: %j', (invalid, message) => {
  expect(() => verdictOf(invalid)).toThrow(message);
});
