// Counts failed TLS handshakes by reason, and logs the first of each reason with its remedy. Node.js (OpenSSL)
// and the native core (rustls) describe the same failure in different words.

import type { Logger } from '../platform/log.ts';
import type { CounterMetric, Metrics } from '../platform/metrics.ts';

interface Reason {
  /** The label of the counter. */
  readonly name: string;
  readonly pattern: RegExp;
  /** Absent: health checks and port scans do this all the time, so it is only counted. */
  readonly advice?: string;
}

const VERSION: Reason = {
  name: 'protocol_version',
  pattern:
    /UNSUPPORTED_PROTOCOL|VERSION_TOO_LOW|SupportedVersionsExtensionRequired|Tls1[23]NotOffered|SignatureAlgorithmsExtensionRequired/,
  advice: 'The client offers nothing newer than TLS 1.1, which no setting allows. Update the client.',
};
const ALLOW_TLS_12 = 'The client does not offer TLS 1.3. Set [s3] min_tls_version = "1.2" to accept TLS 1.2.';
const OTHER: Reason = {
  name: 'other',
  pattern: /^/,
  advice: 'No setting affects this. Check the client, and what stands between it and this node.',
};
const REASONS: readonly Reason[] = [
  VERSION,
  {
    name: 'cipher',
    pattern: /NO_SHARED_|NO_SUITABLE_|InCommon/,
    advice:
      "The client needs ECDHE, AES-GCM or ChaCha20, and support for the certificate's key type. Update the client, or give the node an RSA certificate with --tls-cert and --tls-key.",
  },
  {
    name: 'certificate',
    pattern: /ALERT_(UNKNOWN_CA|\w*CERTIFICATE)|alert: (UnknownCA|\w*Certificate)/,
    advice:
      'The client does not trust the certificate. Give it the authority (`predastore ca`), add the name that it uses to [s3] domains, or set --tls-cert and --tls-key.',
  },
  {
    name: 'not_tls',
    pattern: /HTTP_REQUEST|HTTPS_PROXY_REQUEST|WRONG_VERSION_NUMBER|not TLS/,
    advice: 'The client does not speak TLS. Use https://, or set [s3] http_port for plain HTTP.',
  },
  {
    name: 'alpn',
    pattern: /NO_APPLICATION_PROTOCOL|any known protocol/,
    advice: 'The client does not offer HTTP/1.1, and no setting enables HTTP/2. Let it use HTTP/1.1.',
  },
  { name: 'timeout', pattern: /HANDSHAKE_TIMEOUT|timed out/ },
  { name: 'closed', pattern: /ECONNRESET|EPIPE|os error (32|104)|closed during|UNEXPECTED_EOF/ },
];

export class HandshakeFailures {
  readonly #counter: CounterMetric;
  readonly #logger: Logger;
  readonly #logged = new Set<Reason>();

  constructor(metrics: Metrics, logger: Logger) {
    this.#counter = metrics.counter(
      'predastore_s3_tls_handshake_failures_total',
      'Failed TLS handshakes of S3 clients, by reason',
      ['reason'],
    );
    this.#logger = logger;
  }

  /** `detail` is the error of the TLS library. */
  record(peer: string | undefined, detail: string, acceptsTls12: boolean): void {
    const reason = REASONS.find(({ pattern }) => pattern.test(detail)) ?? OTHER;
    this.#counter.add(1, { reason: reason.name });
    const fields = { peer, reason: reason.name, detail };
    const advice = reason === VERSION && !acceptsTls12 ? ALLOW_TLS_12 : reason.advice;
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
