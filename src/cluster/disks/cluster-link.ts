// Gives the disks of a node what they need from the metadata, the ring and repair.

import type { Config } from '../../contracts/config/config.ts';
import type { RingMember } from '../../contracts/records.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { EVERY_PENDING_WRITE } from '../../metadata/log/commits.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { shardSlots } from '../../storage/shards/placement.ts';
import { holds } from '../../storage/disks/disk-set.ts';
import { lateLossWatch } from './late-losses.ts';
import type { ClusterLink, NodeDisks } from '../../storage/disks/node-disks.ts';

export interface ClusterLinkParts {
  readonly config: Pick<Config, 'erasure'>;
  readonly self: NodeId;
  readonly metadata: Pick<MetadataPlane, 'blobs' | 'enqueueRepair'>;
  readonly ring: { readonly members: ReadonlyMap<NodeId, RingMember> };
  /** Discards the results of earlier repair sweeps, and starts a new one. */
  readonly coverage: { invalidate(event: string): void };
  readonly maintenance: Pick<ClusterLink, 'whileAddingShards'>;
}

export function clusterLink(
  parts: ClusterLinkParts,
  node: Pick<NodeDisks, 'all'>,
  clock: Clock,
): ClusterLink {
  const { config, self, metadata, ring, coverage, maintenance } = parts;
  const watchLateLosses = lateLossWatch({
    self,
    changes: metadata.blobs.changes,
    // If a stalled disk turns out to hang, that starts another sweep.
    holds: (key) => node.all.some((disk) => disk.isStalled || holds(disk, key)),
    onLoss: () => coverage.invalidate('a write lost a shard with a disk'),
    clock,
  });
  const width = (): number => config.erasure.dataShards + config.erasure.parityShards;
  return {
    isLeftover: async (key) => {
      // Where nodes take several shards of a write, an unrecorded one may belong to a move that is under way.
      const active = [...ring.members.values()].filter(({ state }) => state === 'active');
      if (active.length < width()) return false;
      const [use] = await metadata.blobs.usesOf([key], self);
      return use === 'unused';
    },
    reportDamage: async ({ writeId, index }) => {
      const blob = await metadata.blobs.find(writeId, ({ nodes }) => nodes[index] === self);
      if (blob !== undefined) await metadata.enqueueRepair({ v: 1, blob, damaged: [index] });
    },
    whyTooFew: (disks) => {
      if (ring.members.get(self)?.state !== 'active') return undefined;
      const slots = shardSlots(
        [...ring.members.values()].map((one) => (one.id === self ? { ...one, disks } : one)),
      );
      if (slots >= width()) return undefined;
      const { dataShards, parityShards } = config.erasure;
      return `the cluster has ${slots} disks, and the erasure code ${dataShards}+${parityShards} needs ${width()}`;
    },
    onShardsChanged: (event) => {
      watchLateLosses();
      coverage.invalidate(event);
    },
    refusePendingWrites: () => metadata.blobs.markOrphans([EVERY_PENDING_WRITE]),
    whileAddingShards: (add) => maintenance.whileAddingShards(add),
  };
}
