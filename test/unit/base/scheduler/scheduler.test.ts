// The order, the budget and the absence of starvation, counted on a clock that only the test moves.

import { getEventListeners } from 'node:events';
import { afterEach, expect, test } from '@jest/globals';
import { Scheduler } from '../../../../src/base/scheduler/scheduler.ts';
import { PACES } from '../../../../src/base/scheduler/tuning.ts';
import { PRIORITIES, WORK_KINDS } from '../../../../src/base/scheduler/work.ts';
import { SeededChance } from '../../../support/seeded-chance.ts';
import { TestClock } from '../../../support/test-clock.ts';

const KIB = 1024;
const MIB = 1024 * KIB;
const PIECE = 256 * KIB;
let stopping: AbortController;

afterEach(() => stopping.abort());

function nodeWith(bytesPerSecond: number) {
  const clock = new TestClock();
  const state = { bytesPerSecond, smallRequestAgeMs: Infinity, isRebuildingElsewhere: false };
  const scheduler = new Scheduler({ clock, bytesPerSecond: () => state.bytesPerSecond });
  scheduler.load = () => state;
  stopping = new AbortController();
  const { signal } = stopping;

  /** Workers that copy one shard after another. Each piece takes `stepMs`. */
  function start(work, { workers = 1, pieces = 4, stepMs = 0, bytes = PIECE, sourceMs = 0 } = {}) {
    const seen = { bytes: 0, workedMs: 0, working: 0, workingMax: 0, longestWaitMs: 0 };
    const copy = async (take) => {
      for (let piece = 0; piece < pieces && !signal.aborted; piece += 1) {
        if (sourceMs > 0) await clock.sleep(sourceMs);
        const askedMs = clock.monotonicMs();
        await take(bytes, sourceMs);
        seen.longestWaitMs = Math.max(seen.longestWaitMs, clock.monotonicMs() - askedMs);
        seen.bytes += bytes;
        seen.workingMax = Math.max(seen.workingMax, (seen.working += 1));
        if (stepMs > 0) await clock.sleep(stepMs);
        seen.working -= 1;
        seen.workedMs += stepMs;
      }
    };
    const loop = async () => {
      for (let job; (job = await scheduler.admit({ ...work, signal })) !== undefined;)
        await copy(job.take).finally(job.end);
    };
    for (let worker = 0; worker < workers; worker += 1) void loop();
    return seen;
  }

  /** Runs for some seconds, and returns what each of `loads` has moved in MiB/s, and its share of the time. */
  async function measure(seconds: number, ...loads) {
    const before = loads.map((load) => ({ ...load }));
    await clock.advance(seconds * 1000);
    return loads.map((load, at) => ({
      rate: (load.bytes - before[at].bytes) / MIB / seconds,
      share: (load.workedMs - before[at].workedMs) / 1000 / seconds,
    }));
  }
  return { clock, scheduler, state, signal, start, measure };
}

test.each([1, 2, 3, 4, 5, 6, 7, 8])(
  'any mix of work keeps the budget and the order: seed %i',
  async (seed) => {
    const chance = new SeededChance(seed);
    const limit = chance.pick([2, 4, 8]);
    const { start, measure } = nodeWith(limit * MIB);
    const kinds = [0, 1, 2].map(() => chance.pick(WORK_KINDS));
    const shape = () => ({ workers: chance.pick([1, 2, 8]), pieces: chance.pick([1, 5, 1e6]) });
    const loads = kinds.map((kind) => start({ kind }, shape()));
    await measure(5);
    const rates = (await measure(30, ...loads)).map(({ rate }) => rate / limit);
    const highest = Math.min(...kinds.map((kind) => PRIORITIES[kind]));
    const sumOf = (isLeading: boolean) =>
      rates
        .filter((_rate, at) => (PRIORITIES[kinds[at]] === highest) === isLeading)
        .reduce((a, b) => a + b, 0);
    expect(sumOf(true) + sumOf(false)).toBeCloseTo(1, 1);
    expect(sumOf(true)).toBeGreaterThan(0.92);
    if (kinds.some((kind) => PRIORITIES[kind] > highest)) expect(sumOf(false)).toBeGreaterThan(0.03);
  },
);

test('a change of the limit applies to work that is running', async () => {
  const { start, measure, state } = nodeWith(MIB);
  const drain = start({ kind: 'disk-drain' }, { pieces: 1e6 });
  expect((await measure(20, drain))[0].rate).toBeCloseTo(1, 1);
  state.bytesPerSecond = 8 * MIB;
  expect((await measure(20, drain))[0].rate / 8).toBeCloseTo(1, 1);
});

test.each([
  { own: 1, expected: 1 },
  { own: 16, expected: 16 },
])(
  'a limit of its own, $own MiB/s, replaces one of 4 MiB/s for that work alone',
  async ({ own, expected }) => {
    const { start, measure } = nodeWith(4 * MIB);
    const reencoding = start({ kind: 're-encoding', bytesPerSecond: own * MIB }, { workers: 4 });
    expect((await measure(10, reencoding))[0].rate / expected).toBeCloseTo(1, 1);
    const [rebuild] = await measure(20, start({ kind: 'rebuild' }));
    expect(rebuild.rate).toBeGreaterThan(3.6);
    expect(rebuild.rate).toBeLessThan(4.1);
  },
);

test('jobs start by priority, then by rank, then by arrival', async () => {
  const { clock, scheduler, signal } = nodeWith(MIB);
  await scheduler.run({ kind: 'rebuild', signal }, (take) => take(MIB));
  const orders = [
    { kind: 're-encoding', rank: 1 },
    { kind: 'conversion', rank: 1 },
    { kind: 're-encoding', rank: 0 },
    { kind: 'node-drain' },
    { kind: 'rebuild', rank: 2 },
    { kind: 'rebuild', rank: 0 },
  ];
  const started = [];
  for (const [at, order] of orders.entries())
    void scheduler.run({ ...order, bytesMin: PIECE, signal }, async () => started.push(at));
  await clock.advance(30_000);
  // The outranked work has a small share of its own, so the two sequences interleave.
  expect(started.filter((at) => at >= 4)).toEqual([5, 4]);
  expect(started.filter((at) => at < 4)).toEqual([3, 2, 0, 1]);
});

test('copies that have begun leave a rebuild the budget, and each of them keeps moving', async () => {
  const { start, measure } = nodeWith(8 * MIB);
  const copies = [1, 2, 3, 4].map(() => start({ kind: 're-encoding' }, { pieces: 1e6 }));
  await measure(5);
  const rebuild = start({ kind: 'rebuild' }, { workers: 2 });
  const [{ rate }, ...others] = await measure(30, rebuild, ...copies);
  expect(rate).toBeGreaterThan(7.4);
  expect(Math.min(...others.map((other) => other.rate))).toBeGreaterThan(0.05);
  expect(Math.max(...copies.map((copy) => copy.longestWaitMs))).toBeLessThan(5_000);
});

test('a huge request of lower work does not delay a rebuild by its size', async () => {
  const { start, measure } = nodeWith(8 * MIB);
  start({ kind: 'disk-balancing' }, { bytes: 1024 * MIB });
  await measure(1);
  expect((await measure(20, start({ kind: 'rebuild' })))[0].rate).toBeGreaterThan(7.3);
});

test.each([Infinity, 0])('a rebuild that hangs, or always fails, holds up nothing: %d', async (ageMs) => {
  const { clock, scheduler, state, signal, start, measure } = nodeWith(8 * MIB);
  state.smallRequestAgeMs = ageMs;
  const drain = start({ kind: 'disk-drain' }, { stepMs: 20 });
  const [alone] = await measure(10, drain);
  void scheduler.run({ kind: 'rebuild', signal }, (take) => take(PIECE).then(() => new Promise(() => {})));
  void (async () => {
    for (let job; (job = await scheduler.admit({ kind: 'rebuild', signal })); await clock.sleep(100))
      job.end();
  })();
  await measure(3);
  expect([scheduler.isRebuilding, (await measure(10, drain))[0].rate > 0.9 * alone.rate]).toEqual([
    false,
    true,
  ]);
});

test('a job that hangs loses its turn', async () => {
  const { scheduler, state, signal, start, measure } = nodeWith(Infinity);
  state.smallRequestAgeMs = 0;
  void scheduler.run({ kind: 're-encoding', signal }, () => new Promise(() => {}));
  const [{ share }] = await measure(20, start({ kind: 're-encoding' }, { stepMs: 20 }));
  expect(share).toBeGreaterThan(0.9 * PACES.yielding.share);
});

test.each([
  { name: 'an idle cluster', load: {}, share: 4, atOnce: 4 },
  { name: 'small requests', load: { smallRequestAgeMs: 0 }, share: 0.1, drainShare: 0.4, atOnce: 1 },
  { name: 'recent small requests', load: { smallRequestAgeMs: 20_000 }, share: 1, atOnce: 1 },
  { name: 'a rebuild elsewhere', load: { isRebuildingElsewhere: true }, share: 0.05, atOnce: 1 },
  { name: 'small requests, if urgent', load: { smallRequestAgeMs: 0 }, isUrgent: true, share: 4, atOnce: 4 },
])('with $name, four copies work for $share of the time', async (row) => {
  const { load, isUrgent, atOnce, drainShare = row.share } = row;
  for (const kind of ['re-encoding', 'disk-drain', 'node-drain', 'conversion']) {
    const share = kind.endsWith('drain') ? drainShare : row.share;
    const { state, start, measure } = nodeWith(Infinity);
    Object.assign(state, load);
    const copies = start({ kind, isUrgent }, { workers: 4, stepMs: 20 });
    expect((await measure(Math.ceil(2 / share), copies))[0].share / share).toBeCloseTo(1, 1);
    expect(copies.workingMax).toBe(atOnce);
    stopping.abort();
  }
});

test('a stream that seems to cost no time still yields to small requests', async () => {
  const { state, start, measure } = nodeWith(64 * MIB);
  state.smallRequestAgeMs = 0;
  const [{ rate }] = await measure(10, start({ kind: 're-encoding' }, { pieces: 1e6 }));
  expect(rate / 64 / PACES.yielding.share).toBeCloseTo(1, 1);
});

test('every worker of a rebuild keeps half of its time, however busy the cluster is', async () => {
  const { state, start, measure } = nodeWith(Infinity);
  Object.assign(state, { smallRequestAgeMs: 0, isRebuildingElsewhere: true });
  start({ kind: 're-encoding' }, { workers: 16, stepMs: 900 });
  const [{ share }] = await measure(10, start({ kind: 'rebuild' }, { workers: 2, stepMs: 20 }));
  expect(share / 2).toBeCloseTo(0.5, 1);
});

test.each([
  { kind: 'rebuild', sourceMs: 40, share: 1 },
  { kind: 'rebuild', sourceMs: 3, share: 0.5 },
  { kind: 'node-drain', sourceMs: 40, share: 0.4 },
])('beside clients, a $kind keeps $share of a source that takes $sourceMs ms a piece', async (row) => {
  const { state, start, measure } = nodeWith(Infinity);
  state.smallRequestAgeMs = 0;
  const [{ rate }] = await measure(5, start({ kind: row.kind }, row));
  expect((rate * MIB) / ((1000 * PIECE) / row.sourceMs)).toBeCloseTo(row.share, 1);
});

test('at a low rate few jobs start, so that none of their streams is idle for long', async () => {
  const { scheduler, start, measure } = nodeWith(MIB / 16);
  const copies = start(
    { kind: 're-encoding', bytesMin: PIECE },
    { workers: 16, pieces: 100, bytes: 64 * KIB },
  );
  await measure(300);
  expect(scheduler.entries).toMatchObject([{ running: 1, waiting: 15, limitedBy: 'byte-limit' }]);
  expect(copies.longestWaitMs).toBeLessThan(5_000);
});

test('a wait ends with its signal or its time, and leaves no timer', async () => {
  const { clock, scheduler, signal } = nodeWith(1);
  const work = { kind: 'disk-drain', bytesMin: KIB, signal };
  const job = await scheduler.admit(work);
  const late = scheduler.admit(work, 1_000);
  await clock.advance(2_000);
  expect(await late).toBeUndefined();
  const waits = [job.take(MIB), scheduler.run(work, async () => 'started')];
  stopping.abort(new Error('stopped'));
  expect(await Promise.allSettled(waits)).toMatchObject([{}, { reason: { message: 'stopped' } }]);
  job.end();
  expect([clock.pending, scheduler.entries]).toEqual([0, []]);
});

test('the queue says by priority what runs, what slows it down and what remains', async () => {
  const { scheduler, start, measure } = nodeWith(4 * MIB);
  scheduler.reportRemaining('disk-drain', () => ({ bytes: 7, obstacle: 'no room' }));
  start({ kind: 're-encoding', bytesMin: PIECE }, { workers: 3, pieces: 1e6 });
  start({ kind: 'rebuild' }, { workers: 2, pieces: 1e6 });
  await measure(10);
  expect(scheduler.entries).toMatchObject([
    { kind: 'rebuild', running: 2, waiting: 0, limitedBy: 'byte-limit' },
    { kind: 'disk-drain', running: 0, waiting: 0, bytes: 7, obstacle: 'no room' },
    { kind: 're-encoding', running: 1, waiting: 2, limitedBy: 'higher-priority' },
  ]);
});

test('a job that ends while its stream still waits for bytes keeps no turn', async () => {
  const { clock, scheduler, state, signal } = nodeWith(MIB);
  state.smallRequestAgeMs = 20_000;
  const job = await scheduler.admit({ kind: 're-encoding', signal });
  const reading = job.take(2 * MIB);
  await clock.advance(1);
  job.end();
  await clock.advance(1_000);
  await reading;
  const next = scheduler.admit({ kind: 're-encoding', signal }, 1);
  await clock.advance(500);
  expect(await next).toBeDefined();
});

test('a signal has one listener while its jobs wait, and none afterwards', async () => {
  const { clock, scheduler, signal } = nodeWith(MIB);
  const jobs = [1, 2, 3].map(() => scheduler.run({ kind: 're-encoding', signal }, (take) => take(MIB)));
  await clock.advance(1);
  expect(getEventListeners(signal, 'abort')).toHaveLength(1);
  await clock.advance(5_000);
  await Promise.all(jobs);
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});
