// Gives repair, rebalancing and orphan collection access to every blob and to the records that reference it.
//
// Invariants:
//   B1. Lookups answer from the local view. After `catchUp`, the view contains every earlier commit.
//   B2. `revise` changes a record by compare-and-set, and only while it still references the blob. It never
//       restores a deleted object, undoes a write, or stores a blob that `change` has not seen.
//   B3. `markOrphans` marks writes as orphans. A commit that references their shards is then either in the
//       view after the next `catchUp`, or is never stored (log/guards.ts).
//   B4. While `complete` is false, callers must not conclude that a blob is unreferenced.

import type { BlobRecord } from '../../contracts/records.ts';
import { assert } from '../../base/core/assert.ts';
import type { WriteId } from '../../base/core/ids.ts';
import type { Logger } from '../../base/platform/log.ts';
import { runInSlices } from '../../base/platform/steps.ts';
import type { CommitOutcome, ViewCondition } from '../records/commits.ts';
import { REVISED } from '../records/event-note.ts';
import type { StreamTrust } from '../log/stream-trust.ts';
import { ABSENT_MARK } from '../rows/retained-rows.ts';
import { retainedAt } from '../snapshots/snapshot-lookup.ts';
import { orphanMarkSubject, retainedSubject } from '../subjects.ts';
import { tryCompareAndSet } from '../tables/record-table.ts';
import type { TableParts } from '../tables/table-parts.ts';
import { holderAt, holderPage, type BlobHolder, type HolderPage, type HolderQuery } from './blob-holders.ts';
import { BlobReplacement, type Replacement, type ReplacementOutcome } from './blob-replacement.ts';
import { recordAt, recordsAt, scanRecords, type ScannedRecord } from '../blobs/record-scan.ts';
import { isDismissed, releaseDismissed } from '../blobs/dismissed-writes.ts';
import { ViewBlobs } from '../blobs/view-blobs.ts';
import { withBlobs } from '../records/record-codec.ts';

/** The limit on attempts to change a record that other writers keep changing. */
const REVISE_TRIES_MAX = 8;
/** The repair sweep finds holders that appear later. */
const HOLDER_LOOKUPS_MAX = 3;
/** Limits concurrent orphan marks, so that they do not delay the commits of requests. */
const ORPHAN_MARKS_AT_ONCE = 16;

export interface LedgerParts extends TableParts {
  readonly trust: StreamTrust;
  readonly logger: Logger;
}

export class BlobLedger extends ViewBlobs {
  readonly #parts: LedgerParts;
  /** Resolves when the view holds every commit acknowledged before; throws when it cannot, or is fenced. */
  readonly catchUp: () => Promise<void>;

  constructor(parts: LedgerParts) {
    super(parts.view, parts.logger);
    this.#parts = parts;
    this.catchUp = parts.catchUp;
  }

  /** The stream is trusted and every record can be read. */
  get complete(): boolean {
    return !this.#parts.trust.fenced && this.#parts.view.damage === undefined && !this.hasUnreadable;
  }

  /** The creation time of the stream that the view follows, which identifies it. Empty until it is known. */
  get stream(): string {
    return this.#parts.view.stream;
  }

  /**
   * Applies `change` to these blobs in every record that references one, with one commit per record. `change`
   * returns its argument to leave a blob unchanged. Resolves with the number of records that now have the
   * change, and the number that other writers kept changing.
   */
  async revise(
    writes: ReadonlySet<WriteId>,
    change: (blob: BlobRecord) => BlobRecord,
    condition?: ViewCondition,
  ): Promise<{ readonly revised: number; readonly contended: number }> {
    const totals = { revised: 0, unchanged: 0, contended: 0 };
    const changeOwn = (blob: BlobRecord): BlobRecord => (writes.has(blob.write) ? change(blob) : blob);
    const visited = new Set<string>();
    // A record that has changed since the holders were listed may have passed its blobs on to an archived
    // version or a retained record. Those are listed only once the view has written that change.
    for (let lookups = 0, isOutdated = true; isOutdated && lookups < HOLDER_LOOKUPS_MAX; lookups += 1) {
      if (lookups > 0) await this.catchUp();
      const listedAt = this.#parts.view.position.applied;
      isOutdated = false;
      for (const subject of (await runInSlices(this.holdings(writes))).keys()) {
        if (visited.has(subject)) continue;
        visited.add(subject);
        const { ending, revision } = await this.#reviseAt(subject, changeOwn, condition);
        totals[ending] += 1;
        isOutdated ||= revision > listedAt;
      }
    }
    return { revised: totals.revised, contended: totals.contended };
  }

  /** Makes the records that name these blobs name their replacements (blob-replacement.ts). */
  async replace(replacements: readonly Replacement[], stopping: AbortSignal): Promise<ReplacementOutcome> {
    const holdings = await runInSlices(this.holdings(replacements.map(({ replaces }) => replaces)));
    return new BlobReplacement(this.#parts, replacements).run([...holdings.keys()], stopping);
  }

  /** Whether only the orphan collector decides about the shards of this write. */
  isUnreferenced(write: WriteId): boolean {
    const state = this.stateOf(write);
    return state === 'queued'
      ? this.#parts.view.read((tables) => isDismissed(tables, write))
      : state === 'unknown';
  }

  /** Lets the reclaimer delete the shards that a recovery has dismissed (dismissed-writes.ts). */
  releaseDismissed(): Promise<void> {
    return releaseDismissed(this.#parts.view);
  }

  /** Every record that names blobs, in pages (record-scan.ts). */
  records(): Generator<readonly ScannedRecord[], void> {
    return scanRecords(this.#parts.view);
  }

  /** Those of them that have these subjects. */
  recordsAt(subjects: readonly string[]): Generator<readonly ScannedRecord[], void> {
    return recordsAt(this.#parts.view, subjects);
  }

  recordAt(subject: string): ScannedRecord | undefined {
    return this.#parts.view.read((tables) => recordAt(tables, subject));
  }

  /** One page of those records, with their names (blob-holders.ts). */
  holderPage(query: HolderQuery): HolderPage {
    return holderPage(this.#parts.view, query);
  }

  /** The record of a key that was last retained for snapshots. */
  lastRetained({ bucketId, key }: Pick<BlobHolder, 'bucketId' | 'key'>): BlobHolder | undefined {
    return this.#parts.view.read((tables) => {
      const entry = retainedAt(tables, bucketId, Buffer.from(key)).at(-1);
      return entry && holderAt(tables, retainedSubject(bucketId, entry.number, key));
    });
  }

  /** Removes a part from its upload, or makes a key absent from the snapshots that have retained it. */
  release({ kind, subject, revision }: BlobHolder, condition: ViewCondition): Promise<CommitOutcome> {
    assert(kind === 'part' || kind === 'retained', 'objects and versions are removed through their tables');
    // Without a retained row, the snapshots would show a later record of the key.
    const record = kind === 'retained' ? ABSENT_MARK : undefined;
    return this.#parts.log.commit({ subject, record, expected: { revision }, note: REVISED, condition });
  }

  /**
   * Refuses the pending commits of writes whose shards are about to be deleted, however long they are
   * delayed.
   */
  async markOrphans(writes: readonly WriteId[]): Promise<void> {
    const { log } = this.#parts;
    let lastMark = 0;
    const markOne = async (write: WriteId): Promise<void> => {
      const outcome = await log.commit({
        subject: orphanMarkSubject(write),
        record: undefined,
        expected: 'any',
      });
      assert(outcome.kind === 'committed', 'a commit without expectation or condition has no conflict');
      lastMark = Math.max(lastMark, outcome.revision);
    };
    for (let at = 0; at < writes.length; at += ORPHAN_MARKS_AT_ONCE)
      await Promise.all(writes.slice(at, at + ORPHAN_MARKS_AT_ONCE).map(markOne));
    await log.revokeGuards(lastMark);
  }

  /** `revision` is that of the record as it was last read; `Infinity` if it is gone or keeps changing. */
  async #reviseAt(
    subject: string,
    change: (blob: BlobRecord) => BlobRecord,
    condition: ViewCondition | undefined,
  ): Promise<{ readonly ending: 'revised' | 'unchanged' | 'contended'; readonly revision: number }> {
    const { log, read } = this.#parts;
    const outcome = await tryCompareAndSet<Buffer, Uint8Array | undefined>(
      {
        triesMax: REVISE_TRIES_MAX,
        read: () => read(subject),
        write: (record, expected) => log.commit({ subject, record, expected, note: REVISED, condition }),
      },
      async (kept) => kept && ((await runInSlices(withBlobs(subject, kept.record, change))) ?? kept.record),
    );
    const revision = outcome?.before?.revision ?? Infinity;
    if (outcome === undefined) return { ending: 'contended', revision };
    return { ending: outcome.revision === undefined ? 'unchanged' : 'revised', revision };
  }
}
