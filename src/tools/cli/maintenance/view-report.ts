// Reports what the view of a stopped node can restore of a lost metadata stream.

import { basename } from 'node:path';
import { predecessorOf } from '../../../metadata/recovery/stream-lineage.ts';
import { UnreadableViewError, VIEW_FILE } from '../../../metadata/view/view-file.ts';
import { View } from '../../../metadata/view/view.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import type { Logger } from '../../../base/platform/log.ts';

export interface ViewReport {
  /** The creation time of the stream that the view reflects. */
  readonly stream: string;
  /** The last change of that stream in the view. */
  readonly applied: number;
  /** When the stream stored that change. */
  readonly appliedMs?: number | undefined;
  /** Why the node does not trust the current stream; empty if it does. */
  readonly fence: string;
  /** The stream that its stream was restored from. */
  readonly continues?: string;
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

/** Reads and verifies the whole view. */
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
      ...(damage !== undefined && { damage }),
      ...(unusable !== undefined && { unusable }),
    };
  } finally {
    await view.close();
  }
}

function unusableBecause(problem: string): ViewReport {
  return { stream: '', applied: 0, fence: '', damage: problem, unusable: problem };
}
