// Probes a node's S3 endpoint from outside, as a client or the health check of a load balancer does.

import { checkServerIdentity, type ConnectionOptions, type SecureContext } from 'node:tls';
import { isWildcard } from '../../../contracts/config/address.ts';
import type { Config, NodeConfig } from '../../../contracts/config/config.ts';
import { errorOf, messageOf, systemCodeOf } from '../../../base/core/errors.ts';
import { fetchText, UnansweredError, type HttpOptions } from '../../../net/outbound/http.ts';
import { joinHostPort } from '../../../base/core/host-port.ts';

/** The path of the readiness probe. */
export const READY_PATH = '/-/readyz';
/** A handshake can take seconds on a busy machine. */
const PROBE_TIMEOUT_MS = 5_000;
/** The metrics are the largest answer. */
const PROBE_BYTES_MAX = 8 * 1024 * 1024;
const UNKNOWN_CA: ReadonlySet<string | undefined> = new Set([
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
]);
const WRONG_NAME = 'ERR_TLS_CERT_ALTNAME_INVALID';

export interface ProbeAnswer {
  readonly kind: 'answer';
  readonly status: number;
  readonly body: string;
}

/**
 * `unproven`: the endpoint is there, but its certificate cannot be verified from here. `isFrozen`: it left
 * the request unanswered, although its port accepts connections.
 */
export type ProbeOutcome =
  ProbeAnswer | { readonly kind: 'unproven' | 'silent'; readonly reason: string; readonly isFrozen?: true };

/** `https://10.0.0.1:8443`; undefined for a node without S3 endpoint. */
export function endpointOf(
  { s3 }: Pick<Config, 's3'>,
  { host, gateway }: Pick<NodeConfig, 'host' | 'gateway'>,
): string | undefined {
  if (gateway === undefined) return undefined;
  // A listener on every address is reached at that of its node.
  const dialled = isWildcard(gateway.host) ? host : gateway.host;
  return `${s3.tls ? 'https' : 'http'}://${joinHostPort({ host: dialled, port: gateway.port })}`;
}

export interface ProbePlan {
  readonly endpoint: string;
  readonly path: string;
  /** Authorities, as PEM. */
  readonly ca: readonly (string | Buffer)[];
  /** Further CAs, for a certificate that none of `ca` has signed. Loading those of the system takes 0.1 s. */
  readonly otherCas?: () => Promise<SecureContext>;
  /** Names of the endpoint beside its address: its certificate may be for them alone. */
  readonly names: readonly string[];
}

export async function probeEndpoint(plan: ProbePlan): Promise<ProbeOutcome> {
  try {
    return await request(plan, { ca: [...plan.ca] }).catch(async (error: unknown) => {
      if (plan.otherCas === undefined || !UNKNOWN_CA.has(systemCodeOf(causeOf(error)))) throw error;
      return request(plan, { secureContext: await plan.otherCas() });
    });
  } catch (error) {
    const code = systemCodeOf(causeOf(error));
    const kind = UNKNOWN_CA.has(code) || code === WRONG_NAME ? 'unproven' : 'silent';
    const isFrozen = causeOf(error) instanceof UnansweredError;
    return { kind, reason: messageOf(causeOf(error)), ...(isFrozen && { isFrozen }) };
  }
}

async function request(
  { endpoint, path, names }: ProbePlan,
  trust: Pick<ConnectionOptions, 'ca' | 'secureContext'>,
): Promise<ProbeAnswer> {
  const options: HttpOptions = {
    agent: false,
    timeout: PROBE_TIMEOUT_MS,
    ...trust,
    checkServerIdentity: (host, certificate) => {
      const refusals = [host, ...names].map((name) => checkServerIdentity(name, certificate));
      return refusals.includes(undefined) ? undefined : refusals[0];
    },
  };
  const { status, text } = await fetchText(new URL(path, endpoint), options, PROBE_BYTES_MAX);
  return { kind: 'answer', status, body: text };
}

function causeOf(error: unknown): unknown {
  return errorOf(error).cause ?? error;
}
