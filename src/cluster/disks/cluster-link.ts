// Gives the disks of a node what they need from the metadata, the ring and repair.

import type { Config } from '../../contracts/config/config.ts';
import type { BlobRecord, RingMember } from '../../contracts/records.ts';
import type { DiskKind } from '../../base/core/disk-kind.ts';
import { errorCodeOf } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { EVERY_PENDING_WRITE } from '../../metadata/records/commits.ts';
import type { BlobChange } from '../../metadata/blobs/record-changes.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { slotsOf } from '../../storage/placement/spread.ts';
import { holds } from '../../storage/disks/disk-set.ts';
import type { ClusterLink, NodeDisks } from '../../storage/disks/node-disks.ts';
import type { ShardKey } from '../../base/core/shard-key.ts';
import { hasBytes } from '../../storage/placement/stripes.ts';
import type { BlobLayout } from '../../storage/placement/blob-layout.ts';
import { Pool, type PlacementRing } from '../../storage/placement/pool.ts';
import { classLayoutsOf } from '../../storage/placement/wanted-layout.ts';
import { counted } from '../../base/core/amounts.ts';
import { readDescription } from './history/disk-description.ts';

/** Later commits come only from paused writers, and are left to the periodic sweep. */
const LATE_LOSS_WATCH_MS = 5 * 60_000;

export interface ClusterLinkParts {
  readonly config: Pick<Config, 'erasure' | 'storageClasses'>;
  readonly self: NodeId;
  readonly metadata: Pick<MetadataPlane, 'blobs' | 'enqueueRepair' | 'members'>;
  readonly ring: PlacementRing;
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
  const watchLateLosses = lateLossWatch(parts, node, clock);
  const width = (): number => config.erasure.dataShards + config.erasure.parityShards;
  const active = (): readonly RingMember[] => ring.poolOf().active;
  const disksOf = (member: NodeId, kind: DiskKind): number =>
    metadata.members.list().find(({ id }) => id === member)?.diskKinds?.[kind]?.disks ?? 0;
  /** The active nodes with the disks that they have published, if this node had `own` of them. */
  const poolWith = (own: number, kind: DiskKind | undefined): Pool => {
    const others = (member: RingMember): number =>
      kind === undefined ? slotsOf(member) : disksOf(member.id, kind);
    const nodes = active().map((member) => ({ ...member, disks: member.id === self ? own : others(member) }));
    return new Pool({ epoch: ring.epoch, nodes: nodes.filter(({ disks }) => disks > 0) });
  };
  return {
    isLeftover: async (key) => {
      // Where nodes take several shards of a write, an unrecorded one may belong to a move that is under way.
      const sharesNodes = ({ k, m, diskKind }: BlobLayout): boolean =>
        active().filter(({ id }) => diskKind === undefined || disksOf(id, diskKind) > 0).length < k + m;
      if (classLayoutsOf(config).some(sharesNodes)) return false;
      const [use] = await metadata.blobs.usesOf([key], self);
      return use === 'unused';
    },
    reportDamage: async ({ writeId, index }) => {
      const blob = await metadata.blobs.find(writeId, ({ nodes }) => nodes[index] === self);
      if (blob !== undefined) await metadata.enqueueRepair({ v: 1, blob, damaged: [index] });
    },
    whyTooFew: (disks) => {
      if (ring.members.get(self)?.state !== 'active') return undefined;
      const { slots } = poolWith(Math.max(1, disks), undefined);
      if (slots >= width()) return undefined;
      const { dataShards, parityShards } = config.erasure;
      return `the cluster has ${counted(slots, 'disk')}, and the erasure code ${dataShards}+${parityShards} needs ${width()}`;
    },
    whyTooFewOfKind: (kind, disks) => {
      if (ring.members.get(self)?.state !== 'active') return undefined;
      const { slots } = poolWith(disks, kind);
      const wider = classLayoutsOf(config).find(({ diskKind, k, m }) => diskKind === kind && k + m > slots);
      return (
        wider &&
        `the cluster has ${counted(slots, `${kind} disk`)}, and the storage class ${wider.name} needs ${wider.k + wider.m}`
      );
    },
    whyLessTolerant: (kind, disks) => {
      for (const layout of classLayoutsOf(config).filter(({ diskKind }) => diskKind === kind)) {
        const now = poolWith(disks, kind).nodeFailures(layout);
        const then = poolWith(disks - 1, kind).nodeFailures(layout);
        if (then < now)
          return `the node failures that the erasure code ${layout.k}+${layout.m} tolerates would fall from ${now} to ${then}`;
      }
      return undefined;
    },
    formerKind,
    onShardsChanged: (event) => {
      watchLateLosses();
      coverage.invalidate(event);
    },
    refusePendingWrites: () => metadata.blobs.markOrphans([EVERY_PENDING_WRITE]),
    whileAddingShards: (add) => maintenance.whileAddingShards(add),
  };
}

async function formerKind(path: string, store: string): Promise<DiskKind | undefined> {
  const description = await readDescription(path).catch((error: unknown) => {
    // The history check of the disk reports the damage.
    if (errorCodeOf(error) !== 'store-damaged') throw error;
    return undefined;
  });
  return description?.disks.disks.find((entry) => entry.store === store)?.kind;
}

/**
 * Notices a write whose shard was stored on a disk just before that disk was lost, and whose record is
 * committed only afterwards. The repair sweep that the loss started may have passed that record by then.
 *
 * Returns the function that starts a watch, or extends the one that is running.
 */
function lateLossWatch(
  { self, metadata, coverage }: ClusterLinkParts,
  node: Pick<NodeDisks, 'all'>,
  clock: Clock,
): () => void {
  // If a stalled disk turns out to hang, that starts another sweep.
  const isHeld = (key: ShardKey): boolean => node.all.some((disk) => disk.isStalled || holds(disk, key));
  const lacksShard = (blob: BlobRecord): boolean =>
    blob.nodes.some(
      (holder, index) =>
        holder === self &&
        blob.missing?.includes(index) !== true &&
        hasBytes(blob, index) &&
        !isHeld({ writeId: blob.write, index }),
    );
  let stop = (): void => undefined;
  return () => {
    stop();
    const unwatch = metadata.blobs.changes.watch({
      onChange: (_subject, change) => {
        if ([...change.added, ...relocatedBy(change)].some(lacksShard))
          coverage.invalidate('a write lost a shard with a disk');
      },
    });
    const timer = clock.after(LATE_LOSS_WATCH_MS, unwatch);
    stop = () => {
      timer.cancel();
      unwatch();
    };
  };
}

/** The blobs that a relabelling has given other nodes. Repair checks its own moves again after the commit. */
function relocatedBy({ before, after, keepsWrites }: BlobChange): readonly BlobRecord[] {
  if (keepsWrites) return [];
  return after.filter(
    ({ write, nodes }, at) => before[at]?.write === write && before[at].nodes.join() !== nodes.join(),
  );
}
