// Budgets for the disk calls that a lone shard waits for in series, and the recovery of a shard that was
// synced at the same time as its row.

import { setImmediate } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import { KIB, MIB } from '../../../src/base/core/limits.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { rebuildIndex } from '../../../src/storage/segments/index/rebuild-index.ts';
import * as engine from '../../../src/storage/segments/segment-store.ts';
import { segmentFileName } from '../../../src/storage/segments/write/segment.ts';
import { bytesOf, hashOf, keyOf, recordOf, store } from '../../support/segment-stores.ts';
import { TestClock } from '../../support/test-clock.ts';
import { DiskPort, SimulatedFiles } from '../files.ts';
import { loseEverything, tearLongWrites } from '../loss.ts';
import { simulatedTables } from '../tables.ts';
import { atOnce, World } from '../world.ts';
import { benchAtOnce, DIRECTORY, emptyDisk, MASTER_KEY, openOn } from './engine.ts';

const LENGTH = 20_000;
const FLUSH_MS = 1000;
const ROUNDS_MAX = 10;

async function turns() {
  for (let turn = 0; turn < 10; turn += 1) await setImmediate();
}

/** A store whose sidecar has a mark. Its clock stands still, so a commit that waits for a timer hangs. */
async function markedStore(options = {}) {
  const [disk, clock, held] = [emptyDisk(), new TestClock(), []];
  const calls = { holds: () => false, fault: () => undefined, last: undefined };
  const step = (run) => {
    const call = calls.last;
    calls.last = undefined;
    if (call === undefined || !calls.holds(call)) return atOnce.step(run);
    return new Promise((resolve) => held.push(resolve)).then(run);
  };
  const port = new DiskPort(disk, { step });
  port.fault = (call) => calls.fault((calls.last = call));
  const all = { clock, segmentBytesMax: 64 * MIB, lateness: { msMax: FLUSH_MS, rowsMax: 512 }, ...options };
  const shards = await openOn(engine, { port, world: new World(1) }, all);
  await store(shards, keyOf(0), LENGTH);
  const release = () => held.splice(0).forEach((go) => go());
  /** How often all held calls have to be released until `work` ends. */
  const roundsOf = async (work) => {
    const ended = work.then(() => true);
    let rounds = 0;
    for (; rounds < ROUNDS_MAX && !(await Promise.race([ended, turns()])); rounds += 1) release();
    return rounds;
  };
  return { disk, clock, calls, shards, held, release, roundsOf };
}

async function verdictsOn(disk, numbers) {
  const shards = await openOn(engine, benchAtOnce(disk, 2));
  const verdicts = await Promise.all(numbers.map((number) => shards.verify(keyOf(number))));
  await shards.close();
  return verdicts.map(({ kind }) => kind);
}

const isSync = ({ operation }) => ['datasync', 'syncDirectory', 'transact'].includes(operation);
const isDataSync = (call) => isSync(call) && call.path.endsWith('.seg');

test.each([
  { name: '4 KiB', lengthBytes: 4 * KIB, syncs: 1, all: 2 },
  { name: '4 MiB', lengthBytes: 4 * MIB, syncs: 1, all: 2 },
  { name: '2 MiB with direct I/O', lengthBytes: 2 * MIB, syncs: 1, all: 2, directBytesMin: 1 },
  { name: '5 MiB', lengthBytes: 5 * MIB, syncs: 2, all: 3 },
])(
  'a lone commit of $name waits for $all disk calls in series, of which $syncs sync',
  async ({ lengthBytes, syncs, all, ...options }) => {
    const { calls, shards, roundsOf } = await markedStore(options);
    const count = async (key, holds) => {
      calls.holds = () => false;
      const writer = await shards.append({ key, objectHash: hashOf(key), lengthBytes });
      await writer.write(bytesOf(key, lengthBytes));
      await turns();
      calls.holds = holds;
      return roundsOf(writer.commit(recordOf(key)));
    };
    expect([await count(keyOf(1), isSync), await count(keyOf(2), () => true)]).toEqual([syncs, all]);
  },
  60_000,
);

test('a new shard does not wait for the periodic flush of the index, but a delete does', async () => {
  const { disk, clock, calls, shards, held, roundsOf } = await markedStore();
  await store(shards, keyOf(1), 100);
  calls.holds = ({ operation }) => operation === 'transact';
  await clock.advance(FLUSH_MS);
  await turns();
  expect(held).toHaveLength(1);
  calls.holds = () => false;
  expect(await roundsOf(store(shards, keyOf(2), 100))).toBe(0);
  expect(await verdictsOn(disk.crash(loseEverything), [1, 2])).toEqual(['whole', 'whole']);
  expect(await roundsOf(shards.delete([keyOf(1)]))).toBe(1);
  expect(await verdictsOn(disk.crash(loseEverything), [1, 2])).toEqual(['absent', 'whole']);
});

/** Cuts the power while the fragments of a shard are being synced. Their last bytes are lost. */
async function cutDuringCommit({ disk, calls, shards, release }, number, loss = tearLongWrites) {
  calls.holds = isDataSync;
  const storing = store(shards, keyOf(number), LENGTH);
  await turns();
  const image = disk.crash(loss);
  release();
  await storing;
  return image;
}

function rebuild({ port }) {
  const parts = { files: new SimulatedFiles(port), openIndexTables: simulatedTables(port) };
  return rebuildIndex({ ...parts, directory: DIRECTORY, masterKey: MASTER_KEY, logger: silentLogger });
}

test.each([
  ['ends in zeros', tearLongWrites],
  ['is cut short', { ...tearLongWrites, keepSize: (least) => least }],
])('neither a start nor a later rebuild indexes a shard that %s', async (_, loss) => {
  const image = await cutDuringCommit(await markedStore(), 1, loss);
  expect(await verdictsOn(image, [0, 1])).toEqual(['whole', 'absent']);
  expect((await rebuild(benchAtOnce(image, 3))).damagedBytes).toBeGreaterThan(0);
  expect(await verdictsOn(image, [0, 1])).toEqual(['whole', 'absent']);
});

test('a start drops a shard behind a mark that has lost only a few bytes', async () => {
  const loss = { ...tearLongWrites, keepWrite: (bytes) => [0, bytes - 4] };
  expect(await verdictsOn(await cutDuringCommit(await markedStore(), 1, loss), [1])).toEqual(['absent']);
});

test('a rebuild keeps a last shard with a flipped bit, whose other ranges are still readable', async () => {
  const { disk, shards } = await markedStore();
  await shards.close();
  const bench = benchAtOnce(disk, 3);
  const path = `${DIRECTORY}/segments/${segmentFileName(1, 'seg')}`;
  const [file, byte] = [await new SimulatedFiles(bench.port).open(path, 'update'), Buffer.alloc(1)];
  await file.pread(byte, LENGTH);
  await file.pwrite(Buffer.of(byte[0] ^ 1), LENGTH);
  await file.close();
  expect(await rebuild(bench)).toMatchObject({ shards: 1, damagedBytes: 0 });
  expect(await verdictsOn(disk, [0])).toEqual(['damaged']);
});

test.each([
  ['start', async (bench) => (await openOn(engine, bench)).close()],
  ['rebuild', rebuild],
])('a %s keeps a last shard that cannot be read', async (_, recover) => {
  const { disk, shards } = await markedStore();
  await store(shards, keyOf(1), LENGTH);
  const image = disk.crash(loseEverything);
  const bench = benchAtOnce(image, 3);
  let [isPastHeader, failures] = [false, 0];
  bench.port.fault = (call) => {
    isPastHeader ||= isDataSync(call);
    if (!isPastHeader || call.operation !== 'pread' || !call.path.endsWith('.seg')) return undefined;
    failures += 1;
    return { code: 'EIO' };
  };
  await recover(bench);
  expect(failures).toBeGreaterThan(0);
  expect(await verdictsOn(image, [0, 1])).toEqual(['whole', 'whole']);
});

test('the remains of a failed write to the sidecar do not make a torn shard look complete', async () => {
  const bench = await markedStore();
  bench.calls.fault = ({ operation }) =>
    operation === 'pwrite' ? { code: 'ENOSPC', doneBytes: 5000 } : undefined;
  await expect(store(bench.shards, keyOf(1), 8000)).rejects.toMatchObject({ code: 'store-full' });
  bench.calls.fault = () => undefined;
  expect(await verdictsOn(await cutDuringCommit(bench, 2), [0, 2])).toEqual(['whole', 'absent']);
});

test('a start that takes over a shard stores the fragments whose sync has failed', async () => {
  const { disk, calls, shards } = await markedStore();
  calls.fault = (call) => (isDataSync(call) || call.operation === 'transact' ? { code: 'EIO' } : undefined);
  await expect(store(shards, keyOf(1), LENGTH)).rejects.toMatchObject({ code: 'store-failed' });
  await shards.close();
  expect(await verdictsOn(disk, [1])).toEqual(['whole']);
  expect(await verdictsOn(disk.crash(loseEverything), [1])).toEqual(['whole']);
});
