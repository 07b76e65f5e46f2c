// Replaces a lost metadata stream with a successor, and moves views over to it.
//
// JetStream can be lost as a whole while every node still has all records in its view. An operator marks the
// node whose view goes furthest. At its next start that node creates an empty stream whose first sequence
// follows its view, and writes two records: a truncation note (everything earlier has left the stream) and a
// succession record (which stream this one continues). No other record is copied, so the time and the stream
// space do not depend on the number of objects. A view at the same position keeps its rows. A view that is
// behind fetches another one, as it does after any truncation.
//
// Invariants:
//   S1. A stream is replaced only if it is empty or holds nothing but an unfinished restore.
//   S2. No node follows the successor before its succession record exists. Every step can be repeated.
//   S3. A view that goes further than the restored one is never given up: its node refuses to start.
//   S4. Earlier versions refuse the successor, by its settings or by version 2 of the succession record.
//   S5. A successor that may lack changes is marked as provisional before its succession record exists.

import type { StreamAdmin, StreamSettings, StreamState } from '../../net/bus/jetstream/stream-admin.ts';
import type { SuccessionRecord } from '../../contracts/records.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { Logger } from '../../base/platform/log.ts';
import type { MetadataLog } from '../log/metadata-log.ts';
import { decodeSuccession, encodeRecord } from '../records/record-codec.ts';
import { METADATA_STREAM, SUCCESSION_SUBJECT, TRUNCATION_SUBJECT } from '../subjects.ts';
import { HISTORY_SUBJECT } from '../view/history-notes.ts';
import type { View } from '../view/view.ts';
import { beginHistory, type HistoryParts } from './history.ts';
import { markProvisional, RECOVERY_SUBJECT } from './provisional-recovery.ts';

const REBUILT_FROM_COPY = /^(?<stream>.+), rebuilt from a copy at change (?<applied>\d+)$/;

export interface SuccessionParts extends HistoryParts {
  /** The log of the new stream. It must not compare sequences with the position of the view. */
  readonly log: Pick<MetadataLog, 'commit' | 'last'>;
  readonly view: View;
  readonly logger: Logger;
}

export interface RestoreParts extends SuccessionParts {
  readonly admin: Pick<StreamAdmin, 'ensure' | 'remove'>;
  readonly settings: StreamSettings;
  /** A running single server hands its metadata over to a new cluster, so no record is lost. */
  readonly isForming?: boolean | undefined;
  /** The view is proven to have every change of the stream, so the operator need not accept the restore. */
  readonly isCarriedOver?: boolean | undefined;
  readonly reportedBy?: number | undefined;
  /** Called before any node follows the successor, which begins after `upTo`. It may be called again. */
  readonly onRestore?: ((upTo: number) => Promise<void>) | undefined;
}

export type Standing =
  /** The stream is the one that the view follows, or a foreign one. StreamTrust decides which. */
  | 'unrelated'
  /** Another node is restoring the stream. */
  | 'underway'
  /** The view follows the successor from now on. */
  | 'followed';

/** The stream that the records of a view come from, and the last change of it that the view includes. */
export interface ViewOrigin {
  readonly stream: string;
  readonly applied: number;
}

/**
 * The stream name for a view that was rebuilt from a metadata copy. Its revisions are not those of the
 * original stream, so it must never be taken for a view of that stream.
 */
export function rebuiltStreamName({ stream, applied }: ViewOrigin): string {
  return `${stream}, rebuilt from a copy at change ${applied}`;
}

export function viewOriginOf({ stream, position }: Pick<View, 'stream' | 'position'>): ViewOrigin {
  const { stream: copied, applied } = REBUILT_FROM_COPY.exec(stream)?.groups ?? {};
  if (copied === undefined) return { stream, applied: position.applied };
  return { stream: copied, applied: Number(applied) };
}

/** Moves the view over to the stream if that is the successor of the one it has followed. */
export async function follow(parts: SuccessionParts, state: StreamState | undefined): Promise<Standing> {
  const { view, logger } = parts;
  if (state === undefined || view.stream === '' || state.created === view.stream) return 'unrelated';
  const found = await successionIn(parts);
  if (found === undefined) return mayBecomeSuccessor(state, view) ? 'underway' : 'unrelated';
  if (!continuesView(found, view)) return 'unrelated';
  if (found.v === 1 && !found.done) return 'underway';
  const { stream: lost, applied } = viewOriginOf(view);
  if (applied > found.applied) {
    throw new PredastoreError(
      'server-unsuitable',
      `the metadata was restored up to change ${found.applied}, but the view of this node goes to ${applied}. ` +
        'To keep the later changes, stop every node, and recover the others with --replace-view (docs/guide/recovery.md). ' +
        'To do without them, run "predastore recover --replace-view --apply" on this node.',
    );
  }
  logger.warn('the metadata stream was restored: following the new one', { lost, applied });
  // Version 1 wrote every record into the new stream, under new revisions.
  await (found.v === 1 ? view.resetForNewStream() : view.adopt(state.created));
  return 'followed';
}

/** Whether the stream is a complete successor that has everything of the view. */
export async function canFollow(parts: Pick<SuccessionParts, 'log' | 'view'>): Promise<boolean> {
  const found = await successionIn(parts);
  if (found === undefined || (found.v === 1 && !found.done)) return false;
  return continuesView(found, parts.view) && viewOriginOf(parts.view).applied <= found.applied;
}

/**
 * A restored stream that an operator has created again with the same settings begins within the view, not
 * after it.
 */
function mayBecomeSuccessor(state: StreamState, view: View): boolean {
  return isUnfinishedSuccessor(state) && view.position.applied < (state.startSequence ?? 0);
}

/** A view that was rebuilt from a copy is continued only by the stream that was restored from it. */
function continuesView(found: SuccessionRecord, view: View): boolean {
  const { stream, applied } = viewOriginOf(view);
  if (stream === view.stream) return found.from === stream;
  const isSameRebuild = found.v === 2 && found.applied === applied && found.upTo === view.position.applied;
  return found.from === stream && isSameRebuild;
}

/** Whether a restore of this stream has begun and not ended. No node may read the stream yet. */
export async function isBeingRestored(parts: SuccessionParts, state: StreamState): Promise<boolean> {
  const found = await successionIn(parts);
  return found === undefined ? isUnfinishedSuccessor(state) : found.v === 1 && !found.done;
}

/**
 * For a stream without a succession record: it was created by a restore, and the record has not been
 * truncated. A running node that has missed the restore may have appended to it already.
 */
function isUnfinishedSuccessor({ startSequence, firstSequence }: StreamState): boolean {
  return startSequence !== undefined && firstSequence <= startSequence;
}

/** Creates the successor of the stream that the view has followed, and binds the view to it. */
export async function restore(parts: RestoreParts, existing: StreamState | undefined): Promise<void> {
  const { view, logger, log, admin, settings } = parts;
  if (view.unusable !== undefined) {
    throw new PredastoreError(
      'server-unsuitable',
      `the metadata cannot be restored from the view of this node: ${view.unusable}. Restore it from another node or from a copy.`,
    );
  }
  const upTo = view.position.applied;
  const { stream: from, applied } = viewOriginOf(view);
  const startSequence = upTo + 1;
  if (existing !== undefined) await clearWay(parts, existing, startSequence);
  logger.warn('restoring the metadata stream from the view', { lost: from, applied });
  const state = await admin.ensure({ ...settings, startSequence });
  if (state.startSequence !== startSequence)
    throw new PredastoreError(
      'metadata-unavailable',
      'another node has created the metadata stream meanwhile',
    );
  // A conflict means that an interrupted attempt has written the record already.
  const expected = 'absent';
  await log.commit({ subject: TRUNCATION_SUBJECT, record: encodeRecord({ v: 1, upTo }), expected });
  const sessionEpoch = await settleHistory(parts, { since: state.created, upTo });
  await parts.onRestore?.(upTo);
  await log.commit({
    subject: SUCCESSION_SUBJECT,
    record: encodeRecord({ v: 2, from, applied, upTo, sessionEpoch }),
    expected,
  });
  if ((await follow(parts, state)) !== 'followed')
    throw new PredastoreError(
      'metadata-unavailable',
      'another node has restored the metadata stream meanwhile',
    );
  logger.warn('the metadata stream is restored', { upTo });
}

/** Begins a new history unless the restore is known to lose nothing. Returns the epoch of the successor. */
async function settleHistory(
  parts: RestoreParts,
  facts: { readonly since: string; readonly upTo: number },
): Promise<string> {
  const { view, reportedBy, isCarriedOver = false, isForming = false } = parts;
  if (isCarriedOver && isForming && viewOriginOf(view).stream === view.stream)
    return view.decoded.history?.id ?? '';
  if (isCarriedOver) await beginHistory(parts, facts.upTo, 'absent');
  else await markProvisional(parts, { ...facts, ...(reportedBy !== undefined && { reportedBy }) }, 'absent');
  return facts.since;
}

/**
 * The first sequence of a stream cannot be changed, so a stream that begins elsewhere has to be removed (S1).
 */
async function clearWay(parts: RestoreParts, state: StreamState, startSequence: number): Promise<void> {
  const found = await successionIn(parts);
  const isUnfinished = found === undefined && isUnfinishedSuccessor(state);
  if (isUnfinished && state.startSequence === startSequence) return;
  const { stream, applied } = viewOriginOf(parts.view);
  // Version 1 copied the records one by one. An interrupted copy holds nothing that the view lacks.
  const isPartialCopy = found?.v === 1 && !found.done && found.from === stream && found.applied <= applied;
  if (state.messages > (isUnfinished ? await notesOfRestore(parts) : 0) && !isPartialCopy) {
    throw new PredastoreError(
      'server-unsuitable',
      `the metadata stream made at ${state.created} holds records already, and they may exist nowhere else. ` +
        'Stop every node, and run "predastore recover" on each (docs/guide/recovery.md).',
    );
  }
  try {
    await parts.admin.remove(METADATA_STREAM);
  } catch (error) {
    const problem = `the stream ${METADATA_STREAM} has no records of its own and has to be replaced`;
    const remedy = `If this node may not delete streams, run: nats stream rm ${METADATA_STREAM}`;
    throw new PredastoreError('metadata-unavailable', `${problem} (${messageOf(error)}). ${remedy}`, error);
  }
}

/** An unfinished restore has written its truncation note, and may have written those of a recovery. */
async function notesOfRestore({ log }: SuccessionParts): Promise<number> {
  const notes = await Promise.all([RECOVERY_SUBJECT, HISTORY_SUBJECT].map((subject) => log.last(subject)));
  return 1 + notes.filter((note) => note !== undefined).length;
}

export async function successionIn({
  log,
}: {
  readonly log: Pick<MetadataLog, 'last'>;
}): Promise<SuccessionRecord | undefined> {
  const last = await log.last(SUCCESSION_SUBJECT);
  return last === undefined || last.payload.length === 0 ? undefined : decodeSuccession(last.payload);
}
