// Collects the state of a cluster for `status`, `top` and `dev`. It combines the status that each node
// reports over NATS with health checks of the S3 endpoints from this machine.

import type { SecureContext } from 'node:tls';
import {
  fixedNamesOf,
  storageNodes,
  type Config,
  type NodeConfig,
} from '../../../contracts/config/config.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { isPredastoreError } from '../../../base/core/errors.ts';
import { nodeId, type NodeId } from '../../../base/core/ids.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { isMachineCode } from '../../../cluster/health/machine-findings.ts';
import { membersOf, observeNode, withWork } from '../../../cluster/health/observe.ts';
import { isReady, type NodeObservation } from '../../../cluster/health/shard-state.ts';
import {
  healthOf,
  type Health,
  type Membership,
  type Observations,
} from '../../../cluster/health/verdict.ts';
import { trustedContext } from '../../../base/platform/trusted-authorities.ts';
import { counted } from '../../../base/core/amounts.ts';
import { endpointOf, probeEndpoint, READY_PATH, type ProbeOutcome } from '../local/endpoint-probe.ts';
import type { AccountRemovals } from './account-removal-text.ts';
import type { ClusterAccess } from './cluster-access.ts';
import { NodeCalls } from './node-calls.ts';
import { sumOfMetric, trafficIn, type Traffic } from './traffic.ts';

const METRICS_PATH = '/-/metrics';
const TRAFFIC_TIMEOUT_MS = 2_000;
const CONNECT_TIMEOUT_MS = 1_000;

type GatewayEntry = NonNullable<Membership['gateways']>[number];

export interface NodeState extends NodeObservation {
  readonly id: NodeId;
  readonly ready: boolean;
  readonly condition: string;
  /** The address that it has registered, or else that of the configuration. */
  readonly host: string | undefined;
  readonly endpoint: string | undefined;
  /** Absent for a node with both roles, and where they are unknown. */
  readonly role?: 'gateway-only' | 'storage-only' | undefined;
  /** Set if the process was started on this machine. */
  readonly pid: number | undefined;
  /** Undefined when its metrics cannot be read from here. */
  readonly traffic: Traffic | undefined;
  /** Why `traffic` is undefined, and what to do about it. */
  readonly trafficProblem: string | undefined;
  readonly freeFraction: number | undefined;
  /** The number of shards that the node is missing. */
  readonly pendingRepairShards: number | undefined;
}

export interface ClusterState {
  /** A string says why they could not be listed. */
  readonly webhooks?: ReplyOf<'AdminListWebhooks'>['webhooks'] | string | undefined;
  readonly nodes: readonly NodeState[];
  readonly health: Health;
  /** Undefined if no node answers. */
  readonly membership: Membership | undefined;
}

/** Polls a cluster: it calls `s3.admin.<id>.status` over NATS as an operator, and probes the S3 endpoints. */
export class ClusterWatcher {
  readonly #connectTimeoutMs: number;
  #access: ClusterAccess;
  #authorities: Promise<readonly string[]> | undefined;
  #systemCas: Promise<SecureContext> | undefined;
  #calls: NodeCalls | undefined;
  #natsProblem: string | undefined;

  constructor(access: ClusterAccess, connectTimeoutMs = CONNECT_TIMEOUT_MS) {
    this.#connectTimeoutMs = connectTimeoutMs;
    this.#access = access;
  }

  /** The state of every node, with its traffic counters. */
  async look(): Promise<readonly NodeState[]> {
    return (await this.assess({ withTraffic: true })).nodes;
  }

  /**
   * The state of every node of the file and of the metadata, and the health verdict computed from them.
   * Unless `isComplete`, the findings leave out the background tasks and the webhooks.
   */
  async assess({ withTraffic = false, isComplete = false } = {}): Promise<ClusterState> {
    await this.#followAddresses();
    const { config } = this.#access;
    const calls = await this.#connected();
    const membership = (await calls?.members())?.membership;
    const configured = new Map(config?.nodes.map((node) => [node.id, node]));
    const gateways = new Map(membership?.gateways?.map((entry) => [nodeId(entry.node), entry]));
    const ids = membersOf([...configured.keys(), ...gateways.keys()], membership);
    const nodes = await Promise.all(
      ids.map((id) => {
        const member = membership?.nodes.find(({ node }) => node === id);
        const [node, gateway] = [configured.get(id), gateways.get(id)];
        const addresses = addressesOf(config, node, member ?? gateway);
        return this.#readNode(
          calls,
          { id, ...addresses, role: roleOf(node, member, gateway), gateway },
          withTraffic,
        );
      }),
    );
    const storing = membersOf(
      config === undefined ? [] : storageNodes(config).map(({ id }) => id),
      membership,
    );
    const stores = ({ id }: NodeState): boolean => storing.includes(id);
    const seen = { membership, nodes: nodes.filter(stores), gateways: nodes.filter((node) => !stores(node)) };
    const observed: Observations =
      isComplete && calls ? await withWork(seen, calls.report, systemClock) : seen;
    return {
      nodes,
      health: healthOf(observed, systemClock.nowMs()),
      membership,
      webhooks: webhooksIn(observed),
    };
  }

  /** The traffic of all nodes in the last hour; undefined if no node reports it. */
  async lookBack(): Promise<ReplyOf<'AdminTraffic'> | undefined> {
    const calls = await this.#connected();
    // Nodes of an earlier release record no traffic, and the request may have reached a frozen node.
    return calls?.askAny('AdminTraffic', {}, TRAFFIC_TIMEOUT_MS).catch(() => undefined);
  }

  /** A string says why the reply is missing. Undefined if no ready node removes Spinifex's accounts. */
  async accountRemovals({ nodes }: ClusterState): Promise<AccountRemovals | string | undefined> {
    const node = nodes.find(({ status }) => status?.ready === true && status.removes_accounts === true);
    const answer = node && (await this.#calls?.ask<AccountRemovals>(node.id, 'AdminAccountRemovals', {}));
    return answer?.kind === 'answer' ? answer.result : answer?.reason;
  }

  /** Why NATS was unavailable at the last poll. */
  get natsProblem(): string | undefined {
    return this.#natsProblem;
  }

  async close(): Promise<void> {
    await this.#calls?.close();
  }

  /** Addresses can change while a command waits. */
  async #followAddresses(): Promise<void> {
    const [calls, before] = [this.#calls, this.#access.natsUrls];
    this.#access = this.#access.refreshed();
    if (before.every((url) => this.#access.natsUrls.includes(url))) return;
    this.#calls = undefined;
    await calls?.close();
  }

  async #connected(): Promise<NodeCalls | undefined> {
    try {
      this.#calls ??= await NodeCalls.connect(this.#access, this.#connectTimeoutMs);
      this.#natsProblem = undefined;
    } catch (error) {
      // Without NATS, probes can still show which of the configured nodes are up.
      const isDown = isPredastoreError(error) && error.code === 'peer-unreachable';
      if (!isDown || this.#access.config === undefined) throw error;
      this.#natsProblem = error.message;
    }
    return this.#calls;
  }

  async #readNode(
    calls: NodeCalls | undefined,
    { id, endpoint, ...place }: Pick<NodeState, 'id' | 'host' | 'endpoint' | 'role' | 'gateway'>,
    withTraffic: boolean,
  ): Promise<NodeState> {
    const { config, local } = this.#access;
    const [pid, ready, metrics, observed] = await Promise.all([
      local?.pidOf(id),
      this.#probe(endpoint, READY_PATH),
      withTraffic ? this.#probe(endpoint, METRICS_PATH) : undefined,
      calls?.report(id, 'AdminStatus').then((status) => observeNode(id, status, calls.report)),
    ]);
    const status = observed?.status;
    const samples = samplesIn(metrics);
    return {
      id,
      ...judge({ status, ready, pid, gateway: place.gateway }),
      ...place,
      endpoint,
      pid,
      status,
      waiting: refusalIn(ready),
      isFrozen: isFrozen(ready),
      repair: observed?.repair,
      traffic: samples === undefined ? undefined : trafficIn(samples),
      trafficProblem: withTraffic ? trafficProblemOf(metrics, config !== undefined) : undefined,
      freeFraction: status?.free_fraction ?? sumOfMetric(samples ?? '', 'predastore_segments_free_fraction'),
      pendingRepairShards: sumOfMetric(samples ?? '', 'predastore_repair_outstanding_shards'),
    };
  }

  async #probe(endpoint: string | undefined, path: string): Promise<ProbeOutcome | undefined> {
    if (endpoint === undefined) return undefined;
    this.#authorities ??= this.#access.authorities('s3');
    const { config } = this.#access;
    const names = config === undefined ? [] : [...config.s3.domains, ...fixedNamesOf(config)];
    const otherCas = (): Promise<SecureContext> => (this.#systemCas ??= trustedContext());
    return probeEndpoint({ endpoint, path, ca: await this.#authorities, otherCas, names });
  }
}

/** A node that joined later is not in the file, which still says whether the endpoints use TLS. */
function addressesOf(
  config: Config | undefined,
  node: NodeConfig | undefined,
  member: Membership['nodes'][number] | GatewayEntry | undefined,
): Pick<NodeState, 'host' | 'endpoint'> {
  const host = (member && hostOf(member)) ?? node?.host;
  if (config === undefined || host === undefined) return { host, endpoint: undefined };
  const port = member?.s3_port;
  const listener = node ?? { host, ...(port !== undefined && { gateway: { host, port } }) };
  return { host, endpoint: endpointOf(config, listener) };
}

function hostOf(member: { readonly address: string } | { readonly host: string }): string | undefined {
  return 'host' in member ? member.host : /^\[?(.+?)\]?:\d+$/.exec(member.address)?.[1];
}

/** The cluster must confirm a role. A node of an earlier release registers no S3 port even if it has one. */
function roleOf(
  node: NodeConfig | undefined,
  member: Membership['nodes'][number] | undefined,
  gateway: GatewayEntry | undefined,
): NodeState['role'] {
  if (gateway !== undefined) return 'gateway-only';
  if (node === undefined || member === undefined || member.address === '') return undefined;
  return (node.gateway ?? member.s3_port) === undefined ? 'storage-only' : undefined;
}

interface Evidence {
  /** The node's status over NATS; undefined if it does not answer. */
  readonly status: ReplyOf<'AdminStatus'> | undefined;
  /** The probe of its S3 endpoint; undefined if no endpoint is known. */
  readonly ready: ProbeOutcome | undefined;
  readonly pid: number | undefined;
  readonly gateway: NodeState['gateway'];
}

type Judgement = Pick<NodeState, 'ready' | 'condition' | 'caveat' | 'unseen'>;

/**
 * A node with an unreachable S3 endpoint is not ready, whatever it reports. A certificate that this command
 * cannot verify does not count against the node.
 */
function judge(evidence: Evidence): Judgement {
  const { status, ready } = evidence;
  if (ready?.kind === 'answer') return judged(ready.status === 200, ready.body.trim());
  const unseen = ready === undefined ? {} : { unseen: ready.reason };
  if (status === undefined) return judgeWithoutStatus(evidence, unseen);
  if (ready?.kind === 'silent') return { ready: false, condition: 'without S3', ...unseen };
  return { ...judged(isReady(status), status.not_ready ?? status.state), ...unseen };
}

function judgeWithoutStatus({ ready, pid, gateway }: Evidence, unseen: Pick<Judgement, 'unseen'>): Judgement {
  if (gateway?.connected === true) {
    const isSilent = ready?.kind === 'silent';
    return { ready: !isSilent, condition: isSilent ? 'without S3' : 'connected', ...unseen };
  }
  if (ready?.kind === 'unproven') return { ready: false, condition: 'unknown', ...unseen };
  return { ready: false, condition: pid === undefined ? 'down' : 'starting' };
}

function judged(ready: boolean, reason: string): Judgement {
  if (ready && reason.startsWith('ready, but ')) return { ready, condition: 'ready', caveat: reason };
  return { ready, condition: ready ? 'ready' : `not ready (${reason})` };
}

function refusalIn(ready: ProbeOutcome | undefined): string | undefined {
  return ready?.kind === 'answer' && ready.status === 503 ? ready.body.trim() : undefined;
}

function isFrozen(ready: ProbeOutcome | undefined): boolean {
  return ready?.kind === 'silent' && ready.isFrozen === true;
}

function samplesIn(metrics: ProbeOutcome | undefined): string | undefined {
  return metrics?.kind === 'answer' && metrics.status === 200 ? metrics.body : undefined;
}

/** Undefined if the metrics were read. */
function trafficProblemOf(metrics: ProbeOutcome | undefined, hasConfig: boolean): string | undefined {
  if (metrics === undefined)
    return hasConfig
      ? 'it has no S3 endpoint'
      : 'they come from the S3 endpoints, which only the configuration file names. Pass it as CLUSTER';
  if (metrics.kind === 'answer')
    return metrics.status === 200
      ? undefined
      : `${METRICS_PATH} answers with status ${metrics.status}. It needs [s3] metrics = true`;
  return metrics.kind === 'silent'
    ? `its S3 endpoint does not answer (${metrics.reason})`
    : `its certificate cannot be verified (${metrics.reason}). Name its CA with --ca FILE`;
}

export function describeNode({ id, condition, pid, status, freeFraction }: NodeState): string {
  const expires = status?.certificate_expires;
  return [
    `node ${id}`,
    condition,
    ...(pid === undefined ? [] : [`pid ${pid}`]),
    ...(status?.is_leader === true ? ['metadata leader'] : []),
    ...(status?.objects === undefined ? [] : [counted(status.objects, 'object')]),
    ...(freeFraction === undefined ? [] : [`${Math.round(freeFraction * 100)}% free`]),
    ...pendingWorkOf(status),
    ...(expires === undefined ? [] : [`certificate until ${expires.slice(0, 10)}`]),
  ].join('  ');
}

function pendingWorkOf(status: NodeState['status']): readonly string[] {
  const {
    repairs_owed: pending = 0,
    shards_missing: missing = 0,
    metadata_replicas: all = 0,
    metadata_replicas_following: following = 0,
  } = status ?? {};
  return [
    ...(pending > 0 ? [`repairs pending: ${pending}`] : []),
    ...(missing > 0 ? [`shards missing: ${missing}`] : []),
    ...(following < all ? [`${following} of ${all} metadata replicas are up to date`] : []),
  ];
}

/** A cluster of `predastore dev` needs no advice on its machine or on its speed. */
export function isNeedlessAdvice(
  nodes: readonly NodeState[],
  severity: string,
  code: string | undefined,
): boolean {
  const isOfMachine = code === undefined || code === 'no-native-core' || isMachineCode(code);
  const isDevelopment = nodes.some(({ pid }) => pid !== undefined);
  return isDevelopment && severity === 'advice' && isOfMachine;
}

/** One line for the whole cluster; `perSecond` is the rate of S3 requests. */
export function describeCluster(nodes: readonly NodeState[], perSecond: number): string {
  const up = nodes.filter((node) => node.ready).length;
  const leader = leaderOf(nodes) ?? 'none';
  const objects = Math.max(0, ...nodes.map((node) => node.status?.objects ?? 0));
  const free = nodes.flatMap((node) => node.freeFraction ?? []);
  return [
    `nodes ${up}/${nodes.length} up`,
    `metadata leader ${leader}`,
    counted(objects, 'object'),
    `${perSecond.toFixed(1)} requests/s`,
    ...(free.length === 0 ? [] : [`disk ${Math.round(Math.min(...free) * 100)}% free`]),
  ].join(' | ');
}

/** The leader of the metadata stream, according to the first node that reports one. */
export function leaderOf(nodes: readonly NodeState[]): string | undefined {
  return nodes.map(({ status }) => status?.leader).find((leader) => leader !== undefined && leader !== '');
}

export function requestsOf(nodes: readonly NodeState[]): number {
  return nodes.reduce((sum, node) => sum + (node.traffic?.requests ?? 0), 0);
}

function webhooksIn({ events }: Observations): ClusterState['webhooks'] {
  return typeof events === 'object' ? events.webhooks : events;
}
