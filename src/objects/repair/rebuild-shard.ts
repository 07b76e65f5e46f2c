// Reconstructs one shard of a blob from any K others and stores it on a node.
//
// The new shard is identical to the lost one: same bytes, write id, object hash and embedded record. The
// nodes that hold the source shards authenticate them as they read, and the new shard is read back once
// before the rebuild reports success.
//
// Invariants:
//   D1. Nothing changes unless K other shards could be read completely. A failure leaves no shard behind.
//   D2. A rebuild holds a few stripes in memory, whatever the size of the blob.

import { present } from '../../base/core/assert.ts';
import { errorOf, PredastoreError } from '../../base/core/errors.ts';
import { openBlob } from '../read/read-blob.ts';
import { hasBytes, shapeOf, shardBytes } from '../../storage/placement/stripes.ts';
import { encodeRun } from '../run-encoder.ts';
import { readStripes } from '../stripe-reader.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { TakeBytes } from '../../base/scheduler/work.ts';
import type { ShardDescription, ShardUpload } from '../../storage/shards/shard-client.ts';
import type { BlobContext } from '../object-context.ts';

/** Called when the target has all bytes of a shard, and has yet to sync them. */
export type OnWritten = (lengthBytes: number) => void;

export interface ShardRebuild {
  /** The blob as recorded, which locates the other shards. */
  readonly blob: BlobRecord;
  readonly index: number;
  /** Where the new shard goes. If that is this node, it may hold a corrupt copy. */
  readonly target: NodeId;
  readonly pace: TakeBytes;
  readonly onWritten?: OnWritten | undefined;
  readonly signal: AbortSignal;
}

/**
 * Returns the number of bytes transferred. Throws the retryable `shards-unavailable` if fewer than K other
 * shards are readable.
 */
export async function rebuildShard(context: BlobContext, work: ShardRebuild): Promise<number> {
  const { blob, index, signal } = work;
  const shape = shapeOf(blob);
  const lengthBytes = shardBytes(shape, index);
  if (lengthBytes === 0) return 0;
  const missing = [...new Set([...(blob.missing ?? []), index])];
  const describing = describeBlob(context, blob, index);
  const opening = openBlob(context, { ...blob, missing }, { start: 0, end: blob.size });
  const [described, found] = await Promise.allSettled([describing, opening]);
  if (described.status === 'rejected' && found.status === 'fulfilled' && found.value.kind === 'open')
    found.value.close();
  const [description, opened] = [await describing, await opening];
  if (opened.kind === 'gone')
    throw new PredastoreError('shards-unavailable', 'too many other shards are absent');
  await storeShard(context, work, description, async (upload) => {
    // A data shard needs no parity.
    const coded = index < shape.k ? { ...shape, m: 0 } : shape;
    const code = context.erasureCode(coded.k, coded.m);
    const { clock } = context;
    let askedMs = clock.monotonicMs();
    for await (const run of readStripes(shape, opened.bytes, { clock })) {
      const waitedMs = clock.monotonicMs() - askedMs;
      signal.throwIfAborted();
      const { shards, release } = await encodeRun(coded, run, { code });
      run.bytes.release();
      const cells = present(shards[index], 'cells of a shard');
      if (cells.length > 0) {
        await work.pace(cells.length, waitedMs);
        await upload.write(cells);
      }
      release();
      askedMs = clock.monotonicMs();
    }
  }).finally(opened.close);
  await readBack(context, work, lengthBytes);
  return lengthBytes;
}

/**
 * Copies a shard unchanged from another node, or from another kind of disk of the target, which then has it
 * twice. Returns the bytes transferred, or undefined if `from` lacks the shard.
 */
export async function copyShard(
  context: BlobContext,
  work: ShardRebuild & { readonly from: NodeId },
): Promise<number | undefined> {
  const { blob, index, from, signal } = work;
  const key = { writeId: blob.write, index };
  const lengthBytes = shardBytes(shapeOf(blob), index);
  if (lengthBytes === 0) return 0;
  const description = await context.shards.describe(from, key);
  if (description === undefined) return undefined;
  const found = await context.shards.get(from, key, { start: 0, end: lengthBytes });
  if (found.kind === 'absent') return undefined;
  await storeShard(context, work, description, async (upload) => {
    for await (const chunk of found.download.bytes) {
      signal.throwIfAborted();
      await work.pace(chunk.length);
      await upload.write(chunk);
    }
  }).finally(() => found.download.cancel());
  await readBack(context, work, lengthBytes);
  return lengthBytes;
}

/** `send` writes the bytes. The shard replaces one that the target has, unless it is a copy of that one. */
async function storeShard(
  { shards }: BlobContext,
  { blob, index, target, from, onWritten }: ShardRebuild & { readonly from?: NodeId },
  { objectHash, record }: ShardDescription,
  send: (upload: ShardUpload) => Promise<void>,
): Promise<void> {
  const lengthBytes = shardBytes(shapeOf(blob), index);
  const put = { key: { writeId: blob.write, index }, objectHash, lengthBytes, diskKind: blob.diskKind };
  const upload = await shards.put(target, from === target ? put : { ...put, replaces: true });
  try {
    await send(upload);
    onWritten?.(lengthBytes);
    await upload.commit(record);
  } catch (error) {
    upload.abort(errorOf(error));
    throw error;
  }
}

/** The object hash and embedded record, from any node that has a shard of the blob; sound ones first. */
export async function describeBlob(
  context: BlobContext,
  blob: BlobRecord,
  except?: number,
): Promise<ShardDescription> {
  let failure: unknown;
  const rank = (node: NodeId): number => (context.shards.condition(node) === 'up' ? 0 : 1);
  for (const [index, node] of [...blob.nodes.entries()].sort(([, a], [, b]) => rank(a) - rank(b))) {
    if (index === except || !hasBytes(blob, index) || blob.missing?.includes(index) === true) continue;
    try {
      const description = await context.shards.describe(node, { writeId: blob.write, index });
      if (description !== undefined) return description;
    } catch (error) {
      failure = error;
    }
  }
  throw new PredastoreError(
    'shards-unavailable',
    'no node returned the embedded record of the blob',
    failure,
  );
}

/** Proves that the node gives the shard back: every fragment is authenticated on the way. */
async function readBack(
  context: BlobContext,
  { blob, index, target, pace }: ShardRebuild,
  lengthBytes: number,
): Promise<void> {
  const key = { writeId: blob.write, index };
  const outcome = await context.shards.get(target, key, { start: 0, end: lengthBytes });
  if (outcome.kind === 'absent')
    throw new PredastoreError('shards-unavailable', `node ${target} does not have the rebuilt shard`);
  try {
    let left = lengthBytes;
    for await (const chunk of outcome.download.bytes) {
      left -= chunk.length;
      if (left > 0) await pace(0);
    }
    if (left !== 0) throw new PredastoreError('shard-corrupt', 'the rebuilt shard has the wrong length');
  } finally {
    outcome.download.cancel();
  }
}
