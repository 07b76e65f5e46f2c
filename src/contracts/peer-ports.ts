// Declares how the status of a node and the health verdict describe a port that does not answer.

import { flag, integer, list, object, oneOf, text } from './shape.ts';

export const PEER_PORTS_MAX = 500;
export const PORT_SERVICE_NAMES = { shards: 'shards', nats: 'NATS', 'nats-routes': 'NATS routes' } as const;

const node = (about: string) => integer([1, 65_535], about);
const port = {
  service: oneOf(['shards', 'nats', 'nats-routes'], 'What listens on the port.'),
  host: text(255, 'The address that was probed.'),
  port: integer([1, 65_535], 'The port number.'),
  protocol: oneOf(['tcp', 'udp'], 'The transport protocol.'),
  cause: oneOf(
    ['silent', 'refused', 'unresolved', 'failing'],
    '`silent`: no answer. `unresolved`: the host name is unknown. `failing`: the port answers, but shard transfers fail.',
  ),
};

export const unreachablePorts = list(
  PEER_PORTS_MAX,
  object({
    node: node('The node that has the port.'),
    ...port,
    confirmed: flag('It has failed repeatedly. Otherwise the probes are still running.'),
  }),
  'The shard and NATS ports of other nodes that do not answer this node; absent in earlier releases.',
);

export const blockedPorts = list(
  PEER_PORTS_MAX,
  object({ from: node('The node that cannot reach the port.'), to: node('The node that has it.'), ...port }),
  'The ports of running nodes that another node cannot reach; absent if there are none.',
);

export const unreachableNodes = list(
  65_535,
  node('A node id.'),
  'The fewest nodes that explain `blocked_ports`. They count as failed. Absent if there are none.',
);
