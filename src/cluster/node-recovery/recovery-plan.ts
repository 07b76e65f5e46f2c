// Plans and applies the recovery of one stopped node (docs/recovery.md). What needs the other nodes is left
// to the next start (finish-recovery.ts).
//
// Invariants:
//   1. Every refusal comes before the first change.
//   2. Nothing is deleted. An interrupted recovery is planned again from what it has left.

import { existsSync } from 'node:fs';
import { copyFile, open, rename, rm } from 'node:fs/promises';
import { storageNodes } from '../../contracts/config/config.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import type { NodeId } from '../../base/core/ids.ts';
import {
  ensurePrivateDirectory,
  requireUnused,
  whileClaimed,
} from '../../storage/data-directory/data-directory.ts';
import { persistKeyChoice } from '../../storage/data-directory/node-keys.ts';
import { notedPeers } from '../../storage/data-directory/rollback-evidence.ts';
import type { VerifiedBackup } from '../../objects/recovery/backup-loader.ts';
import { discardStream, holdsStream } from './discard-stream.ts';
import { recoveryFile, writeRecoveryRequest, type RecoveryRequest } from './recovery-request.ts';
import { nodesNamedByShards, type StoppedNode } from './shard-metadata.ts';
import { bestBackup, namedBackups } from './survey-backups.ts';
import {
  assumedLayout,
  newestLayout,
  ownLayout,
  planLayout,
  planNodeKey,
  surveyMetadataPlace,
} from './survey-directory.ts';
import { surveyDisks, surveyIndexes, type SurveyedDisks } from './survey-disks.ts';
import { configOf, surveyPeers, type SurveyedPeers } from './survey-peers.ts';
import { exportShards, surveyShards } from './survey-shards.ts';
import { surveyView, type SurveyedView } from './survey-view.ts';
import { refusal, type Step, type Survey } from './survey.ts';

/** Where the metadata comes from. `undecided`: the nodes compare what they have when they start. */
export type MetadataSource = 'peers' | 'view' | 'mirror' | 'rebuild' | 'undecided';

export interface RecoveryPlan {
  readonly survey: Survey;
  readonly source: MetadataSource;
  /** The other storage nodes, and those of them that the start waits for because they did not answer. */
  readonly peers: readonly NodeId[];
  readonly silent: readonly NodeId[];
  /** Present if the node has no view and no other node serves. */
  readonly forRebuild?: { readonly node: StoppedNode; readonly backup: VerifiedBackup | undefined };
  readonly request?: RecoveryRequest;
  readonly firstStep?: Step | undefined;
}

export async function planRecovery(given: Survey): Promise<RecoveryPlan> {
  await requireUnused(given.directory);
  if (given.settings.node.storage === undefined) return planWithoutStorage(given);
  const own = ownLayout(given);
  const disks = await surveyDisks(given);
  const { directory, step: firstStep } = surveyMetadataPlace(given, disks.descriptions[0]);
  const survey = { ...given, directory };
  const local = newestLayout([own, ...disks.descriptions.map(({ layout }) => layout)]);
  const named = await namedBackups(survey, survey.settings.config.clusterId ?? local?.id);
  const answered = await surveyPeers(survey, newestLayout([local, ...named.map(({ layout }) => layout)]));
  notePeers(survey, answered);
  return { ...(await planMetadata(survey, { own, local, disks, named, answered })), firstStep };
}

interface Sources {
  /** The layout in the data directory, and the newest one on this machine. */
  readonly own: ClusterRecord | undefined;
  readonly local: ClusterRecord | undefined;
  readonly disks: SurveyedDisks;
  readonly named: readonly VerifiedBackup[];
  readonly answered: SurveyedPeers;
}

function sourceOf({ served }: SurveyedPeers, { source }: SurveyedView, isAlone: boolean): MetadataSource {
  if (served !== undefined) return 'peers';
  return isAlone ? (source ?? 'rebuild') : 'undecided';
}

async function planMetadata(
  survey: Survey,
  { own, local, disks, named, answered }: Sources,
): Promise<RecoveryPlan> {
  const { directory } = survey;
  const hasPeers = await hasOtherNodes(survey);
  const mayBeAlone = !hasPeers && storageNodes(configOf(survey, answered.layout)).length === 1;
  const view = await surveyView(survey, disks, { served: answered.served, isAlone: mayBeAlone });
  const needsRebuild = view.source === undefined && answered.served === undefined;
  const backup = needsRebuild ? await bestBackup(survey, named) : undefined;
  const layout = newestLayout([answered.layout, backup?.layout]) ?? assumedLayout(survey, hasPeers);
  planLayout(survey, own, layout);
  planNodeKey(survey, disks.descriptions);
  const { node } = survey.settings;
  const stopped = { id: node.id, directory, disks: await surveyIndexes(survey, disks) };
  const peers = storageNodes(configOf(survey, layout)).flatMap(({ id }) => (id === node.id ? [] : [id]));
  const isAlone = peers.length === 0 && !hasPeers;
  if (needsRebuild) {
    if (isAlone && local === undefined) await requireNoOtherNodes(survey, stopped);
    planRebuild(survey, { disks, backup, isAlone });
  }
  const source = sourceOf(answered, view, isAlone);
  const shards = await surveyShards(survey, { node: stopped, disks, view, isServed: source === 'peers' });
  if (source === 'undecided') planExport(survey, disks, view);
  const isAwaited = (id: NodeId): boolean =>
    !survey.options.without.includes(id) && !answered.reports.some((report) => report.id === id);
  return {
    ...{ survey, source, peers, silent: peers.filter(isAwaited) },
    request: { ...requestOf(survey, { view, backup, hasPeers }), ...shards },
    ...(needsRebuild && { forRebuild: { node: stopped, backup } }),
  };
}

export async function applyRecovery({ survey, request, firstStep }: RecoveryPlan): Promise<void> {
  const { directory, settings, steps } = survey;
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
function planWithoutStorage(given: Survey): RecoveryPlan {
  const place = existsSync(given.directory.nats) ? undefined : surveyMetadataPlace(given, undefined);
  const survey = { ...given, directory: place?.directory ?? given.directory };
  if (survey.options.rebuilds) planDiscard(survey);
  return { survey, source: 'peers', peers: [], silent: [], firstStep: place?.step };
}

function planDiscard({ directory, runtime, steps }: Survey): void {
  if (existsSync(directory.nats))
    steps.push({ text: `move ${directory.nats} aside`, run: () => discardStream(directory, runtime) });
}

function notePeers({ found, options }: Survey, { reports, served }: SurveyedPeers): void {
  if (served !== undefined && options.rebuilds)
    throw refusal(
      '--rebuild replaces the metadata of the whole cluster, but other nodes serve',
      'Stop every node first',
    );
  for (const { id, state, applied } of reports)
    found.push(`node ${id} (${state}) with ${applied === 0 ? 'no view' : `a view up to change ${applied}`}`);
}

/** Whether there is evidence of other machines besides the layout, which may be outdated. */
async function hasOtherNodes({ directory, options }: Survey): Promise<boolean> {
  const noted = await notedPeers(directory);
  return options.peers.length > 0 || noted.some((id) => !options.without.includes(id));
}

/**
 * Without a layout, only the shards show that a machine was not alone, and that a better source may exist.
 */
async function requireNoOtherNodes({ keys, options }: Survey, node: StoppedNode): Promise<void> {
  const others = (await nodesNamedByShards(node, keys)).filter((id) => !options.without.includes(id));
  if (others.length === 0) return;
  throw refusal(
    `the shards belong to objects that are also on node ${others.join(', ')}, which may have a view`,
    `Name its machine with --peer, or add --without ${others.join(' --without ')} if it is lost`,
  );
}

function requestOf(
  { options, runtime }: Survey,
  { view, backup, hasPeers }: { view: SurveyedView; backup: VerifiedBackup | undefined; hasPeers: boolean },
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
  survey: Survey,
  { disks, backup, isAlone }: { disks: SurveyedDisks; backup: VerifiedBackup | undefined; isAlone: boolean },
): void {
  const { directory, options, steps } = survey;
  const hasDisk = disks.all.some(({ problem }) => problem === undefined);
  if (isAlone && !hasDisk && !holdsStream(directory))
    throw refusal(
      `no disk, view or stream of this node was found in ${directory.path}, and no other node is known`,
      'Name a surviving disk with --disk, or another machine of the cluster with --peer',
    );
  if (options.rebuilds) planDiscard(survey);
  else if (holdsStream(directory))
    survey.found.push('a metadata stream, which is used if it still has every record');
  if (backup !== undefined)
    steps.push({
      text: 'keep a copy of the backup for the rebuild',
      run: () => produce(recoveryFile(directory, 'backup'), (path) => copyFile(backup.path, path)),
    });
}

function planExport(survey: Survey, { all }: SurveyedDisks, view: SurveyedView): void {
  const { directory, settings, steps } = survey;
  const node = { id: settings.node.id, directory, disks: all };
  steps.push({
    text: 'export the records beside the shards, in case another node restores the metadata',
    run: () => produce(recoveryFile(directory, 'records'), (path) => exportShards(survey, node, view, path)),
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
