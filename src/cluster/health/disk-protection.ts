// Says what the disks of the nodes mean for the verdict: which have failed or are held, and how many may
// fail where the metadata depends on mirrors (disks/mirror/), and the keys on sealed copies
// (disks/sealed-config/).

import { sumOf } from '../../base/core/amounts.ts';
import { HOLD_REMEDY } from '../../contracts/disk-status.ts';
import { declareFindings, detected, general, type Detection } from './findings.ts';
import { counted, nodeList } from './phrases.ts';
import type { NodeObservation, ShardState } from './shard-state.ts';

type Members = readonly { readonly node: number; readonly address: string }[];

const finding = declareFindings({
  'disk-failed': {
    severity: 'critical',
    meaning: 'A disk is missing, returns errors or is read-only.',
    remedy:
      'Mount a new disk before you replace a lost one. "predastore disk list" shows when it is active again, after you have repaired or replaced it.',
    check: 'disks',
  },
  'disk-refuses-writes': {
    severity: 'critical',
    meaning: 'A disk with free bytes refuses writes, for example because of a quota or permissions.',
    remedy: 'The node uses the disk again once you have removed the cause.',
    check: 'disks',
  },
  'disk-held': {
    severity: 'critical',
    meaning: 'A disk has objects that the metadata has forgotten.',
    remedy: `${HOLD_REMEDY}.`,
    check: 'disks',
  },
  'mirror-failed': {
    severity: 'critical',
    meaning: 'A node cannot copy its metadata to another of its disks.',
    remedy: 'Free space on that disk, or replace it.',
    check: 'disks',
  },
  'keys-not-sealed': {
    severity: 'advice',
    meaning: 'The encryption key would be lost with a disk whose loss the objects survive.',
    remedy:
      'Keep a copy of /etc/predastore elsewhere, or remove the cause: see docs/reference/disk-states.md.',
    check: 'redundancy',
  },
  'drain-stalled': {
    severity: 'advice',
    meaning: 'Shards cannot leave a disk that is being drained.',
    remedy: 'Keep the disk until it is empty, which "predastore disk list" shows.',
    check: 'disks',
  },
});

/** Faults that need an operator, even after the shards were rebuilt, but do not delay a restart. */
export function diskFaultsOf({ id, status }: NodeObservation): readonly Detection[] {
  const { disks = [], foreign_shards: keepsForeign = false, metadata_mirrors: mirrors } = status ?? {};
  const ofDisks = disks.flatMap(({ disk, state, problem = '', refusal, held }) => {
    const own = (code: Parameters<typeof finding>[0], text: string): Detection =>
      finding(code, [id], `Disk ${disk} of node ${id} ${text}`);
    const fault = { failed: 'has failed', 'read-only': 'is read-only' }[state as string];
    return detected(
      refusal !== undefined && own('disk-refuses-writes', refusal),
      refusal === undefined && fault !== undefined && own('disk-failed', `${fault}. ${problem}`),
      state === 'draining' && problem !== '' && own('drain-stalled', `is not empty yet: ${problem}`),
      held !== undefined && own('disk-held', `is held, and nothing is deleted from it: ${held}.`),
    );
  });
  const foreign = `Node ${id} keeps shards of earlier metadata that no record names.`;
  return detected(
    ...ofDisks,
    keepsForeign && disks.every(({ held }) => held === undefined) && finding('disk-held', [id], foreign),
    mirrors?.state === 'failed' &&
      finding('mirror-failed', [id], `Node ${id} cannot mirror its metadata (${mirrors.problem ?? ''}).`),
  );
}

/** Conditions that resolve without an operator. */
export function unfinishedMirrorsOf({ id, status }: NodeObservation): readonly Detection[] {
  return detected(
    status?.metadata_mirrors?.state === 'writing' &&
      general('catching-up', [id], `The metadata mirror of node ${id} is not up to date yet.`),
    status?.sealed_config?.writing === true &&
      general('catching-up', [id], `Node ${id} has not sealed its keys on all of its disks yet.`),
  );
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
): readonly Detection[] {
  if (nodes >= parity) return [];
  const sharing = holders.filter(hasSharedFileSystem).map(({ id }) => id);
  const shared = `Disks of ${nodeList(sharing)} share a file system, so its failure can cost several shards of an object.`;
  if (sharing.length > 0) return [general('weak-layout', sharing, shared)];
  const disks = Math.min(parity, ...holders.map(({ status }) => status?.disk_failures_tolerated ?? parity));
  const layout =
    disks < parity
      ? 'Some nodes have fewer disks than shards of an object'
      : 'Some nodes hold several shards of an object on separate disks';
  const doubts = doubtsOf(states).map((text) => general('layout', [], text));
  // One copy has to remain.
  const spareCopies = copiesOf(holders, members, 'metadata_mirrors') - 1;
  if (spareCopies < disks) {
    const exposed =
      spareCopies === 0
        ? 'the metadata is on one disk only, and is lost with it'
        : `the metadata survives only ${counted(spareCopies, 'failed disk')}`;
    return [...doubts, general('weak-layout', [], `${layout}, but ${exposed}.`)];
  }
  if (doubts.length > 0) return doubts;
  const survived = [counted(disks, 'failed disk'), counted(nodes, 'failed node')].join(
    disks > nodes ? ' but ' : ' and ',
  );
  if (copiesOf(holders, members, 'sealed_config') - 1 >= disks)
    return [general('layout', [], `${layout}, so objects survive ${survived}.`)];
  const problem = holders.flatMap(({ status }) => status?.sealed_config?.problem ?? [])[0];
  const cause = `too few disks have a sealed copy of the encryption key${problem === undefined ? '' : ` (${problem})`}`;
  const proviso = `With your own copy of the keys and the configuration off this machine, objects would survive ${survived}`;
  return [finding('keys-not-sealed', [], `${layout}, but ${cause}. ${proviso}.`)];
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

/** A lower bound: the nodes of one machine may keep their originals, and their copies, on the same disks. */
function copiesOf(
  holders: readonly NodeObservation[],
  members: Members,
  kind: 'metadata_mirrors' | 'sealed_config',
): number {
  const hosts = new Map(members.map(({ node, address }) => [node, address.replace(/:\d+$/, '')]));
  const copies = new Map<string | undefined, number>();
  for (const { id, status } of holders) {
    const own = 1 + (status?.[kind]?.separate ?? 0);
    copies.set(hosts.get(id), Math.max(own, copies.get(hosts.get(id)) ?? 0));
  }
  return sumOf([...copies.values()], (count) => count);
}

/** What the operator has to do so that the mirrors are of use. */
export function mirrorLimits(holders: readonly NodeObservation[]): readonly Detection[] {
  const states = holders.flatMap(({ status }) => status?.metadata_mirrors?.state ?? []);
  const key = holders.some(({ status }) => (status?.sealed_config?.separate ?? 0) > 0)
    ? "Keep the administrator's secret off this machine. It opens the copies of the encryption key on the disks."
    : 'Keep a copy of the encryption key and the configuration (/etc/predastore) off this machine. No disk can be read without the key.';
  return detected(holders.length === 1 && states.length > 0 && general('layout', [], key));
}
