// CPU time of what the native core does with every byte, beside its fallbacks in TypeScript, in turns:
// `node dist/scripts/bench/native-core.js`, after `npm run build:native`.

import { createSecretKey, randomBytes } from 'node:crypto';
import { createCRC64 } from 'hash-wasm';
import type { WriteId } from '../../src/base/core/ids.ts';
import { nativeCore } from '../../src/base/native/addon.ts';
import { FRAGMENT_BYTES, WINDOW_FRAGMENTS } from '../../src/storage/segments/format/extent.ts';
import { FragmentRuns, OPEN, type FragmentTask } from '../../src/storage/segments/format/fragment-runs.ts';

const ROUNDS = 30;
const CALLS = 40;
const MIB = 1024 * 1024;

const key = { epoch: 1, key: createSecretKey(randomBytes(32)), storeId: randomBytes(16) };
const identity = {
  key: { writeId: randomBytes(16).toString('hex') as WriteId, index: 0 },
  objectHash: randomBytes(32),
};
const lengthBytes = WINDOW_FRAGMENTS * 8192;
const extent = {
  format: 2,
  segment: 1,
  offset: 4096,
  isInline: false,
  shardNumber: 1,
  lengthBytes,
  keyEpoch: 1,
  salt: '',
} as const;
const seal = { kind: 'seal', nonce: randomBytes(12) } as const;

/** Milliseconds per MiB in the fastest round, which excludes interference from other processes. */
function costMs(works: readonly (() => unknown)[], bytes: number): string {
  const least = works.map(() => Infinity);
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const [at, work] of works.entries()) {
      const before = process.cpuUsage();
      for (let call = 0; call < CALLS; call += 1) work();
      const { user, system } = process.cpuUsage(before);
      const ms = (user + system) / 1000 / CALLS / (bytes / MIB);
      least[at] = Math.min(least[at] ?? ms, ms);
    }
  }
  return least.map((ms) => `${ms.toFixed(2)} ms`).join(' with the core, ') + ' without, for a MiB';
}

if (nativeCore === null) throw new Error('there is no native core: npm run build:native');
const core = nativeCore;
const ways = [new FragmentRuns(key, identity, extent), new FragmentRuns(key, identity, extent, null)];
const bare = randomBytes(WINDOW_FRAGMENTS * FRAGMENT_BYTES);
const sealed = Buffer.from(bare);
ways[0]?.run(seal, 0, WINDOW_FRAGMENTS, sealed);
const window = Buffer.alloc(WINDOW_FRAGMENTS * FRAGMENT_BYTES);
for (const [task, source] of [
  [seal, bare],
  [OPEN, sealed],
] as const satisfies readonly (readonly [FragmentTask, Buffer])[]) {
  const works = ways.map((runs) => (): void => {
    source.copy(window);
    runs.run(task, 0, WINDOW_FRAGMENTS, window);
  });
  console.log(`${task.kind} a window: ${costMs(works, lengthBytes)}`);
}

const checksum = core.newCrc64nvme();
const sum = Buffer.alloc(8);
const wasm = await createCRC64('9a6c9329ac4bc9b5');
const sums = [(): void => core.crc64nvme(checksum, bare, sum), (): unknown => wasm.update(bare)];
console.log(`CRC64NVME: ${costMs(sums, bare.length)}`);
