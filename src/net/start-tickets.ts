// Starts the QUIC listener through which clients with a ticket transfer bodies directly instead of over NATS
// (docs/decisions/0022-quic-tickets.md).
//
// The listener gets a new key at every start, and every ticket names it. The key that authenticates the node
// to other members is never presented to clients.

import { TicketRegistry } from './bus/body/ticket-registry.ts';
import { TICKET_CONNECTIONS_MAX } from '../base/core/limits.ts';
import { createTransport } from './transport/create-transport.ts';
import { generateNodeKey } from './transport/node-key.ts';
import type { Runtime } from '../base/platform/runtime.ts';

export interface TicketListener {
  readonly registry: TicketRegistry;
  close(): Promise<void>;
}

/** Throws `invalid-config` when QUIC does not run here or the port is taken. */
export async function startTickets(
  { host, port }: { host: string; port: number },
  { clock, random, logger: root, metrics }: Runtime,
): Promise<TicketListener> {
  const logger = root.child({ part: 'tickets' });
  const nodeKey = generateNodeKey();
  const address = host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
  const registry = new TicketRegistry({ clock, random, logger, metrics, address, peer: nodeKey.peerId });
  const transport = createTransport({
    kind: 'quic',
    nodeKey,
    membership: (peer) => registry.isExpected(peer),
    clock,
    logger,
    connectionsMax: TICKET_CONNECTIONS_MAX,
  });
  try {
    await transport.listen({ host, port }, (stream, peer) => {
      registry.receive(stream, peer);
    });
  } catch (error) {
    await transport.close();
    throw error;
  }
  return { registry, close: () => transport.close() };
}
