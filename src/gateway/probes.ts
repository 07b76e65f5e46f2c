// Serves health checks and metrics (`/-/healthz`, `/-/readyz`, `/-/metrics`) to load balancers and
// monitoring, without a signature. No bucket name begins with a hyphen, so these paths cannot hide an object.
//
// Invariant: information about tenants is returned only to a request with the metrics token.

import { createHash, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Metrics } from '../platform/metrics.ts';

export interface Readiness {
  readonly ready: boolean;
  /** Names only, nothing secret: the probe needs no signature. */
  readonly reason?: string;
}

export interface ProbeOptions {
  readonly readiness: () => Readiness | Promise<Readiness>;
  /** Absent: metrics are not served. */
  readonly metrics?: Metrics;
  /** The bearer token for metrics that identify tenants; without it they are not served. */
  readonly metricsToken?: string | undefined;
}

export const PROBE_PREFIX = '/-/';
const BEARER = /^Bearer(?: +|$)(.*)$/i;

/** Answers a request below PROBE_PREFIX. */
export async function answerProbe(
  { url = '/', headers }: IncomingMessage,
  response: ServerResponse,
  options: ProbeOptions,
): Promise<void> {
  const path = url.split('?', 1)[0];
  if (path === '/-/healthz') {
    answer(response, 200, 'ok\n');
  } else if (path === '/-/readyz') {
    const { ready, reason } = await options.readiness();
    answer(response, ready ? 200 : 503, `${reason ?? (ready ? 'ready' : 'not ready')}\n`);
  } else if (path === '/-/metrics' && options.metrics !== undefined) {
    await answerMetrics(response, options.metrics, {
      expected: options.metricsToken,
      sent: bearerTokenOf(headers.authorization),
    });
  } else {
    answer(response, 404, 'not found\n');
  }
}

export function bearerTokenOf(authorization: string | undefined): string | undefined {
  return BEARER.exec(authorization ?? '')?.[1];
}

/**
 * A node without a token ignores one that is sent: a proxy may need it, or the other nodes may have it
 * already.
 */
async function answerMetrics(
  response: ServerResponse,
  metrics: Metrics,
  { expected, sent }: Readonly<Record<'expected' | 'sent', string | undefined>>,
): Promise<void> {
  const withTenants = expected !== undefined && sent !== undefined;
  response.setHeader('Cache-Control', 'no-store');
  // Digests have the same length, so the time of the comparison reveals nothing about the token.
  if (withTenants && !timingSafeEqual(digestOf(expected), digestOf(sent))) {
    response.setHeader('WWW-Authenticate', 'Bearer');
    answer(response, 401, 'The token is not the one in [s3] metrics_token_file.\n');
    return;
  }
  answer(response, 200, await metrics.render({ withTenants }), 'text/plain; version=0.0.4; charset=utf-8');
}

function digestOf(token: string): Buffer {
  return createHash('sha256').update(token).digest();
}

function answer(response: ServerResponse, status: number, text: string, type = 'text/plain'): void {
  response.writeHead(status, { 'Content-Type': type, 'Content-Length': Buffer.byteLength(text) });
  response.end(text);
}
