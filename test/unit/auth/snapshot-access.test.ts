// Which policies allow the snapshot actions that cannot be undone, and reads that depend on tags.

import { describe, expect, test } from '@jest/globals';
import { compileBucketAccess } from '../../../src/auth/bucket-access.ts';
import { parseIdentityPolicy } from '../../../src/auth/policy/document.ts';
import { dependsOnObject, snapshotRefusal } from '../../../src/auth/snapshot-access.ts';

const ACCOUNT = '123456789012';
const ARN = 'arn:aws:s3:::photos';
const ALL = { Effect: 'Allow', Action: 's3:*' };
const NAMED = { Effect: 'Allow', Action: 's3:Snapshot*' };
const NO_DELETE = { Effect: 'Deny', Action: 's3:Delete*' };

const textOf = (statements, more = {}) =>
  JSON.stringify({ Statement: statements.map((one) => ({ Resource: [ARN, `${ARN}/*`], ...more, ...one })) });

function isAllowed(action, { key, session, bucket }) {
  const policy = bucket && textOf(bucket, { Principal: '*' });
  const limit = session ? [{ ...parseIdentityPolicy(textOf(session)), boundary: 'session' }] : [];
  const refusal = snapshotRefusal({
    action,
    caller: { accountId: ACCOUNT, arns: [`arn:aws:iam::${ACCOUNT}:user/app`], actsAsAccount: false },
    identity: key && [parseIdentityPolicy(textOf(key)), ...limit],
    bucket: { name: 'photos', account: ACCOUNT, public: false },
    access: compileBucketAccess('photos', { policy }),
    values: () => undefined,
  });
  return refusal === undefined;
}

describe.each(['s3:SnapshotDelete', 's3:SnapshotLock'])('%s', (action) => {
  test.each([
    ['s3:*', { key: [ALL] }],
    ['s3:* with a Deny in another bucket', { key: [ALL, { ...NO_DELETE, Resource: `${ARN}2/*` }] }],
    ['its name, although deletions are denied', { key: [NAMED, NO_DELETE] }],
    ['its name in the bucket policy', { bucket: [NAMED, NO_DELETE] }],
    ['a session policy that has only its name', { key: [ALL], session: [NAMED] }],
  ])('is allowed by %s', (_name, policies) => {
    expect(isAllowed(action, policies)).toBe(true);
  });

  test.each([
    ['the key is denied deletions', { key: [ALL, NO_DELETE] }],
    ['the bucket denies them', { key: [ALL], bucket: [NO_DELETE] }],
    ['the bucket denies them to a key without a policy', { bucket: [NO_DELETE] }],
    ['those of versions are denied', { key: [ALL, { ...NO_DELETE, Action: 's3:DeleteObjectVersion' }] }],
    ['those under one prefix are denied', { key: [ALL, { ...NO_DELETE, Resource: `${ARN}/audit/*` }] }],
    ['the grant excludes them', { key: [{ Effect: 'Allow', NotAction: 's3:Delete*' }] }],
    ['only the session policy names the action', { key: [ALL, NO_DELETE], session: [NAMED] }],
  ])('is refused if %s', (_name, policies) => {
    expect(isAllowed(action, policies)).toBe(false);
  });
});

test.each([
  ['a condition', { Condition: { StringEquals: { 'aws:username': '${s3:ExistingObjectTag/banned}' } } }],
  ['a resource', { Resource: `${ARN}/\${s3:ExistingObjectTag/closed}` }],
])('a Deny with a tag as a variable in %s needs the object, and holds once that is gone', (_where, more) => {
  const Statement = [ALL, { Effect: 'Deny', Action: 's3:GetObject', ...more }].map((one) => ({
    Resource: '*',
    ...one,
  }));
  const request = {
    ...{ action: 's3:GetObject', key: 'cat', object: {}, values: () => undefined },
    caller: { accountId: ACCOUNT, arns: [`arn:aws:iam::${ACCOUNT}:user/app`], actsAsAccount: false },
    identity: [parseIdentityPolicy(JSON.stringify({ Version: '2012-10-17', Statement }))],
    bucket: { name: 'photos', account: ACCOUNT, public: false },
    access: compileBucketAccess('photos', {}),
  };
  expect(dependsOnObject(request)).toBe(true);
  expect(snapshotRefusal(request, { isObjectGone: false })).toBeUndefined();
  expect(snapshotRefusal(request, { isObjectGone: true })).toBeDefined();
});
