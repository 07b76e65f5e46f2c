// What a translation does not understand widens a Deny, narrows an Allow, and is listed. Each kind of part is
// tried in each translation.

import { describe, expect, test } from '@jest/globals';
import { evaluate, parseBucketPolicy, parseIdentityPolicy } from '../../../../src/auth/policy/document.ts';
import { ANONYMOUS } from '../../../../src/auth/policy/principal.ts';
import { anonymousPolicyOf } from '../../../../src/tools/cli/store/import/anonymous-policy.ts';
import { readExport } from '../../../../src/tools/cli/store/import/identities/minio-export.ts';
import { planIdentities } from '../../../../src/tools/cli/store/import/identities/plan-identities.ts';
import { portablePolicy } from '../../../../src/tools/cli/store/import/portable-policy.ts';
import { allow, deny, documentOf, exportOf } from '../../../support/minio-export.ts';

const [READ, NO_READ] = [allow('GetObject', 'b/*'), deny('GetObject', 'b/*')];
const VALUES = { 'predastore:issnapshot': 'false', 'aws:principaltype': 'Anonymous' };

function allows(policy, action = 's3:getobject', resource = 'b/k') {
  const values = (key) => VALUES[key];
  const request = { action, resource: `arn:aws:s3:::${resource}`, caller: ANONYMOUS, values };
  return policy !== undefined && evaluate(policy, request) === 'allow';
}

function ofIdentity(identities) {
  const { user, differences } = planIdentities(readExport(exportOf(identities)), 'root').at(-1);
  const losses = differences.filter(({ isLoss }) => isLoss).map(({ message }) => message);
  return { policy: parseIdentityPolicy(user.policy), listed: losses.join(' '), differences };
}

const ofBucket = (translate) => (statements) => {
  const text = JSON.stringify(documentOf(statements.map((one) => ({ Principal: '*', ...one }))));
  const { value, leftOut = '' } = translate(text, 'b');
  return { policy: value && parseBucketPolicy(value, { bucket: 'b' }), listed: leftOut };
};

const ofUser = (p) => ofIdentity({ policies: { p }, users: { app: { policy: 'p' } } });
const ofServiceAccount = (statements) =>
  ofIdentity({ serviceAccounts: { job: { parent: 'root', statements } } });
const OF_MINIO = [
  ['a user', ofUser],
  ['a service account', ofServiceAccount],
  ['a bucket of MinIO', ofBucket(anonymousPolicyOf)],
];

const UNKNOWN_PARTS = [
  { Resource: ['arn:minio:kms:::b/*'] },
  { Resource: ['arn:aws-cn:s3:::b/*'] },
  { Resource: ['*b/*'] },
  { Resource: ['arn:aws:s3:::'] },
  { Resource: ['arn:aws:s3:::b/${jwt:shoe_size}'] },
  { Resource: [] },
  { Resource: undefined, NotResource: ['arn:aws:s3tables:::b/*'] },
  { Resource: undefined, NotResource: ['arn:aws:s3:::b/${new:variable}'] },
  { Action: ['s3:ReadObject'] },
  { Action: ['s3express:CreateSession'] },
  { Action: undefined },
  { Action: undefined, NotAction: ['s3:ReadObject'] },
  { Condition: { StringEquals: { 's3:new-key': ['a'] } } },
  { Condition: { StringNotEquals: { 'jwt:shoe_size': ['a'] } } },
  { Condition: { StringSounds: { 'aws:Referer': ['a'] } } },
  { Condition: { StringNotLike: { 'aws:Referer': ['${new:variable}'] } } },
  { Unless: 'x' },
  { Principal: { Group: 'staff' } },
  { NotPrincipal: { AWS: ['ann'] } },
];

describe.each([...OF_MINIO, ['a bucket of another store', ofBucket(portablePolicy)]])(
  'the policy of %s',
  (_, translate) => {
    test.each(UNKNOWN_PARTS)('denies with %j, and grants nothing with it', (part) => {
      const [denying, granting] = [
        translate([READ, { ...NO_READ, ...part }]),
        translate([{ ...READ, ...part }]),
      ];
      expect([allows(denying.policy), allows(granting.policy)]).toEqual([false, false]);
      expect(denying.listed).toContain('applies more widely');
      expect(granting.listed).toMatch(/grants less or nothing|were left out/);
    });

    test.each(['admin:*', 'kms:*', 'sts:AssumeRole', 's3tables:*'])('denies no S3 action for %s', (other) => {
      const denying = (...Action) => translate([READ, { ...NO_READ, Action }]).policy;
      const policies = [denying(other), denying(other, 's3:PutObject'), denying(other, 's3:GetObject')];
      expect(policies.map((policy) => allows(policy))).toEqual([true, true, false]);
    });

    test('keeps the known entries beside an unknown one', () => {
      const Action = [...READ.Action, 's3:ReadObject'];
      const { policy, listed } = translate([{ ...READ, Action, Resource: [...READ.Resource, 'other'] }]);
      expect([allows(policy), allows(policy, 's3:putobject')]).toEqual([true, false]);
      expect(listed).toMatch(/action "s3:ReadObject".*resource "other"/);
    });
  },
);

describe.each(OF_MINIO)('the policy of %s', (_, translate) => {
  test.each(['*', '**'])('reads the resource %s as every resource, and lists nothing', (all) => {
    const results = [
      [{ ...READ, Resource: [all] }],
      [READ, { ...NO_READ, Resource: [all] }],
      [{ ...READ, Resource: undefined, NotResource: [all] }],
    ].map(translate);
    expect(results.map(({ policy }) => allows(policy))).toEqual([true, false, false]);
    expect(results.map(({ listed }) => listed)).toEqual(['', '', '']);
  });

  test('lists an Allow of s3:HeadBucket, unless the bucket may be listed', () => {
    expect(translate([allow('HeadBucket', 'b')]).listed).toContain('s3:HeadBucket');
    expect(translate([allow('HeadBucket', 'b'), allow('ListBucket', 'b*')]).listed).toBe('');
  });

  test('obeys a Deny of s3:DeleteBucketCors', () => {
    const { policy } = translate([allow('PutBucketCors', 'b'), deny('DeleteBucketCors', 'b')]);
    expect(allows(policy, 's3:putbucketcors', 'b')).toBe(false);
  });

  test('denies the bucket whose name an unknown variable may begin', () => {
    const { policy } = translate([allow('ListBucket', 'b'), deny('ListBucket', '${aws:Referer}b')]);
    expect(allows(policy, 's3:listbucket', 'b')).toBe(false);
  });
});

test("a service account deletes versions only where its own policy allows that, as in MinIO's last release", () => {
  const { policy, differences } = ofServiceAccount([
    allow('DeleteObject', 'b/*'),
    allow('DeleteObjectVersion', 'b/k'),
  ]);
  expect(['b/k', 'b/other'].map((key) => allows(policy, 's3:deleteobjectversion', key))).toEqual([
    true,
    false,
  ]);
  expect(differences.map(({ message }) => message)).toEqual([
    expect.stringContaining('s3:DeleteObjectVersion'),
  ]);
  expect(ofServiceAccount([allow('DeleteObject DeleteObjectVersion', 'b/*')]).differences).toEqual([]);
  expect(allows(ofUser([allow('DeleteObject', 'b/*')]).policy, 's3:deleteobjectversion')).toBe(true);
});

test('an archive without the expiries of its service accounts is refused', () => {
  const serviceAccounts = { job: { parent: 'root', expiration: undefined } };
  expect(() => ofIdentity({ serviceAccounts })).toThrow('without their expiry');
});
