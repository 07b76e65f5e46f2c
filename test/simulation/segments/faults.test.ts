// Every call to the disk fails once, in turn, in every way it can.

import { describe, expect, test } from '@jest/globals';
import * as engine from '../../../src/storage/segments/segment-store.ts';
import { writingDirectly, type Engine } from './engine.ts';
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
