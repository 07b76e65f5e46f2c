// Checks whether a NATS server accepts our credentials, with one attempt and no retry.

import { messageOf, systemCodeOf } from '../core/errors.ts';
import { connectWired } from './body/chunk-wire.ts';
import { connectionOptions, isRefusal, type BusOptions } from './connection.ts';

const ANSWER_LIMIT_MS = 2_000;
/** What TLS says of a server whose certificate another authority has signed. */
const UNTRUSTED_CA_CODES: ReadonlySet<unknown> = new Set([
  'CERT_SIGNATURE_FAILURE',
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
]);

export type LoginProbeResult = 'accepted' | 'refused' | 'silent';

/**
 * `refused`: the server knows other logins, or is of another authority; `silent`: there was no answer of a
 * NATS server.
 */
export async function probeLogin(options: BusOptions): Promise<LoginProbeResult> {
  const once = { timeout: ANSWER_LIMIT_MS, reconnect: false, maxReconnectAttempts: 0 };
  try {
    const connection = await connectWired({ ...connectionOptions(options), ...once });
    await connection.close();
    return 'accepted';
  } catch (error) {
    options.log.debug('the NATS login probe failed', { servers: options.servers, reason: messageOf(error) });
    return isRefusal(error) || isUntrustedCa(error) ? 'refused' : 'silent';
  }
}

function isUntrustedCa(error: unknown): boolean {
  return UNTRUSTED_CA_CODES.has(systemCodeOf(error));
}
