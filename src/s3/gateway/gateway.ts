// The S3 HTTP gateway. It handles each request in this order: parse the target, find the operation, verify
// the signature, run the operation, send the reply. The service, which the gateway calls through the client,
// makes all decisions about objects and buckets.
//
// Invariants:
//   1. No part of a body is read, and no `100 Continue` is sent, before the signature of the headers is
//      verified. The small forms of STS and IAM are the exception: their signature needs the body.
//   2. Only operations of the route tables reach the client, on behalf of the verified credential.
//   3. Every request ends, either with a complete reply or with its connection closed.

import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { callerFieldsOf, type CredentialSource } from '../../auth/credentials.ts';
import type { ReceivedRequest } from '../../auth/signature-claim.ts';
import type { SignatureV2Use } from '../../auth/sigv2.ts';
import { SignatureVerifier, UNSIGNED_PAYLOAD, type Authentication } from '../../auth/sigv4.ts';
import { s3ErrorOf } from '../../contracts/s3-error-of.ts';
import { deniedBecause, isS3Error, S3Error } from '../../contracts/s3-errors.ts';
import { isReadableBucketName } from '../../contracts/snapshot-buckets.ts';
import { whenResolved, type MaybePromise } from '../../base/core/maybe-promise.ts';
import { BODY_IDLE_TIMEOUT_MS } from '../../base/core/limits.ts';
import type { PressureGauge } from '../../base/platform/pressure.ts';
import type { Random } from '../../base/platform/random.ts';
import type { Tracer } from '../../base/platform/tracer.ts';
import { crossOriginHeadersOf, serviceCrossOriginHeaders, STS_CROSS_ORIGIN } from './cross-origin.ts';
import { EarlyStatus } from './early-status.ts';
import { openGatedListener } from './gated-listener.ts';
import { accessRecordOf, type AccessRecord } from './access-record.ts';
import { CLIENT_CLOSED_STATUS } from '../../base/core/request-origin.ts';
import {
  attributesOf,
  GatewayMetrics,
  type InFlight,
  InFlightWatch,
  RequestIds,
} from './running-requests.ts';
import { HandshakeFailures } from './handshake-failures.ts';
import { HostNames, type HostNameOptions } from './host-names.ts';
import { effectiveHeaders, readAsMinio } from './minio/signatures.ts';
import { NodeRoutes, type NodeRouteOptions } from './node-routes.ts';
import type { Listener, ListenOptions } from './listener.ts';
import {
  GatewayRequest,
  type AnonymousCheck,
  type GatewayReply,
  type GatewayRequestParts,
  type Operation,
  type SiteRouter,
} from './operation.ts';
import { isAdminCall, adminCall, type OperatorCheck } from './admin-calls.ts';
import { PressureCheck } from './pressure-check.ts';
import { IAM, STS } from './query/actions.ts';
import { protocolOf } from './query/protocol.ts';
import { formLengthOf, readQueryCall } from './query/query-call.ts';
import { queryErrorReply } from './query/replies.ts';
import { readControlCall } from './query/s3-control.ts';
import { withoutDraining } from './request-document.ts';
import { heldMsOf, RequestGate } from './request-gate.ts';
import { readableHeaders, requireHeaderSize, signedHeaders } from './request-headers.ts';
import { parseTarget, type RequestTarget } from './request-target.ts';
import { routeOf, UNSUPPORTED } from './routes.ts';
import type { RequestContext } from './s3-client.ts';
import type { HttpExchange } from './http-exchange.ts';
import { sendError, sendReply, withResource } from './send-reply.ts';
import { requestOriginOf, senderResolver, type PortProxies, type SenderResolver } from './sender.ts';
import { isSignInCall, signInCall } from './sign-in-calls.ts';
import { expectsContinue, SocketBody } from './socket-body.ts';
import type { TrafficMeter } from './traffic-meter.ts';
import { withUnlistedProxy } from './unlisted-proxy.ts';
import {
  memoryOfDocument,
  releaseAfterReply,
  reserveIn,
  type MemoryReserver,
  type Release,
} from './document-memory.ts';

export interface GatewayOptions extends HostNameOptions, NodeRouteOptions {
  readonly credentials: CredentialSource;
  readonly region: string;
  readonly anyRegion?: boolean;
  /** `[s3] minio_dialect`. */
  readonly minioDialect?: boolean;
  /** The origins that may list buckets. The store decides about requests to a bucket. */
  readonly defaultCorsOrigins?: readonly string[];
  /** For the console of a gateway worker. */
  readonly publicEndpoint?: string | undefined;
  readonly random: Random;
  readonly bodyIdleTimeoutMs?: number;
  /**
   * While it reports pressure, requests get SlowDown before any other work, except probes and revocations.
   */
  readonly pressure?: PressureGauge;
  /** The ids of keys whose requests are exempt from that, because admission control decides about them. */
  readonly systemKeys?: readonly string[];
  /** Accepts SSE-C keys over connections without TLS, which AWS never does. */
  readonly plainCustomerKeys?: boolean;
  /** Where Signature Version 2 is accepted. If absent, it is accepted nowhere. */
  readonly signatureV2?: SignatureV2Use;
  /** The addresses and ranges of proxies that are trusted to report the client's address and protocol. */
  readonly trustedProxies?: readonly string[];
  readonly portProxies?: PortProxies | undefined;
  /** Authorizes admin API calls. If absent, all are denied. */
  readonly mayOperate?: OperatorCheck;
  /** Checks anonymous callers before their document is read. If absent, the store checks them afterwards. */
  readonly admitAnonymous?: AnonymousCheck | undefined;
  /** Reserves the memory of request documents. If absent, nothing limits their sum. */
  readonly reserveMemory?: MemoryReserver | undefined;
  /** Called for every request that has ended, except probes. */
  readonly onAccess?: ((record: AccessRecord) => void) | undefined;
  readonly tracer?: Tracer | undefined;
  /** Counts user traffic. Admin calls are excluded. */
  readonly traffic?: TrafficMeter | undefined;
}

export interface Gateway {
  /** With `site`, the listener serves that in place of the S3 API. */
  listen(options: ListenOptions, site?: SiteRouter): Promise<Listener>;
}

/** ListBuckets belongs to no region; SDKs sign it for this one. */
const GLOBAL_REGION = 'us-east-1';
const REGION_HEADER = 'x-amz-bucket-region';
const UNSIGNED: Authentication = { kind: 'anonymous', payload: UNSIGNED_PAYLOAD };

/** A gateway whose options never change. That of a node's main thread is in s3/endpoint/. */
export function createGateway(options: GatewayOptions, gate = new RequestGate(options.clock)): Gateway {
  const { clock, logger, metrics } = options;
  const handler = new RequestHandler(options);
  const context = { gate, clock, logger, handshakeFailures: new HandshakeFailures(metrics, logger) };
  return {
    listen: (listenOptions, site) =>
      openGatedListener(
        (request, response) => handler.handle(request, response, gate.draining, site),
        context,
        listenOptions,
      ),
  };
}

type Verified = Pick<GatewayRequestParts, 'target' | 'headers' | 'authentication' | 'context' | 'body'>;

export class RequestHandler {
  readonly #options: GatewayOptions;
  readonly #verifier: SignatureVerifier;
  readonly #metrics: GatewayMetrics;
  readonly #watch: InFlightWatch;
  readonly #requestIds: RequestIds;
  readonly #nodeRoutes: NodeRoutes;
  readonly #hosts: HostNames;
  readonly #senderOf: SenderResolver;
  /** Names this process in errors, as `x-amz-id-2` does at AWS. */
  readonly #hostId: string;
  readonly #pressure: PressureCheck;

  constructor(options: GatewayOptions) {
    this.#options = options;
    this.#verifier = new SignatureVerifier(options);
    this.#metrics = new GatewayMetrics(options.metrics);
    this.#watch = new InFlightWatch(options.clock, options.logger);
    this.#requestIds = new RequestIds(options.random);
    this.#hosts = new HostNames(options);
    this.#senderOf = senderResolver(options.trustedProxies ?? [], options.portProxies);
    this.#hostId = options.random.bytes(24).toString('base64');
    this.#pressure = new PressureCheck(options.pressure, options.systemKeys);
    this.#nodeRoutes = new NodeRoutes(options);
  }

  async handle(
    request: IncomingMessage,
    response: ServerResponse,
    draining: AbortSignal,
    site?: SiteRouter,
  ): Promise<void> {
    const hostBucket = this.#hosts.bucketOf(request.headers.host);
    const sender = this.#senderOf(request);
    const mayBeForNode =
      site === undefined && sender.endpoint === undefined && this.#nodeRoutes.mayAnswer(request);
    if (mayBeForNode && (await this.#nodeRoutes.answer(request, response, hostBucket))) return;
    const { clock } = this.#options;
    const requestId = this.#requestIds.next();
    const entry = this.#watch.start(requestId, request.method ?? 'GET', sender.address);
    this.#metrics.running(this.#watch.size);
    const traffic = site ? this.#options.traffic : this.#trafficOf(request, hostBucket);
    let continued = !expectsContinue(request);
    const body = new SocketBody(request, {
      clock,
      idleTimeoutMs: this.#idleTimeoutMs,
      onFirstRead: () => {
        if (!continued) response.writeContinue();
        continued = true;
      },
      onReceived: traffic && ((bytes) => traffic.received(bytes)),
    });
    const exchange: HttpExchange = {
      request,
      sender,
      response,
      site,
      isSandboxed: this.#couldPassForConsole(request, hostBucket, site),
      clock,
      idleTimeoutMs: this.#idleTimeoutMs,
      requestId,
      draining,
      hostId: this.#hostId,
      span: this.#options.tracer?.start(`S3 ${entry.method}`, 'server', traceOf(request).traceparent ?? ''),
      continued: () => continued,
      onSent: (bytes) => {
        entry.sentBytes += bytes;
        traffic?.sent(bytes);
      },
    };
    try {
      if (site === undefined) await this.#answer(exchange, entry, body, hostBucket);
      else await this.#answerSite(site, exchange, entry, body);
    } catch (error) {
      await this.#answerError(exchange, entry, error);
    } finally {
      this.#finish(exchange, entry, traffic);
    }
  }

  /** A website has its own port, but under a name of the store only that port tells it from the console. */
  #couldPassForConsole(
    { headers }: IncomingMessage,
    hostBucket: string | undefined,
    site?: SiteRouter,
  ): boolean {
    if (this.#options.console === undefined) return false;
    return site === undefined ? hostBucket === undefined : this.#hosts.namesStore(headers.host);
  }

  #trafficOf({ url = '/' }: IncomingMessage, hostBucket: string | undefined): TrafficMeter | undefined {
    return isAdminCall(url, hostBucket) ? undefined : this.#options.traffic;
  }

  get #idleTimeoutMs(): number {
    return this.#options.bodyIdleTimeoutMs ?? BODY_IDLE_TIMEOUT_MS;
  }

  #answer(
    exchange: HttpExchange,
    entry: InFlight,
    body: SocketBody,
    hostBucket?: string,
  ): MaybePromise<void> {
    const { request, response } = exchange;
    exchange.protocol = protocolOf(request, hostBucket);
    if (exchange.protocol !== undefined) return this.#answerQuery(exchange, entry, body);
    const url = request.url ?? '/';
    // Admin calls are served under pressure too, because an operator may be responding to it.
    const mayRevoke = !isAdminCall(url, hostBucket) && this.#pressure.checkUnparsed(request, response);
    requireHeaderSize(request.rawHeaders);
    const target = parseTarget(url, hostBucket);
    const headers = readableHeaders(request.headers, request.rawHeaders, target.query);
    const operation = this.#operationOf(entry, target, headers);
    if (mayRevoke) this.#pressure.check(response, operation.name);
    if (operation.namesRegion === true) response.setHeader(REGION_HEADER, this.#options.region);
    if (operation.ofOperators !== true) this.#addCrossOrigin(exchange, operation, target);
    const verified = operation.unsigned === true ? UNSIGNED : this.#authenticate(request, target);
    return whenResolved(verified, (authentication) => {
      if (authentication.kind === 'signed') {
        entry.account = authentication.credential.accountId;
        entry.principal = authentication.credential.principalArn;
      }
      const context = contextOf(exchange, authentication, this.#options.clock.nowMs());
      const { host } = request.headers;
      const styleChecked = this.#hosts.isUnknown(host, target)
        ? this.#hosts.requirePathStyle({ method: entry.method, host, target, authentication, context })
        : undefined;
      return whenResolved(styleChecked, () => {
        checkAccess(operation, target, authentication);
        return this.#perform(exchange, entry, operation, { target, headers, authentication, context, body });
      });
    });
  }

  async #answerQuery(exchange: HttpExchange, entry: InFlight, body: SocketBody): Promise<void> {
    const { headers, rawHeaders } = exchange.request;
    const { format, service } = exchange.protocol ?? {};
    if (format === 'query' && service === STS) exchange.crossOrigin = Promise.resolve(STS_CROSS_ORIGIN);
    // Only its body shows whether a call to IAM withdraws access.
    if (service !== IAM) this.#pressure.check(exchange.response);
    requireHeaderSize(rawHeaders);
    // The signature covers the form, so its caller is anonymous until it has been read.
    const formBytes = format === 'control' ? 0 : formLengthOf(exchange.request);
    const reservations = await reserveIn(this.#options.reserveMemory, undefined, memoryOfDocument(formBytes));
    try {
      const { operation, target, authentication } = await (format === 'control'
        ? readControlCall(exchange, entry, this.#verifier)
        : readQueryCall(exchange, entry, body, this.#verifier));
      if (service === IAM) this.#pressure.check(exchange.response, operation.name);
      const context = contextOf(exchange, authentication, this.#options.clock.nowMs());
      await this.#perform(exchange, entry, operation, { target, headers, authentication, context, body });
    } finally {
      releaseAfterReply(exchange.response, reservations);
    }
  }

  async #answerSite(
    site: SiteRouter,
    exchange: HttpExchange,
    entry: InFlight,
    body: SocketBody,
  ): Promise<void> {
    const { url = '/', headers, rawHeaders } = exchange.request;
    this.#pressure.check(exchange.response);
    requireHeaderSize(rawHeaders);
    const target = site.targetOf(url, headers.host);
    const operation = site.operationOf(entry.method);
    Object.assign(entry, { operation: operation.name, bucket: target.bucket, key: target.key });
    const anonymous = contextOf(exchange, UNSIGNED, this.#options.clock.nowMs());
    const context = { ...anonymous, origin: { ...anonymous.origin, website: true } } as const;
    if (operation.unsigned !== true) {
      const asked = { method: entry.method, target };
      exchange.crossOrigin = crossOriginHeadersOf(this.#options.client, context, headers, asked);
    }
    await this.#perform(exchange, entry, operation, {
      target,
      headers,
      authentication: UNSIGNED,
      context,
      body,
    });
  }

  async #perform(
    exchange: HttpExchange,
    entry: InFlight,
    operation: Operation,
    parts: Verified,
  ): Promise<void> {
    const { target, headers, authentication, context, body } = parts;
    const { request } = exchange;
    entry.origin = context.origin;
    const reservations: Release[] = [];
    try {
      const gatewayRequest = new GatewayRequest({
        http: request,
        headers: this.#options.minioDialect === true ? effectiveHeaders(entry.method, parts) : headers,
        target,
        authentication,
        context,
        client: this.#options.client,
        verifier: this.#verifier,
        clock: this.#options.clock,
        body,
        signal: closingOf(request.socket),
        draining: exchange.draining,
        allowsPlainKeys: this.#options.plainCustomerKeys ?? false,
        minioDialect: this.#options.minioDialect,
        admitAnonymous: this.#options.admitAnonymous,
        reserveMemory: this.#options.reserveMemory,
        reservations,
        entry,
      });
      let reply: GatewayReply;
      const earlyStatus = EarlyStatus.schedule(exchange, operation.name, body);
      try {
        reply = await operation.handle(gatewayRequest);
      } catch (error) {
        const isAnonymous = gatewayRequest.isAnonymous && operation.signedInBody !== true;
        throw isAnonymous ? deniedIfMalformed(error) : error;
      } finally {
        earlyStatus?.cancel();
        if (body.started) {
          this.#metrics.received(body.receivedBytes);
          await body.return();
        }
      }
      if (earlyStatus?.isSent === true) {
        earlyStatus.finish(reply);
        return;
      }
      // The key or the presigned URL may have been revoked or have expired meanwhile.
      if (operation.longPoll === true) await this.#authenticate(request, target);
      const sending = sendReply(exchange, reply, gatewayRequest.forwardedHeaders);
      if (sending instanceof Promise) await sending;
    } finally {
      entry.receivedBytes = body.receivedBytes;
      releaseAfterReply(exchange.response, reservations);
    }
  }

  /** Finds the operation of the request and records it in `entry`. */
  #operationOf(entry: InFlight, target: RequestTarget, headers: IncomingHttpHeaders): Operation {
    const operation =
      this.#consoleCall(entry.method, target) ??
      routeOf(entry.method, target, headers, this.#options.minioDialect);
    entry.operation = operation.name;
    if (operation.longPoll === true) this.#metrics.running(this.#watch.exempt(entry));
    if (operation.ofOperators !== true) Object.assign(entry, { bucket: target.bucket, key: target.key });
    return operation;
  }

  #consoleCall(method: string, { raw, hostBucket }: RequestTarget): Operation | undefined {
    if (isAdminCall(raw, hostBucket)) return adminCall(method, raw, this.#options);
    return isSignInCall(raw, hostBucket)
      ? signInCall(method, raw, this.#options.console !== undefined)
      : undefined;
  }

  /** The lookup of a bucket's rules runs concurrently with the request itself. A preflight makes its own. */
  #addCrossOrigin(exchange: HttpExchange, { unsigned }: Operation, target: RequestTarget): void {
    const { headers, method = 'GET' } = exchange.request;
    const { client, clock, defaultCorsOrigins: origins } = this.#options;
    // Otherwise a browser answers a script from the cached reply to an <img>, which has no CORS headers.
    if (origins?.[0] !== undefined) exchange.response.setHeader('Vary', 'Origin');
    if (headers.origin === undefined) return;
    if (target.level === 'service')
      exchange.crossOrigin = Promise.resolve(serviceCrossOriginHeaders(origins ?? [], headers));
    else if (unsigned !== true) {
      const context = contextOf(exchange, UNSIGNED, clock.nowMs());
      exchange.crossOrigin = crossOriginHeadersOf(client, context, headers, { method, target });
    }
  }

  #authenticate(request: IncomingMessage, target: RequestTarget): MaybePromise<Authentication> {
    const received: ReceivedRequest = {
      method: request.method ?? 'GET',
      target: target.raw,
      headers: signedHeaders(request.rawHeaders),
      ...(target.hostBucket === undefined ? {} : { hostBucket: target.hostBucket }),
    };
    const otherRegion = target.level === 'service' ? GLOBAL_REGION : undefined;
    const isLenient = this.#options.minioDialect === true && !isAdminCall(target.raw, target.hostBucket);
    return this.#verifier.authenticate(isLenient ? readAsMinio(received, target) : received, target.query, {
      otherRegion,
      heldMs: heldMsOf(request),
    });
  }

  async #answerError(exchange: HttpExchange, entry: InFlight, error: unknown): Promise<void> {
    const { request, response } = exchange;
    const shown = s3ErrorOf(error);
    entry.code = shown.code;
    this.#log(exchange, entry, shown, error);
    if (response.headersSent || response.destroyed) {
      // The reply stays shorter than the length that it has stated.
      response.destroy();
      return;
    }
    nameRegion(response, shown, entry);
    try {
      const explained = withUnlistedProxy(withResource(shown, entry), exchange.sender);
      const sent = withoutDraining(explained, request, entry.operation);
      await sendRefusal(exchange, sent);
    } catch (failure) {
      this.#options.logger.error('failed to send an error reply', {
        error: failure,
        requestId: entry.requestId,
      });
      response.destroy();
    }
  }

  #log(exchange: HttpExchange, entry: InFlight, shown: S3Error, error: unknown): void {
    const { logger } = this.#options;
    const fields = {
      requestId: exchange.requestId,
      from: entry.from,
      operation: entry.operation,
      bucket: entry.bucket,
      code: shown.code,
      status: shown.status,
    };
    if (exchange.response.destroyed) logger.debug('S3 client went away', fields);
    // The part that sheds load reports that itself.
    else if (shown.status >= 500 && shown.code !== 'NotImplemented' && shown.code !== 'SlowDown')
      logger.warn('S3 request failed', { ...fields, error }, ['code', 'error']);
    else logger.debug('S3 request refused', fields);
  }

  #finish(exchange: HttpExchange, entry: InFlight, traffic: TrafficMeter | undefined): void {
    const { clock, logger, onAccess } = this.#options;
    const { response } = exchange;
    this.#watch.finish(entry);
    this.#metrics.running(this.#watch.size);
    const elapsedMs = clock.monotonicMs() - entry.startedMs;
    const status = response.writableEnded ? response.statusCode : CLIENT_CLOSED_STATUS;
    this.#metrics.sent(entry.sentBytes);
    this.#metrics.finished(entry, status, elapsedMs);
    if (!entry.isLongPoll) traffic?.finished(status, elapsedMs);
    exchange.span?.end(attributesOf(entry, status), status >= 500 ? entry.code : undefined);
    onAccess?.(accessRecordOf(entry, exchange, { status, endedMs: clock.nowMs(), elapsedMs }));
    logger.debug('S3 request', {
      requestId: entry.requestId,
      method: entry.method,
      from: entry.from,
      operation: entry.operation,
      bucket: entry.bucket,
      object: entry.key,
      status,
      elapsedMs,
    });
  }
}

/** One signal for each connection, which fires when the connection closes. */
const closings = new WeakMap<Socket, AbortSignal>();

/** All requests of a connection share a signal, because creating one costs as much as looking up a record. */
function closingOf(socket: Socket): AbortSignal {
  const known = closings.get(socket);
  if (known !== undefined) return known;
  const closing = new AbortController();
  if (socket.destroyed) closing.abort();
  else socket.once('close', () => closing.abort());
  closings.set(socket, closing.signal);
  return closing.signal;
}

/**
 * AWS checks access before it reads a document, so that anonymous callers get AccessDenied, not MalformedXML.
 */
function deniedIfMalformed(error: unknown): unknown {
  return isS3Error(error) && error.code === 'MalformedXML'
    ? new S3Error('AccessDenied', undefined, {}, error)
    : error;
}

/** Rejects the requests that the gateway can deny without asking the store. */
function checkAccess(operation: Operation, target: RequestTarget, authentication: Authentication): void {
  // Admin calls name no bucket and do their own authorization.
  if (operation.ofOperators === true) return;
  // The store decides about buckets: a policy or an access control list may allow anonymous requests.
  if (target.level === 'service') {
    if (authentication.kind === 'anonymous' && operation.name !== UNSUPPORTED && operation.unsigned !== true)
      throw new S3Error('AccessDenied');
    return;
  }
  // A bucket that does not exist yet has no policy that could allow this.
  if (authentication.kind === 'anonymous' && operation.name === 'CreateBucket')
    throw deniedBecause('Anonymous users cannot invoke this API. Please authenticate.');
  if (!isReadableBucketName(target.bucket)) {
    throw new S3Error('InvalidBucketName', undefined, { fields: { BucketName: target.bucket } });
  }
}

function contextOf(
  { request, sender, requestId, span }: HttpExchange,
  authentication: Authentication,
  nowMs: number,
): RequestContext {
  return {
    requestId,
    origin: requestOriginOf(request, sender, authentication, nowMs),
    ...(authentication.kind === 'signed' ? callerFieldsOf(authentication.credential) : {}),
    ...traceOf(request),
    ...(span === undefined ? {} : { traceparent: span.traceparent }),
  };
}

function traceOf(request: IncomingMessage): Pick<RequestContext, 'traceparent' | 'tracestate'> {
  const { traceparent, tracestate } = request.headers;
  return {
    ...(typeof traceparent === 'string' ? { traceparent } : {}),
    ...(typeof tracestate === 'string' ? { tracestate } : {}),
  };
}

/** A client that signed for another region finds the right one in a header; a missing bucket has none. */
function nameRegion(response: ServerResponse, { code, fields }: S3Error, { bucket }: InFlight): void {
  if (code === 'NoSuchBucket') response.removeHeader(REGION_HEADER);
  else if (fields['Region'] !== undefined && bucket !== '')
    response.setHeader(REGION_HEADER, fields['Region']);
}

function sendRefusal(exchange: HttpExchange, error: S3Error): MaybePromise<void> {
  const { site, protocol, request, requestId } = exchange;
  if (protocol !== undefined) return sendReply(exchange, queryErrorReply(protocol, error, requestId), {});
  if (site !== undefined) return sendReply(exchange, site.errorReply(error, requestId), {});
  return sendError(exchange, error, (request.url ?? '/').split('?', 1)[0] ?? '/');
}
