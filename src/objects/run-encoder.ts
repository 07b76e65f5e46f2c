// Turns a run of stripes into the bytes of its shards: arranges the cells shard by shard, encrypts them if
// the object has a key, and adds the parity.
//
// For a large body the native core does all that in one job on another thread, and feeds the body's digests
// on the way. The code here is the reference, and serves short bodies and nodes without the core.

import { assert } from '../base/core/assert.ts';
import { bodyBuffers } from '../base/core/buffer-pool.ts';
import type { WriteId } from '../base/core/ids.ts';
import type { NativeCore, RunDigests } from '../base/native/addon.ts';
import { bulkCoreFor, inBulk } from '../base/platform/bulk-work.ts';
import type { ErasureCode } from '../storage/shards/erasure/reed-solomon.ts';
import type { ObjectCipher } from './customer-key.ts';
import type { StripeRun } from './stripe-reader.ts';
import { storedCellBytes, type BlobShape } from '../storage/placement/stripes.ts';

const NOTHING = Buffer.alloc(0);

export interface EncodingOptions {
  readonly code: ErasureCode;
  readonly encryption?: { readonly cipher: ObjectCipher; readonly write: WriteId } | undefined;
  /** Fed with the plain bytes. They exist only for a body that the core encodes. */
  readonly digests?: RunDigests | undefined;
}

export interface EncodedRun {
  /** By shard index. The last data shards may be short or empty. With K = 1 all are the same memory. */
  readonly shards: readonly Uint8Array[];
  /** Returns the memory to `bodyBuffers`. An error path may skip it. */
  readonly release: () => void;
}

/** The cells of a shard follow each other, and so do the shards. Short cells are padded with zeros. */
interface Targets {
  readonly data: Buffer;
  readonly parity: Buffer;
  readonly cellBytes: number;
  /** The distance between two shards. */
  readonly pitch: number;
}

/** Call it for one run of a body at a time, in order. It reads the run until it settles. */
export async function encodeRun(
  shape: BlobShape,
  run: StripeRun,
  options: EncodingOptions,
  core = bulkCoreFor(shape.sizeBytes),
): Promise<EncodedRun> {
  const { k, m } = shape;
  const cellBytes = storedCellBytes(shape, run.first, 0);
  const pitch = run.stripes * cellBytes;
  const data = bodyBuffers.take(k * pitch);
  const parity = k === 1 || m === 0 ? NOTHING : bodyBuffers.take(m * pitch);
  const targets = { data, parity, cellBytes, pitch };
  if (core === null) encodeHere(run, targets, options);
  else await inBulk(() => encodeInCore(core, run, targets, options));
  const shards = Array.from({ length: k + m }, (_, index) => {
    if (k === 1) return data;
    const [buffer, start] = index < k ? [data, index * pitch] : [parity, (index - k) * pitch];
    return buffer.subarray(start, start + run.stripes * storedCellBytes(shape, run.first, index));
  });
  const release = (): void => {
    bodyBuffers.give(data);
    bodyBuffers.give(parity);
  };
  return { shards, release };
}

function encodeInCore(
  core: NativeCore,
  { first, bytes }: StripeRun,
  { data, parity, cellBytes }: Targets,
  { code, encryption, digests }: EncodingOptions,
): Promise<unknown> {
  const matrix = parity.length === 0 ? NOTHING : code.parityCoefficients;
  const key = encryption?.cipher.keyOf(encryption.write) ?? NOTHING;
  return core.encodeRun(
    bytes.parts,
    [data, parity],
    code.k,
    cellBytes,
    matrix,
    key,
    first.start,
    digests ?? 0,
  );
}

function encodeHere(
  { first, bytes }: StripeRun,
  { data, parity, cellBytes, pitch }: Targets,
  { code, encryption, digests }: EncodingOptions,
): void {
  assert(digests === undefined, 'only the core feeds its digests');
  const { k, m } = code;
  const stream = encryption?.cipher.stream(encryption.write, first.start);
  for (let cell = 0; cell * cellBytes < data.length; cell += 1) {
    let at = (cell % k) * pitch + Math.floor(cell / k) * cellBytes;
    const end = at + cellBytes;
    for (const piece of bytes.slices(cell * cellBytes, (cell + 1) * cellBytes)) {
      data.set(stream?.update(piece) ?? piece, at);
      at += piece.length;
    }
    data.fill(0, at, end);
  }
  if (parity.length === 0) return;
  const rowsOf = (buffer: Buffer, length: number): Buffer[] =>
    Array.from({ length }, (_, row) => buffer.subarray(row * pitch, (row + 1) * pitch));
  code.encode(rowsOf(data, k), pitch, rowsOf(parity, m));
}
