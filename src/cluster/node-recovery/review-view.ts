// Decides which view a stopped node starts with: its own, that of a metadata mirror, or none.
//
// Invariants:
//   1. A usable view is moved aside only on the operator's word, for a mirror that goes further, or while
//      another node serves.
//   2. A view that the disk cannot read stays in the directory of the view in all other cases. The next start
//      and a later recovery try it again (metadata/view/set-aside-views.ts).

import { copyFile, link, rename, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { errorCodeOf, messageOf } from '../../base/core/errors.ts';
import { makePrivateDirectory } from '../../base/platform/atomic-file.ts';
import { pathExists } from '../../base/platform/if-exists.ts';
import { latestFirst } from '../../metadata/recovery/history-order.ts';
import { viewOriginOf } from '../../metadata/recovery/stream-succession.ts';
import { skippedName } from '../../metadata/view/set-aside-views.ts';
import { moveAside } from '../../storage/data-directory/move-aside.ts';
import { MIRROR_FILE } from '../disks/mirror/mirror-format.ts';
import { inspectMirror, restoreMirror, type MirrorSummary } from '../disks/mirror/restore-mirror.ts';
import { systemFiles } from '../../base/platform/files.ts';
import type { StreamFacts } from './recovery-rules.ts';
import type { ReviewedDisks } from './review-disks.ts';
import { refusal, type FoundView, type Review } from './review.ts';

export interface ReviewedView {
  readonly source: 'view' | 'mirror' | undefined;
  readonly isDamaged: boolean;
  /** The view has the history of a held disk, because it was restored from the mirror of that disk. */
  readonly isOfHeldDisk?: boolean;
}

interface FoundMirror extends MirrorSummary {
  readonly path: string;
  /** The node has served without the changes of this mirror. */
  readonly isHeld: boolean;
}

const NONE = { source: undefined, isDamaged: false } as const;

/** `served`: the stream, if another node serves from it. */
export async function reviewView(
  review: Review,
  disks: ReviewedDisks,
  { served, isAlone }: { readonly served: StreamFacts | undefined; readonly isAlone: boolean },
): Promise<ReviewedView> {
  const view = await ownView(review);
  if (served !== undefined) return besideServingNodes(review, view, served);
  // A mirror has the history of the view, so it is given up with it if other nodes have another one.
  const { rebuilds, replacesView } = review.options;
  const mirror = rebuilds || (replacesView && !isAlone) ? undefined : await bestMirror(review, disks);
  const chosen = chooseLocally(review, view, mirror);
  // An earlier run may have restored the view from this mirror.
  const isOfHeldDisk = mirror?.isHeld === true && (chosen.source === 'mirror' || isAt(view, mirror));
  return { ...chosen, isOfHeldDisk };
}

/** A stream that went back uses a position twice, but stores the two changes at different times. */
function isAt(view: FoundView | undefined, { stream, applied, appliedMs }: MirrorSummary): boolean {
  if (view?.stream !== stream || view.applied !== applied) return false;
  return appliedMs === undefined || view.appliedMs === undefined || view.appliedMs === appliedMs;
}

function chooseLocally(
  review: Review,
  view: FoundView | undefined,
  mirror: FoundMirror | undefined,
): ReviewedView {
  if (view === undefined || view.unusable !== undefined) return replaceUnusable(review, view, mirror);
  if (mirror !== undefined && !mirror.isHeld && isBetter(mirror, view, review.runtime.clock.nowMs()))
    return planMirror(review, mirror, undefined);
  if (mirror !== undefined) planUnusedMirror(review, view, mirror);
  if (view.damage !== undefined) review.losses.push(corruptRecordsText(mirror !== undefined));
  return { source: 'view', isDamaged: view.damage !== undefined };
}

function replaceUnusable(
  review: Review,
  view: FoundView | undefined,
  mirror: FoundMirror | undefined,
): ReviewedView {
  const unreadable = view?.unreadable?.path;
  if (unreadable !== undefined)
    review.losses.push(
      'the changes that only the unreadable view has, unless the next start can read it. Otherwise revoked access keys may work again. If the error of the disk may pass, start the node without a recovery: it keeps trying the view',
    );
  if (mirror !== undefined) return planMirror(review, mirror, unreadable);
  if (unreadable !== undefined) planWithout(review, unreadable);
  else if (view !== undefined) planAside(review);
  return NONE;
}

/** A start cannot write the mirror of a damaged view again, so the view may be ahead of an intact mirror. */
function corruptRecordsText(hasMirror: boolean): string {
  const withMirror = hasMirror ? '. On a single machine, --replace-view uses the mirror' : '';
  return `the corrupt records of the view, unless another node has an intact one that goes as far. --rebuild uses a backup and the shards instead${withMirror}`;
}

async function ownView({ directory, options, checks, found }: Review): Promise<FoundView | undefined> {
  if (!pathExists(directory.view)) return undefined;
  if (options.rebuilds || options.replacesView)
    return { stream: '', applied: 0, fence: '', unusable: 'it is given up' };
  const view = await checks.view(directory.view);
  requireChecked(view);
  const { stream, applied, fence, damage } = view;
  if (applied === 0 && damage === undefined) return undefined;
  const flaws = [damage && `damaged: ${damage}`, fence && `fenced: ${fence}`].filter(Boolean);
  found.push(
    `a view${applied === 0 ? '' : ` up to change ${applied} of the stream of ${stream}`} (${flaws.join('; ') || 'intact'})`,
  );
  if (view.setAsideAs !== undefined)
    found.push(`that view was moved aside as ${view.setAsideAs}, and the next start takes it back`);
  return view;
}

/** A plan writes no page, and must not call a view lost that `--apply` would use. */
function requireChecked({ unreadable }: FoundView): void {
  if (unreadable?.isRepairable !== true) return;
  throw refusal(
    `the disk cannot read a page of ${unreadable.path} that holds no data, so a plan cannot check that view`,
    'Start the node, which writes that page again and may need no recovery. With --apply, this command also writes the page, and then checks the view',
  );
}

function besideServingNodes(review: Review, view: FoundView | undefined, stream: StreamFacts): ReviewedView {
  if (view === undefined) return NONE;
  const isOtherHistory =
    view.fence !== '' || view.stream !== stream.created || view.applied > stream.lastSequence;
  if (!isOtherHistory && (view.damage ?? view.unusable) === undefined)
    return { source: 'view', isDamaged: false };
  if (isOtherHistory && view.applied > 0)
    review.losses.push(
      'the changes that only this view has, if any. To keep them, stop every node and recover all of them instead',
    );
  planAside(review);
  return NONE;
}

function planAside({ directory, runtime, steps }: Review): void {
  steps.push({ text: `move ${directory.view} aside`, run: () => moveAside(directory.view, runtime.clock) });
}

function planWithout(review: Review, unreadable: string): void {
  const { directory, steps } = review;
  const run = async (): Promise<void> => {
    const made = join(directory.metadata, 'view.empty');
    await rm(made, { recursive: true, force: true });
    await makePrivateDirectory(made);
    await replaceDirectory(review, made, unreadable);
  };
  steps.push({ text: `move ${directory.view} aside, and keep the unreadable file for another try`, run });
}

/** Puts `made` in the place of the directory of the view, and moves the `unreadable` file into it. */
async function replaceDirectory(
  { directory, runtime: { clock } }: Review,
  made: string,
  unreadable: string | undefined,
): Promise<void> {
  if (unreadable !== undefined) {
    await link(unreadable, join(made, skippedName(clock.nowMs())));
    await systemFiles.syncDirectory(made);
  }
  const aside = pathExists(directory.view) ? await moveAside(directory.view, clock) : undefined;
  await rename(made, directory.view);
  await systemFiles.syncDirectory(directory.metadata);
  if (unreadable === undefined || aside === undefined) return;
  // The file may become the node's view again, which nothing may open under a second name.
  await rm(join(aside, basename(unreadable)));
  await systemFiles.syncDirectory(aside);
}

async function bestMirror(
  { keys, found, runtime }: Review,
  { all, descriptions }: ReviewedDisks,
): Promise<FoundMirror | undefined> {
  let best: FoundMirror | undefined;
  for (const { id, path } of all.filter(({ problem }) => problem === undefined)) {
    const mirror = await inspectMirror(path, keys.clusterKey).catch((error: unknown) => {
      if (!['metadata-corrupt', 'invalid-key-file'].includes(errorCodeOf(error))) throw error;
      found.push(`an unusable metadata mirror on disk ${id}: ${messageOf(error)}`);
      return undefined;
    });
    if (mirror === undefined) continue;
    found.push(
      `a metadata mirror on disk ${id} up to change ${mirror.applied} of the stream of ${mirror.stream}${flawsOf(mirror, descriptions)}`,
    );
    const description = descriptions.find(({ disk }) => disk === id);
    if (best === undefined || isBetter(mirror, best, runtime.clock.nowMs()))
      best = { ...withDescription(mirror, description), path };
  }
  return best;
}

function withDescription(
  mirror: MirrorSummary,
  description: ReviewedDisks['descriptions'][number] | undefined,
): Omit<FoundMirror, 'path'> {
  const { position, positionMs: appliedMs, held } = description ?? {};
  const isDated = position === mirror.applied && appliedMs !== undefined;
  return { ...(isDated && { appliedMs }), ...mirror, isHeld: held !== undefined };
}

function flawsOf(mirror: MirrorSummary, descriptions: ReviewedDisks['descriptions']): string {
  const { stream, applied, unreadBytes } = mirror;
  const seen = Math.max(...descriptions.flatMap((one) => (one.stream === stream ? one.position : [])));
  const flaws = [
    ...(unreadBytes > 0 ? [`damaged or cut off: its last ${unreadBytes} bytes cannot be read`] : []),
    ...(seen > applied ? [`the disks have seen change ${seen}`] : []),
  ];
  return flaws.length === 0 ? '' : ` (${flaws.join('; ')})`;
}

/** A mirror replaces a rebuilt view only if it is of a later stream than the backup of that rebuild. */
function isBetter(mirror: MirrorSummary, other: Omit<FoundView, 'fence'>, nowMs: number): boolean {
  if (mirror.stream !== other.stream) {
    const { stream } = viewOriginOf({ stream: other.stream, position: { applied: 0, safe: 0 } });
    if (stream === mirror.stream || !/^\d/.test(stream)) return false;
    const own = { stream, applied: other.applied, supersedes: [other.continues ?? ''] };
    return latestFirst([own, mirror], (state) => state, nowMs)[0] === mirror;
  }
  return mirror.applied > other.applied || (mirror.applied === other.applied && other.damage !== undefined);
}

/** The node writes a new mirror once the hold of the disk has ended. */
function planUnusedMirror({ losses, steps }: Review, view: FoundView, mirror: FoundMirror): void {
  if (isAt(view, mirror) || (!mirror.isHeld && mirror.stream === view.stream)) return;
  losses.push(
    `the renames, deletions, snapshots and settings that only the mirror on ${mirror.path} has, because it is of another history. A single machine uses it instead of the view with --replace-view`,
  );
  if (!mirror.isHeld) return;
  const file = join(mirror.path, MIRROR_FILE);
  const aside = `${file}.aside-${mirror.applied}`;
  steps.push({ text: `keep a copy of that mirror as ${aside}`, run: () => copyFile(file, aside) });
}

function planMirror(review: Review, mirror: FoundMirror, unreadable: string | undefined): ReviewedView {
  const { directory, keys, runtime } = review;
  review.losses.push(
    `the changes after ${new Date(mirror.writtenMs).toISOString()} other than uploads and appends, unless the stream or another node has them. Multipart uploads that were completed since then are open again, unless you add --complete-uploads`,
  );
  const run = async (): Promise<void> => {
    const made = join(directory.metadata, 'view.from-mirror');
    await rm(made, { recursive: true, force: true });
    const place = { directory: made, clock: runtime.clock, logger: runtime.logger };
    await restoreMirror({ ...place, diskPath: mirror.path, clusterKey: keys.clusterKey });
    await replaceDirectory(review, made, unreadable);
  };
  review.steps.push({
    text: `restore the view from the mirror on ${mirror.path}, and move any other aside`,
    run,
  });
  return { source: 'mirror', isDamaged: false };
}
