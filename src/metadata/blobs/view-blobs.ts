// What the view knows of blobs: the way from a shard on a disk back to the records that must change when it moves.
//
// Records that name one blob may differ for a moment in where its shards lie: a repair changes them one after the other.

import type { BlobRecord } from '../../contracts/records.ts';
import { messageOf } from '../../core/errors.ts';
import { parseWriteId, writeIdBytes, type NodeId, type WriteId } from '../../core/ids.ts';
import type { ShardKey } from '../../core/shard-key.ts';
import type { Logger } from '../../platform/log.ts';
import { storedRow } from '../view/stored-row.ts';
import { storedRecord } from '../view/view-rows.ts';
import type { ViewTables } from '../view/view-tables.ts';
import { hasUnreadable, holdersOf, readReference, referenceIn } from './blob-references.ts';
import { namingRecord } from '../records/record-codec.ts';

/** A page is read in one go, in a millisecond or two; between two pages the walker decides how long others have the thread. */
const PAGE_BLOBS = 50;

/** A blob as the records that name it have it. */
export interface BlobNames {
  readonly write: WriteId;
  /** Different ways in which records name it; usually one. */
  readonly blobs: readonly BlobRecord[];
}

interface ReadView {
  read<T>(look: (tables: ViewTables) => T): T;
}

export class ViewBlobs {
  readonly #view: ReadView;
  readonly #logger: Logger;
  /** The row that was decoded last: pages and shards of one upload follow each other, too. */
  #decoded: { readonly row: Buffer; readonly blobs: ReturnType<BlobReader> } | undefined;

  constructor(view: ReadView, logger: Logger) {
    this.#view = view;
    this.#logger = logger;
  }

  /** Blobs that are named or wait to be reclaimed, about. */
  get count(): number {
    return this.#view.read(({ references }) => references.count);
  }

  /** Whether some record cannot be read: it may name any blob. */
  get hasUnreadable(): boolean {
    return this.#view.read(({ references }) => hasUnreadable(references));
  }

  /** Named by a record, waiting to be reclaimed, or neither: then it never was committed, or is gone. */
  fateOf(write: WriteId): 'named' | 'queued' | 'unknown' {
    const { count, queued } = this.#view.read(({ references }) => readReference(references, write));
    if (count > 0) return 'named';
    return queued === undefined ? 'unknown' : 'queued';
  }

  /** Whether a record places this shard on this node. A record that cannot be read might. */
  isInUse({ writeId, index }: ShardKey, node: NodeId): boolean {
    if (this.fateOf(writeId) !== 'named') return false;
    const named = this.naming(writeId);
    return named.length === 0 || named.some(({ nodes }) => nodes[index] === node);
  }

  /** Different ways in which records name a blob, usually one; none when no record does. */
  naming(write: WriteId): readonly BlobRecord[] {
    return differentOf(write, this.holders(write), this.#reader());
  }

  /** Every blob that a record names, in pages (some may be empty), in the order of writes. What is written behind the walk is not seen by it. */
  *pages(): Generator<readonly BlobNames[], void> {
    let range = {};
    for (;;) {
      const page = this.#view.read((tables) =>
        Array.from(tables.references.getRange({ ...range, limit: PAGE_BLOBS }), ({ key, value }) => {
          const write = parseWriteId(key.toString('hex'));
          return { write, subjects: holdersOf(tables, write, referenceIn(value)) };
        }),
      );
      const last = page.at(-1);
      if (last === undefined) return;
      range = { start: Buffer.concat([writeIdBytes(last.write), Buffer.alloc(1)]) };
      const read = this.#reader();
      yield page.flatMap(({ write, subjects }) =>
        subjects.length === 0 ? [] : { write, blobs: differentOf(write, subjects, read) },
      );
    }
  }

  protected holders(write: WriteId): readonly string[] {
    return this.#view.read((tables) => holdersOf(tables, write));
  }

  /** Blobs of one upload follow each other and share a record, which may have 10 000 of them: it is decoded once. */
  #reader(): BlobReader {
    let last = '';
    let blobs: ReturnType<BlobReader> = new Map();
    return (subject) => {
      if (subject !== last) blobs = this.#blobsAt(subject);
      last = subject;
      return blobs;
    };
  }

  #blobsAt(subject: string): ReturnType<BlobReader> {
    try {
      const row = this.#view.read((tables) => storedRow(tables, subject));
      if (row === undefined) return new Map();
      if (this.#decoded?.row.equals(row) !== true) {
        const { blobs } = namingRecord(
          subject,
          this.#view.read(() => storedRecord(row)),
        );
        this.#decoded = { row, blobs: new Map(blobs.map((blob) => [blob.write, blob])) };
      }
      return this.#decoded.blobs;
    } catch (error) {
      this.#logger.error('an unreadable record in the metadata view', { subject, reason: messageOf(error) });
      return new Map();
    }
  }
}

type BlobReader = (subject: string) => ReadonlyMap<WriteId, BlobRecord>;

function differentOf(write: WriteId, subjects: readonly string[], read: BlobReader): readonly BlobRecord[] {
  const different = new Map<string, BlobRecord>();
  for (const subject of subjects) {
    const blob = read(subject).get(write);
    if (blob !== undefined) different.set(JSON.stringify(blob), blob);
  }
  return [...different.values()];
}
