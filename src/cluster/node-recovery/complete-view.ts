// Completes the view that is about to restore the stream with the later writes in the shards of all nodes
// (objects/recovery/later-writes.ts).
//
// Invariant: the work is done on a copy. The view is moved aside only for a finished copy that has changed,
// and that copy counts as rebuilt, so no node takes its revisions for those of the lost stream. One rename
// exchanges them, because a start that found no view would rebuild the metadata from the shards alone.

import { copyFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { isReplicationScope } from '../../auth/policy/key-scope.ts';
import { makePrivateDirectory } from '../../base/platform/atomic-file.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { parsed } from '../../contracts/stored-fields.ts';
import { RECOVERY_SUBJECT, recoveryFields } from '../../metadata/recovery/provisional-recovery.ts';
import { viewOriginOf, rebuiltStreamName } from '../../metadata/recovery/stream-succession.ts';
import { VIEW_FILE } from '../../metadata/view/view-file.ts';
import { View } from '../../metadata/view/view.ts';
import { EmbeddedRecordTable } from '../../objects/recovery/embedded-record-table.ts';
import {
  addLaterWrites,
  type LaterWritesPlan,
  type LaterWritesReport,
} from '../../objects/recovery/later-writes.ts';
import { keylessObjects } from '../../objects/recovery/keyless-objects.ts';
import type { NamedKeys } from '../../objects/recovery/name-list.ts';
import { replaceContent } from '../../storage/data-directory/move-aside.ts';
import type { StoreKeys } from '../../storage/data-directory/node-keys.ts';
import { gather, type ScanReport, type StoppedNode } from './shard-metadata.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

export interface CompletionPlan extends Omit<
  LaterWritesPlan,
  'seals' | 'view' | 'isReplicationScope' | 'nowMs'
> {
  readonly node: StoppedNode;
  readonly keys: StoreKeys;
  /** Fetches the exported records of the other nodes. */
  readonly recordFiles: () => Promise<readonly string[]>;
  /**
   * Called before the view is replaced, so that no addition goes unreported. With `isRepeated`, the view
   * comes from an earlier recovery by this node, which the operator has not accepted yet.
   */
  readonly publish: (report: CompletionReport, isRepeated: boolean) => Promise<void>;
}

export interface CompletionReport extends LaterWritesReport, ScanReport {
  readonly keyless?: NamedKeys;
}

/** Undefined for a view that has been rebuilt or completed already. */
export async function completeView(
  plan: CompletionPlan,
  { clock, logger }: Pick<Runtime, 'clock' | 'logger'>,
): Promise<CompletionReport | undefined> {
  const { directory } = plan.node;
  // On the file system of the view, because the result is renamed into its place.
  const working = join(directory.metadata, 'rebuild', 'working');
  const made = join(working, 'view');
  await rm(working, { recursive: true, force: true });
  try {
    await makePrivateDirectory(made);
    await copyFile(join(directory.view, VIEW_FILE), join(made, VIEW_FILE));
    const view = await View.open({ directory: made, clock, logger });
    const { applied } = view.position;
    let isChanged = false as boolean;
    const isRepeated = reporterOf(view) === plan.node.id;
    const report = await completeCopy(
      { ...plan, nowMs: clock.nowMs() },
      view,
      join(working, 'seals'),
    ).finally(() => {
      isChanged = view.position.applied > applied;
      return view.close();
    });
    if (report !== undefined) await plan.publish(report, isRepeated);
    if (!isChanged) return report;
    await replaceContent(directory.view, join(made, VIEW_FILE), clock);
    return report;
  } finally {
    await rm(working, { recursive: true, force: true });
  }
}

/** The node that has the report of the provisional recovery, if the view knows of one. */
function reporterOf(view: View): number | undefined {
  return parsed(recoveryFields, view.recordAt(RECOVERY_SUBJECT)?.record)?.reportedBy;
}

async function completeCopy(
  plan: CompletionPlan & Pick<LaterWritesPlan, 'nowMs'>,
  view: View,
  working: string,
): Promise<CompletionReport | undefined> {
  const { node, keys } = plan;
  const { stream } = view;
  if (viewOriginOf(view).stream !== stream || Number.isNaN(isoTimeMs(stream))) return undefined;
  const seals = await EmbeddedRecordTable.open(working);
  try {
    const scan = await gather({ nodes: [node], keys, recordFiles: await plan.recordFiles() }, seals);
    const report = { ...scan, ...(await addLaterWrites({ ...plan, seals, view, isReplicationScope })) };
    await view.adopt(rebuiltStreamName({ stream, applied: view.position.applied }));
    const keyless = await keylessObjects(view, [node.directory.path]);
    return { ...report, keyless };
  } finally {
    await seals.close();
  }
}
