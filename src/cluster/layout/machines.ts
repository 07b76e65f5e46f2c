// Converts between the nodes of a configuration and the machines of the cluster record. All functions are
// pure.
//
// The record decides which machines exist, their roles and the erasure code. A node's own file decides where
// that node listens, because only the machine itself knows when its address has changed.

import type { Runtime } from '../../base/platform/runtime.ts';
import type { Config, NodeConfig } from '../../contracts/config/config.ts';
import { withoutUndefined } from '../../contracts/config/schema.ts';
import type { ClusterRecord, Machine } from '../../contracts/cluster-record.ts';
import type { NodeRecord, RingRecord } from '../../contracts/records.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

const CLUSTER_ID_BYTES = 16;

export function machineOf({ id, host, runBy, storage, gateway, natsServer }: NodeConfig): Machine {
  const nats = natsServer && {
    port: natsServer.port,
    clusterPort: natsServer.clusterPort,
    ...(natsServer.host !== host && { host: natsServer.host }),
  };
  return withoutUndefined({ id, host, shardPort: storage?.port, s3Port: gateway?.port, nats, runBy });
}

/** Describes a registered node. A node of an earlier release has published only its shard address. */
export function machineOfMember(member: NodeRecord, listed?: NodeConfig): Machine {
  const { id, host, port: shardPort } = member;
  return member.machine ?? { ...(listed && machineOf(listed)), id, host, shardPort };
}

/** The first record of a cluster, with a new cluster id. */
export function newClusterRecord(
  { machines, erasure }: Pick<ClusterRecord, 'machines' | 'erasure'>,
  { clock, random }: Pick<Runtime, 'clock' | 'random'>,
): ClusterRecord {
  const id = random.bytes(CLUSTER_ID_BYTES).toString('hex');
  const changed = new Date(clock.nowMs()).toISOString();
  return { v: 1, id, epoch: 1, changed, machines, removed: [], erasure };
}

/** The `changed` of a record's successor. It advances even if a wrong clock has dated the record ahead. */
export function nextChangeTime({ changed }: ClusterRecord, nowMs: number): string {
  const changedMs = isoTimeMs(changed);
  return new Date(changedMs >= nowMs ? changedMs + 1 : nowMs).toISOString();
}

/**
 * The machines of a cluster without a record. A storage node outside the ring was removed earlier or has not
 * been added yet, so it is left out unless its NATS server counts for the quorum.
 */
export function seededMachines(
  file: Config,
  members: readonly NodeRecord[],
  ring: RingRecord,
): readonly Machine[] {
  const listed = new Map(file.nodes.map((node) => [node.id, node]));
  const machines = new Map(file.nodes.map((node) => [node.id, machineOf(node)]));
  for (const member of members) machines.set(member.id, machineOfMember(member, listed.get(member.id)));
  return byId([...machines.values()])
    .filter(
      ({ id, shardPort, nats }) =>
        shardPort === undefined || nats !== undefined || ring.nodes.some((node) => node.id === id),
    )
    .map((machine) => ({ ...machine, seeded: true }));
}

/** Adds a machine, or replaces the one with its id. */
export function withMachine(record: ClusterRecord, machine: Machine): ClusterRecord {
  return { ...record, machines: byId([...record.machines.filter(({ id }) => id !== machine.id), machine]) };
}

/**
 * The configuration of `file` with the nodes and the erasure code of the record. `self` stays as its file
 * describes it while the record does not list it.
 */
export function overlay(file: Config, record: ClusterRecord, self?: NodeId): Config {
  const listed = new Map(file.nodes.map((node) => [node.id, node]));
  const nodes = record.machines.map((machine) => {
    const own = listed.get(machine.id);
    if (own === undefined) return nodeOfMachine(machine);
    return machine.id === self || machine.seeded === true
      ? withRoleOf(machine, own)
      : relocated(machine, own);
  });
  const unlisted = file.nodes.filter(({ id }) => id === self && !nodes.some((node) => node.id === id));
  const { erasure } = fileDecidesErasure(file, record) ? file : record;
  const { storageClasses, id: clusterId } = record;
  return { ...file, nodes: byId([...nodes, ...unlisted]), erasure, storageClasses, clusterId };
}

/** Adding or removing a node does not end the effect of `[rs]`. A file that names its cluster follows it. */
export function fileDecidesErasure(file: Config, record: ClusterRecord): boolean {
  return record.erasureFromFiles === true && file.namesErasure && file.clusterId === undefined;
}

/** Makes the record's erasure code override the file on every node from now on. */
export function withFixedErasure(record: ClusterRecord): ClusterRecord {
  const { erasureFromFiles: _, ...fixed } = record;
  return fixed;
}

function nodeOfMachine({ id, host, runBy, shardPort, s3Port, nats }: Machine): NodeConfig {
  return withoutUndefined({
    id,
    host,
    runBy,
    storage: shardPort === undefined ? undefined : { host, port: shardPort, weight: 1 },
    gateway: s3Port === undefined ? undefined : { host, port: s3Port },
    natsServer: nats && { ...nats, host: nats.host ?? host },
    locations: {},
  });
}

/** The addresses of the file, with a NATS server only if the record has one. */
function withRoleOf(machine: Machine, listed: NodeConfig): NodeConfig {
  const { natsServer: configured, ...rest } = listed;
  const { natsServer } = nodeOfMachine({ ...machine, host: listed.host });
  return natsServer === undefined ? rest : { ...rest, natsServer: { ...natsServer, ...configured } };
}

/** The addresses of the record, with what only a file says: a pinned key, and paths. */
function relocated(machine: Machine, listed: NodeConfig): NodeConfig {
  const node = { ...nodeOfMachine(machine), locations: listed.locations };
  if (node.storage === undefined || listed.storage === undefined) return node;
  return { ...node, storage: { ...listed.storage, host: node.storage.host, port: node.storage.port } };
}

function byId<T extends { readonly id: NodeId }>(entries: readonly T[]): readonly T[] {
  return [...entries].sort((a, b) => a.id - b.id);
}
