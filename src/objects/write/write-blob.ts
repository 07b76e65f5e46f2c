// Writes one blob: adds parity to its stripes, sends the K + M shards to their nodes, and waits until enough
// of them are durable. The caller then commits the metadata record that makes the blob visible.
//
// Invariants:
//   W1. The upload queues of the shards bound the memory, whatever the size of the body.
//   W2. A node that fails, stalls or is full loses only its shard. The write succeeds as long as it reaches
//       the write floor (the minimum number of durable shards).
//   W3. When a write throws, deletion has been requested for every shard that might be durable.

import { hash } from 'node:crypto';
import { present } from '../../base/core/assert.ts';
import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import { errorOf, isPredastoreError, PredastoreError } from '../../base/core/errors.ts';
import { composeWriteId, type NodeId, type WriteId } from '../../base/core/ids.ts';
import { CELL_BYTES, SHARD_WRITE_STALL_MS } from '../../base/core/limits.ts';
import { settled } from '../../base/platform/task.ts';
import { within } from '../../base/platform/clock.ts';
import { DigestCheck, type VerifiedDigests } from './digest-check.ts';
import { shardBytes, type BlobShape } from '../layout.ts';
import { uploadBytes } from '../transfer-memory.ts';
import { MeteredUpload } from './metered-upload.ts';
import { ShardUploadQueue } from './shard-upload-queue.ts';
import { readStripes, type StripeRun } from '../stripe-reader.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { DigestAlgorithm, IncomingBody } from '../../base/core/body.ts';
import type { BlobContext } from '../object-context.ts';
import type { ObjectCipher } from '../customer-key.ts';
import type { ErasureCode } from '../../storage/shards/erasure/reed-solomon.ts';
import { withRepeats } from '../../storage/shards/placement.ts';

export interface BlobWrite {
  readonly bucket: string;
  readonly key: string;
  readonly body: IncomingBody;
  readonly signal: AbortSignal;
  /** Computed in addition to the digests that the body announces. */
  readonly checksum?: DigestAlgorithm;
  /** Enciphers what is stored; digests are of the plain body. */
  readonly cipher?: ObjectCipher;
  /** An id that was never used. Absent: a random one. */
  readonly writeId?: WriteId;
}

export interface WrittenBlob {
  readonly blob: BlobRecord;
  readonly digests: VerifiedDigests;
  readonly nearFull: boolean;
}

/** Makes the object record that is embedded in every shard, once the digests are known. */
export type RecordMaker = (blob: BlobRecord, digests: VerifiedDigests) => Uint8Array;

/**
 * Stores a body that is not empty. Throws `overloaded`, `shards-unavailable`, `store-full`, or what the body
 * threw.
 */
export async function writeBlob(
  context: BlobContext,
  write: BlobWrite,
  makeRecord: RecordMaker,
): Promise<WrittenBlob> {
  const { body } = write;
  const { admission, lengthBytes } = body;
  const meter =
    admission &&
    new MeteredUpload(
      context,
      body,
      admission,
      await admission.reserveUpload(uploadBytes(lengthBytes), lengthBytes),
    );
  const writing = await BlobWriting.open(context, write);
  try {
    return await writing.run(write, makeRecord, meter);
  } catch (error) {
    writing.giveUp(errorOf(error));
    throw error;
  } finally {
    meter?.stop();
  }
}

/** SHA-256 of `bucket/key`: binds fragments to their object and places it on the ring. */
function objectHashOf(bucket: string, key: string): Buffer {
  return Buffer.from(hash('sha256', `${bucket}/${key}`), 'hex');
}

class BlobWriting {
  readonly #context: BlobContext;
  readonly #shape: BlobShape;
  /** The write floor of the erasure code at the start of the write. The code may change during the write. */
  readonly #floor: number;
  /** The epoch of the ring that chose the nodes. A later epoch would hide the blob from rebalancing. */
  readonly #epoch: number;
  readonly #writeId: WriteId;
  readonly #code: ErasureCode;
  readonly #nodes: readonly NodeId[];
  readonly #queues: readonly ShardUploadQueue[];
  readonly #failures: Error[];

  private constructor(parts: {
    context: BlobContext;
    shape: BlobShape;
    floor: number;
    epoch: number;
    writeId: WriteId;
    nodes: readonly NodeId[];
    queues: readonly ShardUploadQueue[];
    failures: Error[];
  }) {
    this.#context = parts.context;
    this.#shape = parts.shape;
    this.#floor = parts.floor;
    this.#epoch = parts.epoch;
    this.#writeId = parts.writeId;
    this.#nodes = parts.nodes;
    this.#queues = parts.queues;
    this.#failures = parts.failures;
    this.#code = parts.context.erasureCode(parts.shape.k, parts.shape.m);
  }

  static async open(context: BlobContext, write: BlobWrite): Promise<BlobWriting> {
    const { k, m, floor } = context.coding;
    const shape: BlobShape = { sizeBytes: write.body.lengthBytes, k, m, cellBytes: CELL_BYTES };
    const objectHash = objectHashOf(write.bucket, write.key);
    const writeId =
      write.writeId ?? composeWriteId(context.clock.nowMs(), context.self, context.random.bytes(8));
    const ring = context.ring();
    const { epoch } = ring;
    const order = withRepeats(ring.order(objectHash), k + m, ring.members);
    const spared = sparedNodes(context, order);
    const placement = place(
      shape,
      order,
      (node) => context.shards.condition(node) !== 'down' && !spared.includes(node),
    );
    const nodes = [...placement.nodes];
    const spares = [...placement.spares];
    const failures: Error[] = [];
    const openQueue = async (index: number): Promise<ShardUploadQueue | undefined> => {
      const lengthBytes = shardBytes(shape, index);
      if (lengthBytes === 0) return undefined;
      for (let node = nodes[index]; node !== undefined; node = spares.shift()) {
        if (spared.includes(node)) continue;
        try {
          const upload = await context.shards.put(node, { key: { writeId, index }, objectHash, lengthBytes });
          nodes[index] = node;
          return new ShardUploadQueue(index, node, upload);
        } catch (error) {
          failures.push(error as Error);
        }
      }
      return undefined;
    };
    const queues = await Promise.all(nodes.map((_, index) => openQueue(index)));
    const opened = queues.filter((queue) => queue !== undefined);
    return new BlobWriting({ context, shape, floor, epoch, writeId, nodes, queues: opened, failures });
  }

  async run(
    write: BlobWrite,
    makeRecord: RecordMaker,
    sender: MeteredUpload | undefined,
  ): Promise<WrittenBlob> {
    this.#requireFloor();
    const digests = await DigestCheck.start(write.body, write.checksum);
    const encipher = write.cipher?.stream(this.#writeId, 0);
    const moved = this.#context.bodyTurns.begin(this.#shape.sizeBytes);
    const bytes = sender ?? write.body.bytes;
    for await (const run of readStripes(
      this.#shape,
      { bytes },
      { digests, clock: this.#context.clock, sender },
    )) {
      write.signal.throwIfAborted();
      const hashed = digests.hashOffThread(run.cells);
      if (encipher !== undefined) {
        await hashed;
        // This write owns the buffer, so the cells can be encrypted in place.
        for (const cell of run.cells) cell.set(encipher.update(cell));
      }
      const runBytes = run.data.reduce((sum, { length }) => sum + length, 0);
      await sender?.beforeSending(runBytes);
      this.#send(run, hashed);
      await Promise.all([this.#makeRoom(), digests.keepUp()]);
      await moved(runBytes);
    }
    const verified = await digests.finish(write.body.claims());
    const blob = this.#describe(this.#missing());
    const nearFull = await this.#commit(makeRecord(blob, verified));
    return { blob: this.#describe(this.#missing()), digests: verified, nearFull };
  }

  giveUp(reason: Error): void {
    for (const queue of this.#queues) {
      queue.fail(reason);
      // A commit may have reached the node although its answer did not reach us.
      const removal = this.#context.shards.remove(queue.node, [
        { writeId: this.#writeId, index: queue.index },
      ]);
      settled(removal, 'orphan collection finds what this cannot reach');
    }
  }

  /** `hashed`: resolves when the digest no longer reads the bytes. */
  #send({ data, parity, columns, buffer }: StripeRun, hashed: Promise<void>): void {
    this.#code.encode(data, columns, parity);
    const stored = [...data, ...parity];
    const readers = this.#queues.filter((queue) => stored[queue.index]?.length !== 0);
    let reading = readers.length + 1;
    // A failed queue never calls `taken`, so the buffer is left to the garbage collector: its upload may
    // still read the cell.
    const taken = (): void => {
      reading -= 1;
      if (reading === 0) bodyBuffers.give(buffer);
    };
    void hashed.then(taken);
    for (const queue of readers) queue.push(present(stored[queue.index], 'cells of a shard'), taken);
  }

  /** Waits for every queue to take the next cells; one that holds the others up for too long is dropped. */
  async #makeRoom(): Promise<void> {
    for (const queue of this.#queues) {
      if (!queue.full) continue;
      const stalled = (): Error =>
        new PredastoreError('peer-stalled', `node ${queue.node} timed out receiving its shard`);
      try {
        await within(this.#context.clock, SHARD_WRITE_STALL_MS, queue.room(), stalled);
      } catch (error) {
        this.#context.shards.stalled(queue.node);
        queue.fail(error as Error);
      }
    }
    this.#requireFloor();
  }

  async #commit(record: Uint8Array): Promise<boolean> {
    const committing = this.#queues.map((queue) => queue.commit(record));
    const floorReached = countResolved(committing, this.#floor - this.#emptyShards());
    await Promise.race([floorReached, Promise.allSettled(committing)]);
    this.#requireFloor();
    const everyone = Promise.allSettled(committing);
    const outcomes = await within(this.#context.clock, SHARD_WRITE_STALL_MS, everyone, stragglers).catch(
      () => undefined,
    );
    if (outcomes === undefined) this.#dropStragglers();
    this.#requireFloor();
    const receipts = await Promise.allSettled(committing);
    return receipts.some((receipt) => receipt.status === 'fulfilled' && receipt.value.nearFull);
  }

  #dropStragglers(): void {
    for (const queue of this.#queues) {
      if (queue.committed || queue.failure !== undefined) continue;
      this.#context.shards.stalled(queue.node);
      queue.fail(new PredastoreError('peer-stalled', `node ${queue.node} timed out committing its shard`));
    }
  }

  /** Shards that hold bytes and have no queue, or a failed one. */
  #missing(): number[] {
    const alive = new Set(
      this.#queues.filter((queue) => queue.failure === undefined).map((queue) => queue.index),
    );
    return this.#nodes
      .map((_, index) => index)
      .filter((index) => shardBytes(this.#shape, index) > 0 && !alive.has(index));
  }

  #emptyShards(): number {
    return this.#nodes.filter((_, index) => shardBytes(this.#shape, index) === 0).length;
  }

  #requireFloor(): void {
    const floor = this.#floor;
    const safe = this.#nodes.length - this.#missing().length;
    if (safe >= floor) return;
    const failures = [...this.#failures, ...this.#queues.map((queue) => queue.failure)].filter(
      (error) => error !== undefined,
    );
    const full = failures.filter((error) => isPredastoreError(error) && error.code === 'store-full');
    // One full disk and one node that is briefly down must still give the client a retryable error.
    const [first] = full;
    if (first !== undefined && full.length > this.#nodes.length - floor) throw first;
    const detail = `${safe} of ${this.#nodes.length} shards can be written, ${floor} are needed`;
    const busy = failures.find((error) => isPredastoreError(error) && error.code === 'overloaded');
    throw new PredastoreError(
      busy === undefined ? 'shards-unavailable' : 'overloaded',
      detail,
      busy ?? failures[0],
    );
  }

  #describe(missing: readonly number[]): BlobRecord {
    return {
      write: this.#writeId,
      size: this.#shape.sizeBytes,
      k: this.#shape.k,
      m: this.#shape.m,
      cell: this.#shape.cellBytes,
      epoch: this.#epoch,
      nodes: this.#nodes,
      ...(missing.length === 0 ? {} : { missing }),
      ...(this.#context.coding.fullCopy && { fullCopy: true }),
    };
  }
}

/** A node that just lost its connection is probably down. The write skips it if the others suffice. */
function sparedNodes({ shards, coding }: BlobContext, nodes: readonly NodeId[]): readonly NodeId[] {
  const doubtful = nodes.filter((node) => shards.isRedialled(node));
  const sound = nodes.filter((node) => shards.condition(node) === 'up' && !doubtful.includes(node));
  return sound.length >= coding.floor ? doubtful : [];
}

function stragglers(): Error {
  return new PredastoreError('peer-stalled', 'some shards are late');
}

/**
 * Resolves when `count` of the promises have resolved; never rejects (the caller also waits for all to
 * settle).
 */
function countResolved(promises: readonly Promise<unknown>[], count: number): Promise<void> {
  return new Promise((resolve) => {
    let resolved = 0;
    for (const promise of promises) {
      promise.then(
        () => {
          resolved += 1;
          if (resolved >= count) resolve();
        },
        () => undefined,
      );
    }
  });
}

interface Placement {
  /** Node of shard 0 … K+M-1. */
  readonly nodes: readonly NodeId[];
  /** Nodes that are up and were not needed, to replace one that fails at once. */
  readonly spares: readonly NodeId[];
}

/**
 * Assigns the shards of a new blob to nodes.
 *
 * The ring gives an order of preference. Nodes that are up come first, in that order, and the others fill the
 * remaining places. Non-empty shards are assigned before empty ones and data before parity, so an unavailable
 * node costs a parity shard rather than a data shard. `order` has at least K+M entries
 * (shards/placement.ts).
 */
export function place(
  shape: BlobShape,
  order: readonly NodeId[],
  isUp: (node: NodeId) => boolean,
): Placement {
  const width = shape.k + shape.m;
  const candidates = [...order.filter(isUp), ...order.filter((node) => !isUp(node))];
  const indices = Array.from({ length: width }, (_, index) => index);
  const byNeed = [
    ...indices.filter((index) => shardBytes(shape, index) > 0),
    ...indices.filter((index) => shardBytes(shape, index) === 0),
  ];
  const nodes = new Array<NodeId>(width);
  byNeed.forEach((index, position) => {
    const node = candidates[position];
    if (node !== undefined) nodes[index] = node;
  });
  return { nodes, spares: candidates.slice(width).filter(isUp) };
}
