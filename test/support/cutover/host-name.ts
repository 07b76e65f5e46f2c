// A stand-in for a DNS name, which tests cannot change: one address that leads to the machine it points at.
// Like a name, it changes neither the port nor the bytes.

import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';

export interface HostName {
  /** Ends the open connections, as the stop of the old server would. */
  pointAt(address: string): void;
  close(): void;
}

export async function startHostName(address: string, port: number, first: string): Promise<HostName> {
  let target = first;
  const clients = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
    const store = connect({ host: target, port, allowHalfOpen: true, noDelay: true });
    clients.add(client);
    store.on('error', () => client.destroy());
    client.on('error', () => store.destroy());
    client.on('close', () => {
      clients.delete(client);
      store.destroy();
    });
    client.pipe(store).pipe(client);
  });
  await once(server.listen(port, address), 'listening');
  const disconnect = (): void => clients.forEach((client) => client.destroy());
  return {
    pointAt: (next) => {
      target = next;
      disconnect();
    },
    close: () => {
      server.close();
      disconnect();
    },
  };
}
