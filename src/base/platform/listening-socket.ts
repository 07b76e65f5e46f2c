// Makes a server of Node.js listen, on a new socket or on one that an earlier process has left.

import { once } from 'node:events';
import type { Server, Socket } from 'node:net';
import { nativeCore } from '../native/addon.ts';

export interface ListenAddress {
  readonly host: string;
  /** With 0, the system chooses a free port. */
  readonly port: number;
  /** A socket that already listens at the address (socket-store.ts). The listener takes it over. */
  readonly inherited?: Socket | undefined;
}

/** Rejects if the address cannot be bound. */
export async function listenAt(server: Server, { host, port, inherited }: ListenAddress): Promise<void> {
  await once(inherited === undefined ? server.listen(port, host) : server.listen(inherited), 'listening');
  // The kernel would queue megabytes for a slow reader, which hides its progress from our timeouts. Node.js
  // has no option against that.
  const descriptor = descriptorOf(server);
  if (descriptor !== undefined) nativeCore?.limitUnsent(descriptor);
}

/** Undefined once it is closed. */
export function descriptorOf(owner: Server | Socket): number | undefined {
  const { _handle: handle } = owner as { _handle?: { fd?: number } | null };
  return handle?.fd !== undefined && handle.fd >= 0 ? handle.fd : undefined;
}
