// Writes one blob: adds parity to its stripes, sends the K + M shards to their nodes, and waits until enough
// of them are durable (blob-shards.ts). The caller then commits the metadata record that makes the blob
// visible.
//
// A body of up to SHARD_COALESCE_BYTES is read first, and each shard is then stored with one call. A longer
// body is streamed.
//
// While nodes are away, the blob gets a narrower code (narrowed-layout.ts), unless its larger shards would
// leave a node nearly full. Nodes without a connection are dialled first, because only that shows whether
// they are away. A node that fails after the choice of the code costs its shard (see keep-parity.ts).
//
// Invariants:
//   W1. The upload queues of the shards bound the memory, whatever the size of the body.
//   W2. When a write throws, deletion has been requested for every shard that might be durable.

import { present } from '../../base/core/assert.ts';
import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import { errorOf } from '../../base/core/errors.ts';
import { CELL_BYTES, SHARD_COALESCE_BYTES } from '../../base/core/limits.ts';
import { BlobShards, type BlobName, type ShardWrite } from './blob-shards.ts';
import { DigestCheck, type VerifiedDigests } from './digest-check.ts';
import { shardBytes, type BlobShape } from '../../storage/placement/stripes.ts';
import { uploadBytes } from '../transfer-memory.ts';
import { MeteredUpload } from './metered-upload.ts';
import { ShardUploadQueue } from './shard-upload-queue.ts';
import { SmallShardWrite } from './small-shard-write.ts';
import { encodeRun, type EncodedRun } from '../run-encoder.ts';
import { readOnlyStripe, readStripes, restriped } from '../stripe-reader.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { DigestAlgorithm, IncomingBody } from '../../base/core/body.ts';
import type { BlobContext } from '../object-context.ts';
import type { ObjectCipher } from '../customer-key.ts';
import type { NewBlob } from '../../storage/placement/pool.ts';

export interface BlobWrite extends BlobName, NewBlob {
  readonly body: IncomingBody;
  readonly signal: AbortSignal;
  /** Computed in addition to the digests that the body announces. */
  readonly checksum?: DigestAlgorithm;
  /** Enciphers what is stored; digests are of the plain body. */
  readonly cipher?: ObjectCipher;
  /** Set for a user's write. Before it fails for nodes that are down, it waits for new probes of them. */
  readonly rechecksNodes?: boolean;
}

export interface WrittenBlob {
  readonly blob: BlobRecord;
  readonly digests: VerifiedDigests;
  readonly nearFull: boolean;
}

/** Makes the object record that is embedded in every shard, once the digests are known. */
export type RecordMaker = (blob: BlobRecord, digests: VerifiedDigests) => Uint8Array;

/**
 * Stores a body that is not empty. Throws `overloaded`, `shards-unavailable`, `store-full`, `store-failed`,
 * or what the body threw.
 */
export async function writeBlob(
  context: BlobContext,
  write: BlobWrite,
  makeRecord: RecordMaker,
): Promise<WrittenBlob> {
  const { admission, lengthBytes } = write.body;
  const meter =
    admission &&
    new MeteredUpload(
      context,
      write,
      admission,
      await admission.reserveUpload(uploadBytes(lengthBytes), lengthBytes),
    );
  try {
    const store = lengthBytes <= SHARD_COALESCE_BYTES ? writeSmall : writeStreamed;
    return await store(context, write, makeRecord, meter);
  } finally {
    meter?.stop();
  }
}

/** Whether a write that began now would lack no shard. */
export async function canStoreAllShards(context: BlobContext, write: BlobWrite): Promise<boolean> {
  return (await placeShards(context, write, shapeOf(write))).isFullyPlaced;
}

function shapeOf({ layout: { k, m }, body }: BlobWrite): BlobShape {
  return { sizeBytes: body.lengthBytes, k, m, cellBytes: CELL_BYTES };
}

async function placeShards<Write extends ShardWrite>(
  context: BlobContext,
  write: BlobWrite,
  shape: BlobShape,
): Promise<BlobShards<Write>> {
  let shards = new BlobShards<Write>(context, write, shape);
  const connecting = context.shards.connect(shards.chosenNodes);
  if (connecting !== undefined) {
    await connecting;
    write.signal.throwIfAborted();
    shards = new BlobShards(context, write, shape);
  }
  if (write.rechecksNodes === true && shards.lacksNodes) {
    await context.shards.recheck(shards.candidates);
    write.signal.throwIfAborted();
    shards = new BlobShards(context, write, shape);
  }
  const { narrowing } = shards;
  if (narrowing === undefined) return shards;
  const narrower = { ...write, ...narrowing };
  const narrowed = new BlobShards<Write>(context, narrower, shapeOf(narrower));
  const fits = await narrowed.hasPlentyOfRoom();
  write.signal.throwIfAborted();
  return fits ? narrowed : shards;
}

/** Chooses the nodes only when the body has arrived, so a slow client holds nothing on them. */
async function writeSmall(
  context: BlobContext,
  write: BlobWrite,
  makeRecord: RecordMaker,
  sender: MeteredUpload | undefined,
): Promise<WrittenBlob> {
  const wanted = shapeOf(write);
  // This body never waits for a turn, but other work must learn of it in order to yield.
  context.bodyTurns.begin(wanted.sizeBytes);
  const check = await DigestCheck.start(write.body, write.checksum);
  const read = await readOnlyStripe(wanted, sender ?? write.body.bytes, check);
  const digests = await check.finish(write.body.claims());
  write.signal.throwIfAborted();
  const shards = await placeShards(context, write, wanted);
  const { shape } = shards;
  const run = shape === wanted ? read : restriped(shape, read);
  const encipher = write.cipher?.stream(shards.writeId, 0);
  if (encipher !== undefined) for (const cell of run.data) cell.set(encipher.update(cell));
  context.erasureCode(shape.k, shape.m).encode(run.data, run.columns, run.parity);
  const stored = [...run.data, ...run.parity];
  for (const index of shards.indices) {
    const node = shards.firstNode(index);
    if (node === undefined) continue;
    const bytes = present(stored[index], 'the bytes of a shard');
    shards.writes.push(new SmallShardWrite(context.shards, shards, { index, node, bytes }));
  }
  try {
    shards.requireFloor();
    const nearFull = await shards.commit(makeRecord(shards.describe(), digests));
    shards.requireFloor();
    // A call that has failed or was given up may still read its bytes.
    if (shards.failures.length === 0 && shards.writes.every(({ committed }) => committed))
      bodyBuffers.give(run.buffer);
    shards.assertDurable();
    return { blob: shards.describe(), digests, nearFull };
  } catch (error) {
    shards.giveUp(errorOf(error));
    throw error;
  }
}

async function writeStreamed(
  context: BlobContext,
  write: BlobWrite,
  makeRecord: RecordMaker,
  sender: MeteredUpload | undefined,
): Promise<WrittenBlob> {
  const shape = shapeOf(write);
  const { room, ring } = context;
  if (room !== undefined)
    await room.whenCurrent(ring.poolOf(write.layout), shape.k + shape.m, shardBytes(shape, 0));
  const shards = await placeShards<ShardUploadQueue>(context, write, shape);
  const queues = await Promise.all(shards.indices.map((index) => openQueue(context, shards, index)));
  shards.writes.push(...queues.filter((queue) => queue !== undefined));
  try {
    shards.requireFloor();
    const digests = await streamBody(context, shards, write, sender);
    const nearFull = await shards.commit(makeRecord(shards.describe(), digests));
    shards.requireFloor();
    shards.assertDurable();
    return { blob: shards.describe(), digests, nearFull };
  } catch (error) {
    shards.giveUp(errorOf(error));
    if (shards.hasRoomElsewhere) await context.room?.whenOutdated();
    throw error;
  }
}

type QueuedShards = BlobShards<ShardUploadQueue>;

async function openQueue(
  context: BlobContext,
  shards: QueuedShards,
  index: number,
): Promise<ShardUploadQueue | undefined> {
  let node = shards.firstNode(index);
  while (node !== undefined) {
    try {
      const upload = await context.shards.put(node, shards.putOf(index));
      return new ShardUploadQueue(index, node, upload);
    } catch (error) {
      if (await shards.waitIfBusy(node, error)) continue;
      shards.failures.push(errorOf(error));
      node = shards.nextNode(index, errorOf(error));
    }
  }
  return undefined;
}

async function streamBody(
  context: BlobContext,
  shards: QueuedShards,
  write: BlobWrite,
  sender: MeteredUpload | undefined,
): Promise<VerifiedDigests> {
  const { shape, writeId } = shards;
  const { body, cipher } = write;
  const digests = await DigestCheck.start(body, write.checksum);
  const code = context.erasureCode(shape.k, shape.m);
  const encoding = { code, encryption: cipher && { cipher, write: writeId }, digests: digests.ofRuns };
  const moved = context.bodyTurns.begin(shape.sizeBytes);
  body.bytes.borrow?.(sender ?? { isSlow: false });
  for await (const run of readStripes(shape, sender ?? body.bytes, { clock: context.clock, sender })) {
    write.signal.throwIfAborted();
    const runBytes = run.bytes.length;
    const hashed = digests.updateWithRun(run.bytes.parts);
    await sender?.beforeSending(runBytes);
    send(shards.writes, await encodeRun(shape, run, encoding));
    void hashed.then(() => run.bytes.release());
    await Promise.all([makeRoom(shards), digests.keepUp()]);
    await moved(runBytes);
  }
  return digests.finish(body.claims());
}

function send(queues: readonly ShardUploadQueue[], { shards: stored, release }: EncodedRun): void {
  const readers = queues.filter((queue) => stored[queue.index]?.length !== 0);
  let reading = readers.length;
  // A failed queue never calls `taken`, so the buffers are left to the garbage collector: its upload may
  // still read the cell.
  const taken = (): void => {
    reading -= 1;
    if (reading === 0) release();
  };
  for (const queue of readers) queue.push(present(stored[queue.index], 'cells of a shard'), taken);
}

const isFull = ({ full }: ShardUploadQueue): boolean => full;

/** Waits until every queue takes the next cells or has failed. */
async function makeRoom(shards: QueuedShards): Promise<void> {
  if (shards.writes.some(isFull)) {
    const watch = shards.watch(isFull);
    for (const queue of shards.writes) if (queue.full) await queue.room();
    watch.cancel();
  }
  shards.requireFloor();
}
