// Counts the connections that the VPC endpoint listener rejects, and logs each reason at most once a minute.

import type { Clock } from '../../../base/platform/clock.ts';
import { LogThrottle } from '../../../base/platform/log-throttle.ts';
import type { LogFields, Logger } from '../../../base/platform/log.ts';
import type { CounterMetric, Metrics } from '../../../base/platform/metrics.ts';

const LOG_INTERVAL_MS = 60_000;
const ADVICE = {
  tls: 'The TLS handshake failed. Only the relay of Spinifex should connect here, with TLS 1.3.',
  certificate: 'The peer needs a certificate from the CA in tls_ca that has the client-auth usage.',
  header: 'Its PROXY header is invalid. If Spinifex sends a newer contract version, upgrade Predastore.',
  policy: 'The policy of the endpoint cannot be enforced. Correct it in Spinifex.',
  timeout: 'The peer did not complete the TLS handshake and the PROXY header in time.',
  overloaded: 'Too many handshakes are pending. Let only the hosts of Spinifex reach endpoint_port.',
} as const;

export type RejectionReason = keyof typeof ADVICE;

export interface RejectionParts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export class Rejections {
  readonly #parts: RejectionParts;
  readonly #counter: CounterMetric;
  readonly #throttle: LogThrottle<RejectionReason>;

  constructor(parts: RejectionParts) {
    this.#parts = parts;
    this.#throttle = new LogThrottle(parts.clock, LOG_INTERVAL_MS);
    this.#counter = parts.metrics.counter(
      'predastore_vpc_endpoint_rejections_total',
      'Connections that the VPC endpoint listener rejected, by reason',
      ['reason'],
    );
  }

  record(reason: RejectionReason, fields: LogFields): void {
    this.#counter.add(1, { reason });
    this.#throttle.run(reason, (suppressed) => {
      const message = `The VPC endpoint listener rejected a connection. ${ADVICE[reason]}`;
      this.#parts.logger.warn(message, { reason, ...fields, suppressed });
    });
  }
}
