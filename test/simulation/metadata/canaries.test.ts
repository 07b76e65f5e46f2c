// The checks can fail: the plane without one of its rules is caught within a few histories.

import { AsyncLocalStorage } from 'node:async_hooks';
import { expect, jest, test } from '@jest/globals';
import { World } from './simulate.ts';

const { BusConnection } = await import('../../../src/net/bus/connection.ts');
const { LeaderProof } = await import('../../../src/net/bus/jetstream/leader-proof.ts');
const { StreamAdmin } = await import('../../../src/net/bus/jetstream/stream-admin.ts');
const { StreamClient } = await import('../../../src/net/bus/jetstream/stream-client.ts');
const { Acknowledgements } = await import('../../../src/metadata/leases/acknowledgements.ts');
const { ChangeHolds } = await import('../../../src/metadata/leases/change-holds.ts');
const { ReadLease } = await import('../../../src/metadata/leases/read-lease.ts');
const { MetadataLog } = await import('../../../src/metadata/log/metadata-log.ts');
const { ViewFeed } = await import('../../../src/metadata/log/view-feed.ts');
const { ViewFollower } = await import('../../../src/metadata/recovery/view-follower.ts');
const { ViewComparison } = await import('../../../src/metadata/quorum/view-comparison.ts');
const { encodeRecord } = await import('../../../src/metadata/records/record-codec.ts');
const { TRUNCATION_SUBJECT } = await import('../../../src/metadata/subjects.ts');
const { ViewWriter } = await import('../../../src/metadata/view/view-writer.ts');
const { LeasedBucket } = await import('./leased-bucket.ts');
const { SimProcess } = await import('../sim-process.ts');

const HISTORIES_MAX = 100;
jest.setTimeout(600_000);

/** What the first history that notices the bug says. `seed`: one that is known to; the others are for the day when it no longer does. */
async function caught(plants, { seed: first = 1, beforeHistory = () => {}, ...shape } = {}) {
  const honest = plants.map(([owner, name]) => owner.prototype[name]);
  for (const [index, [owner, name, plant]] of plants.entries()) owner.prototype[name] = plant(honest[index]);
  try {
    for (let seed = first; seed < first + HISTORIES_MAX; seed += 1) {
      beforeHistory();
      const { violations } = await new World({ seed, ...BEFORE_THE_END, ...shape }).run();
      if (violations.length > 0) return violations[0];
    }
    return 'never caught';
  } finally {
    for (const [index, [owner, name]] of plants.entries()) owner.prototype[name] = honest[index];
  }
}

const BEFORE_THE_END = { endsEarly: true };
const NO_ORDER = /no order explains it|was refused and took place/;
/** Commits are on their way for long, while records leave. */
const LATE = {
  faults: ['held-up'],
  operations: 300,
  clients: 12,
  paceMs: 400,
  truncationMs: 300,
  keep: 5,
  keys: 4,
};

/** What the leader says of records that have left, to those who look where their view goes on. */
function lookingAt(note) {
  const accepting = new AsyncLocalStorage();
  const accept = (honest) =>
    function (...parameters) {
      return accepting.run(true, () => honest.apply(this, parameters));
    };
  const last = (honest) =>
    async function (subject) {
      const found = await honest.call(this, subject);
      return accepting.getStore() === true && subject === TRUNCATION_SUBJECT ? found && note(found) : found;
    };
  return [
    [ViewFollower, 'accept', accept],
    [MetadataLog, 'last', last],
  ];
}

test('a writer trusts a refusal without checking whether the commit took place', async () => {
  const blind = () => (subjects, messageId) => ({
    messageId,
    own: [],
    others: 0,
    gaps: 0,
    end: () => undefined,
  });
  expect(await caught([[ViewFeed, 'watch', blind]], { seed: 3, faults: ['losses'] })).toMatch(NO_ORDER);
});

test('a cached stream position is trusted although the log of the leader has advanced', async () => {
  const still = (honest) =>
    async function (group) {
      const leadership = await honest.call(this, group);
      return leadership && { ...leadership, logEnd: 0, isApplied: true };
    };
  expect(await caught([[LeaderProof, 'ask', still]])).toMatch(NO_ORDER);
});

test('a leader is trusted without a quorum', async () => {
  const plane = { system: undefined, believesLeader: true };
  expect(await caught([], { plane, faults: ['cut-off-leader'] })).toMatch(NO_ORDER);
});

test('records are truncated before the views have them', async () => {
  const lie = (ask) =>
    async function (subject, question, timeoutMs) {
      const answer = await ask.call(this, subject, question, timeoutMs);
      if (!String(question).includes('"position"')) return answer;
      return Buffer.from(JSON.stringify({ ...JSON.parse(answer.toString()), applied: 1e9 }));
    };
  let asked = 0;
  /** Disks are slow. */
  const flush = (honest) =>
    function () {
      asked += 1;
      if (asked % 20 === 0) honest.call(this);
    };
  const plants = [
    [BusConnection, 'ask', lie],
    [ViewComparison, 'compare', () => async () => 1e9],
    [ViewWriter, 'flush', flush],
  ];
  expect(await caught(plants, { faults: ['kill-all'], keep: 5, truncationMs: 300 })).toMatch(
    /no node comes up|no order/,
  );
});

test('a view continues although records that it lacks were truncated', async () => {
  expect(
    await caught(
      lookingAt(() => undefined),
      { faults: ['absence'], endsEarly: false },
    ),
  ).toMatch(/no order explains it|the view of node/);
});

test('a view that is older than the truncation point is fetched', async () => {
  const early = (found) => ({ ...found, payload: encodeRecord({ v: 1, upTo: 1 }) });
  expect(await caught(lookingAt(early), { seed: 14, faults: ['old-giver'], endsEarly: false })).toMatch(
    /no order explains it|the view of node/,
  );
});

/** Commits expect nothing of their guards, while `isPlanted`. */
function unguarded(isPlanted = () => true) {
  const release = (message) =>
    message.subject.startsWith('$KV.s3._g.') && isPlanted()
      ? { ...message, expectedSequence: undefined }
      : message;
  const appendBatch = (honest) =>
    function (batch, timeoutMs) {
      return honest.call(this, { ...batch, messages: batch.messages.map(release) }, timeoutMs);
    };
  return [StreamClient, 'appendBatch', appendBatch];
}

test('truncated records are looked up only in the stream', async () => {
  expect(await caught([unguarded()], { ...LATE, seed: 6 })).toMatch(NO_ORDER);
});

test('commits that began before the first truncation are sent without a guard or a check', async () => {
  const committing = new AsyncLocalStorage();
  let isTruncated = false;
  const truncate = (honest) =>
    function (...parameters) {
      isTruncated = true;
      return honest.apply(this, parameters);
    };
  const commitAll = (honest) =>
    function (commits) {
      return committing.run(commits, () => honest.call(this, commits));
    };
  const recordAt = (honest) =>
    function (subject) {
      const commit = committing.getStore()?.find((each) => each.subject === subject);
      return isTruncated || commit?.expected !== 'absent' ? honest.call(this, subject) : undefined;
    };
  const plants = [
    unguarded(() => !isTruncated),
    [StreamAdmin, 'truncate', truncate],
    [MetadataLog, 'commitAll', commitAll],
    [ViewFeed, 'recordAt', recordAt],
  ];
  const beforeHistory = () => (isTruncated = false);
  const shape = { ...LATE, keep: 12, truncatedAfterMs: 2_000, beforeHistory };
  expect(await caught(plants, { ...shape, seed: 3 })).toMatch(NO_ORDER);
});

test('a guard is relied on that the view has not passed', async () => {
  const sending = new AsyncLocalStorage();
  const commit = (honest) =>
    function (commits) {
      return sending.run(true, () => honest.call(this, commits));
    };
  const reach = (honest) =>
    function (revision) {
      return sending.getStore() === true ? Promise.resolve() : honest.call(this, revision);
    };
  const plants = [
    [MetadataLog, 'commitAll', commit],
    [ViewFeed, 'reach', reach],
  ];
  expect(
    await caught(plants, {
      seed: 97,
      faults: ['freeze'],
      keep: 3,
      truncationMs: 500,
      clients: 12,
      operations: 250,
    }),
  ).toMatch(NO_ORDER);
});

test('a read does not query the end of the stream', async () => {
  expect(await caught([[MetadataLog, 'extent', () => async () => 0]], { faults: ['slow'] })).toMatch(
    NO_ORDER,
  );
});

test('a retried commit has a different id', async () => {
  let sent = 0;
  const rename = (append) =>
    function (message, timeoutMs) {
      sent += 1;
      return append.call(this, { ...message, messageId: `${message.messageId}.${sent}` }, timeoutMs);
    };
  expect(await caught([[StreamClient, 'append', rename]], { seed: 4, faults: ['losses'] })).toMatch(NO_ORDER);
});

/** Write-once keys that are read often, on nodes whose views fall behind. */
const LEASED = { leaseMs: 1_000, operations: 400, clients: 16, paceMs: 400, keys: 2, keep: 10_000 };

test('leases: no reply waits', async () => {
  const plants = [[ChangeHolds, 'wait', () => () => undefined]];
  expect(await caught(plants, { ...LEASED, faults: ['held-up'] })).toMatch(NO_ORDER);
});

test('leases: a write waits, but a read or listing that shows it does not', async () => {
  const writing = new AsyncLocalStorage();
  const write = (honest) =>
    function (...parameters) {
      return writing.run(true, () => honest.apply(this, parameters));
    };
  const wait = (honest) =>
    function (revealed) {
      return writing.getStore() === true ? honest.call(this, revealed) : undefined;
    };
  const plants = [
    [LeasedBucket, 'write', write],
    [ChangeHolds, 'wait', wait],
  ];
  expect(await caught(plants, { ...LEASED, seed: 6, faults: ['held-up'] })).toMatch(NO_ORDER);
});

test('leases: a lease counts from the end of its barrier', async () => {
  const fromEnd = (honest) =>
    function (began, sequence) {
      const { clock } = SimProcess.running;
      return honest.call(this, { monotonicMs: clock.monotonicMs(), wallMs: clock.nowMs() }, sequence);
    };
  const plants = [[ReadLease, 'grant', fromEnd]];
  expect(await caught(plants, { ...LEASED, seed: 4, leaseMs: 100, faults: ['distant'] })).toMatch(NO_ORDER);
});

test('leases: a node acknowledges changes that it has not received', async () => {
  const early = (honest) =>
    function (subject, payload, options) {
      const lie = () => JSON.stringify({ ...JSON.parse(payload), position: 1e9 });
      return honest.call(this, subject, subject.startsWith('s3.applied.') ? lie() : payload, options);
    };
  const shape = { ...LEASED, leasesCluster: true, operations: 800, faults: ['distant'] };
  expect(await caught([[BusConnection, 'publish', early]], shape)).toMatch(NO_ORDER);
});

test('leases: a hold does not wait for a member that has just been removed', async () => {
  const asIfUnchanged = (honest) =>
    function (id) {
      return honest.call(this, (id % 3) + 1);
    };
  const shape = { ...LEASED, leasesCluster: true, operations: 800, faults: ['expel'] };
  expect(await caught([[Acknowledgements, 'noteMember', asIfUnchanged]], shape)).toMatch(NO_ORDER);
});

test('leases: one clock runs at a tenth of the rate of the others', async () => {
  const shape = { ...LEASED, leaseMs: 100, clockRates: [1, 1, 0.1], faults: ['distant'] };
  expect(await caught([], shape)).toMatch(NO_ORDER);
});
