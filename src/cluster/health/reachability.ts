// Decides from the ports that nodes cannot reach (peer-watch.ts) which nodes count as failed.
//
// A blocked port involves two nodes, and either may be at fault. The verdict blames the fewest nodes that
// cover all such pairs. All other nodes reach each other, so what the verdict promises holds for them.

import type { ReplyOf } from '../../contracts/operations.ts';
import { PEER_PORTS_MAX, PORT_SERVICE_NAMES } from '../../contracts/peer-ports.ts';
import { portText } from '../../base/platform/port-probe.ts';
import { declareFindings, general, type Detection } from './findings.ts';
import { nodeList } from './phrases.ts';
import { isReady, type NodeObservation } from './shard-state.ts';

type Fields = Pick<ReplyOf<'AdminHealth'>, 'blocked_ports' | 'unreachable_nodes'>;
type BlockedPort = NonNullable<Fields['blocked_ports']>[number];

/** The search for the smallest set doubles its work with each node. Beyond this, every target is blamed. */
const EXACT_NODES_MAX = 10;

const finding = declareFindings({
  'port-blocked': {
    severity: 'critical',
    meaning: 'A node cannot reach the shard port or a NATS port of another node.',
    remedy: 'Stop no node until the port is open.',
    check: 'ports',
  },
});

export interface Reachability {
  /** The nodes that count as failed, apart from those that do not answer at all. */
  readonly blamed: readonly number[];
  /** How many nodes it takes to explain the blocked shard ports alone. */
  readonly withoutShards: number;
  readonly faults: readonly Detection[];
  readonly unknowns: readonly Detection[];
  readonly limits: readonly Detection[];
  readonly fields: Fields;
}

/** What a node without shards or metadata cannot reach affects only its own readiness. */
export function reachabilityOf(
  nodes: readonly NodeObservation[],
  holders: readonly NodeObservation[],
): Reachability {
  const silent = new Set(nodes.filter(({ status }) => status === undefined).map(({ id }) => id));
  const observers = nodes.filter(
    (node) => holders.includes(node) || node.status?.metadata_members?.includes(node.id),
  );
  const observed = observers.flatMap((node) => portsOf(node, silent));
  const blocked = observed.filter(({ confirmed }) => confirmed).map(({ confirmed: _, ...port }) => port);
  const unexplained = blocked.filter(({ to }) => !silent.has(to));
  // A node that is not ready counts as failed already, so it is the best explanation.
  const unready = nodes.filter(({ status }) => status !== undefined && !isReady(status)).map(({ id }) => id);
  const blamed = smallestCover(unexplained, unready);
  const pending = observed.filter(({ confirmed, to }) => !confirmed && !silent.has(to));
  return {
    blamed,
    withoutShards: smallestCover(
      unexplained.filter(({ service }) => service === 'shards'),
      [],
    ).length,
    faults: [...blamed.map(blameFinding), ...byPort(blocked).map(blockedFinding)],
    unknowns: byPort(pending).map(pendingFinding),
    limits: observers.length > 1 ? unobservedFindings(observers) : [],
    fields: {
      ...(blocked.length > 0 && { blocked_ports: blocked.slice(0, PEER_PORTS_MAX) }),
      ...(blamed.length > 0 && { unreachable_nodes: [...blamed] }),
    },
  };
}

/** Leaves out the ports of nodes that are down: silent on NATS, and with an unreachable shard port. */
function portsOf(
  { id: from, status }: NodeObservation,
  silent: ReadonlySet<number>,
): readonly (BlockedPort & { readonly confirmed: boolean })[] {
  const ports = status?.unreachable_ports ?? [];
  const down = ports.filter(({ node, service }) => service === 'shards' && silent.has(node));
  return ports
    .filter(({ node }) => !down.some((port) => port.node === node))
    .map(({ node: to, ...port }) => ({ from, to, ...port }));
}

/** Of equally small sets, it prefers the nodes that have the ports. Nodes of `failed` cost nothing. */
function smallestCover(ports: readonly BlockedPort[], failed: readonly number[]): readonly number[] {
  const left = failed.reduce(without, ports);
  let cover: readonly number[] | undefined;
  for (let size = 0; cover === undefined && size <= EXACT_NODES_MAX; size += 1) cover = coverOf(left, size);
  const chosen = cover ?? left.map(({ to }) => to);
  const others = chosen.reduce(without, ports).map(({ from, to }) => (failed.includes(to) ? to : from));
  return [...new Set([...chosen, ...others])].sort((a, b) => a - b);
}

function coverOf(ports: readonly BlockedPort[], size: number): readonly number[] | undefined {
  const [first] = ports;
  if (first === undefined) return [];
  if (size === 0) return undefined;
  for (const id of [first.to, first.from]) {
    const rest = coverOf(without(ports, id), size - 1);
    if (rest !== undefined) return [id, ...rest];
  }
  return undefined;
}

function without(ports: readonly BlockedPort[], id: number): readonly BlockedPort[] {
  return ports.filter(({ from, to }) => from !== id && to !== id);
}

interface PortGroup {
  readonly port: BlockedPort;
  readonly from: number[];
}

function byPort(ports: readonly BlockedPort[]): readonly PortGroup[] {
  const groups = new Map<string, PortGroup>();
  for (const port of ports) {
    const key = `${port.to} ${portText(port)} ${port.cause}`;
    const group = groups.get(key) ?? { port, from: [] };
    groups.set(key, group);
    group.from.push(port.from);
  }
  return [...groups.values()];
}

function blameFinding(id: number): Detection {
  return general(
    'layout',
    [id],
    `Node ${id} counts as failed, because connections to or from it are blocked.`,
  );
}

function blockedFinding({ port, from }: PortGroup): Detection {
  const allow = `${port.protocol.toUpperCase()} port ${port.port} from ${nodeList(from)} to node ${port.to}`;
  const explanation = {
    silent: `there is no answer. Allow ${allow} in the firewalls of the machines and between them`,
    refused: `connections are refused. Read the log of node ${port.to}, and allow ${allow} in the firewalls`,
    unresolved: 'the name does not resolve. Add it to DNS or /etc/hosts',
    failing: 'the port answers, but shard transfers fail. Read the logs of these nodes, and check the MTU',
  }[port.cause];
  const text = `${capitalized(nodeList(from))} cannot reach ${targetOf(port)}: ${explanation}.`;
  return finding('port-blocked', [port.to], text);
}

function pendingFinding({ port, from }: PortGroup): Detection {
  const text = `It is not known yet whether ${nodeList(from)} can reach ${targetOf(port)}.`;
  return general('unchecked', [port.to], text);
}

function targetOf(port: BlockedPort): string {
  return `node ${port.to} at ${portText(port)} (${PORT_SERVICE_NAMES[port.service]})`;
}

/** Waiting for these nodes would block their upgrade. The others still observe their ports. */
function unobservedFindings(nodes: readonly NodeObservation[]): readonly Detection[] {
  const ids = nodes
    .filter(({ status }) => status !== undefined && isReady(status) && status.unreachable_ports === undefined)
    .map(({ id }) => id);
  if (ids.length === 0) return [];
  const text = `Connections from ${nodeList(ids)} are not checked, because earlier releases do not report them. Run "predastore doctor" to test them.`;
  return [general('layout', ids, text)];
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
