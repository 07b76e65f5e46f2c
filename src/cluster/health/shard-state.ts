// Decides from one node's reports whether it serves every shard that it should have.

import type { ReplyOf } from '../../contracts/operations.ts';
import { declareFindings, detected, general, type Detection } from './findings.ts';
import { counted } from './phrases.ts';

type Status = ReplyOf<'AdminStatus'>;
type Repair = ReplyOf<'AdminMaintenance'>['repair'];
type Ring = Pick<ReplyOf<'AdminMembership'>, 'epoch' | 'source' | 'changed'>;

const finding = declareFindings({
  'node-down': {
    severity: 'critical',
    meaning: 'A node does not answer.',
    remedy:
      'If it is stopped, start it, for example with "systemctl start predastore" on its machine. If it runs but stays silent, restart it. For the cause, run "predastore doctor" there.',
  },
  'node-not-ready': {
    severity: 'critical',
    meaning: 'A node runs, but cannot serve requests.',
    remedy: 'Correct the other findings too. `journalctl -u predastore` on its machine has the details.',
  },
});

export interface NodeObservation {
  readonly id: number;
  /** Undefined if the node did not answer. */
  readonly status: Status | undefined;
  /** Why its S3 endpoint is not ready. That endpoint answers before the node has a status. */
  readonly waiting?: string | undefined;
  /** Only needed from a node of an earlier version, whose status has no `shards_missing`. */
  readonly repair?: Repair | undefined;
  /** Whether it serves, if a command has probed its S3 endpoint. Nodes do not probe each other's. */
  readonly ready?: boolean;
  /** Why that endpoint could not be probed. */
  readonly unseen?: string;
  /** That endpoint accepted the connection, but did not answer. */
  readonly isFrozen?: boolean;
  /** The answer of its readiness check, if that names a problem although the node is ready. */
  readonly caveat?: string;
  /** What the storage nodes have heard from a gateway without storage. */
  readonly gateway?: NonNullable<ReplyOf<'AdminMembership'>['gateways']>[number] | undefined;
  /** Its background tasks; undefined if it was not asked for them. */
  readonly work?: ReplyOf<'AdminMaintenance'> | 'silent' | undefined;
}

/** Both lists are empty for a node that is known to have all its shards. */
export interface ShardState {
  readonly faults: readonly Detection[];
  readonly unknowns: readonly Detection[];
}

interface SweepResult {
  readonly missing: number;
  /** Why `missing` may be too low. */
  readonly incomplete: string | undefined;
}

/** A fenced node names no remedy itself. */
function notReadyReasonOf({ state, not_ready: reason = state }: Status): string {
  if (state !== 'Fenced') return reason;
  return `${reason}. Stop it, or every node if none serves, and run "predastore recover" on each stopped node`;
}

/** Without a reason, the node does not answer. */
function notServing(id: number, reason: string | undefined, isFrozen = false): Detection {
  const down = finding('node-down', [id], `Node ${id} does not answer.`);
  const remedy = 'Its S3 port accepts connections, so it is frozen or overloaded. If that lasts, restart it.';
  if (reason === undefined) return isFrozen ? { ...down, remedy } : down;
  return finding('node-not-ready', [id], `Node ${id} is not ready: ${reason.replace(/\.$/, '')}.`);
}

/** Why a node of any role serves no requests, even if that costs no shard. */
export function serviceFaultsOf(node: NodeObservation): readonly Detection[] {
  const { id, status, waiting, unseen, gateway, ready = gateway?.connected } = node;
  if (status !== undefined && !isReady(status)) return [notServing(id, notReadyReasonOf(status))];
  // Pressure has its own finding.
  if (status?.pressure !== undefined || (ready ?? status !== undefined)) return [];
  const cause = unseen && `its S3 endpoint cannot be reached from this machine (${unseen})`;
  return [notServing(id, waiting ?? cause, node.isFrozen)];
}

export function shardStateOf(
  { id, status, waiting, repair, isFrozen }: NodeObservation,
  ring: Ring | undefined,
): ShardState {
  if (status === undefined || !isReady(status))
    return { faults: [notServing(id, status ? notReadyReasonOf(status) : waiting, isFrozen)], unknowns: [] };
  const sweep =
    status.shards_missing === undefined
      ? sweepOfEarlierVersion(repair, ring)
      : { missing: status.shards_missing, incomplete: status.shards_unchecked ?? staleRing(status, ring) };
  // The journal and the sweep often name the same shards, so their counts are not added.
  const missing = Math.max(sweep.missing, status.repairs_owed ?? 0);
  const incomplete = sweep.incomplete ?? silentJournal(status);
  const lack = `Node ${id} has at least ${counted(missing, 'shard')} to rebuild.`;
  const faults = detected(missing > 0 && general('catching-up', [id], lack));
  const unknowns = detected(
    incomplete !== undefined && general('unchecked', [id], `Node ${id} may lack shards: ${incomplete}.`),
  );
  // A node with a known fault counts as failed, which is the worst that a check of its shards could show.
  const hasFault = missing > 0 || status.metadata_replica_problem !== undefined;
  return hasFault ? { faults: [...faults, ...unknowns], unknowns: [] } : { faults, unknowns };
}

/**
 * Delays the verdict until a sweep has found no shard on a removed node or in a crowded place. It is not
 * enough that each node has taken its own: a move that commits after a node's sweep can make another shard
 * due on that node. Every sweep covers the whole cluster, so one is enough. Empty while a node reports work.
 */
export function unconfirmedMovesOf(
  nodes: readonly NodeObservation[],
  states: readonly ShardState[],
): readonly Detection[] {
  const counts = nodes.flatMap(({ status }) => status?.shards_to_restore ?? []);
  const isReported =
    states.some(({ faults, unknowns }) => faults.length + unknowns.length > 0) ||
    nodes.some(({ status }) => (status?.shards_to_spread ?? 0) > 0);
  if (isReported || counts.length === 0 || counts.includes(0)) return [];
  const shards = counted(Math.min(...counts), 'shard');
  const text = `No repair sweep has confirmed the move of ${shards} from removed nodes or crowded failure domains yet.`;
  return [general('unchecked', [], text)];
}

/** Versions before 0.2 report only their state. */
export function isReady({ ready, state }: Status): boolean {
  return ready ?? ['Leader', 'Follower'].includes(state);
}

function staleRing({ ring_epoch: epoch }: Status, ring: Ring | undefined): string | undefined {
  if (ring === undefined || epoch === (ring.source === 'metadata' ? ring.epoch : undefined)) return undefined;
  return 'the last membership change has not reached every node';
}

/** A version that does not report `caught_up` never reports its journal. */
function silentJournal({ caught_up: caughtUp, repairs_owed: pending }: Status): string | undefined {
  return caughtUp !== undefined && pending === undefined ? 'the repair journal does not answer' : undefined;
}

/** Earlier versions keep `sweep_completed` in memory, so it always refers to a sweep since their start. */
function sweepOfEarlierVersion(repair: Repair | undefined, ring: Ring | undefined): SweepResult {
  if (repair === undefined) return { missing: 0, incomplete: 'it does not report its repair sweep' };
  const { running, sweep_completed: completed, sweep_moving: moving = 0 } = repair;
  const missing = running ? repair.sweep_lost + repair.sweep_owed : repair.sweep_failed;
  // A running sweep hides what the previous one failed to rebuild.
  const isRetrying = running && repair.failures + moving > 0;
  // Both times are ISO 8601 in UTC, or empty for "never".
  const isCurrent = completed > (ring?.changed ?? '') && !isRetrying && missing === 0;
  // These versions do not retry before their next periodic sweep.
  const incomplete =
    'no repair sweep has found all of them yet ("predastore tasks start repair" runs one now)';
  return { missing, incomplete: isCurrent ? undefined : incomplete };
}
