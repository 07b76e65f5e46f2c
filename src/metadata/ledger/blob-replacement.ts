// Makes the records that name certain blobs name other blobs with the same bytes. Once no record names an old
// blob, the view queues it for reclaim, as it does after an overwrite.
//
// Invariants:
//   1. A record is changed by compare-and-set, and only in its blobs. The commit causes no bucket event.
//   2. No commit names a new blob whose shards may have been deleted. Every commit has the condition that the
//      orphan collector has not marked the blob. Once a record names it, later commits also have the
//      condition that this record is unchanged, so the blob cannot have been reclaimed. The stream enforces
//      both through a guard (log/guards.ts).
//   3. Parts change in one atomic batch, so that a CompleteMultipartUpload loses at most one race.
//   4. `isAllowed` is asked for each record at each try. A record that it refuses keeps the old blob.

import { assert } from '../../base/core/assert.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import { errorOf } from '../../base/core/errors.ts';
import type { WriteId } from '../../base/core/ids.ts';
import { runInSlices } from '../../base/platform/steps.ts';
import type { Commit, ViewCondition } from '../records/commits.ts';
import { REVISED } from '../records/event-note.ts';
import { decodeSummary, withBlobs } from '../records/record-codec.ts';
import { markIn } from '../rows/retained-rows.ts';
import { uploadIdOfPart } from '../subjects.ts';
import type { TableParts } from '../tables/table-parts.ts';
import { recordAt } from '../blobs/record-scan.ts';

/** The limit on attempts to change a record that other writers keep changing. */
const TRIES_MAX = 8;

export interface Replacement {
  readonly replaces: WriteId;
  readonly blob: BlobRecord;
  /** False once the orphan collector may have deleted the shards of `blob`. */
  readonly isIntact: ViewCondition;
  /** Whether a record of this storage class may exchange `old`, as that record describes it, for `blob`. */
  readonly isAllowed: (storageClass: string | undefined, old: BlobRecord) => boolean;
}

export interface ReplacementOutcome {
  /** The replacements that at least one record was changed to reference. */
  readonly committed: ReadonlySet<Replacement>;
  /** The replacements that no record has referenced or ever will. Their shards can be deleted. */
  readonly unused: readonly Replacement[];
  /** What ended the work early. The blobs of a commit with an unknown outcome are in neither list. */
  readonly failure: Error | undefined;
}

/** A record that references a new blob, and the revision that added the reference. */
interface Holder {
  readonly subject: string;
  readonly revision: number;
}

type Parts = Pick<TableParts, 'log' | 'read' | 'peek' | 'view'>;

export class BlobReplacement {
  readonly #parts: Parts;
  readonly #byOldWrite: ReadonlyMap<WriteId, Replacement>;
  readonly #holders = new Map<Replacement, Holder>();
  readonly #committed = new Set<Replacement>();
  readonly #mayBeNamed = new Set<Replacement>();

  constructor(parts: Parts, replacements: readonly Replacement[]) {
    this.#parts = parts;
    this.#byOldWrite = new Map(replacements.map((one) => [one.replaces, one]));
  }

  /** Never rejects. Contended records stay as they are. */
  async run(subjects: readonly string[], stopping: AbortSignal): Promise<ReplacementOutcome> {
    const failure = await this.#commitAll(subjects, stopping).then(() => undefined, errorOf);
    const unused = [...this.#byOldWrite.values()].filter((one) => !this.#mayBeNamed.has(one));
    assert(!unused.some((one) => this.#committed.has(one)), 'a committed blob keeps its shards');
    return { committed: this.#committed, unused, failure };
  }

  async #commitAll(subjects: readonly string[], stopping: AbortSignal): Promise<void> {
    const isPart = (subject: string): boolean => uploadIdOfPart(subject) !== undefined;
    // A part loses its blob when its upload ends, without a new revision. It cannot serve as a holder.
    const batches = [...subjects.filter((one) => !isPart(one)).map((one) => [one]), subjects.filter(isPart)];
    for (const batch of batches) {
      let isSettled = false;
      for (let tries = 0; tries < TRIES_MAX && !isSettled && !stopping.aborted; tries += 1)
        isSettled = await this.#tryCommit(batch);
    }
  }

  /** Returns false after a conflict. */
  async #tryCommit(subjects: readonly string[]): Promise<boolean> {
    const used = new Set<Replacement>();
    const [first, ...others] = await this.#commitsFor(subjects, used);
    if (first === undefined) return true;
    const condition = (): boolean => this.#usable([...used]).length === used.size;
    const outcome = await this.#parts.log
      .commitAll([{ ...first, condition }, ...others])
      .catch((error: unknown) => {
        for (const one of used) this.#mayBeNamed.add(one);
        throw error;
      });
    // A single NATS server that loses power can keep a part of a batch, which is reported as a conflict.
    if (outcome.kind === 'committed' || others.length > 0) for (const one of used) this.#mayBeNamed.add(one);
    if (outcome.kind === 'conflict') return false;
    const holder = { subject: first.subject, revision: outcome.revision };
    for (const one of used) {
      this.#committed.add(one);
      this.#holders.set(one, holder);
    }
    return true;
  }

  /** Adds the replacements that the commits name to `used`. */
  async #commitsFor(subjects: readonly string[], used: Set<Replacement>): Promise<readonly Commit[]> {
    const records = await Promise.all(subjects.map((subject) => this.#parts.read(subject)));
    const usable = new Set(this.#usable([...this.#byOldWrite.values()]));
    const replace = (blob: BlobRecord, storageClass: string | undefined): BlobRecord => {
      const replacement = this.#byOldWrite.get(blob.write);
      if (replacement === undefined || !usable.has(replacement)) return blob;
      if (!replacement.isAllowed(storageClass, blob)) return blob;
      used.add(replacement);
      return replacement.blob;
    };
    const commits: Commit[] = [];
    for (const [at, subject] of subjects.entries()) {
      const kept = records[at];
      if (kept === undefined || markIn(kept.record) !== undefined) continue;
      // The class of a part is in the record of its upload, and never changes.
      const isPart = uploadIdOfPart(subject) !== undefined;
      const owner = isPart
        ? this.#parts.view.read((tables) => recordAt(tables, subject))
        : decodeSummary(kept.record);
      if (owner === undefined) continue;
      const record = await runInSlices(
        withBlobs(subject, kept.record, (blob) => replace(blob, owner.storageClass)),
      );
      if (record !== undefined)
        commits.push({ subject, record, expected: { revision: kept.revision }, note: REVISED });
    }
    return commits;
  }

  /**
   * The replacements whose shards are safe from deletion according to the local view. Each holder is looked
   * up once.
   */
  #usable(replacements: readonly Replacement[]): readonly Replacement[] {
    const holders = [...new Set(replacements.flatMap((one) => this.#holders.get(one) ?? []))];
    const changed = holders.filter(
      ({ subject, revision }) => this.#parts.peek(subject)?.revision !== revision,
    );
    return replacements.filter(
      (one) => one.isIntact() && !changed.some((holder) => holder === this.#holders.get(one)),
    );
  }
}
