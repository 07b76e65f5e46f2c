// What all transport adapters share: their options, the peer identity check, the addresses of a listener and
// the list of open endpoints.

import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { LinkLoad } from '../../base/core/link-load.ts';
import type { NodeKey } from './node-key.ts';
import type { PeerAddress, PeerFilter, PeerId, TransportListener } from './transport.ts';
import { listeningAddresses } from '../../base/platform/host-addresses.ts';
import { PassingCondition } from '../../base/core/passing-condition.ts';
import { joinHostPort } from '../../base/core/host-port.ts';

export interface AdapterOptions extends Pick<Runtime, 'clock' | 'logger'> {
  readonly nodeKey: NodeKey;
  /** Asked for every connection, both ways, right after the handshake. */
  readonly membership: PeerFilter;
  /** Outgoing connections report their load here. */
  readonly links?: LinkLoad | undefined;
}

/** The check of a dialled peer's proven identity; throws `peer-rejected`. */
export function requireExpected(peer: PeerId, expected: PeerId, membership: PeerFilter): void {
  if (peer !== expected) {
    throw new PredastoreError('peer-rejected', `expected node key ${expected}, but ${peer} answered`);
  }
  if (!membership(peer)) throw new PredastoreError('peer-rejected', `node key ${peer} is not a member`);
}

/** Calls `listenAt` for each of the `listeningAddresses` of a host. Only the first one must succeed. */
export async function listenAtHost(
  { host, port }: PeerAddress,
  { logger }: Pick<Runtime, 'logger'>,
  listenAt: (address: PeerAddress) => Promise<TransportListener>,
): Promise<TransportListener> {
  const [first, second] = await listeningAddresses(host).catch((error: unknown) => {
    throw new PassingCondition(
      `cannot listen on ${joinHostPort({ host, port })}: ${messageOf(error)}`,
      error,
    );
  });
  const main = await listenAt({ host: first, port });
  if (second === undefined) return main;
  const other = await listenAt({ host: second, port: main.port }).catch((error: unknown) => {
    logger.warn('shards are served at only one address of the name', { host, reason: messageOf(error) });
    return undefined;
  });
  return {
    port: main.port,
    publish: (published) => {
      for (const listener of [main, other]) listener?.publish?.(published);
    },
    close: async () => {
      await Promise.all([main.close(), other?.close()]);
    },
  };
}

/**
 * Tracks an adapter's outgoing connections and listeners, so that closing the adapter closes all of them.
 */
export class OpenEndpoints {
  /** Each connection removes itself when it fails. */
  readonly connections = new Set<{ fail(error: Error): void }>();
  readonly listeners = new Set<TransportListener>();

  async close(): Promise<void> {
    const error = new PredastoreError('peer-unreachable', 'the transport was closed');
    for (const connection of [...this.connections]) connection.fail(error);
    await Promise.all([...this.listeners].map((listener) => listener.close()));
    this.listeners.clear();
  }
}
