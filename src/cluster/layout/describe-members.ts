// Lists the storage nodes of the cluster for `s3.admin.membership` and the health verdict, from the local
// view: those of the ring, those of the cluster record, and those that have registered.

import { withoutUndefined } from '../../contracts/config/schema.ts';
import type { Machine } from '../../contracts/cluster-record.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import type { NodeRecord, RingMember } from '../../contracts/records.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { ClusterRing } from '../cluster-ring.ts';
import { joinHostPort } from '../../base/core/host-port.ts';

type Reply = ReplyOf<'AdminMembership'>;
type Entry = Reply['nodes'][number];

export function describeMembers(
  { metadata, ring }: { readonly metadata: MetadataPlane; readonly ring: ClusterRing },
  counts?: ReadonlyMap<NodeId, number>,
): Reply {
  const members = new Map(metadata.members.list().map((member) => [member.id, member]));
  const cluster = metadata.members.cluster?.record;
  const storing = cluster?.machines.filter(({ shardPort }) => shardPort !== undefined);
  const machines = new Map(storing?.map((machine) => [machine.id, machine]));
  const { epoch, changed, unitBytes } = ring.record;
  const ids = [...new Set([...ring.members.keys(), ...members.keys(), ...machines.keys()])];
  return {
    epoch,
    source: metadata.members.ring === undefined ? 'configuration' : 'metadata',
    changed,
    ...(cluster && { cluster_id: cluster.id, removed: [...cluster.removed] }),
    nodes: ids
      .sort((a, b) => a - b)
      .map((id) => ({
        node: id,
        ...placementOf(ring.members.get(id), unitBytes !== undefined),
        ...publishedBy(members.get(id), machines.get(id)),
        ...(counts && { shards: counts.get(id) ?? 0 }),
      })),
  };
}

function placementOf(
  member: RingMember | undefined,
  followsCapacity: boolean,
): Pick<Entry, 'state' | 'weight' | 'domain' | 'since' | 'auto_weight'> {
  if (member === undefined) return { state: 'outside', weight: 0, domain: '', since: 0 };
  const { state, weight, domain = '', since, fixedWeight = false } = member;
  return { state, weight, domain, since, ...(followsCapacity && !fixedWeight && { auto_weight: true }) };
}

function publishedBy(
  member: NodeRecord | undefined,
  machine: Machine | undefined,
): Pick<Entry, 'address' | 's3_port' | 'disks' | 'capacity_bytes'> {
  return withoutUndefined({
    address: member === undefined ? '' : joinHostPort(member),
    s3_port: (member?.machine ?? machine)?.s3Port,
    disks: member?.disks,
    capacity_bytes: member?.capacityBytes,
  });
}
