// What the scope of a key or a role reaches. test/property/auth/translations.test.ts draws further ones.

import { describe, expect, test } from '@jest/globals';
import { authorize } from '../../../../src/auth/authorize.ts';
import { compileBucketAccess } from '../../../../src/auth/bucket-access.ts';
import { policyOfGrants } from '../../../../src/auth/configured-policy.ts';
import {
  isReplicationScope,
  policyWithScope,
  replicatorPolicy,
  scopeOf,
} from '../../../../src/auth/policy/key-scope.ts';
import { policyForPrefix } from '../../../../src/auth/policy/prefix-policy.ts';
import { withSessionPolicy } from '../../../../src/auth/sessions/role-identity.ts';
import { snapshotRefusal } from '../../../../src/auth/snapshot-access.ts';
import { allow, documentOf } from '../../../support/minio-export.ts';
import {
  accessRequestOf,
  identityOfKey,
  identityOfRole,
  isAllowed,
} from '../../../support/stored-identities.ts';

const accessTo = (bucket) => allow('*', `${bucket} ${bucket}/*`);
const KMS = '["kms:Decrypt","kms:Encrypt","kms:GenerateDataKey","kms:ReEncrypt*"]';
/** As release 0.8.0 stores it. */
const storedFor = (bucket) =>
  `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":["arn:aws:s3:::${bucket}","arn:aws:s3:::${bucket}/*"]},{"Effect":"Allow","Action":${KMS},"Resource":"*"}]}`;
const STORED = storedFor('*-logs');
const OF_EARLIER_CONSOLE = JSON.stringify(documentOf({ ...accessTo('*-logs'), Action: 's3:*' }));

function requestFor(path, action = 's3:GetObject') {
  const [bucket, ...key] = path.split('/');
  return { action, bucket, key: key.join('/'), referer: 'payroll' };
}
const PATHS = ['web-logs/a', 'web-logs/audit-logs/a', 'payroll/audit-logs/a', 'payroll/audit-logs'];
const reachOf = (identity, paths = PATHS, action = undefined) =>
  paths.filter((path) => isAllowed(identity, requestFor(path, action)));
const keyFor = (...buckets) => identityOfKey({ policy: policyWithScope('', { buckets }) });

describe('a bucket pattern', () => {
  const all = JSON.stringify(documentOf([allow('*', '*')]));

  test.each([
    ['a stored key', () => identityOfKey({ policy: STORED })],
    ['a key from an earlier console', () => identityOfKey({ policy: OF_EARLIER_CONSOLE })],
    ['a session of a key', () => withSessionPolicy(identityOfKey({ policy: STORED }), all)],
    ['a session of a role', () => identityOfRole({ policy: STORED })],
    ['a key with characters that JSON escapes', () => keyFor('a"}\\', '*-logs')],
  ])('gives %s the buckets that it names, and no others', (_, identityOf) => {
    expect(reachOf(identityOf())).toEqual(['web-logs/a', 'web-logs/audit-logs/a']);
    expect(reachOf(identityOf(), ['web-logs', 'payroll'], 's3:ListBucket')).toEqual(['web-logs']);
  });

  test('is stored as release 0.8.0 reads it', () => {
    expect(policyWithScope('', { buckets: ['*-logs'] })).toBe(STORED);
    expect(scopeOf(STORED)).toEqual({ buckets: ['*-logs'], read_only: false, replication: false });
  });

  test('matches no slash with ?', () => {
    expect(reachOf(keyFor('web?logs'), ['web-logs/a', 'web/logs/a'])).toEqual(['web-logs/a']);
  });

  test('keeps a folder after the bucket', () => {
    const paths = ['web-logs/app/a', 'web-logs/a', 'web-logs/x-logs/app/a', 'payroll/x-logs/app/a'];
    expect(reachOf(keyFor('*-logs/app'), paths)).toEqual(['web-logs/app/a']);
  });

  test('limits the writing of replicas', () => {
    const policy = policyWithScope('', { buckets: ['*-logs'], replication: true });
    expect(reachOf(identityOfKey({ policy }), PATHS, 's3:ReplicateObject')).toEqual(PATHS.slice(0, 2));
  });

  test('of a replicator reaches the same buckets, and neither removes a version nor changes a bucket', () => {
    const policy = policyWithScope(replicatorPolicy(['other']), { buckets: ['*-logs'] });
    const key = identityOfKey({ policy });
    expect(reachOf(key, PATHS, 's3:ReplicateObject')).toEqual(PATHS.slice(0, 2));
    for (const action of [
      'DeleteObjectVersion',
      'PutBucketPolicy',
      'PutBucketVersioning',
      'PutLifecycleConfiguration',
    ])
      expect(reachOf(key, [...PATHS, 'web-logs'], `s3:${action}`)).toEqual([]);
    expect(isReplicationScope(policy)).toBe(true);
    expect(() => policyWithScope(policy, { replication: false })).toThrow('may grant more');
  });

  test.each([
    ['web-logs/', 'allow'],
    ['payroll/audit-logs/', 'deny'],
  ])('decides the prefix %s of a replication rule: %s', (path, verdict) => {
    const request = accessRequestOf(keyFor('*-logs'), requestFor(path));
    const scope = { prefix: `arn:aws:s3:::${path}`, values: request.values, varies: () => false };
    const identity = request.identity.map((policy) => policyForPrefix(policy, scope));
    expect(authorize({ ...request, identity })).toBe(verdict);
  });

  test('does not override what a bucket policy grants to the key', () => {
    const grant = { ...allow('GetObject', 'payroll/*'), Principal: { AWS: keyFor('*-logs').caller.arns } };
    const access = compileBucketAccess('payroll', { policy: JSON.stringify(documentOf([grant])) });
    expect(isAllowed(keyFor('*-logs'), requestFor(PATHS[2]), access)).toBe(true);
  });

  test.each([
    [['*'], true],
    [['payroll', '?'], false],
  ])('%j reads the snapshots of a deleted bucket: %s', (buckets, isReadable) => {
    const configured = [policyOfGrants(buckets.map((bucket) => ({ bucket, actions: ['s3:*'] })))];
    const request = accessRequestOf(keyFor(...buckets), requestFor('payroll/a'));
    const bucket = { ...request.bucket, deleted: 'policy-kept' };
    for (const identity of [request.identity, configured]) {
      const refusal = snapshotRefusal({ ...request, bucket, identity }, { isObjectGone: false });
      expect(refusal === undefined).toBe(isReadable);
    }
  });
});

describe('a variable in place of a bucket', () => {
  test('names a bucket if it describes the caller, but never a folder', () => {
    const policy = policyWithScope('', { buckets: ['${aws:PrincipalTag/team}'] });
    const tagged = (value) => identityOfRole({ policy }, { tags: [{ key: 'team', value }] });
    expect(reachOf(tagged('web-logs'))).toEqual(PATHS.slice(0, 2));
    expect(reachOf(tagged('payroll/audit-logs'))).toEqual([]);
  });

  test('does not let the request choose its bucket', () => {
    expect(reachOf(identityOfKey({ policy: storedFor('${aws:Referer}') }))).toEqual([]);
    expect(() => keyFor('${aws:Referer}')).toThrow('names no bucket');
  });
});

describe("a policy that was written by hand has AWS's meaning", () => {
  test.each([
    ['a key', () => identityOfKey({ policy: JSON.stringify(JSON.parse(STORED), undefined, 2) })],
    ['a role', () => identityOfRole({ policy: JSON.stringify(documentOf([accessTo('*-logs')])) })],
    ["a tenant's user", () => identityOfKey({ policy: STORED, iam: { tags: [], policies: [] } })],
    ["a tenant's role", () => identityOfRole({ policy: STORED, iam: { tags: [], policies: [] } })],
    ['a session', () => identityOfRole({ policy: storedFor('*') }, { policy: STORED })],
  ])('for %s', (_, identityOf) => {
    expect(reachOf(identityOf())).toEqual(PATHS);
  });
});
