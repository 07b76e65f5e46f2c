// Measures the CPU time and the longest step of every background task at N and 10 N: one table for each kind of data.
//
//   npm run build && node dist/scripts/bench/sweeps.js [objects|versions|parts|uploads|copies ...]
//   npm run build && node --expose-gc dist/scripts/bench/sweeps.js survey     # only the survey, with the heap it keeps
//
// One metadata plane, one nats-server and one store. Times are CPU of the main thread (Linux), so that other load on the
// machine matters little. The shards that repair and rebalancing ask for are already stored: what is measured is finding
// them and correcting the records, not moving bytes. Tasks do not rest between their steps.

import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { present } from '../../src/base/core/assert.ts';
import { connectBus } from '../../src/net/bus/connection.ts';
import type { BlobRecord, BucketRecord, ObjectRecord } from '../../src/contracts/records.ts';
import { composeVersionId, composeWriteId, nodeId } from '../../src/base/core/ids.ts';
import { BackupDirectory } from '../../src/objects/recovery/backup-directory.ts';
import { BucketWalk } from '../../src/objects/maintenance/lifecycle-bucket.ts';
import type { MaintenanceContext } from '../../src/objects/maintenance/maintenance-context.ts';
import { MaintenanceState } from '../../src/objects/maintenance/maintenance-state.ts';
import { Orphans } from '../../src/objects/maintenance/orphans.ts';
import { Scheduler } from '../../src/base/scheduler/scheduler.ts';
import { startReclaimer } from '../../src/objects/maintenance/reclaimer.ts';
import { RepairSweep } from '../../src/objects/maintenance/repair-sweep.ts';
import { Scrub } from '../../src/objects/maintenance/scrub.ts';
import { ShardRepairer } from '../../src/objects/maintenance/shard-repairer.ts';
import { Survey } from '../../src/objects/survey/survey.ts';
import type { MetadataPlane } from '../../src/metadata/metadata-store.ts';
import { openMetadata } from '../../src/metadata/open-metadata.ts';
import { decodeObject, encodeObject } from '../../src/metadata/records/record-codec.ts';
import { objectSubject, versionSubject } from '../../src/metadata/subjects.ts';
import type { BlobContext } from '../../src/objects/object-context.ts';
import { AWS_CALENDAR } from '../../src/objects/expiry.ts';
import { nextTurn, systemClock, type Clock } from '../../src/base/platform/clock.ts';
import { systemFiles } from '../../src/base/platform/files.ts';
import { silentLogger as logger } from '../../src/base/platform/log.ts';
import { noMetrics as metrics } from '../../src/base/platform/metrics.ts';
import { systemRandom as random } from '../../src/base/platform/random.ts';
import { openSegmentStore } from '../../src/storage/segments/segment-store.ts';
import type { ShardStore } from '../../src/storage/segments/shard-store.ts';
import type { ShardClient } from '../../src/storage/shards/shard-client.ts';
import { Pool } from '../../src/storage/placement/pool.ts';
import { record, startServers } from './metadata-bench.ts';
import { DeletionGate } from '../../src/objects/deletion-gate.ts';

const HOUR_MS = 3_600_000;
const AT_ONCE = 200;
const UNLIMITED = 1e15;
const stopping = new AbortController().signal;
const clock: Clock = {
  nowMs: () => systemClock.nowMs(),
  monotonicMs: () => systemClock.monotonicMs(),
  after: (delayMs, action) => systemClock.after(delayMs, action),
  sleep: nextTurn,
};
const gate = new DeletionGate({
  latestMs: () => clock.nowMs(),
  earliestMs: () => clock.nowMs(),
  hasPassed: ({ atMs }) => atMs <= clock.nowMs(),
});
const BUCKET: BucketRecord = {
  v: 1,
  id: 'bench',
  name: 'bench',
  account: '1',
  region: 'bench',
  created: '2026-01-02T03:04:05.678Z',
  state: 'active',
  public: false,
  declared: false,
  settings: { lifecycle: { Rules: [{ ID: 'late', Status: 'Enabled', Expiration: { Days: 100_000 } }] } },
};

interface Shape {
  /** Objects whose parts were sent side by side. */
  readonly objects: number;
  readonly parts: number;
  /** Records that name the blobs of each object. */
  readonly copies?: number;
  readonly isVersioned?: true;
  /** Only the survey is measured, which needs no shards. Such a shape runs only if it is named. */
  readonly isSurveyed?: true;
}

const SHAPES: Readonly<Record<string, (scale: number) => Shape>> = {
  objects: (scale) => ({ objects: 1_000 * scale, parts: 1 }),
  versions: (scale) => ({ objects: 1_000 * scale, parts: 1, isVersioned: true }),
  parts: (scale) => ({ objects: 2, parts: 1_000 * scale }),
  uploads: (scale) => ({ objects: 5 * scale, parts: 250 }),
  copies: (scale) => ({ objects: 1, parts: 10_000, copies: 2 * scale }),
  survey: (scale) => ({ objects: 30_000 * scale, parts: 1, isSurveyed: true }),
};

interface Bench {
  readonly directory: string;
  readonly metadata: MetadataPlane;
  readonly store: ShardStore;
  readonly publish: (subject: string, payload: Uint8Array) => Promise<unknown>;
}

type Messages = readonly (readonly [subject: string, payload: Buffer])[];
type Results = Map<string, { readonly cpuMs: number; readonly stepMs: number; readonly heapKib?: number }>;

function threadCpuMs(): number {
  return Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'), 10) / 1e6;
}

async function measured(results: Results, name: string, task: () => Promise<unknown>): Promise<void> {
  const startMs = threadCpuMs();
  let [lastMs, stepMs] = [startMs, 0];
  const sample = (): void => {
    const nowMs = threadCpuMs();
    stepMs = Math.max(stepMs, nowMs - lastMs);
    lastMs = nowMs;
  };
  const timer = setInterval(sample, 2);
  await task().finally(() => clearInterval(timer));
  sample();
  results.set(name, { cpuMs: lastMs - startMs, stepMs });
}

/** Every blob lacks its shard on node 1. */
function objectsOf({ objects, parts }: Shape): ObjectRecord[] {
  const layout = { k: 2, m: 1, cell: 65_536, epoch: 1, nodes: [1, 2, 3].map(nodeId), missing: [0] };
  const blobOf = (part: number): BlobRecord => ({
    write: composeWriteId(1_700_000_000_000 + part, nodeId(1), randomBytes(8)),
    size: 8 * 2 ** 20,
    ...layout,
  });
  return Array.from({ length: objects }, () => {
    const blobs = Array.from({ length: parts }, (_, part) => blobOf(part));
    const summaries = blobs.map(({ size }, at) => ({
      number: at + 1,
      size,
      checksum: randomBytes(32).toString('base64'),
    }));
    return { ...record(), blobs, ...(parts > 1 && { parts: summaries }) };
  });
}

function messagesOf({ copies = 1, isVersioned }: Shape, objects: readonly ObjectRecord[]): Messages {
  return objects.flatMap((object, at) => {
    if (isVersioned === undefined) {
      const payload = encodeObject(object);
      return Array.from(
        { length: copies },
        (_, copy) => [objectSubject(BUCKET.id, `${at}/${copy}`), payload] as const,
      );
    }
    const versionId = composeVersionId(at, randomBytes(16), undefined);
    return [[versionSubject(BUCKET.id, versionId, 'key'), encodeObject({ ...object, versionId })] as const];
  });
}

async function inBursts<Item>(
  items: readonly Item[],
  size: number,
  work: (item: Item) => Promise<unknown>,
): Promise<void> {
  for (let at = 0; at < items.length; at += size) await Promise.all(items.slice(at, at + size).map(work));
}

async function commit({ metadata, publish }: Bench, messages: Messages): Promise<void> {
  const isLarge = messages.some(([, payload]) => payload.length > 4_096);
  await inBursts(messages, isLarge ? 1 : AT_ONCE, ([subject, payload]) => publish(subject, payload));
  await caughtUp(metadata);
}

/** The view may need longer than one barrier waits. */
async function caughtUp(metadata: MetadataPlane): Promise<void> {
  const { lastRevision } = await metadata.status();
  while ((await metadata.status()).appliedRevision < lastRevision) await systemClock.sleep(50);
}

async function storeShard(store: ShardStore, { write }: BlobRecord): Promise<void> {
  const writer = await store.append({
    key: { writeId: write, index: 0 },
    objectHash: Buffer.alloc(32),
    lengthBytes: 1,
  });
  await writer.write(Buffer.alloc(1));
  await writer.commit(Buffer.from('{}'));
}

async function contextOf(
  { directory, metadata, store }: Bench,
  self: number,
  nodes: readonly number[],
): Promise<MaintenanceContext> {
  const ids = nodes.map(nodeId);
  const ring = new Pool({ epoch: 1, nodes: ids.map((id) => ({ id, weight: 1, state: 'active', since: 1 })) });
  const scheduler = new Scheduler({ clock, bytesPerSecond: () => UNLIMITED });
  return {
    self: nodeId(self),
    metadata,
    store,
    // No task gets as far as reading from other nodes.
    objects: { self: nodeId(self) } as BlobContext,
    ring,
    state: await MaintenanceState.open(join(directory, `maintenance-${self}.json`), logger),
    scheduler,
    survey: new Survey({ metadata, ring, scheduler, clock, logger }),
    gate,
    clock,
    logger,
    metrics,
  };
}

async function sweep(context: MaintenanceContext): Promise<void> {
  const repair = new RepairSweep(context, new ShardRepairer(context, stopping), { stopping, workers: 4 });
  await repair.pass();
  if (repair.report.failed > 0) throw new Error(`${repair.report.failed} repairs failed`);
  await caughtUp(context.metadata);
}

function scrub(context: MaintenanceContext): Promise<void> {
  const limits = { periodMs: 1, bytesPerSecondMax: UNLIMITED };
  return new Scrub(context, new ShardRepairer(context, stopping), { limits, stopping }).pass();
}

function lifecycle({ metadata }: Bench): Promise<boolean> {
  const unexpected = (): Promise<never> => Promise.reject(new Error('no rule is due'));
  const walk = new BucketWalk(
    {
      objects: {
        replicationClaim: () => Promise.resolve(() => false),
        listVersions: async ({ bucket, ...query }) => ({
          kind: 'page',
          page: await metadata.versions.list({ bucketId: bucket.id, ...query }),
        }),
        remove: unexpected,
        transition: unexpected,
      },
      current: () => ({ record: BUCKET, revision: 1 }),
      targets: () => [],
      calendar: AWS_CALENDAR,
      scheduler: new Scheduler({ clock, bytesPerSecond: () => UNLIMITED }),
      admit: () => gate.admit('expiry'),
      stopping,
      requestId: () => 'bench',
      examined: () => undefined,
      ended: () => undefined,
    },
    BUCKET,
  );
  return walk.run(undefined, () => Promise.resolve(true));
}

async function backup({ metadata, directory }: Bench): Promise<void> {
  const snapshot = await metadata.snapshot();
  const work = { snapshot, node: nodeId(1), takenMs: clock.nowMs(), pace: () => Promise.resolve() };
  await new BackupDirectory(join(directory, 'copies'), systemFiles).add(work).finally(() => snapshot.close());
}

async function reclaim({ metadata, store }: Bench): Promise<void> {
  const shards: Pick<ShardClient, 'remove'> = { remove: (_node, keys) => store.delete(keys) };
  const timing = { graceMs: 0, intervalMs: 50, clock: systemClock };
  const reclaimer = startReclaimer({ self: nodeId(4), metadata, shards, logger, metrics, ...timing });
  while ((await metadata.status()).reclaimQueue > 0) await systemClock.sleep(50);
  await reclaimer.stop();
}

async function tasks(bench: Bench, shape: Shape): Promise<Results> {
  const results: Results = new Map();
  const objects = objectsOf(shape);
  await inBursts(
    objects.flatMap(({ blobs }) => blobs),
    5 * AT_ONCE,
    (blob) => storeShard(bench.store, blob),
  );
  const messages = messagesOf(shape, objects.splice(0));
  const tagged: Messages = messages.map(([subject, payload]) => [
    subject,
    encodeObject({ ...decodeObject(payload), tags: { a: 'b' } }),
  ]);
  const tombstones: Messages = messages.map(([subject]) => [subject, Buffer.alloc(0)]);
  const [first, successor] = [await contextOf(bench, 1, [1, 2, 3]), await contextOf(bench, 4, [2, 3, 4])];
  const orphans = (): Promise<void> => new Orphans(first, { graceMs: HOUR_MS, stopping }).pass();
  await measured(results, 'view: new records', () => commit(bench, messages));
  await measured(results, 'view: tags change', () => commit(bench, tagged));
  await measured(results, 'repair, every shard lost', () => sweep(first));
  await measured(results, 'repair, nothing lost', () => sweep(first));
  await measured(results, 'orphans, none', orphans);
  await measured(results, 'view: verification', () => bench.metadata.scrubView());
  await measured(results, 'scrub', () => scrub(first));
  await measured(results, 'lifecycle', () => lifecycle(bench));
  await measured(results, 'metadata backup', () => backup(bench));
  await measured(results, 'rebalancing', () => sweep(successor));
  await measured(results, 'orphans, every shard moved', orphans);
  await measured(results, 'view: deletions', () => commit(bench, tombstones));
  await measured(results, 'reclaiming', () => reclaim(bench));
  return results;
}

function heapBytes(): number {
  globalThis.gc?.();
  return process.memoryUsage().heapUsed;
}

/** The objects have RS 2+1, so the second code misplaces them all. */
async function surveys(bench: Bench, shape: Shape): Promise<Results> {
  const results: Results = new Map();
  await commit(bench, messagesOf(shape, objectsOf(shape)));
  for (const [name, parityShards] of [
    ['survey, nothing misplaced', 1],
    ['survey, all misplaced', 2],
  ] as const) {
    const { survey } = await contextOf(bench, 1, [1, 2, 3]);
    const erasure = { dataShards: 2, parityShards, writeFloor: 2, degradedWrites: true };
    survey.backlogFor({ erasure, storageClasses: undefined, isCodeSet: true });
    const heapBefore = heapBytes();
    await measured(results, name, () => survey.updateBacklog(true));
    results.set(name, {
      ...present(results.get(name), 'a result'),
      heapKib: (heapBytes() - heapBefore) / 1024,
    });
    await survey.stop();
  }
  return results;
}

async function run(shape: Shape): Promise<Results> {
  const directory = await mkdtemp(join(tmpdir(), 'predastore-bench-sweeps-'));
  const servers = await startServers(1, directory, '2m');
  try {
    const common = { clock: systemClock, random };
    const bus = await connectBus({ ...common, servers: servers.urls, name: 'bench', logger });
    const place = { self: nodeId(1), servers: 1, directory: join(directory, 'view') };
    const metadata = await openMetadata({
      ...common,
      ...place,
      connection: bus.control,
      durability: 'asserted',
      logger,
      metrics,
    });
    const store = await openSegmentStore({
      directory: join(directory, 'segments'),
      masterKey: randomBytes(32),
      watermarks: { nearFull: 0, full: 0 },
    });
    const publish: Bench['publish'] = (subject, payload) =>
      bus.control.nats.request(subject, payload, { timeout: HOUR_MS });
    const results = await (shape.isSurveyed ? surveys : tasks)(
      { directory, metadata, store, publish },
      shape,
    );
    await Promise.all([store.close(), metadata.close()]);
    await bus.close();
    return results;
  } finally {
    await servers.stop();
    await rm(directory, { recursive: true, force: true });
  }
}

const asked = process.argv.slice(2);
for (const [name, shapeAt] of Object.entries(SHAPES)) {
  if (asked.length > 0 ? !asked.includes(name) : shapeAt(1).isSurveyed) continue;
  const [small, large] = [await run(shapeAt(1)), await run(shapeAt(10))];
  const rows = Array.from(large, ([task, { cpuMs, stepMs, heapKib }]) => {
    const before = small.get(task) ?? { cpuMs: NaN, stepMs: NaN };
    const figures = [before.cpuMs, cpuMs, Math.max(before.stepMs, stepMs)];
    if (heapKib !== undefined) figures.push(small.get(task)?.heapKib ?? NaN, heapKib);
    return `${task.padEnd(28)}${figures.map((ms) => ms.toFixed(0).padStart(14)).join('')}\n`;
  });
  const heap = shapeAt(1).isSurveyed ? ['heap KiB at N', 'at 10 N'] : [];
  const head = ['CPU ms at N', 'at 10 N', 'longest step', ...heap]
    .map((title) => title.padStart(14))
    .join('');
  process.stdout.write(
    `\n${name}, 10 N = ${JSON.stringify(shapeAt(10))}\n${''.padEnd(28)}${head}\n${rows.join('')}`,
  );
}
