// Computes the data of a run of full stripes from any K of its shards, on another thread. rebuilt-cells.ts
// does the same for one stripe on this thread, and is the reference.

import { present } from '../../base/core/assert.ts';
import type { ByteRange } from '../../base/core/body.ts';
import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import type { CollectedBytes } from '../../base/core/collected-bytes.ts';
import type { NativeCore } from '../../base/native/addon.ts';
import { inBulk } from '../../base/platform/bulk-work.ts';
import type { ErasureCode } from '../../storage/shards/erasure/reed-solomon.ts';
import { cellColumns, stripeAt, type BlobShape } from '../../storage/placement/stripes.ts';
import type { ShardSource } from './shard-source.ts';

interface RunToRebuild {
  readonly shape: BlobShape;
  readonly code: ErasureCode;
  /** K shards, each at the start of the run. */
  readonly sources: readonly ShardSource[];
  /** The number of the first stripe. */
  readonly first: number;
  readonly stripes: number;
}

/** Yields the bytes of the run that lie in the range at once, and before them what it has to wait for. */
export function* rebuiltRun(
  core: NativeCore,
  { shape, code, sources, first, stripes }: RunToRebuild,
  range: ByteRange,
): Generator<Uint8Array[] | ShardSource | Promise<unknown>, void> {
  const { k, m, cellBytes } = shape;
  const pitch = stripes * cellBytes;
  const shards = Array.from<CollectedBytes | undefined>({ length: k + m });
  for (const source of sources) shards[source.index] = yield* source.hold(pitch);
  const wanted = shards.slice(0, k).flatMap((held, index) => (held === undefined ? [index] : []));
  const rebuilt = bodyBuffers.take(wanted.length * pitch);
  if (wanted.length > 0) {
    const parts = shards.flatMap((held) => held?.parts ?? []);
    const matrix = code.rebuildCoefficients(shards, wanted);
    yield inBulk(() => core.multiplyRun(parts, rebuilt, k, matrix));
  }
  const cells: Uint8Array[] = [];
  for (let number = 0; number < stripes; number += 1) {
    const stripe = stripeAt(shape, first + number);
    for (let index = 0; index < k; index += 1) {
      const { start, end } = cellColumns(stripe, index, range);
      if (start === end) continue;
      const held = shards[index];
      const at = number * cellBytes + (held === undefined ? wanted.indexOf(index) * pitch : 0);
      if (held === undefined) cells.push(rebuilt.subarray(at + start, at + end));
      else cells.push(...held.slices(at + start, at + end));
    }
  }
  yield cells;
  for (const { index } of sources) present(shards[index], 'the bytes of a source').release();
  bodyBuffers.give(rebuilt);
}
