// Defines the checks of `/readyz` on the admin port, for a host with and without a blob node. Every check
// asks the metadata or a storage node when it runs. The names are those of the Go version.

import { storageNodes, type Config } from '../../../contracts/config/config.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import type { MetadataPlane } from '../../../metadata/metadata-store.ts';
import { slotsOf } from '../../../storage/placement/spread.ts';
import type { ShardClient } from '../../../storage/shards/shard-client.ts';
import { UNUSED_SHARD } from '../../../storage/shards/shard-presence.ts';
import type { LeaderObserver } from '../node-status/leader-check.ts';
import type { StatusCache } from '../../../cluster/health/status-cache.ts';
import type { HostChecks } from './readiness-checks.ts';

interface Host {
  /** The configuration in force, and as the file has it. Only the file knows the ids of the blob nodes. */
  readonly layout: { readonly config: Config; readonly file: Config };
  readonly leader: LeaderObserver;
}

/** Asks the storage nodes over the shard transport, which a firewall may block although NATS works. */
export function checksOfStorageNode(
  host: Host,
  { metadata, shards }: { readonly metadata: MetadataPlane; readonly shards: ShardClient },
): () => HostChecks {
  return () =>
    checksOf(
      host,
      async (id) => (await shards.stat(id, [UNUSED_SHARD])).length === 1,
      (id) => slotsOf(metadata.members.ring?.record.nodes.find((member) => member.id === id)),
    );
}

/** A host without a blob node reaches the storage nodes only through NATS. */
export function checksThroughPeers(host: Host, statuses: StatusCache): () => HostChecks {
  return () =>
    checksOf(
      host,
      async (id) => (await statuses.of(id)) !== undefined,
      () => 1,
    );
}

function checksOf(
  { layout: { config, file }, leader }: Host,
  answers: (id: NodeId) => Promise<boolean>,
  slotsAt: (id: NodeId) => number,
): HostChecks {
  // A read needs a leader that a quorum confirms, so one observation decides both checks.
  let observed: ReturnType<LeaderObserver> | undefined;
  const hasLeader = async (): Promise<boolean> => (await (observed ??= leader())) !== undefined;
  const nameOf = (id: NodeId): string => {
    const blobNodeId = file.nodes.find((node) => node.id === id)?.blobNodeId;
    return blobNodeId === undefined ? `storage_node_${id}` : `blob_node_${blobNodeId}`;
  };
  return {
    required: ['meta_leader', 'meta_reachable'].map((name) => ({ name, passes: hasLeader })),
    stores: storageNodes(config).map(({ id }) => ({
      name: nameOf(id),
      passes: () => answers(id),
      slots: slotsAt(id),
    })),
    writeFloor: config.erasure.writeFloor,
  };
}
