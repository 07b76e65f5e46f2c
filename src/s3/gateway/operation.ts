// The types of an S3 operation in the gateway: the verified request, its handler and its reply.

import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { callerFieldsOf } from '../../auth/credentials.ts';
import { isLegacyForm } from '../../auth/signature-claim.ts';
import type { Authentication, SignatureVerifier } from '../../auth/sigv4.ts';
import type { OperationName, ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { documentLimitsOf } from '../../contracts/document-limits.ts';
import { invalidRequest, isS3Error, S3Error, type S3ErrorCode } from '../../contracts/s3-errors.ts';
import type { IncomingBody, OutgoingBody } from '../../base/core/body.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { RequestTarget } from './request-target.ts';
import type { AnnouncedChecksum, Headers } from './checksum-headers.ts';
import { heldMsOf } from './request-gate.ts';
import { readText, readXmlBody } from './request-document.ts';
import type { InFlight, StoreCall } from './running-requests.ts';
import type { CallOptions, CallReply } from '../../net/client/call.ts';
import type { RequestContext, S3Client } from './s3-client.ts';
import type { SocketBody } from './socket-body.ts';
import { describeUpload } from './upload.ts';
import type { XmlElement } from './xml.ts';
import { memoryOfDocument, reserveIn, type MemoryReserver, type Release } from './document-memory.ts';

/** The reply to the client. At most one of `xml` and `stream` is set. */
export interface GatewayReply {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly xml?: string | Buffer;
  readonly stream?: OutgoingBody;
}

export type Handler = (request: GatewayRequest) => Promise<GatewayReply>;

export interface Operation {
  /** The AWS name, for logs and metrics. */
  readonly name: string;
  /** The signature is ignored, because a preflight carries that of the request it asks about. */
  readonly unsigned?: true;
  /** The signature is in the body, so a request without a signature header may still be signed. */
  readonly signedInBody?: true;
  /** An admin operation, which concerns the cluster and not a bucket. */
  readonly ofOperators?: true;
  /** See contracts/declaration.ts for these two. */
  readonly namesRegion?: true | undefined;
  readonly longPoll?: true | undefined;
  readonly handle: Handler;
}

export interface DocumentOptions {
  /** The headers that describe the body. Default: those of the request. */
  readonly headers?: Headers;
  /** Absent: the limit of the operation. */
  readonly limitBytes?: number | undefined;
  /** The error for a longer document; absent: MaxMessageLengthExceeded. */
  readonly tooLong?: () => S3Error;
}

/** Rejects if no document could make this operation succeed for an anonymous caller. */
export type AnonymousCheck = (operation: OperationName, bucket: string) => Promise<void>;

export interface GatewayRequestParts {
  readonly http: IncomingMessage;
  /** The headers of `http`, plus those that are passed in its query. */
  readonly headers: IncomingHttpHeaders;
  readonly target: RequestTarget;
  readonly authentication: Authentication;
  readonly context: RequestContext;
  readonly client: S3Client;
  readonly verifier: SignatureVerifier;
  readonly clock: Clock;
  readonly body: SocketBody;
  readonly signal: AbortSignal;
  /** Fires when the gateway waits for the running requests to end. */
  readonly draining: AbortSignal;
  readonly allowsPlainKeys: boolean;
  readonly minioDialect?: boolean | undefined;
  readonly admitAnonymous?: AnonymousCheck | undefined;
  readonly reserveMemory?: MemoryReserver | undefined;
  /** Receives the release of each reservation. */
  readonly reservations: Release[];
  /** Receives each call to the store, for access logs. */
  readonly entry: Pick<InFlight, 'call'>;
}

/** The store's reply headers that are forwarded to S3 clients. */
const FORWARDED_HEADER = /^x-(predastore|spx)-/i;

/** A request whose headers are verified. */
export class GatewayRequest {
  readonly #parts: GatewayRequestParts;
  readonly #forwarded: Record<string, string>;

  constructor(parts: GatewayRequestParts, forwarded: Record<string, string> = {}) {
    this.#parts = parts;
    this.#forwarded = forwarded;
  }

  get bucket(): string {
    return this.#parts.target.bucket;
  }

  get key(): string {
    return this.#parts.target.key;
  }

  get query(): ReadonlyMap<string, string> {
    return this.#parts.target.query;
  }

  get headers(): IncomingHttpHeaders {
    return this.#parts.headers;
  }

  get authentication(): Authentication {
    return this.#parts.authentication;
  }

  /** The headers that the store returned with its results, to be added to the reply. */
  get forwardedHeaders(): Readonly<Record<string, string>> {
    return this.#forwarded;
  }

  /** The caller, as passed to the store. */
  get context(): RequestContext {
    return this.#parts.context;
  }

  /** Calls the given node, or any node if undefined. The store validates the parameters. */
  callAt(node: NodeId | undefined, operation: OperationName, parameters: object): Promise<CallReply> {
    const { client, context, signal } = this.#parts;
    return client.call(operation, parameters, { context, signal, ...(node !== undefined && { node }) });
  }

  call<Name extends OperationName>(
    operation: Name,
    parameters: RequestOf<Name>,
    body?: IncomingBody,
  ): Promise<CallReply<ReplyOf<Name>>> {
    const { client, context, signal, entry } = this.#parts;
    const options: CallOptions =
      body === undefined ? { context, signal } : { context, signal, body, cancelIf: 'unanswered' };
    const call: StoreCall = {
      operation,
      parameters,
      context,
      bodyBytes: body?.lengthBytes,
      reply: undefined,
    };
    entry.call = call;
    return client.call(operation, parameters, options).then((reply) => {
      call.reply = reply;
      for (const name in reply.headers) {
        if (FORWARDED_HEADER.test(name)) this.#forwarded[name.toLowerCase()] = reply.headers[name] ?? '';
      }
      // The service's handlers are typed by the same declaration.
      return reply as CallReply<ReplyOf<Name>>;
    });
  }

  /** Like `call`, but resolves with undefined if a drain of the gateway has cancelled the call. */
  async callUnlessDraining<Name extends OperationName>(
    operation: Name,
    parameters: RequestOf<Name>,
  ): Promise<CallReply<ReplyOf<Name>> | undefined> {
    const { signal, draining } = this.#parts;
    const cancelling = new AbortController();
    const cancel = (): void => cancelling.abort();
    for (const source of [signal, draining]) source.addEventListener('abort', cancel);
    if (signal.aborted || draining.aborted) cancel();
    try {
      const request = new GatewayRequest({ ...this.#parts, signal: cancelling.signal }, this.#forwarded);
      return await request.call(operation, parameters);
    } catch (error) {
      if (draining.aborted && isS3Error(error) && error.code === 'RequestTimeout') return undefined;
      throw error;
    } finally {
      for (const source of [signal, draining]) source.removeEventListener('abort', cancel);
      // A gateway worker tracks each signal until it fires.
      cancel();
    }
  }

  /** The URL of the requested resource, as the client sees it. */
  get url(): string {
    const { http, target } = this.#parts;
    const scheme = this.isSecure ? 'https' : 'http';
    return `${scheme}://${http.headers.host ?? ''}${target.raw.split('?', 1)[0] ?? ''}`;
  }

  get nowMs(): number {
    return this.#parts.clock.nowMs();
  }

  /** The time for which the node has held this request. */
  get heldMs(): number {
    return heldMsOf(this.#parts.http);
  }

  /** This request, with a flag in the origin that the store receives. */
  markedAs(flag: 'isForm' | 'listsResourceTags' | 'forcesDeletion'): GatewayRequest {
    const { context: before } = this.#parts;
    const context = { ...before, origin: { ...before.origin, [flag]: true } };
    return new GatewayRequest({ ...this.#parts, context }, this.#forwarded);
  }

  /** Returns this request with the signer of its form as the caller. */
  async signedByForm(fields: ReadonlyMap<string, string>): Promise<GatewayRequest> {
    const caller = callerFieldsOf(await this.#parts.verifier.authenticateForm(fields, this.heldMs));
    // The request itself may be signed too, and its session is not that of the form.
    const { sessionToken: _ofRequest, ...before } = this.#parts.context;
    const version = isLegacyForm(fields) ? { signatureVersion: 'AWS' as const } : {};
    const origin = { ...before.origin, authType: 'POST' as const, ...version };
    const context = { ...before, ...caller, origin };
    return new GatewayRequest({ ...this.#parts, context }, this.#forwarded);
  }

  /** This request as a read of another key of its bucket, with other headers. */
  reading(key: string, headers: IncomingHttpHeaders): GatewayRequest {
    const target = { ...this.#parts.target, level: 'object', key } as const;
    return new GatewayRequest({ ...this.#parts, target, headers }, this.#forwarded);
  }

  /** Path and query as received. */
  get rawTarget(): string {
    return this.#parts.target.raw;
  }

  /** The body as it comes off the wire. */
  get bytes(): AsyncIterable<Uint8Array> {
    return this.#parts.body;
  }

  /** The body of a PUT, as a stream. */
  upload(): IncomingBody & { readonly checksum?: AnnouncedChecksum } {
    return describeUpload(this.headers, this.#parts.authentication, this.#parts.body);
  }

  /**
   * Reads the request document as text, which is empty if there is none. `malformed` is the error for invalid
   * UTF-8.
   */
  async text(name: OperationName, malformed: S3ErrorCode, options: DocumentOptions = {}): Promise<string> {
    const body = await this.#documentBody(name, options);
    return body === undefined ? '' : readText(body, malformed);
  }

  /** The root of the XML document of a request; undefined when there is none. */
  async xml(
    name: OperationName,
    root: string,
    options: DocumentOptions = {},
  ): Promise<XmlElement | undefined> {
    const body = await this.#documentBody(name, options);
    return body && readXmlBody(body, root, documentLimitsOf(name), this.minioDialect);
  }

  /** Performs the checks that are possible before the document is read. */
  async #documentBody(name: OperationName, options: DocumentOptions): Promise<IncomingBody | undefined> {
    const { headers = this.headers, limitBytes = documentLimitsOf(name).bytes } = options;
    if (headers['content-length'] === undefined && headers['transfer-encoding'] === undefined)
      return undefined;
    const { authentication, http, target } = this.#parts;
    if (target.level === 'bucket' && http.method === 'PUT') refuseChunks(authentication);
    const body = describeUpload(headers, authentication, this.#parts.body);
    if (this.isAnonymous) await this.admitAnonymous(name);
    if (body.lengthBytes > limitBytes) throw options.tooLong?.() ?? messageTooLong(limitBytes);
    await this.reserve(memoryOfDocument(body.lengthBytes));
    return body;
  }

  /** Rejects if no body could make this operation succeed for an anonymous caller. */
  async admitAnonymous(name: OperationName): Promise<void> {
    await this.#parts.admitAnonymous?.(name, this.bucket);
  }

  /** Reserves memory until the reply is sent. Rejects with `overloaded` if there is none. */
  async reserve(bytes: number): Promise<void> {
    const { reserveMemory, reservations, context } = this.#parts;
    reservations.push(...(await reserveIn(reserveMemory, context.accountId, bytes)));
  }

  /** Whether the client sent the request over TLS. */
  get isSecure(): boolean {
    return this.#parts.context.origin?.secure === true;
  }

  /** Whether SSE-C keys are accepted over connections without TLS. */
  get allowsPlainKeys(): boolean {
    return this.#parts.allowsPlainKeys;
  }

  /** Whether `[s3] minio_dialect` is set. */
  get minioDialect(): boolean {
    return this.#parts.minioDialect === true;
  }

  get isAnonymous(): boolean {
    return this.#parts.authentication.kind === 'anonymous';
  }
}

/** AWS accepts chunked payloads for objects, but not for configuration documents. */
function refuseChunks({ payload }: Authentication): void {
  if (payload.startsWith('STREAMING-'))
    throw invalidRequest('The value of x-amz-content-sha256 header is invalid.');
}

function messageTooLong(limitBytes: number): S3Error {
  const fields = { MaxMessageLengthBytes: String(limitBytes) };
  return new S3Error('MaxMessageLengthExceeded', undefined, { fields });
}

/**
 * The interface of a handler that a listener serves instead of the S3 API. The gateway still counts, logs and
 * admits its requests and sends its replies. It verifies no signatures on such a listener, and serves neither
 * health checks, the console nor the admin API.
 *
 * `targetOf` and `operationOf` may throw an S3Error.
 */
export interface SiteRouter {
  targetOf(url: string, host: string | undefined): RequestTarget;
  operationOf(method: string): Operation;
  errorReply(error: S3Error, requestId: string): GatewayReply;
}
