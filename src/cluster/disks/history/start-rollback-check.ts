// Gives the rollback check of the metadata what it needs from the node: its peers, the evidence in its
// directories, and a way to tell the operator why it waits.

import type { ClusterLayout } from '../../layout/cluster-layout.ts';
import { natsNodes, storageNodes } from '../../../contracts/config/config.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { messageOf, PredastoreError } from '../../../base/core/errors.ts';
import { NODE_ID_MAX, nodeId, type NodeId } from '../../../base/core/ids.ts';
import type { DataDirectory } from '../../../storage/data-directory/data-directory.ts';
import {
  isCopy,
  isOriginal,
  notedPeers,
  notePeers,
  stampAsOriginal,
} from '../../../storage/data-directory/rollback-evidence.ts';
import { configuredPathOf } from '../../../storage/disks/configured-disk.ts';
import { clusterFingerprint, readDiskList } from '../../../storage/disks/disk-records.ts';
import { readDescription, type DiskDescription } from './disk-description.ts';
import { disksAddedSince } from './earlier-data.ts';
import { storedDisks } from '../../../storage/disks/stored-disks.ts';
import type { RollbackPlan } from '../../../metadata/recovery/rollback-check.ts';
import type { KnownPeer } from '../../../metadata/recovery/rollback-rules.ts';

/** Machines join with consecutive ids, so a restored node also asks this many ids above those it knows. */
const LATER_IDS = 4;

export interface RollbackSources {
  readonly layout: ClusterLayout;
  readonly directory: DataDirectory;
  readonly clusterKey: Uint8Array;
  readonly startsAlone: RollbackPlan['startsAlone'];
  readonly showWaiting: (reason: string) => void;
}

export async function rollbackPlanOf(sources: RollbackSources): Promise<RollbackPlan> {
  const { layout, directory, startsAlone, showWaiting } = sources;
  const isSingle = (): boolean => natsNodes(layout.config).length === 1;
  const wasSingle = isSingle();
  const isMember = layout.node.natsServer !== undefined;
  const known = knownPeers(layout);
  // A snapshot of the system disk can be rolled back without the other disks, and passes for the original.
  const disks = isMember && wasSingle ? await otherDisks(sources) : [];
  const described = disks
    .flatMap(({ layout: record }) => record?.machines ?? [])
    .filter(({ shardPort }) => shardPort !== undefined);
  const noted = [...(await notedPeers(directory)), ...described.map(({ id }) => id)];
  const peers = isMember && wasSingle ? withLaterPeers(known, layout, noted) : known;
  const hasForgottenPeers = peers.some((peer) => peer.isAwaited && !known.includes(peer));
  return {
    peers,
    disks: disks.map(({ disk, stream, position, positionMs }) => ({
      disk,
      stream,
      applied: position,
      ...(positionMs !== undefined && { appliedMs: positionMs }),
    })),
    isMember,
    isOriginal: !hasForgottenPeers && (await isOriginal(directory)),
    isCopy: await isCopy(directory),
    startsAlone,
    onWaiting: (reason) => {
      if (isSingle() !== wasSingle)
        throw new PredastoreError('server-unsuitable', 'the metadata has moved to other NATS servers');
      showWaiting(reason);
    },
  };
}

/** External NATS servers do not go back in time with a node, so no peer is awaited there. */
function knownPeers({ config, self }: ClusterLayout): readonly KnownPeer[] {
  const members = natsNodes(config).map(({ id }) => id);
  const others = storageNodes(config).filter(({ id }) => id !== self);
  return others.map(({ id }) => ({ id, isMember: members.includes(id), isAwaited: members.length > 0 }));
}

/** A disk that is held has been reported already, and the operator has started the node nevertheless. */
async function otherDisks({
  layout,
  directory,
  clusterKey,
}: RollbackSources): Promise<readonly DiskDescription[]> {
  const list = await readDiskList(directory);
  const first = list?.disks.find(({ path }) => path === undefined);
  const isFirstApart = directory.metadata !== directory.path || first?.isSeparate === true;
  const others = (await storedDisks(directory)).filter(
    ({ path, problem }) => problem === undefined && (isFirstApart || path !== directory.segments),
  );
  const owner = { cluster: clusterFingerprint(clusterKey), node: layout.self };
  const mayBeCopy = list !== undefined && !(await isOriginal(directory));
  const added = mayBeCopy ? await disksAddedSince(list, owner, configuredPathOf(layout.node)) : [];
  // A description that cannot be read is reported when its disk is opened.
  const descriptions = await Promise.all(
    [...others.map(({ path }) => path), ...added].map((path) => readDescription(path).catch(() => undefined)),
  );
  return descriptions.flatMap((found) => (found === undefined || found.held !== undefined ? [] : found));
}

/** Adds the machines that may have joined after a backup of the first node was made. */
function withLaterPeers(
  known: readonly KnownPeer[],
  { record, self }: ClusterLayout,
  evidence: readonly NodeId[],
): readonly KnownPeer[] {
  const listed = [self, ...known.map(({ id }) => id), ...(record?.removed ?? [])];
  const noted = [...new Set(evidence)].filter((id) => !listed.includes(id));
  const highest = Math.max(...listed, ...noted);
  const later = Array.from({ length: Math.min(LATER_IDS, NODE_ID_MAX - highest) }, (_, n) => highest + n + 1);
  return [
    ...known,
    ...noted.map((id) => ({ id, isMember: false, isAwaited: true })),
    ...later.map((id) => ({ id: nodeId(id), isMember: false, isAwaited: false })),
  ];
}

/** Call it once the node serves. It keeps the evidence current until the returned function is called. */
export async function keepRollbackEvidence(
  { layout, directory }: Pick<RollbackSources, 'layout' | 'directory'>,
  { logger }: Runtime,
): Promise<() => Promise<void>> {
  const warn = (error: unknown): void =>
    logger.warn('cannot write the files by which this node would notice a restore', {
      reason: messageOf(error),
    });
  // Without a record the configuration file names the peers, and a restore does not replace that.
  const peers = (): readonly NodeId[] => (layout.record ? knownPeers(layout).map(({ id }) => id) : []);
  let writing = stampAsOriginal(directory).catch(warn);
  const update = (): void => void (writing = writing.then(() => notePeers(directory, peers())).catch(warn));
  update();
  const unsubscribe = layout.onChange(update);
  await writing;
  return () => {
    unsubscribe();
    return writing;
  };
}
