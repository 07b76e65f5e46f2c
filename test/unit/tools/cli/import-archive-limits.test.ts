// A small export of identities cannot expand without limit, and a large ordinary one is accepted.

import { expect, test } from '@jest/globals';
import { readExport } from '../../../../src/tools/cli/store/import/identities/minio-export.ts';
import { planIdentities } from '../../../../src/tools/cli/store/import/identities/plan-identities.ts';
import { allow, entriesOf, exportOf, zipOf } from '../../../support/minio-export.ts';

const names = (count, start) => Array.from({ length: count }, (_, index) => start + index);
const each = (ids, value) => Object.fromEntries(ids.map((id) => [id, value]));
const planOf = (archive) => planIdentities(readExport(archive), undefined);

function groupOf(count, policy, statements = []) {
  const members = names(count, 'user');
  return exportOf({
    policies: { p: statements },
    users: each(members, {}),
    groups: { all: { members, policy } },
  });
}

const withReferer = (count, value) =>
  groupOf(count, 'p', [{ ...allow('*', 'photos/*'), Condition: { StringLike: { 'aws:Referer': value } } }]);

test.each([
  [
    'blanks',
    'files have more than 33554432 bytes',
    () => zipOf(entriesOf({}).map(([name]) => [name, '{}'.padEnd(5 << 20)])),
  ],
  ['unused values', '400000 values', () => exportOf({ users: { app: { unused: Array(200_000).fill({}) } } })],
  [
    'actions',
    'too complex',
    () => groupOf(4, 'p', [allow(names(3000, 'Get').join(' '), '${aws:username}/*')]),
  ],
  ['empty names', 'expand to more', () => groupOf(10, ','.repeat(100_000))],
  ['missing policies', '100000 differences', () => groupOf(101, names(1000, 'gone').join())],
  [
    'a policy for each user',
    'expand to more',
    () => groupOf(200, 'p', [{ ...allow('*', '${aws:username}/*'), Sid: 'x'.repeat(200_000) }]),
  ],
  [
    'variables',
    'expand to more',
    () => groupOf(30, 'p', [allow('Nothing', '${aws:username}'.repeat(10_000))]),
  ],
  [
    'a resource for each action',
    'too complex',
    () => groupOf(20, 'p', [allow('*', 'b/${aws:username}'.padEnd(200_000, 'x'))]),
  ],
  ['long conditions', 'too complex', () => withReferer(20, '${aws:username}'.padEnd(200_000))],
  [
    'intersections',
    'too complex',
    () => {
      const long = (ids) => [allow('GetObject', ids.map((id) => id.padEnd(1000, '/')).join(' '))];
      const accounts = names(5, 'job').map((id) => [id, { parent: 'app', statements: long(names(30, id)) }]);
      return exportOf({
        policies: { p: long(names(30, 'b')) },
        users: { app: { policy: 'p' } },
        serviceAccounts: Object.fromEntries(accounts),
      });
    },
  ],
])('an archive that expands through %s is refused', (_, words, build) => {
  expect(() => void planOf(build())).toThrow(words);
});

test('a policy that is the same for 5,000 users counts once', () => {
  const planned = planOf(groupOf(5000, 'p', [{ ...allow('*', 'photos/*'), Sid: 'x'.repeat(20_000) }]));
  expect(planned.filter(({ user }) => user !== undefined)).toHaveLength(5000);
});

test('a condition with a value that no policy can hold is listed', () => {
  const [{ differences }] = planOf(withReferer(1, 'x'.repeat(200_000)));
  expect(differences).toContainEqual({ isLoss: true, message: expect.stringContaining('aws:Referer') });
});
