// Creates the transport of the requested kind: QUIC or TLS.

import { createQuicTransport } from './quic/quic-transport.ts';
import { TlsTransport } from './tls/tls-transport.ts';
import type { AdapterOptions } from './adapter.ts';
import type { Transport } from './transport.ts';

export interface TransportOptions extends AdapterOptions {
  readonly kind: 'quic' | 'tls';
}

/**
 * Throws `invalid-config` when `kind` does not run on this platform. Nothing is opened before `listen` or
 * `connect`.
 */
export function createTransport(options: TransportOptions): Transport {
  return options.kind === 'quic' ? createQuicTransport(options) : new TlsTransport(options);
}
