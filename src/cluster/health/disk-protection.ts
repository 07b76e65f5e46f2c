// Says what the disks of the nodes mean for the verdict: which are held, and how many may fail where the
// metadata depends on mirrors (disks/mirror/).

import { sumOf } from '../../base/core/amounts.ts';
import { HOLD_REMEDY } from '../../contracts/disk-status.ts';
import { counted, nodeList } from './phrases.ts';
import type { NodeObservation, ShardState } from './shard-state.ts';

type Members = readonly { readonly node: number; readonly address: string }[];

/** Faults that need an operator, but do not delay a restart. */
export function protectionFaultsOf({ id, status }: NodeObservation): readonly string[] {
  const faults = (status?.disks ?? []).flatMap(({ disk, held }) =>
    held === undefined
      ? []
      : `Disk ${disk} of node ${id} is held, and nothing is deleted from it: ${held}. ${HOLD_REMEDY}.`,
  );
  if (faults.length === 0 && status?.foreign_shards === true)
    faults.push(`Node ${id} keeps shards of earlier metadata that no record names. ${HOLD_REMEDY}.`);
  const { state, problem = '' } = status?.metadata_mirrors ?? {};
  return state === 'failed' ? [...faults, `Node ${id} cannot mirror its metadata (${problem}).`] : faults;
}

/** Conditions that resolve without an operator. */
export function unfinishedMirrorsOf({ id, status }: NodeObservation): readonly string[] {
  return status?.metadata_mirrors?.state === 'writing'
    ? [`The metadata mirror of node ${id} is not up to date yet.`]
    : [];
}

interface StoredShards {
  /** What the weakest objects have, and the failed nodes that they survive, while no shard is missing. */
  readonly parity: number | undefined;
  readonly nodes: number | undefined;
  readonly states: readonly ShardState[];
}

/** Empty unless nodes hold several shards of an object. A number needs every node to have all its shards. */
export function diskFailureLimits(
  holders: readonly NodeObservation[],
  members: Members,
  { parity = 0, nodes = 0, states }: StoredShards,
): readonly string[] {
  if (nodes >= parity) return [];
  const sharing = holders.filter(hasSharedFileSystem).map(({ id }) => id);
  if (sharing.length > 0)
    return [
      `Disks of ${nodeList(sharing)} share a file system, so its failure can cost several shards of an object.`,
    ];
  const disks = Math.min(parity, ...holders.map(({ status }) => status?.disk_failures_tolerated ?? parity));
  const layout =
    disks < parity
      ? 'Some nodes have fewer disks than shards of an object'
      : 'Some nodes hold several shards of an object on separate disks';
  const doubts = doubtsOf(states);
  // One copy has to remain.
  const spareCopies = metadataCopies(holders, members) - 1;
  if (spareCopies < disks) {
    const exposed =
      spareCopies === 0
        ? 'the metadata is on one disk only, and is lost with it'
        : `the metadata survives only ${counted(spareCopies, 'failed disk')}`;
    return [...doubts, `${layout}, but ${exposed}.`];
  }
  if (doubts.length > 0) return doubts;
  const survived = [counted(disks, 'failed disk'), counted(nodes, 'failed node')];
  return [`${layout}, so objects survive ${survived.join(disks > nodes ? ' but ' : ' and ')}.`];
}

/** The reports do not say how many shards of one object a node lacks. */
function doubtsOf(states: readonly ShardState[]): readonly string[] {
  if (states.some(({ faults }) => faults.length > 0))
    return ['While shards are missing, assume that the next failed disk can lose objects.'];
  return states.some(({ unknowns }) => unknowns.length > 0)
    ? ['It is not known yet how many disks may fail.']
    : [];
}

/** A node counts each file system once in its capacity. */
function hasSharedFileSystem({ status }: NodeObservation): boolean {
  return sumOf(status?.disks ?? [], (disk) => disk.capacity_bytes) > (status?.capacity_bytes ?? Infinity);
}

/** A lower bound: the nodes of one machine may keep their views, and their mirrors, on the same disks. */
function metadataCopies(holders: readonly NodeObservation[], members: Members): number {
  const hosts = new Map(members.map(({ node, address }) => [node, address.replace(/:\d+$/, '')]));
  const copies = new Map<string | undefined, number>();
  for (const { id, status } of holders) {
    const own = 1 + (status?.metadata_mirrors?.separate ?? 0);
    copies.set(hosts.get(id), Math.max(own, copies.get(hosts.get(id)) ?? 0));
  }
  return sumOf([...copies.values()], (count) => count);
}

/** What the operator has to do so that the mirrors are of use. */
export function mirrorLimits(holders: readonly NodeObservation[]): readonly string[] {
  const states = holders.flatMap(({ status }) => status?.metadata_mirrors?.state ?? []);
  const finalize = 'No other disk mirrors the metadata until you run "predastore upgrade finalize".';
  const key =
    'Keep a copy of the encryption key and the configuration (/etc/predastore) off this machine. No disk can be read without the key.';
  return [
    ...(states.includes('awaits-finalize') ? [finalize] : []),
    ...(holders.length === 1 && states.length > 0 ? [key] : []),
  ];
}
