// Routes the requests that a node answers itself, without a signature: health checks, metrics and the
// console. No bucket name begins with a hyphen, so the paths below `/-/` cannot hide an object. S3 requests
// and the admin API, which is signed like them, never enter the router.
//
// Invariants:
//   1. Information about tenants is returned only to a request with the metrics token.
//   2. Under the host name of a bucket these paths are keys like any other. The console must not appear
//      there, because the bucket's objects can run scripts in that origin.
//   3. MinIO's health checks, below `/minio/health/`, are answered only where S3 would refuse the request,
//      so they hide no object of a bucket named `minio`.

import { Router, type Request, type Response } from 'express';
import { createHash, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { PROBE_REQUEST_ID } from '../../base/core/request-origin.ts';
import { isS3Error } from '../../contracts/s3-errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { isAdminCall } from './admin-calls.ts';
import { CONSOLE_PATH, type ConsolePages } from './console-pages.ts';
import { asksForMaintenance, MINIO_PROBES, minioProbeOf } from './minio/health-checks.ts';
import { MaintenanceCheck, type MaintenanceOptions } from './minio/maintenance-check.ts';
import { isSignInCall } from './sign-in-calls.ts';

export interface Readiness {
  readonly ready: boolean;
  /** Names only, nothing secret: the probe needs no signature. */
  readonly reason?: string;
  /** What a ready node has yet to rebuild after its start. Only `/-/readyz?caught-up` fails because of it. */
  readonly lacks?: string;
}

/** The parts of a request and its response that joining needs. A worker thread can pass them on. */
export interface JoinHttpRequest extends AsyncIterable<Uint8Array> {
  readonly url?: string | undefined;
  readonly method?: string | undefined;
  readonly headers: { readonly 'content-length'?: string | undefined };
  readonly socket: { readonly remoteAddress?: string | undefined; readonly encrypted?: boolean };
}

export interface JoinHttpResponse {
  writeHead(status: number, headers: Record<string, string | number>): unknown;
  end(text: string): unknown;
}

export type JoinHandler = (request: JoinHttpRequest, response: JoinHttpResponse) => Promise<boolean>;

export interface NodeRouteOptions extends MaintenanceOptions, Pick<Runtime, 'logger' | 'metrics'> {
  /** Serve `/-/metrics`. */
  readonly exposeMetrics: boolean;
  /** The bearer token for metrics that identify tenants; without it they are not served. */
  readonly metricsToken?: string | undefined;
  /** No metric at all is served without that token. */
  readonly metricsNeedToken?: boolean;
  /** Supplies the answer of `/-/readyz`. If absent, the node is ready. */
  readonly readiness?: () => Readiness | Promise<Readiness>;
  /** The pages of `/-/console`. If absent, the path returns 404. */
  readonly console?: ConsolePages;
  /** Answers `/-/join/…`, or resolves with false for a 404. It authenticates its requests itself. */
  readonly join?: JoinHandler | undefined;
  /** MinIO's health checks then also work at a name below a domain. */
  readonly minioDialect?: boolean;
}

const AS_PROBE = { context: { requestId: PROBE_REQUEST_ID } };
const BEARER = /^Bearer(?: +|$)(.*)$/i;
const PROBE_URL = /^\/-\/(healthz|readyz|metrics)$/;
/** Not a pattern with a parameter, which Express would percent-decode. */
const CONSOLE_PATHS = /^\/-\/console(?:\/|$)/;
const JOIN_PATHS = /^\/-\/join\//;
const FRAGMENT_IN_PATH = /^[^?]*#/;
const CANNOT_STOP = 'The cluster cannot spare this node now. "predastore status" says why.\n';

export class NodeRoutes {
  readonly #options: NodeRouteOptions;
  readonly #router: Router;

  constructor(options: NodeRouteOptions) {
    this.#options = options;
    this.#router = routerFor(options);
  }

  /** False for nearly all S3 requests, which need not wait for `answer`. */
  mayAnswer(request: IncomingMessage): boolean {
    const { url = '/' } = request;
    if (url === '/') return this.#options.console !== undefined && isBrowserVisit(request);
    if (minioProbeOf(request) !== undefined) return true;
    return url.startsWith('/-/') && !isAdminCall(url, undefined) && !isSignInCall(url, undefined);
  }

  /** Resolves with false if the request belongs to the bucket that its host names. */
  async answer(request: IncomingMessage, response: ServerResponse, hostBucket?: string): Promise<boolean> {
    if (hostBucket !== undefined && !(await this.#isProbe(request, hostBucket))) return false;
    if (hostBucket === undefined && (await this.#isPublicObject(request))) return false;
    this.#router(request as Request, response as Response, (error?: unknown) => {
      if (error === undefined || error === null) {
        sendText(response, 404, 'not found\n');
        return;
      }
      this.#options.logger.error('failed to serve a health check, metrics or the console', { error });
      response.destroy();
    });
    return true;
  }

  /** The bucket alone does not decide: any tenant could create it, and the probes would then fail. */
  async #isPublicObject(request: IncomingMessage): Promise<boolean> {
    const path = minioProbeOf(request);
    if (path === undefined) return false;
    const object = { Bucket: 'minio', Key: path.slice('/minio/'.length) };
    try {
      await this.#options.client.call('HeadObject', object, AS_PROBE);
      return true;
    } catch (error) {
      if (!isS3Error(error)) throw error;
      return false;
    }
  }

  #mayBeProbe(request: IncomingMessage): boolean {
    if (minioProbeOf(request) !== undefined) return this.#options.minioDialect === true;
    const { method, url = '/', headers } = request;
    const reads = method === 'GET' || method === 'HEAD';
    const isSigned = headers.authorization !== undefined && !BEARER.test(headers.authorization);
    return reads && PROBE_URL.test(url) && !isSigned;
  }

  /** Monitors may call a node by a name below a domain, such as node1.s3.example.org, that is no bucket's. */
  async #isProbe(request: IncomingMessage, bucket: string): Promise<boolean> {
    if (!this.#mayBeProbe(request)) return false;
    try {
      await this.#options.client.call('HeadBucket', { Bucket: bucket }, AS_PROBE);
      return false;
    } catch (error) {
      // Probes must also work while the metadata is unavailable.
      return !isS3Error(error) || error.code !== 'AccessDenied';
    }
  }
}

function routerFor(options: NodeRouteOptions): Router {
  const { console: pages, readiness = (): Readiness => ({ ready: true }) } = options;
  const router = Router({ caseSensitive: true, strict: true });
  // Express would cut a fragment off and match the rest.
  router.use(({ url }, _, next) => next(FRAGMENT_IN_PATH.test(url) ? 'router' : undefined));
  const { live, ...ofReadiness } = MINIO_PROBES;
  const maintenance = new MaintenanceCheck(options);
  router.all(['/-/healthz', live], (_, response) => sendText(response, 200, 'ok\n'));
  router.all(['/-/readyz', ...Object.values(ofReadiness)], async ({ url }, response) => {
    const { ready, reason, lacks } = await readiness();
    if (lacks !== undefined && url.endsWith('?caught-up')) sendText(response, 503, `${lacks}\n`);
    else if (ready && asksForMaintenance(url) && !(await maintenance.mayStop()))
      sendText(response, 412, CANNOT_STOP);
    else sendText(response, ready ? 200 : 503, `${reason ?? (ready ? 'ready' : 'not ready')}\n`);
  });
  if (options.exposeMetrics)
    router.all('/-/metrics', (request, response) => sendMetrics(request, response, options));
  router.all(JOIN_PATHS, async (request, response, next) => {
    if ((await options.join?.(request, response)) !== true) next();
  });
  if (pages === undefined) return router;
  router.all(CONSOLE_PATHS, (request, response) => pages.answer(request, response));
  router.get('/', (_, response) => {
    response
      .writeHead(307, { Location: CONSOLE_PATH, 'Content-Length': 0, 'Cache-Control': 'no-store' })
      .end();
  });
  return router;
}

/** A user typed the address of the endpoint into a browser. AWS also redirects such requests to a page. */
function isBrowserVisit({ method, headers }: IncomingMessage): boolean {
  return method === 'GET' && headers['sec-fetch-dest'] === 'document' && !headers.authorization;
}

/**
 * A node without a token ignores one that is sent: a proxy may need it, or the other nodes may have it
 * already.
 */
async function sendMetrics(
  { headers }: IncomingMessage,
  response: ServerResponse,
  { metrics, metricsToken: expected, metricsNeedToken = false }: NodeRouteOptions,
): Promise<void> {
  const sent = BEARER.exec(headers.authorization ?? '')?.[1];
  const withTenants = expected !== undefined && sent !== undefined;
  response.setHeader('Cache-Control', 'no-store');
  // Digests have the same length, so the time of the comparison reveals nothing about the token.
  if (withTenants ? !timingSafeEqual(digestOf(expected), digestOf(sent)) : metricsNeedToken) {
    response.setHeader('WWW-Authenticate', 'Bearer');
    sendText(response, 401, 'Send the token that is in [s3] metrics_token_file.\n');
    return;
  }
  sendText(response, 200, await metrics.render({ withTenants }), 'text/plain; version=0.0.4; charset=utf-8');
}

function digestOf(token: string): Buffer {
  return createHash('sha256').update(token).digest();
}

function sendText(response: ServerResponse, status: number, text: string, type = 'text/plain'): void {
  response.writeHead(status, { 'Content-Type': type, 'Content-Length': Buffer.byteLength(text) });
  response.end(text);
}
