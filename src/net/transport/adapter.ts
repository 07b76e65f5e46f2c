// What all transport adapters share: their options, the peer identity check and the list of open endpoints.

import { PredastoreError } from '../../base/core/errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { LinkLoad } from '../../base/core/link-load.ts';
import type { NodeKey } from './node-key.ts';
import type { PeerFilter, PeerId, TransportListener } from './transport.ts';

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
