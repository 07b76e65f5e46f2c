// A temporary LMDB table for one metadata rebuild. It collects the object records that are embedded in the
// shards of all scanned nodes, one for each write, and which nodes hold which shard. metadata-rebuild.ts
// decides what to restore from them.
//
// Records are sorted into groups: the writes of one key, or the parts of one upload. Memory use is one batch
// and one group, regardless of the number of shards.

import { createHash } from 'node:crypto';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { nodeId, writeIdBytes, type NodeId, type WriteId } from '../core/ids.ts';
import { openRows } from '../metadata/view/view-tables.ts';
import { decodeEmbeddedRecord, type EmbeddedRecord } from '../objects/write/embedded-record.ts';

/** As it lies on a node. */
export interface FoundShard {
  readonly node: NodeId;
  readonly write: WriteId;
  readonly index: number;
  readonly seal: Uint8Array;
}

/** A sealed record and the write it belongs to. */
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
}

export class EmbeddedRecordTable {
  /**
   *   seals   group ‖ write → sealed record
   *   shards  write ‖ index ‖ node → nothing
   */
  readonly #tables: ReturnType<typeof openRows<'seals' | 'shards'>>;
  readonly #path: string;
  #waiting: Waiting = { seals: new Map(), shards: [] };

  private constructor(path: string) {
    this.#path = path;
    // What a crash leaves behind is thrown away at the next try.
    this.#tables = openRows(path, ['seals', 'shards'], { noSync: true });
  }

  /** In a directory of its own, which `close` removes. */
  static async open(directory: string): Promise<EmbeddedRecordTable> {
    await rm(directory, { recursive: true, force: true });
    await mkdir(directory, { recursive: true, mode: 0o700 });
    return new EmbeddedRecordTable(join(directory, FILE));
  }

  add({ node, write, index, seal }: FoundShard): AddOutcome {
    const tail = Buffer.alloc(INDEX_BYTES + 2);
    tail.writeUInt16BE(index, 0);
    tail.writeUInt16BE(node, INDEX_BYTES);
    this.#waiting.shards.push(Buffer.concat([writeIdBytes(write), tail]));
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
    return 'added';
  }

  /** Before anything is asked. */
  flush(): void {
    const { seals, shards } = this.#waiting;
    this.#waiting = { seals: new Map(), shards: [] };
    this.#tables.root.transactionSync(() => {
      for (const [key, seal] of seals.values()) this.#tables.seals.putSync(key, seal);
      for (const shard of shards) this.#tables.shards.putSync(shard, NOTHING);
    });
  }

  /**
   * The writes of one key, or the parts of one upload, oldest write first; group after group in no order that
   * means anything.
   */
  *groups(): Generator<readonly FoundEmbeddedRecord[]> {
    let group: FoundEmbeddedRecord[] = [];
    let current: Buffer | undefined;
    for (const { key, value } of this.#tables.seals.getRange()) {
      const name = key.subarray(0, GROUP_BYTES);
      if (current !== undefined && !name.equals(current)) {
        yield group;
        group = [];
      }
      current = Buffer.from(name);
      const write = key.toString('hex', GROUP_BYTES, GROUP_BYTES + WRITE_BYTES) as WriteId;
      group.push({ write, sealed: decodeEmbeddedRecord(value) });
    }
    if (group.length > 0) yield group;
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

function groupOf({ bucket, key, upload }: EmbeddedRecord): Buffer {
  const name = upload === undefined ? `${bucket}\0o\0${key}` : `${bucket}\0u\0${upload}`;
  return createHash('sha256').update(name).digest();
}
