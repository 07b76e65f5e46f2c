// Says what the disks of the nodes mean for the verdict: which are held, and how many may fail where the
// metadata depends on mirrors (disks/mirror/).

import { sumOf } from '../../base/core/amounts.ts';
import { HOLD_REMEDY } from '../../contracts/disk-status.ts';
import { counted } from './phrases.ts';
import type { NodeObservation } from './shard-state.ts';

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

/** For a cluster whose nodes hold several shards of an object on separate disks. */
export function diskFailureLimits(
  holders: readonly NodeObservation[],
  members: Members,
  parity: number,
  nodes: number,
): readonly string[] {
  // One copy has to remain.
  const spareCopies = metadataCopies(holders, members) - 1;
  const layout = 'Some nodes hold several shards of an object on separate disks';
  if (spareCopies >= parity)
    return [
      `${layout}, so objects survive ${counted(parity, 'failed disk')} but ${counted(nodes, 'failed node')}.`,
    ];
  const exposed =
    spareCopies === 0
      ? 'the metadata is on one disk only, and is lost with it'
      : `the metadata survives only ${counted(spareCopies, 'failed disk')}`;
  return [`${layout}, but ${exposed}.`];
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
