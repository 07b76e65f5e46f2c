// Counts failed TLS handshakes by reason, and connections refused at the limit. Logs the first of each
// reason with its remedy.

import type { Logger } from '../../base/platform/log.ts';
import type { CounterMetric, Metrics } from '../../base/platform/metrics.ts';
import type { HandshakeFailure, HandshakeReason } from '../../base/platform/tls-front.ts';

const ALLOW_TLS_12 = 'The client does not offer TLS 1.3. Set [s3] min_tls_version = "1.2" to accept TLS 1.2.';
/** Timeouts and closed connections are only counted: health checks and port scans cause them all the time. */
const ADVICE: Partial<Record<HandshakeReason, string>> = {
  protocol_version:
    'The client offers nothing newer than TLS 1.1, which no setting allows. Update the client.',
  cipher:
    "The client needs ECDHE, AES-GCM or ChaCha20, and support for the certificate's key type. Update the client, or give the node an RSA certificate with --tls-cert and --tls-key.",
  certificate:
    'The client does not trust the certificate. Give it the authority (`predastore ca`), add the name that it uses to [s3] domains, or set --tls-cert and --tls-key.',
  not_tls: 'The client does not speak TLS. Use https://, or set [s3] http_port for plain HTTP.',
  alpn: 'The client does not offer HTTP/1.1, and no setting enables HTTP/2. Let it use HTTP/1.1.',
  internal: 'The cause is in this node. If it has run out of descriptors, raise the limit (ulimit -n).',
  other: 'No setting affects this. Check the client, and what stands between it and this node.',
};

export class HandshakeFailures {
  readonly #counter: CounterMetric;
  readonly #refusedConnections: CounterMetric;
  readonly #logger: Logger;
  readonly #logged = new Set<HandshakeReason>();

  constructor(metrics: Metrics, logger: Logger) {
    this.#counter = metrics.counter(
      'predastore_s3_tls_handshake_failures_total',
      'Failed TLS handshakes of S3 clients, by reason',
      ['reason'],
    );
    this.#refusedConnections = metrics.counter(
      'predastore_s3_connections_refused_total',
      'Connections closed because a listener was at its limit',
    );
    this.#logger = logger;
  }

  recordConnectionLimit(peer: string | undefined): void {
    this.#refusedConnections.add(1);
    if (this.#logged.has('connection_limit')) return;
    this.#logged.add('connection_limit');
    this.#logger.warn(
      'A connection was refused because the listener is at its limit. Spread the clients over more nodes, or raise a low limit of open files (ulimit -n). Further refusals are only counted.',
      { peer },
    );
  }

  record({ peer, reason, detail }: HandshakeFailure, acceptsTls12: boolean): void {
    if (reason === 'connection_limit') {
      this.recordConnectionLimit(peer);
      return;
    }
    this.#counter.add(1, { reason });
    const fields = { peer, reason, detail };
    const advice = reason === 'protocol_version' && !acceptsTls12 ? ALLOW_TLS_12 : ADVICE[reason];
    if (advice === undefined || this.#logged.has(reason)) {
      this.#logger.debug('TLS handshake failed', fields);
      return;
    }
    this.#logged.add(reason);
    this.#logger.warn(
      `TLS handshake failed. ${advice} Further failures of this kind are only counted.`,
      fields,
    );
  }
}
