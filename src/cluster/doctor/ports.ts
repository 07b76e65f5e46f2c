// Checks that a machine reaches the ports of the cluster's nodes: NATS, its routes, shards and S3.
//
// Invariant: the only addresses that are probed are those of the cluster's own nodes. External NATS servers,
// Vault and other sites are not probed, and no caller can add an address.

import { CHANGED_ADDRESS_REMEDY, isWildcard } from '../../contracts/config/address.ts';
import { natsNodes, type NodeConfig } from '../../contracts/config/config.ts';
import { natsPortsOf, shardPortOf, type PortsConfig } from '../../contracts/config/node-ports.ts';
import { PORT_SERVICE_NAMES } from '../../contracts/peer-ports.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import {
  portText,
  probePort,
  type Port,
  type ProbeResult,
  type ProbeRuntime,
} from '../../base/platform/port-probe.ts';
import { failed, ok, unknown, warning, type Check } from './check.ts';

const NODES_AT_ONCE = 32;

interface Target extends Port {
  readonly service: 'NATS' | 'NATS routes' | 'shards' | 'S3';
}

/** `self` is undefined on a machine that is not a node. Such a machine needs only the NATS and S3 ports. */
export async function checkPorts(
  config: PortsConfig,
  self: NodeId | undefined,
  runtime: ProbeRuntime,
): Promise<readonly Check[]> {
  const limiter = new Limiter(NODES_AT_ONCE, Infinity);
  const probeNode = async (node: NodeConfig): Promise<{ id: NodeId; ports: number; problems: Check[] }> => {
    const targets = targetsOf(config, node, self);
    const results = await Promise.all(targets.map((target) => probePort(target, runtime)));
    return { id: node.id, ports: targets.length, problems: problemsOf(node.id, self, targets, results) };
  };
  const probed = await Promise.all(config.nodes.map((node) => limiter.run(() => probeNode(node))));
  const reached = probed.filter(({ ports, problems }) => ports > 0 && problems.length === 0);
  const ports = reached.reduce((sum, node) => sum + node.ports, 0);
  const summary = ok(
    'ports',
    `All ports (${ports}) answer at node ${reached.map(({ id }) => id).join(', ')}.`,
  );
  return [...probed.flatMap(({ problems }) => problems), ...(reached.length > 0 ? [summary] : [])];
}

/** Whether a result only says that the shard port of this node is closed. Other nodes send it as text. */
export function isClosedShardPort({ check, detail }: Check, id: NodeId): boolean {
  return check === 'ports' && /^Node (\d+) [a-z ]+ at \S+ \(shards\)\.$/.exec(detail)?.[1] === String(id);
}

function targetsOf(config: PortsConfig, node: NodeConfig, self: NodeId | undefined): readonly Target[] {
  const storesShards = config.nodes.some(({ id, storage }) => id === self && storage !== undefined);
  const shards =
    storesShards && node.storage !== undefined ? [shardPortOf(config, node.id, node.storage)] : [];
  const usesRoutes = node.id !== self && natsNodes(config).some(({ id }) => id === self);
  const needed = [...natsPortsOf(config, node.id, usesRoutes), ...shards];
  const named = needed.map((port) => ({ ...port, service: PORT_SERVICE_NAMES[port.service] }));
  return [...named, ...s3Targets(node, self)];
}

function s3Targets({ id, host, gateway }: NodeConfig, self: NodeId | undefined): readonly Target[] {
  if (gateway === undefined) return [];
  const address = isWildcard(gateway.host) ? host : gateway.host;
  // A listener at another address than that of its node, such as 127.0.0.1, is not meant for other machines.
  if (address !== host && id !== self) return [];
  return [{ service: 'S3', protocol: 'tcp', host: address, port: gateway.port }];
}

/** One result for each cause, so that a machine that is off does not get a line for every port. */
function problemsOf(
  id: NodeId,
  self: NodeId | undefined,
  targets: readonly Target[],
  results: readonly ProbeResult[],
): Check[] {
  const causes = new Map(
    results.filter(({ kind }) => kind !== 'open').map((result) => [result.kind, result]),
  );
  return [...causes.values()].map((cause) => {
    const affected = targets.filter((_, at) => results[at]?.kind === cause.kind);
    const ports = affected.map(describe).join(', ');
    if (cause.kind === 'error')
      return unknown('ports', `${ports} could not be probed: ${cause.reason}.`, 'Correct that error.');
    // Nodes do not use each other's S3 ports, so a firewall may block them on purpose.
    const report = id !== self && affected.every(({ service }) => service === 'S3') ? warning : failed;
    const [problem, remedy] = explain(cause.kind, id, affected.length < targets.length);
    return report('ports', `Node ${id} ${problem} ${ports}.`, remedy);
  });
}

function explain(kind: ProbeResult['kind'], id: NodeId, isPartial: boolean): readonly [string, string] {
  const allow = 'allow these ports in the firewalls of both machines and between them';
  const moved = isPartial ? '' : ` ${CHANGED_ADDRESS_REMEDY}.`;
  if (kind === 'unresolved')
    return ['has a name that does not resolve:', 'Add the name to DNS or /etc/hosts, or correct it.'];
  if (kind === 'refused')
    return ['refuses connections at', `Start node ${id} and read its log. If it is ready, ${allow}.${moved}`];
  const cause = isPartial
    ? 'Other ports of the machine respond, so'
    : 'Check that the machine is running, and';
  // The kernel accepts TCP connections for a process that hangs.
  const hung = isPartial ? ' If they are allowed, restart the node, which may hang.' : '';
  return ['does not answer at', `${cause} ${allow}.${moved}${hung}`];
}

function describe(target: Target): string {
  return `${portText(target)} (${target.service})`;
}
