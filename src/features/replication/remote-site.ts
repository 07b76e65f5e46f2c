// Sends the requests of replication to another site, and separates permanent refusals from errors that a
// retry may overcome. A reply that is not from an S3 store counts as an outage.

import type { SiteConfig } from '../../contracts/config/config.ts';
import { readText, unreachable, type TextResponse } from '../../net/outbound/http.ts';
import { errorIn, RemoteStoreClient, type S3Request } from '../../s3/remote-store-client.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { Logger } from '../../base/platform/log.ts';
import { SiteResponseError } from './copy-failure.ts';
import { ASK_VERSIONING, isStoreReply } from './store-reply.ts';
import { SiteTransports, type SiteTransport } from './site-transports.ts';

/** A page of ListParts is the longest response. */
const RESPONSE_BYTES_MAX = 1024 * 1024;
/** Request Timeout and Too Many Requests. */
const RETRYABLE_STATUSES: ReadonlySet<number> = new Set([408, 429]);
/** Some stores do not implement tags or ACLs. */
export const NOT_IMPLEMENTED = 501;
/** Errors of the network, the clocks or the credentials, and not of the version that was sent. */
const RETRYABLE_CODES: ReadonlySet<string> = new Set([
  'BadDigest',
  'ExpiredToken',
  'IncompleteBody',
  'InvalidAccessKeyId',
  'OperationAborted',
  'RequestTimeTooSkewed',
  'RequestTimeout',
  'SignatureDoesNotMatch',
  'XAmzContentSHA256Mismatch',
]);

export interface SiteDone {
  readonly kind: 'done';
  readonly headers: TextResponse['headers'];
  readonly text: string;
}

/** A permanent error: a retry would get the same response. */
export interface SiteRefusal {
  readonly kind: 'refused';
  readonly status: number;
  readonly reason: string;
  /** Absent if this site decided not to send the request. */
  readonly headers?: TextResponse['headers'];
}

export type SiteAnswer = SiteDone | SiteRefusal;

/** A bucket of another site. */
export interface RemoteBucket {
  readonly siteName: string;
  /** Throws if the site cannot be reached or answers with a retryable error. */
  send(request: Omit<S3Request, 'bucket'>): Promise<SiteAnswer>;
}

export class RemoteSite {
  readonly config: SiteConfig;
  /** The transport of the latest response, if there was one. */
  transport: SiteTransport['name'] | undefined;
  readonly #client: RemoteStoreClient;
  readonly #transports: SiteTransports;

  constructor(site: SiteConfig, clock: Clock, logger: Logger) {
    this.config = site;
    this.#client = new RemoteStoreClient(new URL(site.endpoint), site, clock);
    this.#transports = new SiteTransports(site, clock, logger);
  }

  /** `common`: headers of every request. */
  bucket(name: string, common: Readonly<Record<string, string>> = {}): RemoteBucket {
    return {
      siteName: this.config.name,
      send: (request) => this.#send({ ...request, bucket: name, headers: { ...common, ...request.headers } }),
    };
  }

  close(): Promise<void> {
    return this.#transports.close();
  }

  async #send(request: S3Request): Promise<SiteAnswer> {
    const { endpoint } = this.#client;
    const reply = await this.#exchange(request);
    const { status, headers, text } = reply;
    const askBucket = () => this.#exchange({ ...ASK_VERSIONING, bucket: request.bucket ?? '' });
    if (!(await isStoreReply(request, reply, askBucket)))
      throw unreachable(
        endpoint,
        `the answer ${status} is not from an S3 store. Check the endpoint and its proxy.`,
      );
    const error = errorIn(reply);
    if (error === undefined) return { kind: 'done', headers, text };
    if (isPermanent(status, error)) return { kind: 'refused', status, reason: error.code, headers };
    throw new SiteResponseError(endpoint.host, status, error.code);
  }

  async #exchange(request: S3Request): Promise<TextResponse> {
    const { endpoint } = this.#client;
    const transport = await this.#transports.choose().catch((error: unknown) => {
      throw unreachable(endpoint, error);
    });
    const response = await this.#client.send(request, transport.agent).catch((error: unknown) => {
      this.#transports.reportFailure(transport);
      throw error;
    });
    this.transport = transport.name;
    const reply = await readText(endpoint, response, RESPONSE_BYTES_MAX);
    // The site does not read the rest of a request body that it has refused.
    if (request.body !== undefined && reply.status >= 300) response.destroy();
    return reply;
  }
}

function isPermanent(status: number, { code, message }: { code: string; message: string }): boolean {
  // During a rolling upgrade of the destination, its older nodes refuse replica fields that they do not know.
  if (RETRYABLE_CODES.has(code) || message.startsWith('unknown field Replica')) return false;
  return status === NOT_IMPLEMENTED || (status >= 400 && status < 500 && !RETRYABLE_STATUSES.has(status));
}
