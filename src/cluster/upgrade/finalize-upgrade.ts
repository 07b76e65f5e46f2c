// Answers `s3.admin.finalize`: raises the cluster version once every storage node, and every other node
// that is running, runs this release.

import { storageNodes, type Config } from '../../contracts/config/config.ts';
import { CLUSTER_VERSION } from '../../contracts/cluster-version.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { Logger } from '../../base/platform/log.ts';
import type { StatusCache } from '../health/status-cache.ts';
import { refusalToFinalize, upgradeStateOf } from './upgrade-state.ts';

interface FinalizeParts {
  readonly config: Config;
  readonly metadata: Pick<MetadataPlane, 'members' | 'version'>;
  readonly statuses: StatusCache;
  readonly traffic: { untilAllAreHeard(): Promise<void> };
  readonly logger: Logger;
}

export async function finalizeUpgrade(parts: FinalizeParts): Promise<ReplyOf<'AdminFinalizeUpgrade'>> {
  const { metadata, logger } = parts;
  const starts = await currentStarts(parts);
  const changed = metadata.members.clusterVersion < CLUSTER_VERSION;
  if (changed) await requireUpgradedNodes(parts, starts);
  await metadata.version.finalize();
  if (changed) logger.info('an operator finalized the upgrade', { clusterVersion: CLUSTER_VERSION });
  return { cluster_version: CLUSTER_VERSION, changed };
}

/** When each node has last registered. It is undefined for a node that never has. */
type Starts = ReadonlyMap<NodeId, string | undefined>;

async function requireUpgradedNodes(parts: FinalizeParts, starts: Starts): Promise<void> {
  await parts.traffic.untilAllAreHeard();
  const nodes = [...starts.keys()].map(async (id) => ({ id, status: await parts.statuses.of(id) }));
  const refusal = refusalToFinalize(upgradeStateOf(await Promise.all(nodes)));
  if (refusal !== undefined) throw invalidRequest(refusal);
  // A node that has started since it answered may run another release.
  for (const [id, startedAt] of await currentStarts(parts))
    if (!starts.has(id) || starts.get(id) !== startedAt)
      throw new S3Error('ServiceUnavailable', `Node ${id} started during the check. Run the command again.`);
}

/** The nodes of the layout, of the ring and of the member records, with every acknowledged change. */
async function currentStarts({ config, metadata: { members } }: FinalizeParts): Promise<Starts> {
  const ring = await members.readRing();
  const registered = new Map(members.list().map(({ id, startedAt }) => [id, startedAt]));
  const listed = [...storageNodes(config), ...(ring?.record.nodes ?? [])].map(({ id }) => id);
  const ids = [...registered.keys(), ...listed].sort((a, b) => a - b);
  return new Map(ids.map((id) => [id, registered.get(id)]));
}
