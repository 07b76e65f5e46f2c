// Reports what the view of a stopped node can restore of a lost metadata stream.

import { basename } from 'node:path';
import type { NodeId } from '../../../base/core/ids.ts';
import { predecessorOf } from '../../../metadata/recovery/stream-lineage.ts';
import { whileClaimed, type DataDirectory } from '../../../storage/data-directory/data-directory.ts';
import { markIn } from '../../../metadata/rows/retained-rows.ts';
import { parseSubject, SNAPSHOT_COUNTER_SUBJECT, snapshotNumberOf } from '../../../metadata/subjects.ts';
import type { ViewRecord } from '../../../metadata/rows/stored-row.ts';
import { UnreadableViewError, VIEW_FILE } from '../../../metadata/view/view-file.ts';
import { View } from '../../../metadata/view/view.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { createLogger } from '../../../base/platform/json-logger.ts';
import type { Logger } from '../../../base/platform/log.ts';
import { QUOTAS } from '../../../metadata/records/kinds.ts';

export interface ViewReport {
  /** The creation time of the stream that the view reflects. */
  readonly stream: string;
  /** The last change of that stream in the view. Restore from the node with the highest value. */
  readonly applied: number;
  /** When the stream stored that change. */
  readonly appliedMs?: number | undefined;
  /** Why the node does not trust the current stream; empty if it does. */
  readonly fence: string;
  /** The stream that its stream was restored from. */
  readonly continues?: string;
  /** Empty for a damaged view. */
  readonly records: Readonly<Record<string, number>>;
  /** What is wrong with the view; absent if it is intact. */
  readonly damage?: string;
  /** Why nothing can be restored from the view; absent if it can be used. */
  readonly unusable?: string;
  /** The disk has reported an error, which may pass (`UnreadableViewError`). */
  readonly unreadable?: { readonly path: string; readonly isRepairable: boolean };
  /** The file of a view that was moved aside and never replaced. The next start takes it back. */
  readonly setAsideAs?: string;
}

/** Only a command that applies its plan writes the unreadable pages without data again. */
interface InspectionMode {
  readonly isDryRun: boolean;
}

/** Reads and verifies the whole view. Refuses a node that runs. */
export function reportView(
  directory: DataDirectory,
  node: NodeId,
  mode: InspectionMode,
): Promise<ViewReport> {
  return whileClaimed(directory, () => inspectView(directory.view, createLogger('warn', { node }), mode));
}

export async function inspectView(
  directory: string,
  logger: Logger,
  { isDryRun }: InspectionMode,
): Promise<ViewReport> {
  let view: View;
  try {
    view = await View.open({ directory, clock: systemClock, logger, isInspection: true, isDryRun });
  } catch (error) {
    if (!(error instanceof UnreadableViewError)) throw error;
    const { problem, path, isRepairable } = error;
    return { ...unusableBecause(problem), unreadable: { path, isRepairable } };
  }
  try {
    if (view.openingFailure !== undefined) return unusableBecause(view.openingFailure.problem);
    await view.check(new AbortController().signal);
    const { stream, fence, damage, position } = view;
    const isEmpty = stream === '' || position.applied === 0;
    const unusable = isEmpty ? `${directory} contains no metadata` : view.unusable;
    return {
      stream,
      applied: position.applied,
      appliedMs: view.appliedMs,
      fence,
      ...predecessorOf(view),
      ...(basename(view.path) !== VIEW_FILE && { setAsideAs: view.path }),
      records: damage === undefined ? countRecords(view) : {},
      ...(damage !== undefined && { damage }),
      ...(unusable !== undefined && { unusable }),
    };
  } finally {
    await view.close();
  }
}

function unusableBecause(problem: string): ViewReport {
  return { stream: '', applied: 0, fence: '', records: {}, damage: problem, unusable: problem };
}

function countRecords(view: View): Record<string, number> {
  const records: Record<string, number> = {};
  for (const record of view.records()) {
    const kind = kindOf(view, record);
    if (kind !== undefined) records[kind] = (records[kind] ?? 0) + 1;
  }
  return records;
}

/** Undefined for internal records, which the report does not count. */
function kindOf(view: View, { subject, payload }: ViewRecord): string | undefined {
  if (subject === SNAPSHOT_COUNTER_SUBJECT) return undefined;
  if (QUOTAS.nameIn(subject) !== undefined) return 'quota';
  const snapshot = snapshotNumberOf(subject);
  if (snapshot !== undefined) return view.decoded.snapshots.get(snapshot) && 'snapshot';
  const { kind } = parseSubject(subject);
  if (kind !== 'retained') return kind;
  return markIn(payload) === undefined ? 'snapshotObject' : undefined;
}

export function describeView(report: ViewReport): string {
  const { stream, applied, fence, records, damage, unusable, unreadable } = report;
  if (unreadable?.isRepairable === true)
    return `${unusable}. Start the node or add --apply, either of which writes that page again`;
  if (unusable !== undefined) return `nothing can be restored from this view: ${unusable}`;
  const counts = Object.entries(records).map(([kind, count]) => `${count} ${kind}${count === 1 ? '' : 's'}`);
  const why = fence === '' ? '' : ` The node is fenced: ${fence}.`;
  const content =
    damage === undefined
      ? counts.join(', ')
      : `DAMAGED (${damage}); use it only if no node has an intact view`;
  return `change ${applied} of the stream made at ${stream}: ${content}.${why}`;
}
