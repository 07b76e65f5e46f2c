// What the report of a provisional recovery says that rules, schedules and KMS deletions would delete.

import { expect, test } from '@jest/globals';
import { previewDeletions } from '../../../../src/features/recovery/deletion-preview.ts';
import { timeOf } from '../../../support/open-gate.ts';
import { unlimitedScheduler } from '../../../support/scheduler.ts';

const OLD = '2020-01-01T00:00:00.000Z';

test('it names everything that is due and not locked', async () => {
  const Rules = [{ ID: 'old', Status: 'Enabled', NoncurrentVersionExpiration: { NoncurrentDays: 1 } }];
  const bucket = { record: { id: 'b', name: 'cases', settings: { lifecycle: { Rules } } }, revision: 1 };
  const entries = [{ versionId: 'c' }, { versionId: 'b', legalHold: 'ON' }, { versionId: 'a' }].map(
    (fields, at) => ({
      kind: 'version',
      version: { key: 'mail', isLatest: at === 0, record: { modified: OLD, size: 1, ...fields } },
    }),
  );
  const snapshots = [1, 2, 3, 4, 5].map((number) => ({
    ...{ number, account: '1', schedule: 'daily', created: OLD, buckets: [] },
    lockedUntil: number === 2 ? '2999-01-01T00:00:00.000Z' : undefined,
  }));
  const keys = ['enabled', 'deleting'].map((state) => ({ id: state, alias: '', state, deletes: OLD }));
  const findings = await previewDeletions({
    ...{ time: timeOf(), scheduler: unlimitedScheduler(), stopping: new AbortController().signal },
    config: { maintenance: { lifecycle: {} } },
    objects: {
      listVersions: async () => ({ kind: 'page', page: { entries, truncated: false } }),
      replicationClaim: async () => () => false,
    },
    metadata: {
      buckets: { list: async () => [bucket] },
      viewedBucket: () => bucket,
      kmsKeys: { list: () => keys },
      snapshots: { viewedAll: () => snapshots },
      records: () => ({ list: () => [{ account: '1', name: 'daily', after: 0, keepSeconds: 60 }] }),
    },
  });
  expect(Object.fromEntries(findings.map(({ kind, names }) => [kind, names]))).toEqual({
    expiry: ['cases: "mail" (version a)'],
    rules: ['cases: old'],
    snapshots: [1, 3, 4].map((number) => `${number} of ${OLD}, by schedule daily of account 1`),
    keys: [`deleting, at ${OLD}`],
  });
});
