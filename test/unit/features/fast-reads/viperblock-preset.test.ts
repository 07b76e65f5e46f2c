// Which fast-read options the volume bucket has after a node has started.

import { expect, test } from '@jest/globals';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { hasFastReadOption } from '../../../../src/contracts/fast-reads.ts';
import { answerFastReads } from '../../../../src/features/fast-reads/fast-reads-admin.ts';
import { applyViperblockPreset, presetOf } from '../../../../src/features/fast-reads/viperblock-preset.ts';

const CHUNK = 'vol-1/chunks/chunk.00000001.bin';
const SPINIFEX = { hostEntries: true, buckets: [{ name: 'predastore' }] };

function volumeBucket() {
  let record = { name: 'predastore', id: '1', state: 'active' };
  const buckets = {
    head: async () => record,
    revise: async (_, revision) => {
      const revised = revision(record);
      if (revised === undefined) return { kind: 'refused' };
      record = revised;
      return { kind: 'revised', record };
    },
  };
  const parts = { buckets, logger: silentLogger, clusterLease: { viewedMs: () => 0 } };
  return {
    start: (node) => applyViperblockPreset(parts, presetOf(node), systemClock, new AbortController().signal),
    choose: (rules) => answerFastReads(parts, { bucket: 'predastore', rules }),
    optionsOf: (key) =>
      ['writeOnce', 'fullCopy'].filter((option) => hasFastReadOption(record.settings, option, key)),
  };
}

test("Spinifex's file gives chunks leases and nothing else, and --viperblock adds full copies permanently", async () => {
  const bucket = volumeBucket();
  await bucket.start({ config: SPINIFEX });
  expect(bucket.optionsOf(CHUNK)).toEqual(['writeOnce']);
  expect(bucket.optionsOf('vol-1/config.json')).toEqual([]);
  await bucket.start({ config: SPINIFEX, viperblock: true });
  await bucket.start({ config: SPINIFEX });
  expect(bucket.optionsOf(CHUNK)).toEqual(['writeOnce', 'fullCopy']);
});

test('leases that an operator has cleared stay off, until --viperblock asks for them', async () => {
  const bucket = volumeBucket();
  await bucket.start({ config: SPINIFEX });
  await bucket.choose([]);
  await bucket.start({ config: SPINIFEX });
  expect(bucket.optionsOf(CHUNK)).toEqual([]);
  await bucket.start({ config: SPINIFEX, viperblock: true });
  expect(bucket.optionsOf(CHUNK)).toEqual(['writeOnce', 'fullCopy']);
});

test.each([false, true])("an operator's rules stay (--viperblock: %s)", async (viperblock) => {
  const bucket = volumeBucket();
  await bucket.choose([{ keys: '*', full_copy: true }]);
  await bucket.start({ config: SPINIFEX, viperblock });
  expect(bucket.optionsOf(CHUNK)).toEqual(['fullCopy']);
});

test('other files get no options by default', () => {
  expect(presetOf({ config: { buckets: SPINIFEX.buckets } })).toBeUndefined();
  expect(presetOf({ config: { hostEntries: true, buckets: [{ name: 'photos' }] } })).toBeUndefined();
});
