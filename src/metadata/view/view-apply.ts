// Applies a batch of the stream to the view, in slices of the event loop and in transactions of bounded size.
//
// Invariant: a transaction ends after a whole message or pair of messages, and stores that position.

import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import type { TailBatch } from '../../net/bus/jetstream/stream-tail.ts';
import { runInSlices, type Steps } from '../../base/platform/steps.ts';
import type { RecordChanges } from '../blobs/record-changes.ts';
import type { AccountTotals } from './account-totals.ts';
import { ViewBatch } from './view-batch.ts';
import { digestOf, type ViewDigests } from './view-digests.ts';
import type { ViewDirectoryOptions } from './view-directory.ts';
import type { ViewState } from '../rows/view-state.ts';
import type { ViewEdit } from '../rows/view-store.ts';
import type { ChangedTables, Rows, ViewTables } from '../rows/view-tables.ts';
import { writeIdBytes } from '../../base/core/ids.ts';
import { blobsOf, decodeObject } from '../records/record-codec.ts';
import { parseSubject } from '../subjects.ts';
import { storedRecord, viewKey } from '../rows/view-rows.ts';

/** Half of a node's file system threads. */
const READERS = 8;
const MESSAGES_AT_ONCE = 256;
/** The references of a large object mostly share their pages, so its first blobs stand for all. */
const BLOBS_PER_RECORD = 16;

export interface ViewChanges extends TailBatch {
  /** Positions at which the view lacks messages that the stream has dropped in favour of later ones. */
  readonly incomplete?: ReadonlySet<number>;
}

interface AppliedView {
  readonly position: ViewState['position'];
  readonly changes: RecordChanges;
  readonly accountTotals: AccountTotals;
  corruption: string | undefined;
  update(edit: ViewEdit): Promise<void>;
}

interface ApplyParts extends Pick<ViewDirectoryOptions, 'clock' | 'logger'> {
  readonly view: AppliedView;
  readonly digests: ViewDigests;
}

/** What one transaction has taken of a batch. */
interface Progress {
  readonly digests: (readonly [position: number, digest: number])[];
  hasMore: boolean;
  usage?: ChangedTables['usage'];
}

export async function applyBatch(parts: ApplyParts, batch: ViewChanges): Promise<void> {
  const { view, digests } = parts;
  for (;;) {
    const progress: Progress = { digests: [], hasMore: false };
    try {
      await view.update((tables) => runInSlices(gather(parts, tables, batch, progress)));
    } finally {
      view.changes.settle();
    }
    view.accountTotals.invalidate(progress.usage?.changedKeys() ?? []);
    for (const [position, digest] of progress.digests) digests.add(position, digest);
    if (!progress.hasMore) return;
  }
}

function* gather(
  { view, clock, logger }: ApplyParts,
  tables: ChangedTables,
  batch: ViewChanges,
  progress: Progress,
): Steps<Partial<ViewState>> {
  const onCorruption = (reason: string): void => void (view.corruption ??= reason);
  const rows = new ViewBatch({ tables, logger, nowMs: clock.nowMs(), changes: view.changes, onCorruption });
  progress.usage = tables.usage;
  const { applied, safe } = view.position;
  const sumOf = (name: keyof ChangedTables): number => tables[name].sum;
  const last = batch.messages.at(-1);
  for (const message of batch.messages) {
    const { sequence, storedMs } = message;
    if (sequence <= applied) continue;
    yield* rows.steps(message);
    const isComplete = batch.incomplete?.has(sequence) !== true;
    if (isComplete) progress.digests.push([sequence, digestOf(sumOf)]);
    if (!rows.isFull || message === last || message.beginsPair === true) continue;
    progress.hasMore = true;
    const isSafe = isComplete && sequence <= batch.safe;
    return { position: { applied: sequence, safe: isSafe ? sequence : safe }, appliedMs: storedMs };
  }
  return endOf(batch, last);
}

function endOf({ applied, safe }: ViewChanges, last: TailMessage | undefined): Partial<ViewState> {
  return { position: { applied, safe }, appliedMs: last?.sequence === applied ? last.storedMs : undefined };
}

/**
 * Prefetches the pages that a batch will change, concurrently and off the JavaScript thread.
 *
 * LMDB faults pages in one at a time. If the view is not in memory, each overwrite would otherwise block the
 * thread that serves requests for four disk reads. Changes nothing. Corrupt rows are left to the batch, which
 * reports them.
 */
export async function prefetchFor(tables: ViewTables, messages: readonly TailMessage[]): Promise<void> {
  const { objects, references } = tables;
  for (let at = 0; at < messages.length; at += MESSAGES_AT_ONCE) {
    const names = messages.slice(at, at + MESSAGES_AT_ONCE).map(({ subject }) => parseSubject(subject));
    const keys = names.flatMap((name) => (name.kind === 'object' ? [viewKey(name.bucketId, name.key)] : []));
    // Each step needs the result of the previous one: the keys of the groups, the groups, and the counts of
    // the replaced blobs.
    await prefetch(objects.groups, keys);
    await prefetch(
      objects.groups,
      keys.map((key) => objects.groupKeyOf(key)),
    );
    await prefetch(references.groups, await runInSlices(replacedWrites(tables, keys)));
  }
}

function* replacedWrites(tables: ViewTables, keys: readonly Buffer[]): Steps<readonly Buffer[]> {
  const writes: Buffer[] = [];
  for (const key of keys) {
    writes.push(...writesAt(tables, key));
    yield;
  }
  return writes;
}

function writesAt({ objects }: ViewTables, key: Buffer): readonly Buffer[] {
  try {
    const row = objects.getBinary(key);
    return blobsOf(row && decodeObject(storedRecord(row)))
      .slice(0, BLOBS_PER_RECORD)
      .map(({ write }) => writeIdBytes(write));
  } catch {
    return []; // the batch reads the row again and reports the error
  }
}

async function prefetch(rows: Rows, keys: readonly Buffer[]): Promise<void> {
  const each = Math.ceil(keys.length / READERS);
  const shares = Array.from({ length: READERS }, (_, reader) =>
    keys.slice(reader * each, (reader + 1) * each),
  );
  await Promise.all(shares.map((share) => rows.prefetch(share)));
}
