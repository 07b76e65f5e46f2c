// A temporary LMDB table for one metadata rebuild. It collects the object records that are embedded in the
// shards of all scanned nodes, one for each write, and which nodes hold which shard. metadata-rebuild.ts
// decides what to restore from them.
//
// Records are sorted into groups: the writes of one key, or the parts of one upload. Memory use is one batch
// and one group, regardless of the number of shards.
//
// Re-encoding stores the bytes of a write again under another id, with the same embedded record. A group
// lists such bytes once, under their origin, and `reencodingsOf` returns the other copies.

import { createHash } from 'node:crypto';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { BlobRecord } from '../../contracts/records.ts';
import { nodeId, writeIdBytes, type NodeId, type WriteId } from '../../base/core/ids.ts';
import { queuedBlob, queueRow } from '../../metadata/blobs/blob-references.ts';
import { openRows } from '../../metadata/rows/view-tables.ts';
import { decodeEmbeddedRecord, type EmbeddedRecord } from '../write/embedded-record.ts';

/** A shard that was found on a node. */
export interface FoundShard {
  readonly node: NodeId;
  readonly write: WriteId;
  readonly index: number;
  readonly seal: Uint8Array;
  /** The view of that node names the write, or has queued it for reclaim. */
  readonly isKnown?: boolean;
}

/** An embedded record, and the write that first stored its bytes. */
export interface FoundEmbeddedRecord {
  readonly write: WriteId;
  readonly sealed: EmbeddedRecord;
}

export type AddOutcome = 'added' | 'known' | 'unreadable';

const FILE = 'gathered.lmdb';
const BATCH_SHARDS = 2_000;
const GROUP_BYTES = 32;
const WRITE_BYTES = 16;
const INDEX_BYTES = 2;
const NOTHING = Buffer.alloc(0);

interface Waiting {
  readonly seals: Map<string, readonly [Buffer, Buffer]>;
  readonly shards: Buffer[];
  readonly known: Buffer[];
  readonly reencodings: (readonly [Buffer, Buffer])[];
}

export class EmbeddedRecordTable {
  /**
   *   seals   group ‖ write → sealed record
   *   groups  write → group
   *   shards  write ‖ index ‖ node → nothing
   *   known   write → nothing
   *   reencodings  origin ‖ write → blob
   */
  readonly #tables: ReturnType<typeof openRows<'seals' | 'groups' | 'shards' | 'known' | 'reencodings'>>;
  readonly #path: string;
  #waiting: Waiting = { seals: new Map(), shards: [], known: [], reencodings: [] };

  private constructor(path: string) {
    this.#path = path;
    // The next attempt discards whatever a crash leaves behind.
    this.#tables = openRows(path, ['seals', 'groups', 'shards', 'known', 'reencodings'], { noSync: true });
  }

  /** In a directory of its own, which `close` removes. */
  static async open(directory: string): Promise<EmbeddedRecordTable> {
    await rm(directory, { recursive: true, force: true });
    await mkdir(directory, { recursive: true, mode: 0o700 });
    return new EmbeddedRecordTable(join(directory, FILE));
  }

  add({ node, write, index, seal, isKnown }: FoundShard): AddOutcome {
    const tail = Buffer.alloc(INDEX_BYTES + 2);
    tail.writeUInt16BE(index, 0);
    tail.writeUInt16BE(node, INDEX_BYTES);
    this.#waiting.shards.push(Buffer.concat([writeIdBytes(write), tail]));
    if (isKnown === true) this.#waiting.known.push(writeIdBytes(write));
    const outcome = this.#addSeal(write, seal);
    if (this.#waiting.shards.length >= BATCH_SHARDS) this.flush();
    return outcome;
  }

  #addSeal(write: WriteId, seal: Uint8Array): AddOutcome {
    if (this.#waiting.seals.has(write)) return 'known';
    let sealed: EmbeddedRecord;
    try {
      sealed = decodeEmbeddedRecord(seal);
    } catch {
      return 'unreadable';
    }
    const rowKey = Buffer.concat([groupOf(sealed), writeIdBytes(write)]);
    if (this.#tables.seals.doesExist(rowKey)) return 'known';
    this.#waiting.seals.set(write, [rowKey, Buffer.from(seal)]);
    const [blob] = sealed.record.blobs;
    if (blob?.origin !== undefined)
      this.#waiting.reencodings.push([Buffer.from(blob.origin + write, 'hex'), queueRow(blob)]);
    return 'added';
  }

  /** Must be called before any query. */
  flush(): void {
    const { seals, shards, known, reencodings } = this.#waiting;
    this.#waiting = { seals: new Map(), shards: [], known: [], reencodings: [] };
    this.#tables.root.transactionSync(() => {
      for (const [key, seal] of seals.values()) {
        this.#tables.seals.putSync(key, seal);
        this.#tables.groups.putSync(key.subarray(GROUP_BYTES), key.subarray(0, GROUP_BYTES));
      }
      for (const shard of shards) this.#tables.shards.putSync(shard, NOTHING);
      for (const write of known) this.#tables.known.putSync(write, NOTHING);
      for (const [key, blob] of reencodings) this.#tables.reencodings.putSync(key, blob);
    });
  }

  /**
   * Yields the writes of each key, or the parts of each upload, oldest first. The order of the groups is
   * arbitrary.
   */
  *groups(): Generator<readonly FoundEmbeddedRecord[]> {
    let group = new Map<WriteId, FoundEmbeddedRecord>();
    let current: Buffer | undefined;
    for (const { key, value } of this.#tables.seals.getRange()) {
      const name = key.subarray(0, GROUP_BYTES);
      if (current !== undefined && !name.equals(current)) {
        yield byOrigin(group);
        group = new Map();
      }
      current = Buffer.from(name);
      const sealed = decodeEmbeddedRecord(value);
      const [blob] = sealed.record.blobs;
      const write = blob?.origin ?? (key.toString('hex', GROUP_BYTES, GROUP_BYTES + WRITE_BYTES) as WriteId);
      const rival = group.get(write);
      if (rival === undefined || rankOf(sealed) > rankOf(rival.sealed)) group.set(write, { write, sealed });
    }
    if (group.size > 0) yield byOrigin(group);
  }

  /** The re-encoded copies of the bytes of a write of which a shard was found, oldest first. */
  reencodingsOf(origin: WriteId): readonly BlobRecord[] {
    const start = writeIdBytes(origin);
    const end = Buffer.concat([start, Buffer.alloc(WRITE_BYTES, 0xff)]);
    return Array.from(this.#tables.reencodings.getRange({ start, end }), ({ value }) => queuedBlob(value));
  }

  /** The id of a write, and the ids of its re-encoded copies. */
  copiesOf(origin: WriteId): readonly WriteId[] {
    return [origin, ...this.reencodingsOf(origin).map(({ write }) => write)];
  }

  /** The record in the shards of a write, or else in those of a re-encoded copy. */
  embeddedIn(origin: WriteId): EmbeddedRecord | undefined {
    const { groups, seals } = this.#tables;
    for (const write of this.copiesOf(origin).map(writeIdBytes)) {
      const group = groups.getBinary(write);
      const seal = group && seals.getBinary(Buffer.concat([group, write]));
      if (seal !== undefined) return decodeEmbeddedRecord(seal);
    }
    return undefined;
  }

  /** Whether the view of a node that has a shard of this write knows it. */
  isKnownElsewhere(write: WriteId): boolean {
    return this.#tables.known.doesExist(writeIdBytes(write));
  }

  /** Which nodes have which shard of a write. */
  holders(write: WriteId): ReadonlyMap<number, readonly NodeId[]> {
    const start = writeIdBytes(write);
    const end = Buffer.concat([start, Buffer.alloc(INDEX_BYTES + 2, 0xff)]);
    const found = new Map<number, NodeId[]>();
    for (const key of this.#tables.shards.getKeys({ start, end })) {
      const index = key.readUInt16BE(WRITE_BYTES);
      const node = nodeId(key.readUInt16BE(WRITE_BYTES + INDEX_BYTES));
      found.set(index, [...(found.get(index) ?? []), node]);
    }
    return found;
  }

  async close(): Promise<void> {
    await this.#tables.root.close();
    await rm(join(this.#path, '..'), { recursive: true, force: true });
  }
}

/**
 * Chooses the record that stands for all copies of a write. The original must win even if clocks differed,
 * because `reencodingsOf` does not return it. A blob with less parity may belong to a copy of the object.
 */
function rankOf({ record }: EmbeddedRecord): number {
  const [blob] = record.blobs;
  return blob?.origin === undefined ? Infinity : blob.m;
}

function byOrigin(group: ReadonlyMap<WriteId, FoundEmbeddedRecord>): readonly FoundEmbeddedRecord[] {
  return [...group.values()].sort((a, b) => (a.write < b.write ? -1 : 1));
}

function groupOf({ bucket, key, upload }: EmbeddedRecord): Buffer {
  const name = upload === undefined ? `${bucket}\0o\0${key}` : `${bucket}\0u\0${upload}`;
  return createHash('sha256').update(name).digest();
}
