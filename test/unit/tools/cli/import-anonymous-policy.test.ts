// The translation of MinIO's bucket policies. test/cluster/s3/minio-comparison.test.ts compares it with MinIO.

import { expect, test } from '@jest/globals';
import { evaluate, parseBucketPolicy } from '../../../../src/auth/policy/document.ts';
import { ANONYMOUS } from '../../../../src/auth/policy/principal.ts';
import { anonymousPolicyOf } from '../../../../src/tools/cli/store/import/anonymous-policy.ts';
import { allow, deny, documentOf } from '../../../support/minio-export.ts';

const READ = allow('GetObject', 'b/*');
const ALL = allow('*', 'b b/*');
const textOf = (statements) =>
  JSON.stringify(documentOf(statements.map((one) => ({ Principal: { AWS: ['*'] }, ...one }))));
const translated = (statements) => anonymousPolicyOf(textOf(statements), 'b');
const referer = (operator, value) => ({ [operator]: { 'aws:Referer': [value] } });

function verdictOf(statements, action, given = {}) {
  const { value } = translated(statements);
  if (value === undefined) return 'none';
  const resource = `arn:aws:s3:::${action.includes('Bucket') ? 'b' : 'b/k'}`;
  const values = (key) => ({ 'aws:principaltype': 'Anonymous', ...given })[key];
  const request = { action: `s3:${action.toLowerCase()}`, resource, caller: ANONYMOUS, values };
  return evaluate(parseBucketPolicy(value, { bucket: 'b' }), request);
}

test.each([
  ['GetObject', 'none', [allow('GetObject', 'b/*', referer('ForAllValues:StringLike', 'https://*'))]],
  ['GetObject', 'deny', [READ, deny('GetObject', 'b/*', referer('StringEquals', ''))]],
  ['DeleteObject', 'none', [allow('DeleteObject', 'b/*', referer('StringNotEquals', ''))]],
  ['GetObjectAcl', 'none', [allow('Get*', 'b/*')]],
  ['ListBucket', 'none', [allow('*', 'b/*')]],
  ['ListBucket', 'deny', [ALL, deny('ListBucket', '*b')]],
  ['PutObjectRetention', 'none', [ALL]],
  ['PutBucketWebsite', 'none', [ALL]],
  ['GetObjectVersion', 'none', [READ]],
  ['GetObjectVersion', 'deny', [deny('GetObject', 'b/*')]],
  ['GetObjectVersion', 'none', [{ ...READ, Action: undefined, NotAction: 's3:GetObject' }]],
  ['DeleteObjectVersion', 'none', [allow('DeleteObjectVersion', 'b/*')]],
  ['GetObject', 'deny', [READ, { ...deny('GetObject', 'b/*'), Principal: { AWS: ['ann', '?'] } }]],
  ['GetObject', 'allow', [READ, deny('*', 'b*', { StringEquals: { 's3:prefix': ['a'] } })]],
])('decides %s as %s (case %#)', (action, verdict, statements) => {
  expect(verdictOf(statements, action)).toBe(verdict);
});

test('neither refuses a signed request, nor lets it do more than an anonymous one', () => {
  const signed = { 'aws:principaltype': 'User', 's3:authtype': 'REST-HEADER' };
  const ifSigned = { ...READ, Condition: { StringEquals: { 's3:authType': ['REST-HEADER'] } } };
  for (const statements of [[READ, deny('GetObject', 'b/k')], [ifSigned]])
    expect(verdictOf(statements, 'GetObject', signed)).toBe('none');
});

test('keeps the text of a policy that means the same', () => {
  const statements = [{ Sid: 'site', ...READ }, allow('ListBucket', 'b')];
  expect(translated(statements)).toEqual({ value: textOf(statements) });
});

test.each([
  ['named users', [{ ...READ, Principal: { AWS: ['ann'] } }]],
  ['ExistingObjectTag', [{ ...READ, Condition: { StringEquals: { 's3:ExistingObjectTag/a': ['b'] } } }]],
  ['behind a proxy', [allow('GetObject', 'b/*', { IpAddress: { 'aws:SourceIp': ['10.0.0.0/8'] } })]],
  ['September 2023', [allow('GetObjectVersion', 'b/*')]],
  ['refuses HeadBucket', [ALL, deny('ListBucket', 'b')]],
  ['one byte', [allow('GetObject', 'b/?')]],
  ['too large', Array.from({ length: 40 }, (_, at) => allow('*', 'b*', referer('StringEquals', `${at}`)))],
])('lists what it cannot keep: %s', (words, statements) => {
  expect(translated(statements).leftOut).toContain(words);
});

test('refuses a statement that is malformed', () => {
  expect(() => translated([{ ...READ, Effect: 'Maybe' }])).toThrow('unknown form');
});
