// Lists the ports of other nodes that a node needs, for `doctor`, the health verdict and `join`.

import type { NodeId } from '../../base/core/ids.ts';
import type { Port } from '../../base/platform/port-probe.ts';
import { natsNodes, type Config } from './config.ts';

export type PortsConfig = Pick<Config, 'nodes' | 'nats' | 'transport'>;

export interface NodePort extends Port {
  readonly node: NodeId;
  readonly service: 'shards' | 'nats' | 'nats-routes';
}

export function shardPortOf(
  { transport }: Pick<Config, 'transport'>,
  node: NodeId,
  { host, port }: Pick<Port, 'host' | 'port'>,
): NodePort {
  return { node, service: 'shards', host, port, protocol: transport === 'quic' ? 'udp' : 'tcp' };
}

/**
 * Every node needs the client port of every embedded server, because it moves there when its own server
 * fails. Only the servers use each other's route ports.
 */
export function natsPortsOf(config: PortsConfig, node: NodeId, usesRoutes: boolean): readonly NodePort[] {
  const server = natsNodes(config).find(({ id }) => id === node)?.natsServer;
  if (server === undefined) return [];
  const clients: NodePort = { node, service: 'nats', host: server.host, port: server.port, protocol: 'tcp' };
  return usesRoutes ? [clients, { ...clients, service: 'nats-routes', port: server.clusterPort }] : [clients];
}
