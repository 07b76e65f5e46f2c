// Makes one request of the store, with its retries.
//
// Reads are retried. A write is retried if its body can be sent again, and if it has an idempotency key or is
// known to have had no effect. The error of a write says whether any of its attempts may have taken effect.

import type { IncomingBody } from '../../base/core/body.ts';
import { systemRandom } from '../../base/platform/random.ts';
import { operations, type OperationName } from '../../contracts/operations.ts';
import { s3ErrorOf } from '../../contracts/s3-error-of.ts';
import type { CallContext } from '../bus/rpc/operation.ts';
import type { BodySource } from './body-source.ts';
import { cancellationOf, mayHaveApplied, withUnknownOutcome } from './call-errors.ts';
import type { CallOptions, CallReply } from './call.ts';
import type { Client } from './client.ts';
import { isUnapplied } from './failover.ts';
import { Retry, type RetryOptions } from './retry.ts';
import { warningsIn, type Warnings } from './warnings.ts';

export interface StoreOptions extends RetryOptions {
  /** The caller's account: 12 digits. */
  readonly accountId?: string;
  readonly principalArn?: string;
  /**
   * Returns the current W3C trace context, and is called for every request. OpenTelemetry's
   * `propagation.inject` can supply it.
   */
  readonly trace?: () => { readonly traceparent?: string; readonly tracestate?: string };
  /** Verifies downloads while they are read. Default: true. */
  readonly verify?: boolean;
  /** How much of a stream is buffered. Default: 8 MiB. At least 5 MiB. */
  readonly partSizeBytes?: number;
}

export interface MethodOptions {
  /** Makes a write safe to repeat: `auto` takes a fresh random key for this call. */
  readonly idempotencyKey?: string;
  readonly requestId?: string;
  /** Cancels the call, and then the body of its reply until that has ended. */
  readonly signal?: AbortSignal;
  /** @internal Asked before a stream becomes a multipart upload. Otherwise it is one request. */
  readonly allowsParts?: () => Promise<boolean>;
  /** @internal Sends a stream with `ContentLength` as it is read. The caller repeats the call itself. */
  readonly streamsOnce?: boolean;
}

export interface Request {
  readonly name: OperationName;
  readonly parameters: Readonly<Record<string, unknown>>;
  readonly options: MethodOptions;
  readonly source?: BodySource | undefined;
  /** It is a write that is safe to repeat without an idempotency key. */
  readonly isRepeatable?: boolean;
  /** It is a step of the caller's write, and changes no object by itself. */
  readonly isPreparation?: boolean;
  /** The signal prevents further attempts, but does not interrupt one. */
  readonly outlivesSignal?: boolean;
  /** Replaces the option of the store. */
  readonly attempts?: number;
}

export interface Answer extends CallReply {
  readonly warnings: Warnings | undefined;
}

export class Requester {
  readonly #client: Client;
  readonly #options: StoreOptions;
  readonly #closed: AbortSignal;

  constructor(client: Client, options: StoreOptions, closed: AbortSignal) {
    this.#client = client;
    this.#options = options;
    this.#closed = closed;
  }

  async send(request: Request): Promise<Answer> {
    const { source, attempts } = request;
    const endings = { signal: request.options.signal, closed: this.#closed };
    const context = this.#contextOf(request.options);
    const retry = new Retry(
      attempts === undefined ? this.#options : { attempts },
      endings.signal,
      this.#closed,
    );
    let isUnknown = false;
    try {
      for (;;) {
        const cancellation = cancellationOf(endings);
        if (cancellation !== undefined) throw cancellation;
        const body = source && sentBodyOf(source.open());
        try {
          return answerOf(await this.once(request, context, body));
        } catch (error) {
          const failure = s3ErrorOf(error);
          isUnknown ||= mayChange(request, body) && mayHaveApplied(failure);
          await retry.again(failure, canRepeat(request, context, isUnapplied(failure)));
        }
      }
    } catch (error) {
      const failure = cancellationOf(endings) ?? s3ErrorOf(error);
      throw isUnknown ? withUnknownOutcome(failure) : failure;
    }
  }

  /** One attempt. */
  once(
    request: Request,
    context = this.#contextOf(request.options),
    body?: IncomingBody,
  ): Promise<CallReply> {
    const { name, parameters, options, outlivesSignal } = request;
    const signal = outlivesSignal === true ? undefined : options.signal;
    return this.#client.call(name, parameters, {
      context,
      canRepeat: true,
      wantsChecksum: operations[name].returnsBody && this.#options.verify !== false,
      ...cancellingOf(request),
      ...(body === undefined ? {} : { body }),
      ...(signal === undefined ? {} : { signal }),
    });
  }

  #contextOf({ requestId, idempotencyKey }: MethodOptions): CallContext {
    const { accountId, principalArn, trace } = this.#options;
    const isNamed = accountId !== undefined || this.#client.signs;
    const key = idempotencyKey === 'auto' ? freshKey(isNamed) : idempotencyKey;
    return {
      requestId: requestId ?? systemRandom.bytes(8).toString('hex').toUpperCase(),
      ...(accountId === undefined ? {} : { accountId }),
      ...(principalArn === undefined ? {} : { principalArn }),
      // A node ignores an empty key, so it must not make a write count as repeatable.
      ...(key === undefined || key === '' ? {} : { idempotencyKey: key }),
      ...trace?.(),
    };
  }
}

/** Until the end of a body is sent, the node cannot have stored it. */
interface SentBody extends IncomingBody {
  hasEnded: boolean;
}

function sentBodyOf(body: IncomingBody): SentBody {
  const { lengthBytes, bytes, announced } = body;
  const claims: IncomingBody['claims'] = () => {
    sent.hasEnded = true;
    return body.claims();
  };
  const sent: SentBody = { lengthBytes, bytes, announced, claims, hasEnded: false };
  return sent;
}

function answerOf(reply: CallReply): Answer {
  return Object.assign(reply, { warnings: warningsIn(reply.headers) });
}

/** A node may store an empty body without asking for it. */
function mayChange({ name, isPreparation }: Request, body: SentBody | undefined): boolean {
  if (operations[name].readOnly || isPreparation === true) return false;
  return body === undefined || body.hasEnded || body.lengthBytes === 0;
}

function canRepeat(request: Request, context: CallContext, hadNoEffect: boolean): boolean {
  const { name, parameters, source, isRepeatable } = request;
  const hasKey = (parameters['ClientToken'] ?? context.idempotencyKey) !== undefined;
  const isSafe = operations[name].readOnly || isRepeatable === true || hasKey;
  return (isSafe || hadNoEffect) && source?.repeatable !== false;
}

/** A request id that the caller has chosen may be that of another write too. */
function cancellingOf({ source, options }: Request): Pick<CallOptions, 'cancelIf'> {
  return source?.repeatable === true && options.requestId === undefined ? { cancelIf: 'unknown' } : {};
}

/** A node ignores the key of a request without an account, so none is generated. */
function freshKey(isNamed: boolean): string | undefined {
  return isNamed ? systemRandom.bytes(16).toString('hex') : undefined;
}
