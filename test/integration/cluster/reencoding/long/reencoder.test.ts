// Several nodes re-encode together: they share the work, take it over, pause, and end only when nothing is left.

import { afterEach, expect, test } from '@jest/globals';
import { NEVER, NARROW, ReencodingBench, WIDE } from '../../../../support/reencoding-bench.ts';
import { SeededChance } from '../../../../support/seeded-chance.ts';
import { until } from '../../../../support/until.ts';
import { verifiableBytes } from '../../../../support/verifiable-bytes.ts';

let bench: ReencodingBench;
afterEach(() => bench.close());

async function startWith(nodes: number, objects: number): Promise<void> {
  bench = await ReencodingBench.start(nodes);
  await Promise.all(Array.from({ length: objects }, (_, n) => bench.put(`key-${n}`, verifiableBytes(1_000))));
}

const untilState = (reencoders, state) =>
  until(async () => reencoders.every(({ progress }) => progress?.state === state));

test('without a job, objects of another code are counted and left alone', async () => {
  await startWith(1, 3);
  bench.code = WIDE;
  await bench.put('new', verifiableBytes(10));
  const reencoder = bench.startReencoder();
  expect((await bench.surveys[0].recount()).codes).toEqual([
    { ...NARROW, objects: 3, bytes: 3_000 },
    { ...WIDE, objects: 1, bytes: 10 },
  ]);
  expect([reencoder.progress, reencoder.totals.blobs]).toEqual([undefined, 0]);
});

test('the nodes divide the objects, copy each once, and then forget the earlier code', async () => {
  await startWith(3, 90);
  bench.setCode(WIDE);
  const reencoders = bench.nodes.map((node) => bench.startReencoder(node));
  await untilState(reencoders, 'done');
  expect(await bench.codes()).toEqual(['4+2']);
  const counts = reencoders.map(({ totals }) => totals.blobs);
  expect(Math.min(...counts)).toBeGreaterThan(0);
  expect(counts[0] + counts[1] + counts[2]).toBe(90);
  await until(async () =>
    bench.surveys.every(({ protection }) =>
      protection.groups.every(({ lowestParity }) => lowestParity === 2),
    ),
  );
}, 90_000);

test('the share of a node is taken over once it stops answering', async () => {
  await startWith(2, 40);
  // With a wider code, the node that is left would wait for the other.
  bench.setCode({ k: 1, m: 0 });
  const reencoder = bench.startReencoder();
  await until(async () => reencoder.totals.blobs > 0);
  expect(reencoder.progress.state).toBe('running');
  expect(await bench.codes()).toContain('2+1');
  bench.silent.add(2);
  await untilState([reencoder], 'done');
  expect(await bench.codes()).toEqual(['1+0']);
}, 90_000);

test('nothing is copied while the metadata storage is full', async () => {
  await startWith(1, 1);
  bench.plane.room.refused('the test says so');
  bench.setCode(WIDE);
  const reencoder = bench.startReencoder();
  await untilState([reencoder], 'waiting');
  expect(reencoder.progress.problem).toMatch(/metadata storage is full/);
  expect(bench.storedWrites()).toHaveLength(1);
}, 90_000);

test('a paused job changes nothing and reports what is left; a running one has an estimate', async () => {
  await startWith(1, 59);
  await bench.copy('key-0', 'copy');
  bench.setCode(WIDE, { isPaused: true });
  const reencoder = bench.startReencoder();
  await until(async () => reencoder.progress.remaining_objects !== undefined);
  expect(reencoder.progress).toMatchObject({
    state: 'paused',
    remaining_objects: 60,
    remaining_bytes: 60_000,
  });
  bench.setCode(WIDE, { bytesPerSecond: 2 ** 20 });
  await until(async () => reencoder.progress.eta_seconds > 0);
  expect(await bench.codes()).toEqual(['2+1', '4+2']);
  bench.setCode(WIDE);
  await untilState([reencoder], 'done');
}, 90_000);

test('a write that began under the old code and commits after the end starts the work again', async () => {
  await startWith(1, 1);
  const reencoder = bench.startReencoder();
  const body = verifiableBytes(1_000);
  const bytes = (async function* () {
    bench.setCode(WIDE);
    await untilState([reencoder], 'done');
    bench.setCode(WIDE, { isPaused: true });
    yield body;
  })();
  const incoming = { lengthBytes: body.length, bytes, announced: [], claims: () => [] };
  expect((await bench.objects.put(bench.request('late'), incoming, NEVER)).record.blobs).toMatchObject([
    NARROW,
  ]);
  await bench.plane.blobs.catchUp();
  expect(reencoder.progress).toMatchObject({ state: 'paused', remaining_objects: 1 });
  bench.setCode(WIDE);
  await untilState([reencoder], 'done');
  expect(await bench.codes()).toEqual(['4+2']);
}, 90_000);

test('an object that cannot be read is reported, and tried again until it can', async () => {
  await startWith(1, 1);
  const [blob] = await bench.blobs();
  for (const node of blob.nodes) bench.shards.fault(node, { refuses: true });
  bench.setCode(WIDE);
  const reencoder = bench.startReencoder();
  await until(async () => reencoder.totals.failures > 1);
  expect(reencoder.progress).toMatchObject({
    state: 'running',
    problem: expect.stringContaining(blob.write),
  });
  bench.shards.faults.clear();
  await untilState([reencoder], 'done');
  expect(reencoder.progress.problem).toBeUndefined();
}, 90_000);

/** One random request of a client. `model` maps each key to its bytes and the fields that read it. */
async function act(chance: SeededChance, model: Map<string, { body: Buffer; more: object }>): Promise<void> {
  const [key, from] = [`key-${chance.integer(0, 11)}`, `key-${chance.integer(0, 11)}`];
  const body = verifiableBytes(chance.pick([1, 5_000, 70_000, 300_000]));
  const more = chance.chance(0.3) ? { customerKey: { bytes: chance.bytes(32) } } : {};
  const source = model.get(from);
  const kind = chance.pick(['put', 'put', 'copy', 'copy', 'upload', 'delete']);
  const conditions = model.has(key) ? { ifMatch: (await bench.record(key)).etag } : { ifNoneMatch: '*' };
  if (kind === 'put') expect((await bench.put(key, body, { ...more, conditions })).kind).toBe('stored');
  else if (kind === 'upload') {
    const upload = await bench.upload(key, [body], more);
    expect((await bench.multipart.complete(bench.request(key, { ...upload, conditions }))).kind).toBe(
      'completed',
    );
  } else if (kind === 'delete') {
    await bench.objects.remove(bench.request(key));
    model.delete(key);
    return;
  } else {
    if (source === undefined || from === key || 'customerKey' in source.more) return;
    expect((await bench.copy(from, key, { conditions })).kind).toBe('copied');
  }
  model.set(key, kind === 'copy' ? source : { body, more });
}

/** A pass of a node whose shard client dies after some calls, so that it cannot even clean up. */
function crashingPass(chance: SeededChance, code) {
  const crash = new AbortController();
  let calls = chance.integer(1, 150);
  const shards = new Proxy(bench.shards, {
    get:
      (target, name) =>
      (...args) => {
        if (!['put', 'putSmall', 'get', 'stat', 'describe', 'remove'].includes(name))
          return target[name](...args);
        calls -= 1;
        if (calls <= 0) crash.abort();
        return crash.signal.aborted ? Promise.reject(new Error('crashed')) : target[name](...args);
      },
  });
  return bench.pass(code, {
    node: chance.pick(bench.nodes),
    shards,
    signal: crash.signal,
    stopping: crash.signal,
  });
}

test.each([1, 2])(
  'history %d: clients, crashing re-encoders and the reclaimer lose no byte',
  async (seed) => {
    await startWith(2, 0);
    const chance = new SeededChance(seed);
    const model = new Map();
    const verify = async () => {
      for (const [key, { body, more }] of model)
        expect({ key, same: (await bench.read(key, more)).equals(body) }).toEqual({ key, same: true });
    };
    for (let round = 0; round < 20; round += 1) {
      bench.code = chance.pick([NARROW, WIDE, { k: 1, m: 0 }, { k: 3, m: 3 }]);
      // Both passes take all the work, as two nodes do that disagree on who is up.
      const passes = [crashingPass(chance, bench.code), crashingPass(chance, bench.code)];
      const reclaiming = Promise.race(passes).then(() => bench.reclaim());
      for (let step = 0; step < 6; step += 1) await act(chance, model);
      await Promise.all([...passes, reclaiming]);
      await bench.reclaim();
      await verify();
    }
    bench.setCode(WIDE);
    await untilState(
      bench.nodes.map((node) => bench.startReencoder(node)),
      'done',
    );
    await bench.reclaim();
    for (const write of bench.storedWrites())
      if (bench.plane.blobs.stateOf(write) === 'unknown') bench.deleteShards(write);
    for (const node of [1, 4]) bench.shards.fault(node, { down: true });
    expect(await bench.codes()).toEqual(['4+2']);
    await verify();
  },
  120_000,
);
