// Plans and applies the recovery of one stopped node (docs/guide/recovery.md). What needs the other nodes is
// left to the next start (finish-recovery.ts).
//
// Invariants:
//   1. Every refusal comes before the first change.
//   2. Nothing is deleted. An interrupted recovery is planned again from what it has left.

import { existsSync } from 'node:fs';
import { copyFile, open, rename, rm } from 'node:fs/promises';
import { storageNodes } from '../../contracts/config/config.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { ensurePrivateDirectory, whileClaimed } from '../../storage/data-directory/data-directory.ts';
import { persistKeyChoice } from '../../storage/data-directory/node-keys.ts';
import { notedPeers } from '../../storage/data-directory/rollback-evidence.ts';
import type { VerifiedBackup } from '../../objects/recovery/backup-loader.ts';
import { holdsStream } from './discard-stream.ts';
import { recoveryFile, writeRecoveryRequest, type RecoveryRequest } from './recovery-request.ts';
import { nodesNamedByShards, type StoppedNode } from './shard-metadata.ts';
import { bestBackup, namedBackups } from './review-backups.ts';
import {
  assumedLayout,
  newestLayout,
  ownLayout,
  planLayout,
  planNodeKey,
  reviewMetadataPlace,
} from './review-directory.ts';
import { reviewDisks, reviewIndexes, type ReviewedDisks } from './review-disks.ts';
import { configOf, reviewPeers, type ReviewedPeers } from './review-peers.ts';
import { exportShards, reviewShards } from './review-shards.ts';
import { reviewStore } from './review-store.ts';
import { reviewView, type ReviewedView } from './review-view.ts';
import { refusal, type Step, type Review } from './review.ts';

/** Where the metadata comes from. `undecided`: the nodes compare what they have when they start. */
export type MetadataSource = 'peers' | 'view' | 'mirror' | 'rebuild' | 'undecided';

export interface RecoveryPlan {
  readonly review: Review;
  readonly source: MetadataSource;
  /** The other storage nodes, and those of them that the start waits for because they did not answer. */
  readonly peers: readonly NodeId[];
  readonly silent: readonly NodeId[];
  /** Present if the node has no view and no other node serves. */
  readonly forRebuild?: { readonly node: StoppedNode; readonly backup: VerifiedBackup | undefined };
  readonly request?: RecoveryRequest;
  readonly firstStep?: Step | undefined;
}

/** The caller holds `lockUnused` from here until it has applied the plan. */
export async function planRecovery(given: Review): Promise<RecoveryPlan> {
  if (given.settings.node.storage === undefined) return planWithoutStorage(given);
  const own = ownLayout(given);
  const disks = await reviewDisks(given);
  const { directory, step: firstStep } = reviewMetadataPlace(given, disks.descriptions[0]);
  const review = { ...given, directory };
  const local = newestLayout([own, ...disks.descriptions.map(({ layout }) => layout)]);
  const named = await namedBackups(
    review,
    review.settings.config.clusterId ?? local?.id,
    nodeOf(review, disks),
  );
  const answered = await reviewPeers(review, newestLayout([local, ...named.map(({ layout }) => layout)]));
  notePeers(review, answered);
  return { ...(await planMetadata(review, { own, local, disks, named, answered })), firstStep };
}

interface Sources {
  /** The layout in the data directory, and the newest one on this machine. */
  readonly own: ClusterRecord | undefined;
  readonly local: ClusterRecord | undefined;
  readonly disks: ReviewedDisks;
  readonly named: readonly VerifiedBackup[];
  readonly answered: ReviewedPeers;
}

function nodeOf({ settings, directory }: Review, { all }: ReviewedDisks): StoppedNode {
  return { id: settings.node.id, directory, disks: all };
}

function sourceOf({ served }: ReviewedPeers, { source }: ReviewedView, isAlone: boolean): MetadataSource {
  if (served !== undefined) return 'peers';
  return isAlone ? (source ?? 'rebuild') : 'undecided';
}

async function planMetadata(
  review: Review,
  { own, local, disks, named, answered }: Sources,
): Promise<RecoveryPlan> {
  const { directory } = review;
  const hasPeers = await hasOtherNodes(review);
  const mayBeAlone = !hasPeers && storageNodes(configOf(review, answered.layout)).length === 1;
  const view = await reviewView(review, disks, { served: answered.served, isAlone: mayBeAlone });
  const needsRebuild = view.source === undefined && answered.served === undefined;
  const backup = needsRebuild ? await bestBackup(review, named, nodeOf(review, disks)) : undefined;
  const layout = newestLayout([answered.layout, backup?.layout]) ?? assumedLayout(review, hasPeers);
  planLayout(review, own, layout);
  planNodeKey(review, disks.descriptions);
  const { node } = review.settings;
  const stopped = { id: node.id, directory, disks: await reviewIndexes(review, disks) };
  const peers = storageNodes(configOf(review, layout)).flatMap(({ id }) => (id === node.id ? [] : [id]));
  const isAlone = peers.length === 0 && !hasPeers;
  await reviewStore(review, { isServed: answered.served !== undefined, needsRebuild });
  if (needsRebuild) {
    if (isAlone && local === undefined) await requireNoOtherNodes(review, stopped);
    planRebuild(review, { disks, backup, isAlone });
  }
  const source = sourceOf(answered, view, isAlone);
  const shards = await reviewShards(review, { node: stopped, disks, view, isServed: source === 'peers' });
  if (source === 'undecided') planExport(review, disks, view);
  const isAwaited = (id: NodeId): boolean =>
    !review.options.without.includes(id) && !answered.reports.some((report) => report.id === id);
  return {
    ...{ review, source, peers, silent: peers.filter(isAwaited) },
    request: { ...requestOf(review, { view, backup, hasPeers }), ...shards },
    ...(needsRebuild && { forRebuild: { node: stopped, backup } }),
  };
}

export async function applyRecovery({ review, request, firstStep }: RecoveryPlan): Promise<void> {
  const { directory, settings, steps } = review;
  await ensurePrivateDirectory(directory.path);
  await firstStep?.run();
  await whileClaimed(directory, async () => {
    await persistKeyChoice(settings, directory);
    if (request !== undefined) await writeRecoveryRequest(directory, request);
    // The start decides again which node restores the stream.
    await rm(directory.restoreMarker, { force: true });
    for (const step of steps) await step.run();
    if (request !== undefined) await writeRecoveryRequest(directory, { ...request, isPrepared: true });
  });
}

/** Such a node has at most a replica of the stream. */
async function planWithoutStorage(given: Review): Promise<RecoveryPlan> {
  const place = existsSync(given.directory.nats) ? undefined : reviewMetadataPlace(given, undefined);
  const review = { ...given, directory: place?.directory ?? given.directory };
  await reviewStore(review, { isServed: false, needsRebuild: false });
  return { review, source: 'peers', peers: [], silent: [], firstStep: place?.step };
}

function notePeers({ found, options }: Review, { reports, served }: ReviewedPeers): void {
  if (served !== undefined && options.rebuilds)
    throw refusal(
      '--rebuild replaces the metadata of the whole cluster, but other nodes serve',
      'Stop every node first',
    );
  for (const { id, state, applied } of reports)
    found.push(`node ${id} (${state}) with ${applied === 0 ? 'no view' : `a view up to change ${applied}`}`);
}

/** Whether there is evidence of other machines besides the layout, which may be outdated. */
async function hasOtherNodes({ directory, options }: Review): Promise<boolean> {
  const noted = await notedPeers(directory);
  return options.peers.length > 0 || noted.some((id) => !options.without.includes(id));
}

/**
 * Without a layout, only the shards show that a machine was not alone, and that a better source may exist.
 */
async function requireNoOtherNodes({ keys, options }: Review, node: StoppedNode): Promise<void> {
  const others = (await nodesNamedByShards(node, keys)).filter((id) => !options.without.includes(id));
  if (others.length === 0) return;
  throw refusal(
    `the shards belong to objects that are also on node ${others.join(', ')}, which may have a view`,
    `Name its machine with --peer, or add --without ${others.join(' --without ')} if it is lost`,
  );
}

function requestOf(
  { options, runtime }: Review,
  { view, backup, hasPeers }: { view: ReviewedView; backup: VerifiedBackup | undefined; hasPeers: boolean },
): RecoveryRequest {
  const { rebuilds: isRebuild, completesUploads, without, backups } = options;
  const isChosen = isRebuild && backups.length > 0;
  return {
    ...{ isPrepared: false, isRebuild, completesUploads, without, hasPeers, discards: 0 },
    writtenMs: Math.floor(runtime.clock.nowMs()),
    isDamaged: view.isDamaged,
    ...(backup && { backup: { takenMs: backup.summary.takenMs, isChosen } }),
  };
}

function planRebuild(
  review: Review,
  { disks, backup, isAlone }: { disks: ReviewedDisks; backup: VerifiedBackup | undefined; isAlone: boolean },
): void {
  const { directory, steps } = review;
  const hasDisk = disks.all.some(({ problem }) => problem === undefined);
  if (isAlone && !hasDisk && !holdsStream(directory))
    throw refusal(
      `no disk, view or stream of this node was found in ${directory.path}, and no other node is known`,
      'Name a surviving disk with --disk, or another machine of the cluster with --peer',
    );
  if (backup !== undefined)
    steps.push({
      text: 'keep a copy of the backup for the rebuild',
      run: () => produce(recoveryFile(directory, 'backup'), (path) => copyFile(backup.path, path)),
    });
}

function planExport(review: Review, disks: ReviewedDisks, view: ReviewedView): void {
  const { directory, steps } = review;
  const node = nodeOf(review, disks);
  steps.push({
    text: 'export the records beside the shards, in case another node restores the metadata',
    run: () => produce(recoveryFile(directory, 'records'), (path) => exportShards(review, node, view, path)),
  });
}

/** The request that is written afterwards makes the rename durable. */
async function produce(path: string, write: (temporary: string) => Promise<unknown>): Promise<void> {
  const temporary = `${path}.new`;
  await rm(temporary, { force: true });
  await write(temporary);
  const file = await open(temporary);
  await file.sync().finally(() => file.close());
  await rename(temporary, path);
}
