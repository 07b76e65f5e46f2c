// Keeps a node from raising the cluster version while a release before 0.9.0 may be running.
//
// Such a release checks the version only when it opens its metadata, so a process that is paused or cut off
// would go on and misread the newer formats. Every member must therefore answer. Nodes answer while they are
// still starting, so the nodes of a stopped cluster do not wait for each other for ever.

import { PredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { RepeatedNotice } from '../../base/platform/repeated-notice.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { nodeList } from '../../cluster/health/phrases.ts';
import { MINIMUM_VERSION } from '../../contracts/cluster-version.ts';
import { storageNodes, type Config } from '../../contracts/config/config.ts';
import { sendersBelow } from '../../features/traffic/traffic-exchange.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { askPeer, type StoredData } from '../../metadata/recovery/peer-views.ts';
import { RECONNECT_WAIT_MS } from '../../metadata/recovery/rollback-check.ts';
import type { Bus } from '../../net/bus/connection.ts';

const LOOK_MS = 250;
const NOTICE_INTERVAL_MS = 30_000;

export interface PeerParts {
  readonly self: NodeId;
  readonly bus: Bus;
  readonly metadata: MetadataPlane;
  readonly config: Pick<Config, 'nodes'>;
  /** The nodes that this node knows to be removed. */
  readonly removed: readonly NodeId[];
  /** Whether the operator has said that the silent members are not running. */
  readonly maySkipSilent: () => Promise<boolean>;
  /** Called repeatedly while the node waits. */
  readonly onWaiting: (reason: string) => void;
}

export interface Peer {
  readonly id: NodeId;
  /** Undefined if the node did not answer. */
  readonly stored: StoredData | undefined;
}

/**
 * Resolves with the answers of the other storage nodes, or with none once the cluster has the minimum
 * version. Rejects with `server-unsuitable` if a node runs a release before 0.9.0.
 */
export async function requireSupportedPeers(
  parts: PeerParts,
  { clock, logger }: Pick<Runtime, 'clock' | 'logger'>,
): Promise<readonly Peer[]> {
  const notice = new RepeatedNotice(NOTICE_INTERVAL_MS);
  const patientUntilMs = clock.monotonicMs() + RECONNECT_WAIT_MS;
  let gateways: readonly NodeId[] | undefined;
  while (parts.metadata.members.clusterVersion < MINIMUM_VERSION) {
    const peers = await askPeers(parts);
    // Only 0.9.0 and later releases send this field.
    const earlier = peers.filter(({ stored }) => stored !== undefined && stored.isRestoring === undefined);
    if (earlier.length > 0) throw refusal(earlier.map(({ id }) => id));
    if (gateways === undefined) {
      gateways = await earlierGateways(parts);
      if (gateways.length > 0) throw refusal(gateways);
      // That may have taken a while, so the members are asked again.
      continue;
    }
    const silent = peers.filter(({ id, stored }) => stored === undefined && isAwaited(parts, id));
    if (silent.length === 0) return peers;
    const ids = silent.map(({ id }) => id);
    const maySkip = await parts.maySkipSilent();
    // Every running node has had the time to connect by then.
    if (clock.monotonicMs() >= patientUntilMs) {
      if (maySkip) {
        logger.warn('raising the cluster version without these nodes, as the operator requested', { ids });
        return peers;
      }
      const reason = waitingText(ids);
      if (notice.isDue(reason, clock.monotonicMs())) logger.warn('this node does not serve', { reason });
      parts.onWaiting(reason);
    }
    await clock.sleep(LOOK_MS);
  }
  return [];
}

/** Gateways without storage answer no requests, so their release shows only in their next traffic sample. */
async function earlierGateways({ config, metadata, bus }: PeerParts): Promise<readonly NodeId[]> {
  const machines = metadata.members.cluster?.record.machines ?? [];
  const hasGateways =
    config.nodes.some(({ gateway, storage }) => gateway !== undefined && storage === undefined) ||
    machines.some(({ s3Port, shardPort }) => s3Port !== undefined && shardPort === undefined);
  const senders = hasGateways ? await sendersBelow(MINIMUM_VERSION, bus) : [];
  return senders.filter((id) => !metadata.members.list().some((member) => member.id === id));
}

function askPeers({ self, bus, metadata, config }: PeerParts): Promise<readonly Peer[]> {
  const ids = new Set([...metadata.members.list(), ...storageNodes(config)].map(({ id }) => id));
  ids.delete(self);
  return Promise.all([...ids].map(async (id) => ({ id, stored: await askPeer(bus.control, id) })));
}

/** A node that has never registered has never served. A backup may have the record of a removed one. */
function isAwaited({ metadata, removed }: PeerParts, id: NodeId): boolean {
  return metadata.members.list().some((member) => member.id === id) && !removed.includes(id);
}

function refusal(ids: readonly NodeId[]): PredastoreError {
  return new PredastoreError(
    'server-unsuitable',
    `a release before 0.9.0 runs on ${nodeList(ids)}, and this release cannot run beside it. ` +
      'Stop every node and install this release on all of them, or upgrade all of them to 0.9.0 first (docs/guide/upgrade.md).',
  );
}

function waitingText(ids: readonly NodeId[]): string {
  return (
    `waiting for ${nodeList(ids)}, because the cluster version is raised only when every member runs 0.9.0 or a later release. ` +
    'Start each with such a release. If one is lost, make sure that its process has ended, and run "predastore node start-alone" on this machine'
  );
}
