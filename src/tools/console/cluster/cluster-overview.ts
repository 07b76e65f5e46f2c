// The data model of the Cluster tab: the state of each node, and the presentation of the health verdict from
// `s3.admin.health`.

import type { ReplyOf } from '../../../contracts/operations.ts';
import { bytesText, countText, spanText } from '../format.ts';

export type Health = ReplyOf<'AdminHealth'>;

/** The reports of a node. A part is absent if the node did not answer. */
export interface ObservedNode {
  readonly id: number;
  readonly state: 'active' | 'draining' | 'outside';
  /** Of its shard server. This and the domain are empty if they are not known. */
  readonly address: string;
  readonly domain: string;
  readonly status?: ReplyOf<'AdminStatus'> | undefined;
  readonly maintenance?: ReplyOf<'AdminMaintenance'> | undefined;
}

export interface ClusterOverview {
  readonly tone: 'good' | 'careful' | 'bad';
  readonly sentence: string;
  readonly reasons: readonly string[];
  readonly findings?: NonNullable<Health['findings']>;
}

/** `health` is undefined if the last request for it failed. */
export function clusterOverviewOf(health: Health | undefined): ClusterOverview {
  if (health === undefined) {
    const sentence = 'The health of the cluster is not known.';
    return {
      tone: 'careful',
      sentence,
      reasons: ['The node did not answer. Open this page at another node.'],
    };
  }
  const { state, summary: sentence, caught_up: isCaughtUp } = health;
  const findings = (health.findings ?? []).filter(({ severity }) => severity !== 'info' || !isCaughtUp);
  const worst = findings[0]?.severity ?? 'advice';
  if (state === 'unavailable' || worst === 'critical')
    return { tone: 'bad', sentence, reasons: [], findings };
  return {
    tone: state === 'healthy' && worst === 'advice' ? 'good' : 'careful',
    sentence,
    reasons: [],
    findings,
  };
}

/** A store without parity is as healthy as its owner set it up, so this is a note and no finding. */
export function redundancyNote(nodes: readonly ObservedNode[]): string | undefined {
  const statuses = nodes.flatMap(({ status }) => status ?? []);
  if (statuses.length === 0 || statuses.some(({ parity_shards: parity }) => parity !== 0)) return undefined;
  const hasOneDisk = nodes.length === 1 && statuses[0]?.disks?.length === 1;
  return hasOneDisk
    ? 'This store has one disk and no redundancy: if the disk fails, its objects are lost. Keep a backup, or add disks and parity.'
    : 'New objects get no parity: if a disk fails, the objects on it are lost. Keep a backup, or set an erasure code with parity.';
}

/** Shards that a node is known to lack. Nodes of earlier versions only report their sweep. */
export function pendingRepairShards({ status, maintenance }: ObservedNode): number {
  if (status?.shards_missing !== undefined) return Math.max(status.shards_missing, status.repairs_owed ?? 0);
  if (maintenance === undefined) return 0;
  const { running, sweep_owed: pending, sweep_lost: lost, sweep_failed: failed } = maintenance.repair;
  return running ? pending + lost : failed;
}

export function isUp({ status }: ObservedNode): boolean {
  return status?.ready ?? false;
}

/** Undefined if no node reports the members, or if the NATS servers do not belong to nodes. */
export function metadataRoleOf({ id, status }: ObservedNode, health: Health | undefined): string | undefined {
  const members = health?.metadata_nodes ?? status?.metadata_nodes ?? [];
  if (members.length === 0) return undefined;
  if (!members.includes(id)) return 'none';
  return status?.is_leader === true ? 'leader' : 'member';
}

export interface Space {
  /** Undefined for a node of an earlier version, which reports only a fraction. */
  readonly capacityBytes: number | undefined;
  /** The fraction that is not free. */
  readonly filled: number;
  /** The fraction that shards occupy. It is part of `filled`. */
  readonly shards: number;
}

type SpaceReport = Pick<
  ReplyOf<'AdminStatus'>,
  'capacity_bytes' | 'used_bytes' | 'free_bytes' | 'free_fraction'
>;

/** Undefined if the size is not known, as for a failed disk. */
export function spaceOf(report: SpaceReport): Space | undefined {
  const { capacity_bytes: all, used_bytes: used = 0, free_bytes: free = 0, free_fraction: fraction } = report;
  if (all === undefined)
    return fraction === undefined ? undefined : { capacityBytes: undefined, filled: 1 - fraction, shards: 0 };
  if (all === 0) return undefined;
  const filled = Math.max(0, 1 - free / all);
  return { capacityBytes: all, filled, shards: Math.min(filled, used / all) };
}

type Reencoding = NonNullable<ReplyOf<'AdminStatus'>['reencoding']>;

/** The state that the operator most needs to see comes first. */
const REENCODING_STATES = ['paused', 'waiting', 'running', 'counting'] as const;

/** The progress of re-encoding, as sentences. Empty once every node that answers reports that it is done. */
export function reencodingText(nodes: readonly ObservedNode[]): readonly string[] {
  const reports = nodes.flatMap(({ id, status }) =>
    status?.reencoding ? [{ id, status, ...status.reencoding }] : [],
  );
  const [first] = REENCODING_STATES.flatMap((state) => reports.filter((report) => report.state === state));
  if (first === undefined) return [];
  const code = `RS ${first.status.data_shards ?? '?'}+${first.status.parity_shards ?? '?'}`;
  const state = first.state === 'counting' ? 'running' : first.state;
  const problems = reports.flatMap(({ id, problem }) =>
    problem === undefined ? [] : `Node ${id}: ${problem}`,
  );
  const work = first.classes === undefined ? `Re-encoding to ${code}` : 'Re-encoding for storage classes';
  return [`${work} is ${state}. ${remainderText(first)}`, ...problems];
}

function remainderText(report: Reencoding): string {
  const { state, remaining_objects: objects, remaining_bytes: bytes = 0, eta_seconds: leftS } = report;
  if (objects === undefined) return 'The objects are being counted.';
  const time = state === 'running' && leftS !== undefined ? `, about ${spanText(leftS)}` : '';
  return `Remaining: ${countText(objects, 'object')}, ${bytesText(bytes)}${time}.`;
}
