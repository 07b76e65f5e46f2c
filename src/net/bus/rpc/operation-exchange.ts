// Handles one request on the node, from decoding it to sending the reply.
//
// Invariants:
//   X1. Every request gets exactly one reply. The payload of an error reply is only {"Code","Message"}.
//   X2. The node grants a body stream when the handler first reads the body, so a request that is rejected
//       earlier causes no upload.
//   X3. A body that a handler returns is either sent to the caller or released.
//   X4. A client's request is counted once, after the last byte of its reply. A gateway counts its own
//       requests, so its calls are not counted here, even if their origin cannot be verified.

import { headers as newHeaders, type Msg, type MsgHdrs } from '@nats-io/transport-node';

import {
  bodyOf,
  collect,
  once,
  releaseBody,
  type IncomingBody,
  type OutgoingBody,
} from '../../../base/core/body.ts';
import { present } from '../../../base/core/assert.ts';
import { errorOf, PredastoreError } from '../../../base/core/errors.ts';
import { INLINE_BODY_BYTES_MAX, RESULT_BYTES_MAX } from '../../../base/core/limits.ts';
import { CLIENT_CLOSED_STATUS, PROBE_REQUEST_ID } from '../../../base/core/request-origin.ts';
import { operations } from '../../../contracts/operations.ts';
import { s3ErrorOf } from '../../../contracts/s3-error-of.ts';
import { deniedBecause, invalidRequest, S3Error, validationError } from '../../../contracts/s3-errors.ts';
import { withoutAbsent } from '../../../contracts/validators.ts';
import { supervise } from '../../../base/platform/task.ts';
import { BodyReceiver } from '../body/body-receiver.ts';
import { BodySender } from '../body/body-sender.ts';
import { isImportedReply } from '../body/body-stream.ts';
import { crc32cClaimOf, withCrc32c } from '../body/body-checksum.ts';
import type { SendPath } from '../body/send-path.ts';
import { UNPACED_BYTES_MAX } from '../body/send-paths.ts';
import { ImportedUpload } from '../body/imported-upload.ts';
import {
  HEADER,
  NAME,
  PROTOCOL_VERSION,
  asciiJson,
  errorPayload,
  headerJson,
  headerMap,
  readContext,
  requiresEndpoint,
  singleHeader,
  wireClaims,
  type HeaderMap,
} from './envelope.ts';
import type { AcceptHeader, BodyHeader, GrantHeader } from '../../../contracts/messages.ts';
import { addressIn, ownerOf } from '../logins/login-subjects.ts';
import { refuseIgnoredHeaders } from './ignored-headers.ts';
import { LazyBytes } from '../body/lazy-bytes.ts';
import { statusOf, type CallContext, type OperationCall, type OperationReply } from './operation.ts';
import {
  decodeRequest,
  readAccept,
  receiveParameters,
  requireBoundedParameters,
  type RequestBody,
} from './operation-request.ts';
import type { StreamWindow } from '../body/stream-windows.ts';
import {
  isAdminOperation,
  permitFor,
  type Permit,
  type RequestCounter,
  type ServedOperation,
  type ServerParts,
} from './operation-parts.ts';

const EMPTY = new Uint8Array(0);
/** Room for the headers beside an inline body or result. */
const HEADER_ROOM_BYTES = 64 * 1024;
/** For a caller that asks which node has its request. The sweep of the server adds up to half a second. */
const FIRST_HEARTBEAT_MS = 250;
const SLOW_READ_MS = 100;

export class OperationExchange {
  readonly #parts: ServerParts;
  readonly #operation: ServedOperation;
  readonly #msg: Msg;
  readonly #replyTo: string;
  readonly #arrivedMs: number;
  /** Set if the request arrived on the subjects of a login. */
  readonly #login: string | undefined;
  #headers: HeaderMap = new Map();
  #context: CallContext;
  #accept: AcceptHeader = { v: PROTOCOL_VERSION };
  #receiver: BodyReceiver | undefined;
  #isBodyBorrowed = false;
  #aborter: AbortController | undefined;
  #abortReason: Error | undefined;
  #keepAliveSentMs: number;
  #hasSentHeartbeat = false;
  #replied = false;
  /** Set if the reply may have to wait for its turn. */
  #pacedReply: Promise<void> | undefined;
  /** Undefined if the request is not counted. */
  #counter: RequestCounter | undefined;
  #stage: 'arrived' | 'verified' | 'handled' | 'streaming' = 'arrived';
  #status = 0;

  constructor(parts: ServerParts, operation: ServedOperation, msg: Msg, replyTo: string) {
    this.#parts = parts;
    this.#operation = operation;
    this.#msg = msg;
    this.#replyTo = replyTo;
    this.#login = ownerOf(msg.subject);
    this.#context = { requestId: '' };
    this.#arrivedMs = parts.clock.monotonicMs();
    this.#keepAliveSentMs = this.#arrivedMs;
  }

  /**
   * Decodes the request, runs its handler and replies. Returns the error code if it failed. Never rejects.
   */
  async run(): Promise<string | undefined> {
    try {
      this.#readHeaders();
      const { operators, callerChecks } = this.#parts;
      await (isAdminOperation(this.#operation) ? operators : callerChecks).run(() => this.#checkCaller());
      if (requiresEndpoint(this.#headers) && this.#context.origin?.endpoint === undefined)
        throw deniedBecause('The VPC endpoint of the request cannot be verified.');
      this.#stage = 'verified';
      const permit = await permitFor(this.#parts, this.#operation, this.#context);
      try {
        const call = await this.#readCall(permit);
        this.#stage = 'handled';
        const reply = await this.#operation.handler(call);
        this.#status = statusOf(this.#operation.description, reply);
        // The key that signed the request may have been revoked or have expired meanwhile.
        if (this.#operation.description.longPoll === true) await this.#checkCaller();
        await this.#reply(reply);
      } finally {
        permit.end();
      }
      if (this.#pacedReply !== undefined) await this.#pacedReply;
      return undefined;
    } catch (error) {
      return this.#replyError(error);
    } finally {
      if (this.#stage !== 'streaming') this.#finishCount();
    }
  }

  /** Instead of `run`: replies with `error` without reading the request, and returns its code. */
  refuse(error: S3Error): string {
    this.#context = { requestId: this.#parts.newRequestId() };
    this.#startCount();
    const code = this.#replyError(error);
    this.#finishCount();
    return code;
  }

  #startCount(): void {
    const isOfGateway =
      this.#parts.hasGateways &&
      (this.#headers.has(NAME.origin) || this.#headers.get(NAME.requestId) === PROBE_REQUEST_ID);
    if (isOfGateway || isAdminOperation(this.#operation)) return;
    this.#counter = this.#parts.requests;
    this.#counter?.started(this.#operation.description);
    this.#counter?.received(this.#msg.data.length);
  }

  #finishCount(): void {
    this.#counter?.finished(this.#operation.description, this.#status, this.#elapsedMs());
  }

  #elapsedMs(): number {
    return this.#parts.clock.monotonicMs() - this.#arrivedMs;
  }

  /** Sends a heartbeat if the caller requested them, unless it had better move to another node. */
  sayAlive(nowMs: number, canServe: boolean): void {
    const { alive, node } = this.#accept;
    if (!canServe && node === true && !isAdminOperation(this.#operation)) return;
    if (alive === undefined || this.#replied || this.#receiver !== undefined) return;
    const dueMs = this.#isEarlyHeartbeatDue() ? FIRST_HEARTBEAT_MS : alive;
    if (nowMs - this.#keepAliveSentMs < dueMs) return;
    this.#keepAliveSentMs = nowMs;
    this.#hasSentHeartbeat = true;
    this.#parts.publish(this.#replyTo, EMPTY, this.#withNode(singleHeader(HEADER.alive, '1')));
  }

  /** By default, a service import lets one message through, which an early heartbeat would use up. */
  #isEarlyHeartbeatDue(): boolean {
    return this.#accept.node === true && !this.#hasSentHeartbeat && !isImportedReply(this.#replyTo);
  }

  #withNode(headers: MsgHdrs): MsgHdrs {
    const suffix = this.#accept.node === true ? this.#parts.suffixOf(this.#operation) : undefined;
    if (suffix !== undefined) headers.append(HEADER.node, suffix);
    return headers;
  }

  #readHeaders(): void {
    try {
      this.#headers = headerMap(this.#msg);
    } finally {
      this.#startCount();
    }
    this.#context = { requestId: this.#parts.newRequestId() };
    this.#context = readContext(this.#headers, () => this.#context.requestId);
    this.#accept = readAccept(this.#headers.get(NAME.accept));
  }

  async #checkCaller(): Promise<void> {
    const { callers, logins } = this.#parts;
    const { name, subject } = this.#operation.description;
    const unchecked = { operation: name, subject, headers: this.#headers, payload: this.#msg.data };
    const call = { ...unchecked, context: this.#context };
    const checked =
      this.#login === undefined
        ? (callers?.check(call) ?? this.#context)
        : present(logins, 'the check of logins').callerOf(this.#login, call, addressIn(this.#msg.subject));
    this.#context = checked instanceof Promise ? await checked : checked;
  }

  async #readCall({ admission }: Permit): Promise<OperationCall> {
    const { description } = this.#operation;
    const { takesBody, name } = description;
    requireBoundedParameters(this.#msg, this.#headers, description);
    const request = decodeRequest(this.#msg, this.#headers, takesBody);
    const sent = this.#bodyOf(request.body);
    const document = request.parameters ?? (await receiveParameters(sent, description));
    const parameters = withoutAbsent(document, operations[name].request);
    const problem = this.#operation.validate(parameters);
    if (problem !== undefined) throw new S3Error('ValidationError', problem);
    refuseIgnoredHeaders(this.#headers, operations[name], parameters);
    const body = takesBody && request.parameters !== undefined ? sent : undefined;
    if (body !== undefined) checkLength(parameters['ContentLength'], body.lengthBytes, request.body.kind);
    if (this.#login !== undefined) {
      const logins = present(this.#parts.logins, 'the check of logins');
      this.#context = await logins.withAddresses(this.#login, this.#context, parameters);
    }
    const signal = (): AbortSignal => this.#signal();
    return {
      operation: name,
      context: this.#context,
      parameters,
      ...(body === undefined ? {} : { body }),
      admission,
      get signal() {
        return signal();
      },
    };
  }

  #bodyOf(body: RequestBody): IncomingBody {
    switch (body.kind) {
      case 'none':
        return bodyOf(EMPTY);
      case 'bytes':
        return {
          lengthBytes: body.bytes.length,
          bytes: once(body.bytes),
          announced: body.announced,
          claims: () => body.claims,
        };
      case 'stream':
        if (!this.#parts.allowsReplyTo(body.ack))
          throw validationError(`${HEADER.send} needs an inbox subject of this NATS system as ack`);
        return {
          lengthBytes: body.lengthBytes,
          bytes: Object.assign(
            new LazyBytes(
              () => this.#grant(body),
              () => undefined,
            ),
            { borrow: () => void (this.#isBodyBorrowed = true) },
          ),
          announced: body.announced,
          claims: () => this.#receiver?.claims ?? [],
        };
    }
  }

  /** Creates the receiver for the request body and sends the grant to the caller. */
  async #grant(body: RequestBody & { kind: 'stream' }): Promise<BodyReceiver> {
    const link = await this.#parts.bulk.get();
    const { shape, release } = link.receiving.take(this.#context.accountId, link.shape);
    let receiver: BodyReceiver;
    try {
      receiver = new BodyReceiver({
        link: isImportedReply(this.#replyTo) ? new ImportedUpload(link, body.ack) : link,
        ack: body.ack,
        login: this.#login,
        lengthBytes: body.lengthBytes,
        shape,
        ownerFinishes: true,
        isBorrowed: this.#isBodyBorrowed,
        onReceived: this.#counter?.received,
        onClose: (failure) => {
          release();
          if (failure !== undefined) this.#abort(failure);
        },
      });
    } catch (error) {
      release();
      throw error;
    }
    const grant: GrantHeader = {
      v: PROTOCOL_VERSION,
      to: receiver.subject,
      chunk: shape.chunkBytes,
      window: shape.windowChunks,
    };
    this.#receiver = receiver;
    this.#parts.publish(this.#replyTo, EMPTY, singleHeader(HEADER.grant, headerJson(grant)));
    return receiver;
  }

  async #reply(reply: OperationReply): Promise<void> {
    const headers = newHeaders();
    headers.append(HEADER.requestId, this.#context.requestId);
    for (const [name, value] of Object.entries(reply.headers ?? {})) headers.append(name, value);
    const payload = JSON.stringify(reply.result);
    if (reply.body !== undefined) return this.#replyWithBody(payload, headers, reply.body);
    if (payload.length * 3 <= this.#roomBytes() || Buffer.byteLength(payload) <= this.#roomBytes()) {
      this.#respond(payload, headers);
      return;
    }
    return this.#replyLargeResult(Buffer.from(payload), headers);
  }

  async #replyWithBody(result: string, headers: MsgHdrs, body: OutgoingBody): Promise<void> {
    const fitsInline = body.lengthBytes <= Math.min(INLINE_BODY_BYTES_MAX, this.#roomBytes());
    if (this.#accept.stream === true && fitsInline && result.length * 6 < HEADER_ROOM_BYTES / 2) {
      const isPaced = this.#accept.confirm === true && body.lengthBytes > UNPACED_BYTES_MAX;
      const path = this.#slowPathFor(body.lengthBytes);
      if (path !== undefined) await this.#offerStream(result, headers, body, { path });
      else if (isPaced && !isImportedReply(this.#replyTo)) await this.#replyInTurn(result, headers, body);
      else await this.#replyAfterRead(result, headers, await collectExactly(body));
    } else if (this.#accept.stream === true) {
      await this.#offerStream(result, headers, body);
    } else {
      await this.#replyInJson(result, headers, body);
    }
  }

  /** A lone call or an earlier release confirms nothing. A slow read then shows that links may be full. */
  #slowPathFor(lengthBytes: number): SendPath | undefined {
    const { replies } = this.#parts;
    if (this.#accept.node !== true || lengthBytes <= UNPACED_BYTES_MAX) return undefined;
    const mayQueue = this.#accept.confirm === true || this.#elapsedMs() >= SLOW_READ_MS;
    return mayQueue ? replies.slowPathTo(this.#replyTo, lengthBytes) : undefined;
  }

  /** A handler may return before it has read the shards, so a read can turn out to be slow only now. */
  async #replyAfterRead(result: string, headers: MsgHdrs, bytes: Buffer): Promise<void> {
    const path = this.#slowPathFor(bytes.length);
    const release = path && this.#parts.replies.tryReserve(this.#context.accountId ?? '', bytes.length);
    if (release === undefined) this.#replyInline(result, headers, bytes);
    else await this.#offerStream(result, headers, bodyOf(bytes), { path, onEnd: release });
  }

  #replyInline(result: string, headers: MsgHdrs, bytes: Buffer): void {
    const header: BodyHeader = { v: PROTOCOL_VERSION, kind: 'inline', length: bytes.length };
    if (this.#accept.checksum === true) header.claims = wireClaims([crc32cClaimOf(bytes)]);
    headers.append(HEADER.body, headerJson(header));
    headers.append(HEADER.result, asciiJson(result));
    this.#respond(bytes, headers);
  }

  /** If too many replies wait, the body becomes a stream, which is read only as it is sent. */
  async #replyInTurn(result: string, headers: MsgHdrs, body: OutgoingBody): Promise<void> {
    const { bulk, replies } = this.#parts;
    const release = replies.tryReserve(this.#context.accountId ?? '', body.lengthBytes);
    if (release === undefined) return this.#offerStream(result, headers, body);
    try {
      const bytes = await collectExactly(body);
      const reply = {
        link: await bulk.get(),
        replyTo: this.#replyTo,
        login: this.#login,
        bytes: bytes.length,
      };
      this.#pacedReply = replies.send(reply, () => this.#replyInline(result, headers, bytes)).then(release);
    } catch (error) {
      release();
      throw error;
    }
  }

  /** For manual use and simple clients: returns the body in base64, as a field of the result. */
  async #replyInJson(result: string, headers: MsgHdrs, body: OutgoingBody): Promise<void> {
    const encodedBytes = Math.ceil(body.lengthBytes / 3) * 4;
    const room = this.#roomBytes() - Buffer.byteLength(result);
    if (body.lengthBytes > INLINE_BODY_BYTES_MAX || encodedBytes > room) {
      await releaseBody(body);
      throw invalidRequest(
        `A body of ${body.lengthBytes} bytes does not fit a message: ask for a Range, or for a stream with the header ${HEADER.accept}.`,
      );
    }
    const bytes = await collectExactly(body);
    const document = { ...(JSON.parse(result) as object), Body: bytes.toString('base64') };
    this.#respond(JSON.stringify(document), headers);
  }

  /** Sends a result that exceeds max_payload as a body stream, if the caller supports streams. */
  async #replyLargeResult(result: Buffer, headers: MsgHdrs): Promise<void> {
    if (result.length > RESULT_BYTES_MAX || this.#accept.stream !== true) {
      throw invalidRequest(`A reply of ${result.length} bytes does not fit a message: ask for less.`);
    }
    await this.#offerStream('', headers, bodyOf(result));
  }

  /** Calls `onEnd` once, when the body is no longer needed. */
  async #offerStream(
    result: string,
    headers: MsgHdrs,
    body: OutgoingBody,
    { path, onEnd }: { readonly path?: SendPath | undefined; readonly onEnd?: () => void } = {},
  ): Promise<void> {
    let sender: BodySender;
    let window: StreamWindow | undefined;
    try {
      const link = await this.#parts.bulk.get();
      window = link.offering.take(this.#context.accountId, link.shape);
      const options = { shape: window.shape, login: this.#login, isPaced: this.#accept.node === true, path };
      // The sender copies each piece into a chunk before it reads the next one.
      body.bytes.borrow?.({ isSlow: false });
      const checked = this.#accept.checksum === true && result !== '' ? withCrc32c(body) : undefined;
      sender = new BodySender(link, checked ?? body, 'receiver', options);
      const header: BodyHeader = {
        v: PROTOCOL_VERSION,
        kind: 'stream',
        length: body.lengthBytes,
        ack: sender.ack,
        chunk: window.shape.chunkBytes,
        window: window.shape.windowChunks,
        ...(checked && { announced: [...checked.announced] }),
      };
      headers.append(HEADER.body, headerJson(header));
    } catch (error) {
      window?.release();
      onEnd?.();
      await releaseBody(body);
      throw error;
    }
    supervise(this.#sendBody(sender, window).finally(onEnd), this.#parts.logger, 'sending a body');
    this.#respond(result, this.#withNode(headers));
  }

  async #sendBody(sender: BodySender, window: StreamWindow): Promise<void> {
    this.#stage = 'streaming';
    sender.onSent = this.#counter?.sent;
    try {
      await sender.run();
    } catch (error) {
      this.#status = CLIENT_CLOSED_STATUS;
      this.#parts.logger.debug('sending a reply body was interrupted', {
        requestId: this.#context.requestId,
        error,
      });
      this.#abort(errorOf(error));
    } finally {
      window.release();
      this.#finishCount();
    }
  }

  #replyError(error: unknown): string {
    const s3 = s3ErrorOf(error);
    this.#logError(s3, error);
    const headers = newHeaders();
    headers.append(HEADER.requestId, this.#context.requestId);
    headers.append(HEADER.status, String(s3.status));
    headers.append(HEADER.errorCode, String(s3.status));
    headers.append(HEADER.error, headerJson(`${s3.code}: ${s3.message}`).slice(1, -1));
    const { fields, headers: extra } = s3;
    if (Object.keys(fields).length > 0 || Object.keys(extra).length > 0) {
      headers.append(HEADER.errorDetail, headerJson({ fields, headers: extra }));
    }
    this.#respond(errorPayload(s3), headers, s3.status >= 500);
    // An upload that its sender has abandoned is no failure of the node.
    this.#status = s3.status >= 500 && this.#abortReason !== undefined ? CLIENT_CLOSED_STATUS : s3.status;
    if (this.#stage === 'arrived' || this.#stage === 'verified') {
      const caller = this.#stage === 'verified' ? this.#context : { requestId: this.#context.requestId };
      this.#counter?.refused?.(this.#operation.description.name, caller, s3, this.#elapsedMs());
    }
    return s3.code;
  }

  #logError(s3: S3Error, error: unknown): void {
    const fields = { operation: this.#operation.description.name, requestId: this.#context.requestId, error };
    if (s3.code === 'InternalError') this.#parts.logger.error('an operation failed', fields);
    else if (s3.status >= 500 && s3.code !== 'SlowDown')
      this.#parts.logger.warn('could not complete an operation', fields, ['error']);
    else this.#parts.logger.debug('an operation was refused', fields);
  }

  #respond(payload: Uint8Array | string, headers: MsgHdrs, hasFailed = false): void {
    const near = this.#headers.get(NAME.near);
    if (near !== undefined && !hasFailed) this.#parts.confirmNear(this.#operation, near, headers);
    this.#replied = true;
    this.#counter?.sent(Buffer.byteLength(payload));
    if (this.#receiver !== undefined) this.#receiver.finish(payload, headers);
    else this.#parts.publish(this.#replyTo, payload, headers);
  }

  #roomBytes(): number {
    return this.#parts.maxPayloadBytes() - HEADER_ROOM_BYTES;
  }

  /** Created on first use, because most handlers never read it. */
  #signal(): AbortSignal {
    this.#aborter ??= new AbortController();
    if (this.#abortReason !== undefined) this.#aborter.abort(this.#abortReason);
    return this.#aborter.signal;
  }

  #abort(reason: Error): void {
    this.#abortReason ??= reason;
    this.#aborter?.abort(reason);
  }
}

function checkLength(declared: unknown, actual: number, kind: RequestBody['kind']): void {
  if (typeof declared !== 'number' || declared === actual) return;
  const hint = kind === 'none' ? `: send it inline, or ask for a stream with the header ${HEADER.send}` : '';
  throw new S3Error('IncompleteBody', `ContentLength is ${declared}, the body has ${actual} bytes${hint}.`);
}

async function collectExactly(body: OutgoingBody): Promise<Buffer> {
  const bytes = await collect(body.bytes, body.lengthBytes);
  if (bytes.length === body.lengthBytes) return bytes;
  throw new PredastoreError('internal', `a body of ${body.lengthBytes} bytes ended after ${bytes.length}`);
}
