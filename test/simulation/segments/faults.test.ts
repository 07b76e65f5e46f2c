// Every call to the disk fails once, in turn, in every way it can.

import { describe, expect, test } from '@jest/globals';
import * as engine from '../../../src/storage/segments/segment-store.ts';
import { keyOf, store } from '../../support/segment-stores.ts';
import { loseEverything } from '../loss.ts';
import { benchAtOnce, emptyDisk, openOn, writingDirectly, type Engine } from './engine.ts';
import { FAULT_KINDS, callsToFail, runFaultScript, type FaultScript } from './fault-run.ts';
import { FAULT_HISTORY, WIDE_FAULT_HISTORY, WIDE_SEGMENT_BYTES_MAX } from './known-steps.ts';

const SEED = 20_261_125;

describe('a call to the disk that fails', () => {
  test.each(Object.keys(FAULT_KINDS))(
    'with %s: a typed error at worst, nothing acknowledged is lost, nothing else appears',
    async (kind) => {
      await everyCall({ seed: SEED, steps: FAULT_HISTORY, kind });
    },
    120_000,
  );

  test('loses no more when shards bypass the page cache', async () => {
    await everyCall({ seed: SEED, steps: FAULT_HISTORY, kind: 'EIO' }, writingDirectly(engine));
  }, 120_000);

  test('is not retried: a later sync does not commit data that a failed sync may have lost', async () => {
    await everyCall({
      seed: SEED,
      steps: WIDE_FAULT_HISTORY,
      kind: 'EIO',
      segmentBytesMax: WIDE_SEGMENT_BYTES_MAX,
    });
  }, 120_000);
});

test('a shard that a start takes over after a failed sync survives a later power cut', async () => {
  const disk = emptyDisk();
  const bench = benchAtOnce(disk, SEED);
  await bench.world.run(async () => {
    const failing = await openOn(engine, bench);
    await store(failing, keyOf(1), 100);
    // The index cannot be written either, so the mark of the sidecar stays.
    bench.port.fault = ({ operation }) =>
      operation === 'datasync' || operation === 'transact' ? { code: 'EIO' } : undefined;
    await expect(store(failing, keyOf(2), 100)).rejects.toMatchObject({ code: 'store-failed' });
    await failing.close();
    bench.port.fault = () => undefined;
    const restarted = await openOn(engine, bench);
    expect(await restarted.verify(keyOf(2))).toMatchObject({ kind: 'whole' });
    await restarted.close();
  });
  const recovered = await openOn(engine, benchAtOnce(disk.crash(loseEverything), SEED));
  expect(await recovered.verify(keyOf(2))).toMatchObject({ kind: 'whole' });
  await recovered.close();
});

async function everyCall(script: Omit<FaultScript, 'nth'>, tested: Engine = engine): Promise<void> {
  const calls = await callsToFail(tested, script);
  expect(calls.length).toBeGreaterThan(10);
  for (const nth of calls) {
    try {
      await runFaultScript(tested, { ...script, nth });
    } catch (error) {
      throw new Error(`call ${nth} with ${script.kind}: ${String(error)}`, { cause: error });
    }
  }
}
