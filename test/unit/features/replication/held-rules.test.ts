// What replication does, and says, while a provisional recovery holds the rules of a bucket.

import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { stepFor } from '../../../../src/contracts/deletion-holds.ts';
import { holdOf } from '../../../../src/features/recovery/recovery-state.ts';
import { unfinishedAt } from '../../../../src/features/replication/controls.ts';
import { isCaughtUp } from '../../../../src/tools/cli/commands/replication.ts';
import { ReplicationBench } from '../../../support/replication-bench.ts';

const WAY_OUT = expect.stringContaining('predastore replication resume');
let bench, recovery;

async function become(state) {
  recovery = state;
  await bench.clock.advance(30_000);
}

beforeEach(() => {
  bench = new ReplicationBench();
  recovery = {};
  bench.deletionGate.holdWhile(() => holdOf(recovery));
  for (const name of ['old', 'new']) bench.addBucket(name);
});
afterEach(() => bench.stop());

test.each([
  ['the acceptance', undefined],
  ['a release', { released: ['replication'] }],
])('only a rule that was put again sends before %s, and then the others follow', async (_title, ending) => {
  await bench.put('old', 'before');
  await bench.start();
  for (const name of ['old', 'new']) await bench.put(name, 'after');
  await become({ released: [stepFor('replication', 'id-new')] });
  expect(bench.received).toEqual(['new/after']);
  expect(await bench.status()).toMatchObject({ pending_versions: 2, problem: WAY_OUT });
  const waiting = { bucket: 'old', state: 'pending', reason: WAY_OUT };
  expect((await bench.list()).versions).toMatchObject([waiting, waiting]);
  await become(ending);
  expect(bench.received.toSorted()).toEqual(['new/after', 'old/after', 'old/before']);
  expect(isCaughtUp(await bench.status())).toBe(true);
});

test('a site with a held bucket is not caught up, although nothing is pending', async () => {
  await bench.start();
  await become({});
  const status = await bench.status();
  expect([isCaughtUp(status, 'far'), status.problem]).toEqual([false, WAY_OUT]);
});

test('a verification of a held bucket stays unfinished, and runs after a failover and the acceptance', async () => {
  recovery = undefined;
  await bench.put('old', 'lost');
  await bench.start();
  await become(undefined);
  await become({});
  await bench.controls.request({ action: 'verify' });
  await become({});
  expect(unfinishedAt(await bench.controls.unfinished(), 'far', 'old')).toHaveLength(1);
  await bench.stop();
  await bench.start();
  expect(bench.received).toEqual(['old/lost']);
  await become(undefined);
  expect(bench.received).toEqual(['old/lost', 'old/lost']);
  expect(unfinishedAt(await bench.controls.unfinished(), 'far', 'old')).toEqual([]);
});

test('a restored rule sends nothing if it is replaced and released while the leader reads its state', async () => {
  await bench.put('old', 'secret');
  await bench.start();
  const { controls } = bench;
  const isPaused = controls.isPaused.bind(controls);
  // The leader asks this after it has listed the buckets.
  controls.isPaused = () => {
    controls.isPaused = isPaused;
    bench.addBucket('old', { Status: 'Disabled' });
    recovery = { released: [stepFor('replication', 'id-old')] };
    return isPaused();
  };
  await become({});
  expect([recovery.released, bench.received]).toEqual([[stepFor('replication', 'id-old')], []]);
});
