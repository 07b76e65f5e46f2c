// Reads MinIO's export and translates its policies, without a cluster.

import { describe, expect, test } from '@jest/globals';
import { evaluateStatements, parseIdentityPolicy } from '../../../../src/auth/policy/document.ts';
import { matchesWildcard } from '../../../../src/base/core/wildcard.ts';
import { PUBLISHED_SECRET } from '../../../../src/contracts/config/published-key.ts';
import { readExport } from '../../../../src/tools/cli/store/import/identities/minio-export.ts';
import { planIdentities } from '../../../../src/tools/cli/store/import/identities/plan-identities.ts';
import {
  bucketPatternsOf,
  Effort,
  intersection,
} from '../../../../src/tools/cli/store/import/identities/resource-patterns.ts';
import { ArchiveProblem } from '../../../../src/tools/cli/store/import/identities/zip-archive.ts';
import { allow, deny, entriesOf, exportOf, zipOf } from '../../../support/minio-export.ts';
import fc from '../../../support/fast-check.ts';

const VALID = {
  policies: { all: [allow('*', '*')] },
  users: { app: { policy: 'all' } },
  serviceAccounts: { job: { parent: 'app' } },
};
const USER = '{"secretKey":"secret-of-app","status":"enabled"}';
const withUsers = (content) =>
  zipOf(entriesOf({}).map(([name, before]) => [name, name.endsWith('/users.json') ? content : before]));
const planOf = (identities) => planIdentities(readExport(exportOf(identities)), 'root');
const messagesOf = ({ differences }) => differences.map(({ message }) => message).join('\n');

function problemOf(archive) {
  try {
    return void readExport(archive);
  } catch (error) {
    if (error instanceof ArchiveProblem) return error.message;
    throw error;
  }
}

describe('a damaged or hostile archive', () => {
  const crowd = () => Object.fromEntries(Array.from({ length: 5001 }, (_, index) => [`user${index}`, {}]));
  const withStatement = (statement) => exportOf({ policies: { odd: [statement] } });
  const withAccount = (id, account) => exportOf({ ...VALID, serviceAccounts: { [id]: account } });

  test.each([
    ['not a ZIP archive', () => Buffer.from('{"secretKey":"secret-of-app"}')],
    ['has no iam-assets/policies.json', () => zipOf([['photos/policy.json', '{}']])],
    ['same name', () => zipOf([...entriesOf(VALID), entriesOf(VALID)[1]])],
    ['more than 100 entries', () => zipOf(Array.from({ length: 101 }, (_, index) => [`${index}`, '']))],
    ['larger than 33554432 bytes', () => zipOf(entriesOf(VALID), 2 ** 31)],
    ['larger than the archive says', () => zipOf([['iam-assets/policies.json', Buffer.alloc(1 << 22)]], 100)],
    ['not UTF-8', () => withUsers(Buffer.from([0xff]))],
    ['not a JSON object', () => withUsers(`{"app":${USER}`)],
    ['not a JSON object', () => withUsers('[]')],
    ['nested too deeply', () => withUsers(`{"a":${'['.repeat(100_000)}${']'.repeat(100_000)}}`)],
    ['"app" twice', () => withUsers(`{"app":${USER},"\\u0061pp" :${USER}}`)],
    ['reserved', () => withUsers(`{"__proto__":${USER}}`)],
    ['control character', () => withUsers(`{"\\u001b[2Japp":${USER}}`)],
    ['".status"', () => exportOf({ users: { app: { status: true } } })],
    ['".secretKey"', () => exportOf({ users: { app: { secretKey: ['secret-of-app'] } } })],
    ['".members[0]"', () => exportOf({ groups: { staff: { members: ['\u009b2J'] } } })],
    ['more than 5000', () => exportOf({ users: crowd() })],
    ['".Statement[0].Effect"', () => withStatement({ ...deny('*', '*'), Effect: 'deny' })],
    ['without their claims', () => withAccount('job', { parent: 'app', claims: null })],
    ['both a user and a service account', () => withAccount('app', { parent: 'app' })],
    ['two ids', () => withAccount('job', { parent: 'app', accessKey: 'admin' })],
    [
      '"job" of svcaccts.json',
      () => withAccount('job', { parent: 'app', statements: [], sessionPolicy: null }),
    ],
    ['".expiration"', () => withAccount('job', { parent: 'app', expiration: 'soon' })],
  ])('is refused without its secrets: %s', (words, build) => {
    const problem = problemOf(build());
    expect(problem).toContain(words);
    expect(problem).not.toMatch(/secret-of|\p{Cc}/u);
  });

  test('is refused or read correctly, wherever it is cut or a byte is changed', () => {
    const archive = exportOf(VALID);
    const intact = readExport(archive);
    for (let at = 0; at < archive.length; at += 1) {
      expect(problemOf(archive.subarray(0, at))).toBeDefined();
      const changed = Buffer.from(archive);
      changed[at] ^= 0x81;
      if (problemOf(changed) === undefined) expect(readExport(changed)).toEqual(intact);
    }
  });
});

const wordOf = (characters, maxLength, minLength = 0) =>
  fc.string({ unit: fc.constantFrom(...characters), minLength, maxLength });

describe('patterns', () => {
  const [patterns, texts] = [
    wordOf('ab/*?', 5),
    fc.array(wordOf('ab/', 6), { minLength: 30, maxLength: 30 }),
  ];
  const matchesSome = (all, text) => all.some((one) => matchesWildcard(one, text));

  test('an intersection matches what both match', () => {
    fc.assert(
      fc.property(patterns, patterns, texts, (a, b, all) => {
        const both = intersection(a, b, new Effort());
        return all.every(
          (one) => matchesSome(both, one) === (matchesWildcard(a, one) && matchesWildcard(b, one)),
        );
      }),
      { numRuns: 1000 },
    );
  });

  test('a bucket matches if its name equals the pattern, or matches it with a slash', () => {
    fc.assert(
      fc.property(patterns, wordOf('ab', 3, 1), (pattern, bucket) => {
        const atMinio = pattern === bucket || matchesWildcard(pattern, `${bucket}/`);
        return matchesSome(bucketPatternsOf(pattern), bucket) === atMinio;
      }),
      { numRuns: 3000 },
    );
  });
});

function isAllowed({ user }, action, resource, values = {}) {
  const known = { 'predastore:issnapshot': 'false', ...values };
  const question = { action, resource: `arn:aws:s3:::${resource}`, caller: {}, values: (key) => known[key] };
  return evaluateStatements(parseIdentityPolicy(user.policy), question) === 'allow';
}

describe('a translated policy', () => {
  const ofUser = (...statements) =>
    planOf({ policies: { p: statements }, users: { app: { policy: 'p' } } })[0];

  test('of a service account allows what both policies allow, and less only if that is listed', () => {
    const statements = fc.array(
      fc.record({
        Effect: fc.constantFrom('Allow', 'Allow', 'Allow', 'Deny'),
        field: fc.constantFrom('Resource', 'Resource', 'NotResource'),
        patterns: fc.array(fc.constantFrom('*', 'a/*', 'b/*', 'a/x*', '*/x', '*y', 'a/xy'), {
          minLength: 1,
          maxLength: 2,
        }),
        referer: fc.constantFrom(undefined, undefined, '*', 'r*', '*s'),
      }),
      { maxLength: 3 },
    );
    const written = (all) =>
      all.map(({ Effect, field, patterns, referer }) => ({
        Effect,
        Action: ['s3:GetObject'],
        [field]: patterns.map((one) => `arn:aws:s3:::${one}`),
        ...(referer && { Condition: { StringLike: { 'aws:Referer': [referer] } } }),
      }));
    const allowsAtMinio = (all, key, sent = '') => {
      const effects = all
        .filter(
          ({ field, patterns }) =>
            patterns.some((one) => matchesWildcard(one, key)) === (field === 'Resource'),
        )
        .filter(({ referer = '*' }) => matchesWildcard(referer, sent))
        .map(({ Effect }) => Effect);
      return effects.includes('Allow') && !effects.includes('Deny');
    };
    fc.assert(
      fc.property(statements, statements, (parent, own) => {
        const [, job] = planOf({
          ...VALID,
          policies: { all: written(parent) },
          serviceAccounts: { job: { parent: 'app', statements: written(own) } },
        });
        const isExact = !job.differences.some(({ isLoss }) => isLoss);
        return ['a/x', 'a/xy', 'a/z', 'b/x', 'b/y', 'c/z'].every((key) =>
          [undefined, 'r', 's', 'rs'].every((referer) => {
            const there = allowsAtMinio(parent, key, referer) && allowsAtMinio(own, key, referer);
            const here = isAllowed(job, 's3:getobject', key, { 'aws:referer': referer });
            return here === there || (there && !isExact);
          }),
        );
      }),
      { numRuns: 100 },
    );
  });

  test('drops an Allow and widens a Deny that it cannot express, and lists both', () => {
    const unknown = { StringEquals: { 's3:versionid': ['1'] } };
    const user = ofUser(
      allow('GetObject', '*'),
      allow('PutObject', '*', unknown),
      deny('GetObject', 'a/*', unknown),
      deny('GetObject', 'b/${aws:SourceIp}/*'),
    );
    const reads = ['a/x', 'b/x/y', 'b/x'].map((key) => isAllowed(user, 's3:getobject', key));
    expect([...reads, isAllowed(user, 's3:putobject', 'c/x')]).toEqual([false, false, true, false]);
    expect(messagesOf(user)).toMatch(
      /An Allow of the policy "p".*\nA Deny.*s3:versionid.*\nA Deny.*SourceIp/,
    );
  });

  test("applies NotAction to MinIO's actions only", () => {
    const user = ofUser({ Effect: 'Allow', NotAction: ['s3:Delete*'], Resource: ['arn:aws:s3:::*'] });
    const actions = ['putobject', 'deleteobject', 'deleteobjectversion', 'snapshotcreate', 'replicateobject'];
    expect(actions.filter((action) => isAllowed(user, `s3:${action}`, 'a/x'))).toEqual(['putobject']);
  });

  test('reads no snapshot, and treats a variable without a value as text', () => {
    const user = ofUser(allow('*', 'a/* b/${jwt:sub}/*'));
    expect(isAllowed(user, 's3:getobject', 'a/x', { 'predastore:issnapshot': 'true' })).toBe(false);
    expect(['b/app/x', 'b/${jwt:sub}/x'].map((key) => isAllowed(user, 's3:getobject', key))).toEqual([
      false,
      true,
    ]);
  });

  test('has room for 100 buckets, and refuses what would not fit', () => {
    const ofBuckets = (length) =>
      ofUser(...Array.from({ length }, (_, index) => allow('*', `bucket-${index} bucket-${index}/*`)));
    const fitting = ofBuckets(100);
    expect(isAllowed(fitting, 's3:putobject', 'bucket-99/x')).toBe(true);
    expect(ofBuckets(1000)).toEqual({ id: 'app', differences: [expect.objectContaining({ isLoss: true })] });
  });
});

test('an identity that cannot be imported is listed with its remedy', () => {
  const planned = planOf({
    users: { jürgen: {}, wordy: { secretKey: 'x'.repeat(129) }, known: { secretKey: PUBLISHED_SECRET } },
    external: { 'uid=ann,dc=example': { policy: 'readwrite' } },
    serviceAccounts: {
      ldap: { parent: 'uid=ann,dc=example' },
      oidc: { parent: 'root', claims: { sub: '17' } },
      orphan: { parent: 'gone' },
    },
  });
  expect(planned.filter(({ user }) => user !== undefined)).toEqual([]);
  const reasons = [
    /access key id/,
    /secret is longer/,
    /everybody knows/,
    /LDAP/,
    /OpenID/,
    /"gone".*--root-user/,
  ];
  expect(planned.map(messagesOf)).toEqual(reasons.map((reason) => expect.stringMatching(reason)));
});
