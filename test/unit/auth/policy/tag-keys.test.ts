// The condition keys for policies from Ceph never widen what another policy grants.

import { expect, test } from '@jest/globals';
import { evaluate, parseBucketPolicy, parseIdentityPolicy } from '../../../../src/auth/policy/document.ts';
import { requestValuesOf } from '../../../../src/s3/service/access/request-values.ts';

const ALL = { Effect: 'Allow', Action: 's3:*', Resource: '*' };
const TAGGED = { settings: { tags: [{ Key: 'Team', Value: 'red' }] } };
const document = (...Statement) => JSON.stringify({ Version: '2012-10-17', Statement });
const onTag = (key, more = {}) => ({
  ...ALL,
  Condition: { StringEquals: { [`${key}/team`]: 'red' } },
  ...more,
});

function listing(bucket, ...statements) {
  const values = requestValuesOf({ context: {}, operation: 'ListObjects', request: {}, bucket });
  const question = { action: 's3:listbucket', resource: 'arn:aws:s3:::photos', caller: { arns: [] }, values };
  return evaluate(parseIdentityPolicy(document(...statements)), question);
}

test.each([
  ['predastore:ResourceTag', 'allow'],
  ['s3:ResourceTag', 'none'],
  ['s3:BucketTag', 'none'],
  ['aws:ResourceTag', 'none'],
])('a stored Allow on %s gives the verdict %s', (key, verdict) => {
  expect(listing(TAGGED, onTag(key))).toBe(verdict);
});

test('a Deny on a tag survives the deletion of the bucket', () => {
  const statements = [ALL, onTag('predastore:ResourceTag', { Effect: 'Deny' })];
  expect(listing({}, ...statements)).toBe('allow');
  expect(listing({ deleted: 'policy-kept' }, ...statements)).toBe('deny');
});

test('a bucket policy cannot use the key, because earlier releases could not read it', () => {
  const text = document(onTag('predastore:ResourceTag', { Principal: '*' }));
  expect(() => parseBucketPolicy(text, { bucket: 'photos' })).toThrow('invalid condition key');
});
