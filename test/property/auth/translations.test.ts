// Access is never wider than the operator wrote it: no translation into a policy allows a request that its
// source denies. TRANSLATIONS=5000 sets the number of sources for each translation.

import { expect, test } from '@jest/globals';
import { compileBucketAccess } from '../../../src/auth/bucket-access.ts';
import { parseBucketPolicy, PolicyProblem } from '../../../src/auth/policy/document.ts';
import { sumOf } from '../../../src/auth/policy/inline-sum.ts';
import { policyAfter } from '../../../src/cluster/access-key-changes.ts';
import { USER_POLICY_NAME } from '../../../src/contracts/iam.ts';
import { isS3Error } from '../../../src/contracts/s3-errors.ts';
import { userPolicyOf } from '../../../src/features/accounts/user-policy.ts';
import { anonymousPolicyOf } from '../../../src/tools/cli/store/import/anonymous-policy.ts';
import { readExport } from '../../../src/tools/cli/store/import/identities/minio-export.ts';
import { planIdentities } from '../../../src/tools/cli/store/import/identities/plan-identities.ts';
import { ArchiveProblem } from '../../../src/tools/cli/store/import/identities/zip-archive.ts';
import { onlyDenials, portablePolicy } from '../../../src/tools/cli/store/import/portable-policy.ts';
import fc from '../../support/fast-check.ts';
import { documentOf, exportOf } from '../../support/minio-export.ts';
import { isLike, sourceAllows, sourceDenies, sourceStatements } from '../../support/source-policies.ts';
import { identityOfKey, identityOfRole, isAllowed } from '../../support/stored-identities.ts';

const SOURCES = Number(process.env['TRANSLATIONS'] ?? 300);
const REQUESTS_PER_SOURCE = 20;

const BUCKET = 'web-logs';
const BUCKETS = [BUCKET, 'payroll', 'web', 'web-logs-old'];
/** Some continue the name of one bucket so that it looks like that of another. */
const KEYS = ['a', 'public/a', 'home/ann/a', 'audit-logs/a', 'audit-logs', 'logs/a', 'x-logs/public/a'];
const READS = ['s3:GetObject', 's3:GetObjectVersion', 's3:ListBucket'];
const WRITES = ['s3:PutObject', 's3:DeleteObject', 's3:DeleteObjectVersion'];
const SETTINGS = ['s3:PutBucketPolicy', 's3:PutBucketWebsite', 's3:DeleteBucket', 's3:PutObjectAcl'];

const requestsIn = (buckets) =>
  fc.array(
    fc
      .record({
        action: fc.constantFrom(...READS, ...WRITES, ...READS, ...WRITES, ...SETTINGS),
        bucket: fc.constantFrom(...buckets),
        key: fc.constantFrom(...KEYS),
        address: fc.constantFrom('10.0.0.1', '192.0.2.1'),
        referer: fc.constantFrom(undefined, 'payroll', 'other'),
        isSecure: fc.boolean(),
        prefix: fc.constantFrom(undefined, 'public/', 'public/a', 'home/'),
      })
      .map((request) => (request.action === 's3:ListBucket' ? request : { ...request, prefix: undefined })),
    { minLength: 1, maxLength: 2 * REQUESTS_PER_SOURCE, size: 'max' },
  );

const isOfObject = ({ action }) => action.includes('Object');
const pathOf = (request) => request.bucket + (isOfObject(request) ? `/${request.key}` : '');

/**
 * `translate` returns a function that decides a request here. `keptMin` is the share of the requests that the
 * source allows which must be allowed here too, so that a translation cannot pass by refusing everything.
 */
function expectNoWider({ sources, buckets = BUCKETS, translate, allows, keptMin }) {
  const counts = { here: 0, source: 0, denied: 0 };
  const property = fc.property(sources, requestsIn(buckets), (source, requests) => {
    const isAllowedHere = translate(source);
    for (const request of requests) {
      const [here, atSource] = [isAllowedHere(request), allows(source, request)];
      if (here && !atSource) throw new Error(`The source denies ${JSON.stringify(request)}`);
      counts.here += Number(here);
      counts[atSource ? 'source' : 'denied'] += 1;
    }
  });
  fc.assert(property, { numRuns: SOURCES });
  expect(Math.min(counts.here, counts.denied)).toBeGreaterThan(SOURCES);
  expect(counts.here / counts.source).toBeGreaterThanOrEqual(keptMin);
}

/** Undefined if the product refuses the input with a message. */
function unlessRefused(run) {
  try {
    return run();
  } catch (error) {
    if (isS3Error(error) || error instanceof ArchiveProblem || error instanceof PolicyProblem)
      return undefined;
    throw error;
  }
}

const scopes = fc.record({
  buckets: fc.array(
    fc.constantFrom(
      ...[...BUCKETS, '*', 'web-*', '*-logs', '*logs*', 'web?logs', '???', 'p*s', '*-logs/public'],
      ...['web-logs/public', 'a"b', 'a}b', 'web/*', '${aws:referer}'],
    ),
    { maxLength: 3 },
  ),
  read_only: fc.boolean(),
});

/** A text with a slash names a folder, or an object, of the buckets before the slash. */
function scopeAllows({ buckets, read_only: readOnly }, request) {
  const names = (text) => {
    const [bucket, folder] = text.split('/');
    if (!isLike(bucket, request.bucket)) return false;
    if (folder === undefined) return true;
    return isOfObject(request) && [folder, `${folder}/*`].some((one) => isLike(one, request.key));
  };
  return (buckets.length === 0 || buckets.some(names)) && (!readOnly || READS.includes(request.action));
}

const SESSION_POLICY = JSON.stringify(documentOf([{ Effect: 'Allow', Action: '*', Resource: '*' }]));

test.each([
  ['a key', (policy) => identityOfKey({ policy })],
  ['a role', (policy) => identityOfRole({ policy })],
  ['a role with a session policy', (policy) => identityOfRole({ policy }, { policy: SESSION_POLICY })],
])('--bucket and --read-only give %s no more than they name', (_, identityOf) => {
  expectNoWider({
    // `key limit` and `role set` change one half of a scope, and keep the other.
    sources: fc.tuple(scopes, fc.constantFrom([], ['buckets'], ['read_only']), scopes),
    translate([first, changed, second]) {
      const change = Object.fromEntries(changed.map((name) => [name, second[name]]));
      const policy = unlessRefused(() => policyAfter(change, policyAfter(first, '')));
      const identity = policy && identityOf(policy);
      return (request) => policy !== undefined && isAllowed(identity, request);
    },
    allows: ([first, changed, second], request) =>
      scopeAllows({ ...first, ...Object.fromEntries(changed.map((name) => [name, second[name]])) }, request),
    keptMin: 0.75,
  });
});

test('a user of `user add` gets the objects of its buckets, and no settings', () => {
  expectNoWider({
    sources: fc.record({ buckets: fc.subarray(BUCKETS, { minLength: 1 }), read_only: fc.boolean() }),
    translate(scope) {
      const policies = [{ name: USER_POLICY_NAME, document: userPolicyOf(scope) }];
      const identity = identityOfKey({ policy: sumOf(policies), iam: { tags: [], policies } });
      return (request) => isAllowed(identity, request);
    },
    allows: ({ buckets, read_only: readOnly }, { bucket, action }) =>
      buckets.includes(bucket) && (READS.includes(action) || (!readOnly && WRITES.includes(action))),
    keptMin: 1,
  });
});

/** The action with which MinIO decides a request. It has neither websites nor ACLs. */
const MINIO_ACTIONS = {
  's3:GetObjectVersion': 's3:GetObject',
  's3:DeleteObjectVersion': 's3:DeleteObject',
  's3:PutBucketWebsite': undefined,
  's3:PutObjectAcl': undefined,
};

function minioAllows(statements, request) {
  const action = request.action in MINIO_ACTIONS ? MINIO_ACTIONS[request.action] : request.action;
  const asked = { ...request, isMinio: true };
  if (request.action === 's3:DeleteObjectVersion' && sourceDenies(statements, asked)) return false;
  return action !== undefined && sourceAllows(statements, { ...asked, action });
}

test.each([
  ['a user', 'ann'],
  ['a service account', 'job'],
])('import --iam gives %s no more than MinIO did', (_, id) => {
  const statements = sourceStatements({ hasPrincipal: false });
  expectNoWider({
    sources: fc.record({
      own: statements,
      ofGroup: fc.option(statements, { freq: 2 }),
      ofAccount: statements,
    }),
    buckets: [BUCKET, BUCKET, 'payroll'],
    translate({ own, ofGroup, ofAccount }) {
      const archive = exportOf({
        policies: { own, ...(ofGroup && { ofGroup }) },
        users: { ann: { policy: 'own' } },
        groups: ofGroup ? { staff: { members: ['ann'], policy: 'ofGroup' } } : {},
        serviceAccounts: id === 'job' ? { job: { parent: 'ann', statements: ofAccount } } : {},
      });
      const planned = unlessRefused(() => planIdentities(readExport(archive), 'root'));
      const document = planned?.find((one) => one.id === id).user?.policy;
      if (document === undefined) return () => false;
      const policies = [{ name: 'minio-import', document }];
      const identity = identityOfKey({ policy: sumOf(policies), iam: { tags: [], policies } });
      return (request) => isAllowed(identity, request);
    },
    allows({ own, ofGroup, ofAccount }, request) {
      // For a user, MinIO compares the name of a bucket with a slash, and also accepts the exact name.
      const resource = isOfObject(request) ? pathOf(request) : `${request.bucket}/`;
      const layers = [[...own, ...(ofGroup ?? [])], ...(id === 'job' ? [ofAccount] : [])];
      return layers.every((layer) => minioAllows(layer, { ...request, resource, userName: 'ann' }));
    },
    keptMin: 0.8,
  });
});

/** Its account has the number of one at the source, but belongs to other people. */
const STRANGER = identityOfKey({ account: '222222222222' });

/** As in an import, only the Deny statements remain of a policy that PutBucketPolicy refuses. */
function importedBucketPolicy(statements, translate) {
  const accepted = (text) => text && unlessRefused(() => parseBucketPolicy(text, { bucket: BUCKET })) && text;
  const text = unlessRefused(() => translate(JSON.stringify(documentOf(statements)), BUCKET).value);
  const policy = text && (accepted(text) ?? accepted(onlyDenials(text)));
  const access = compileBucketAccess(BUCKET, { policy });
  return (request) => [undefined, STRANGER].some((identity) => isAllowed(identity, request, access));
}

test.each([
  ['MinIO', anonymousPolicyOf, minioAllows, 0.8],
  ['AWS', portablePolicy, sourceAllows, 0.6],
])('a bucket policy from %s gives outsiders no more than it did there', (_, translate, allows, keptMin) => {
  expectNoWider({
    sources: sourceStatements({ hasPrincipal: true }),
    buckets: [BUCKET],
    translate: (statements) => importedBucketPolicy(statements, translate),
    allows: (statements, request) => allows(statements, { ...request, resource: pathOf(request) }),
    keptMin,
  });
});
