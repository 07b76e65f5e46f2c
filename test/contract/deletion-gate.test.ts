// Code that deletes or weakens stored data either asks the deletion gate, or is listed here with the reason why
// it need not. A new task that deletes therefore fails this test until it asks. Likewise, every background
// task is listed with what it does during a provisional recovery.

import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { GATED_STEPS } from '../../src/contracts/deletion-holds.ts';

const DESTROYS = new RegExp(
  [
    String.raw`(objects|versions|uploads|buckets|shards)\s*\.remove\(`,
    String.raw`store\s*\.delete\(|multipart\s*\.abort\(|objects\s*\.transition\(|catalog\s*\.change\(`,
    String.raw`[dD]irectory\s*\.prune\(|\.purgeHistory\(|new ReencodingPass\(`,
    String.raw`\b(deleteSnapshot|removeObject|withdrawVersion|transitionObject|discardRecord)\(`,
  ].join('|'),
);
const ASKS = /([gG]ate|parts)\s*\.(admit|refusalOf)\(/;

const EXEMPT = {
  'A client or an operator has asked for it.': [
    'cluster/reencoding/bucket-conversion',
    'features/recovery/reopened-uploads',
    'features/rename/rename-object',
    'features/snapshots/operations',
    'features/spinifex/account-removal/account-snapshots',
    'features/spinifex/account-removal/bucket-emptier',
    'objects/buckets/stored-buckets',
    'objects/maintenance/lost/lost-admin',
    'objects/maintenance/reclaimer',
    'objects/multipart/complete-upload',
    'objects/restore/restore-key',
    's3/service/buckets/operations',
    's3/service/multipart/end-upload',
    's3/service/objects/delete-objects',
  ],
  'It takes back its own unacknowledged write.': [
    'features/snapshots/take-snapshot',
    'objects/commit/commit-object',
    'objects/write/after-write',
    'objects/write/blob-shards',
  ],
  'It changes a record, and never deletes one.': ['features/snapshots/holds'],
  'The node keeps another copy of the same shard.': ['storage/disks/disk-mover'],
  'It implements a call that this test finds.': [
    'features/access-log/internal-accesses',
    'features/snapshots/locks',
    'objects/commit/remove-object',
    'objects/commit/transition-object',
    'objects/commit/withdraw-version',
    'objects/maintenance/lost/discard-record',
    'objects/multipart/stored-uploads',
    'objects/stored-objects',
    'storage/disks/disk-set',
    'storage/segments/index/shard-index',
    'storage/shard-server',
    'storage/shards/client/traced-shard-client',
    'storage/stored-shards',
  ],
};

const sources = readdirSync('src', { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.ts') && !name.startsWith('tools/'))
  .map((name) => ({ name: name.slice(0, -3), text: readFileSync(`src/${name}`, 'utf8') }));

test('only the listed files delete without asking the gate', () => {
  const ungated = sources.filter(({ text }) => DESTROYS.test(text) && !ASKS.test(text));
  expect(ungated.map(({ name }) => name).sort()).toEqual(Object.values(EXEMPT).flat().sort());
});

test.each(GATED_STEPS)('some task asks the gate for the step %s', (step) => {
  expect(sources.some(({ text }) => ASKS.test(text) && text.includes(`'${step}'`))).toBe(true);
});

/** The background tasks that wait for the acceptance of a recovery. The tests of their features show that. */
const HELD_TASKS = [
  'features/kms/erasure/key-erasure',
  'features/kms/kms-keys',
  'features/replication/replicator',
  'features/snapshots/schedule-runner',
  'features/webhooks/dispatch-session',
  'features/webhooks/dispatcher',
  'objects/maintenance/maintenance',
];

const RUNNING_TASKS = {
  'It writes only within the store, and what it missed could not be written later.': [
    'features/access-log/log-queues',
    'features/events/event-publisher',
    'features/iam/key-uses',
  ],
  'It only observes, or reports what it has observed.': [
    'features/kms/vault-health',
    'features/recovery/disk-holds',
    'features/replication/status/inventory',
    'features/spinifex/node-status/node-status-port',
    'features/traffic/traffic-exchange',
    'objects/maintenance/lost/missing-secrets',
  ],
  'It keeps data readable.': [
    'features/kms/copies/key-copies',
    'features/kms/vault-login',
    'objects/maintenance/repair-coverage',
    'objects/maintenance/repair-queue',
  ],
  'It completes what a client has asked for.': ['objects/maintenance/reclaimer'],
};

test('every background task either waits during a provisional recovery, or has a reason to run', () => {
  const tasks = sources.filter(
    ({ name, text }) => /^(features|objects)\//.test(name) && text.includes('new Task('),
  );
  const decided = [...HELD_TASKS, ...Object.values(RUNNING_TASKS).flat()];
  expect(tasks.map(({ name }) => name).sort()).toEqual(decided.sort());
});
