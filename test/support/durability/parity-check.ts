// Checks that the parity shards of a blob fit its data shards, without keeping their bytes. The erasure code is
// linear, so it also holds for a sample that adds up the bytes at the same offsets of every shard.

import { getOrCreate } from '../../../src/base/core/maps.ts';
import { javascriptKernel } from '../../../src/storage/shards/erasure/erasure-kernel.ts';
import { ErasureCode } from '../../../src/storage/shards/erasure/reed-solomon.ts';

export const SAMPLE_BYTES = 8;
/** Odd, so that every byte of the sample is used. */
const STEP_BYTES = 31;
const codes = new Map<string, ErasureCode>();

export function addToSample(sample: Uint8Array, fragment: Uint8Array): void {
  for (let at = 0; at < fragment.length; at += STEP_BYTES) sample[at % SAMPLE_BYTES]! ^= fragment[at]!;
}

/** `samples` has an entry for each shard: zeros for an empty one, and undefined for an absent one. */
export function samplesAgree(k: number, samples: readonly (Uint8Array | undefined)[]): boolean {
  const m = samples.length - k;
  const spare = [...samples.keys()].filter((index) => samples[index] !== undefined).slice(k);
  return getOrCreate(codes, `${k}+${m}`, () => new ErasureCode(k, m, javascriptKernel))
    .reconstruct(samples, SAMPLE_BYTES, spare)
    .every((expected, at) => Buffer.compare(expected, samples[spare[at]!]!) === 0);
}
