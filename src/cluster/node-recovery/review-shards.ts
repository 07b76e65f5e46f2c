// Finds out whether the disks of a stopped node have more than its view, and exports their records. The start
// adds those writes to the best view (complete-view.ts).

import { createWriteStream, existsSync } from 'node:fs';
import { join } from 'node:path';
import { writeTimeMs } from '../../base/core/ids.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import { PRIVATE_MODE } from '../../base/platform/atomic-file.ts';
import { View } from '../../metadata/view/view.ts';
import { MaintenanceState } from '../../objects/maintenance/maintenance-state.ts';
import type { FoundShard } from '../../objects/recovery/embedded-record-table.ts';
import { DESCRIPTION_DELAY_MS, DESCRIPTION_FILE } from '../disks/history/disk-description.ts';
import { writeRecordFile } from './record-file.ts';
import { type RecoveryRequest } from './recovery-request.ts';
import { lacksDisk, shardsOf, type StoppedNode } from './shard-metadata.ts';
import type { ReviewedDisks } from './review-disks.ts';
import type { ReviewedView } from './review-view.ts';
import type { Review } from './review.ts';

interface ShardSources {
  readonly node: StoppedNode;
  readonly disks: ReviewedDisks;
  readonly view: ReviewedView;
  /** Another node serves, so nothing is restored. */
  readonly isServed: boolean;
}

export async function reviewShards(
  review: Review,
  sources: ShardSources,
): Promise<Pick<RecoveryRequest, 'described' | 'foreignUntilMs'>> {
  const { disks, isServed } = sources;
  const foreignUntilMs = await foreignUntil(review, sources);
  if (foreignUntilMs > 0) review.found.push('shards that may be of objects which the metadata has forgotten');
  if (isServed && foreignUntilMs > 0)
    review.losses.push(
      'those objects, because other nodes serve. To restore them, stop every node and recover all of them instead',
    );
  if (isServed || review.options.rebuilds) return {};
  if (foreignUntilMs > 0)
    review.losses.push(
      'sessions and undelivered events, because the start replaces the stream to add those objects',
    );
  // The operator gives up the history of the disks together with the view.
  const last = review.options.replacesView
    ? undefined
    : disks.descriptions.find(({ held }) => held === undefined);
  return {
    ...(last && { described: { stream: last.stream, applied: last.position } }),
    ...(foreignUntilMs > 0 && { foreignUntilMs }),
  };
}

/** The time before which the shards may have been written under other metadata; zero if none were. */
async function foreignUntil(review: Review, { node, disks, view }: ShardSources): Promise<number> {
  const { directory, runtime } = review;
  if (view.source !== 'view' || view.isDamaged || view.isOfHeldDisk === true) return 0;
  const held = disks.descriptions.filter((description) => description.held !== undefined);
  const endsMs = held.map(({ writtenMs, endedMs }) => endedMs ?? writtenMs + DESCRIPTION_DELAY_MS);
  if (held.length > 0) return Math.ceil(Math.max(...endsMs));
  const hasDamagedDescription = disks.all.some(
    ({ id, path }) =>
      existsSync(join(path, DESCRIPTION_FILE)) && !disks.descriptions.some(({ disk }) => disk === id),
  );
  const { notes } = await MaintenanceState.open(directory.maintenanceFile, runtime.logger);
  if (notes.stream !== '' && !hasDamagedDescription) return 0;
  return withView(review, async (own) => {
    const untilMs = hasDamagedDescription ? Math.ceil(runtime.clock.nowMs()) : isoTimeMs(own.stream);
    for await (const { write, isKnown } of markedShards(review, node, own))
      if (isKnown !== true && writeTimeMs(write) < untilMs) return untilMs;
    return 0;
  });
}

/** Call it when the view that the node starts with is in place. */
export async function exportShards(
  review: Review,
  node: StoppedNode,
  view: ReviewedView,
  path: string,
): Promise<unknown> {
  const isPartial = await lacksDisk(node);
  const write = (own?: View): Promise<number> =>
    writeRecordFile(
      node.id,
      markedShards(review, node, own),
      createWriteStream(path, { mode: PRIVATE_MODE }),
      isPartial,
    );
  return view.source === undefined || view.isDamaged ? write() : withView(review, write);
}

async function* markedShards(
  { keys, runtime }: Review,
  node: StoppedNode,
  view: View | undefined,
): AsyncGenerator<FoundShard> {
  const onDamage = (bytes: number): void => runtime.logger.warn('a sidecar is damaged', { bytes });
  for await (const shard of shardsOf(node, keys, onDamage))
    yield { ...shard, isKnown: view !== undefined && view.blobs.stateOf(shard.write) !== 'unknown' };
}

/** The view has passed its check in another process. */
async function withView<T>({ directory, runtime }: Review, work: (view: View) => Promise<T>): Promise<T> {
  const view = await View.open({ ...runtime, directory: directory.view, isInspection: true, isDryRun: true });
  return work(view).finally(() => view.close());
}
