// The high-level TypeScript client: one typed method for each operation, streaming bodies, and safe retries.
//
//   // or { servers: ['nats://127.0.0.1:4222'], accountId: '123456789012' }
//   const store = await connectStore();
//   await store.putObject({ Bucket: 'photos', Key: 'cat', Body: 'meow' });
//   const { Body } = await store.getObject({ Bucket: 'photos', Key: 'cat' });
//
// Reads are retried. A write is retried if its body can be sent again, and if it has an idempotency key or is
// known to have had no effect. An interrupted download resumes where it stopped (resuming-body.ts).
//
// Invariants:
//   S1. Every failure is an S3Error. A method makes at most `attempts` attempts, if that is given.
//   S2. The store reads a request body to its end or releases it. The caller must read a reply body or call
//       `return()` on it, as `break` does.

import { setMaxListeners } from 'node:events';
import type { CallContext } from '../bus/rpc/operation.ts';
import {
  operationNames,
  operations,
  type OperationName,
  type ReplyOf,
  type RequestOf,
  type ReturnsBody,
  type TakesBody,
} from '../../contracts/operations.ts';
import { s3ErrorOf } from '../../contracts/s3-error-of.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { once, type IncomingBody } from '../../base/core/body.ts';
import { createDigest, type Digest } from '../../base/platform/digests.ts';
import { systemRandom } from '../../base/platform/random.ts';
import type { CallOptions, CallReply } from './call.ts';
import type { Client } from './client.ts';
import { connectClient, type ConnectOptions } from './connect-client.ts';
import { optionsFrom } from './environment.ts';
import { isUnapplied } from './failover.ts';
import { resumingBody, type ReceivedBody } from './resuming-body.ts';
import { Retry, type RetryOptions } from './retry.ts';
import { watchMethods, type WatchMethods } from './watch.ts';

export interface StoreOptions extends RetryOptions {
  /** The caller's account: 12 digits. */
  readonly accountId?: string;
  readonly principalArn?: string;
  /**
   * Returns the current W3C trace context, and is called for every request. OpenTelemetry's
   * `propagation.inject` can supply it.
   */
  readonly trace?: () => { readonly traceparent?: string; readonly tracestate?: string };
  /** Verifies whole objects against their checksum or MD5 ETag while they are read. Default: true. */
  readonly verify?: boolean;
}

export interface MethodOptions {
  /** Makes a write safe to repeat: `auto` takes a fresh random key for this call. */
  readonly idempotencyKey?: string;
  readonly requestId?: string;
  /** Aborts the call. */
  readonly signal?: AbortSignal;
}

type BodyIn<Name extends OperationName> =
  TakesBody<Name> extends true ? { readonly Body?: BodyInput } : unknown;
type BodyOut<Name extends OperationName> =
  ReturnsBody<Name> extends true ? { readonly Body: ReceivedBody } : unknown;

export type MethodInput<Name extends OperationName> = Omit<RequestOf<Name>, 'Body'> & BodyIn<Name>;
export type MethodOutput<Name extends OperationName> = Omit<ReplyOf<Name>, 'Body'> & BodyOut<Name>;

/** `putObject`, `getObject`, …: every operation of the contract. */
export type StoreMethods = {
  readonly [Name in OperationName as Uncapitalize<Name>]: (
    input: MethodInput<Name>,
    options?: MethodOptions,
  ) => Promise<MethodOutput<Name>>;
};

export type Store = StoreMethods &
  WatchMethods & {
    /** Fails all pending calls, and disconnects if the store opened its own connection. */
    close(): Promise<void>;
  };

/** A store over a client that exists already; `close` leaves its bus open. */
export function storeOver(client: Client, options: StoreOptions = {}): Store {
  return assemble(new StoreCaller(client, options), () => {
    client.close();
    return Promise.resolve();
  });
}

/**
 * Connects to NATS and returns the store. Without options, it reads the variables that `predastore
 * client-key` prints.
 */
export async function connectStore(options?: ConnectOptions & StoreOptions): Promise<Store> {
  // eslint-disable-next-line no-restricted-properties -- the default is the caller's environment
  const chosen: ConnectOptions & StoreOptions = options ?? optionsFrom(process.env);
  const connected = await connectClient(chosen);
  return assemble(new StoreCaller(connected.client, chosen), () => connected.close());
}

function assemble(caller: StoreCaller, close: () => Promise<void>): Store {
  const methods = operationNames.map((name): [string, unknown] => [
    name.charAt(0).toLowerCase() + name.slice(1),
    (input: object, options?: MethodOptions) => caller.run(name, input, options ?? {}),
  ]);
  const { closing } = caller;
  setMaxListeners(0, closing.signal);
  const watching = watchMethods({ run: caller.run.bind(caller), closed: closing.signal });
  // One entry per operation, as the type says; TypeScript cannot follow the names through a list.
  return Object.assign(Object.fromEntries(methods) as StoreMethods, watching, {
    close: () => {
      closing.abort();
      return close();
    },
  });
}

/** A request id that the caller has chosen may be that of another write too. */
function cancellingOf(
  source: BodySource | undefined,
  { requestId }: MethodOptions,
): Pick<CallOptions, 'cancelIf'> {
  return source?.repeatable === true && requestId === undefined ? { cancelIf: 'unknown' } : {};
}

class StoreCaller {
  readonly closing = new AbortController();
  readonly #client: Client;
  readonly #options: StoreOptions;

  constructor(client: Client, options: StoreOptions) {
    this.#client = client;
    this.#options = options;
  }

  async run(name: OperationName, input: object, options: MethodOptions): Promise<object> {
    const { Body: given, ...parameters } = input as { Body?: BodyInput } & Record<string, unknown>;
    const context = this.#contextOf(options);
    const source = operations[name].takesBody ? incomingBody(given ?? '', parameters) : undefined;
    const isSafe =
      operations[name].readOnly || (parameters['ClientToken'] ?? context.idempotencyKey) !== undefined;
    const cancelling = cancellingOf(source, options);
    const retry = new Retry(this.#options, options.signal, this.closing.signal);
    for (;;) {
      const body = source?.open();
      try {
        const reply = await this.#once(name, parameters, {
          context,
          ...options,
          ...cancelling,
          ...(body && { body }),
        });
        return this.#outputOf(name, parameters, reply, options);
      } catch (error) {
        const failure = s3ErrorOf(error);
        const canRepeat = (isSafe || isUnapplied(failure)) && source?.repeatable !== false;
        await retry.again(failure, canRepeat);
      }
    }
  }

  #once(
    name: OperationName,
    parameters: object,
    { context, body, signal, cancelIf }: CallOptions,
  ): Promise<CallReply> {
    return this.#client.call(name, parameters, {
      context,
      canRepeat: true,
      ...(cancelIf && { cancelIf }),
      ...(body === undefined ? {} : { body }),
      ...(signal === undefined ? {} : { signal }),
    });
  }

  #outputOf(
    name: OperationName,
    parameters: Readonly<Record<string, unknown>>,
    reply: CallReply,
    options: MethodOptions,
  ): object {
    const { body, result } = reply;
    if (body === undefined) return result;
    const Body = resumingBody({
      first: { ...reply, body },
      parameters,
      verify: this.#options.verify ?? true,
      retry: new Retry(this.#options, options.signal, this.closing.signal),
      fetch: (more) =>
        this.#once(name, { ...parameters, ...more }, { ...options, context: this.#contextOf(options) }),
    });
    return { ...result, Body };
  }

  #contextOf({ requestId, idempotencyKey }: MethodOptions): CallContext {
    const { accountId, principalArn, trace } = this.#options;
    const isNamed = accountId !== undefined || this.#client.signs;
    const key = idempotencyKey === 'auto' ? freshKey(isNamed) : idempotencyKey;
    return {
      requestId: requestId ?? systemRandom.bytes(8).toString('hex').toUpperCase(),
      ...(accountId === undefined ? {} : { accountId }),
      ...(principalArn === undefined ? {} : { principalArn }),
      ...(key === undefined ? {} : { idempotencyKey: key }),
      ...trace?.(),
    };
  }
}

/** A node ignores the key of a request without an account, so none is generated. */
function freshKey(isNamed: boolean): string | undefined {
  return isNamed ? systemRandom.bytes(16).toString('hex') : undefined;
}

/**
 * Text is UTF-8. A stream (Node's Readable is one) needs `ContentLength` among the parameters, and is read
 * once.
 */
export type BodyInput = string | Uint8Array | AsyncIterable<Uint8Array>;

interface BodySource {
  /** Whether `open` may be called more than once. */
  readonly repeatable: boolean;
  open(): IncomingBody;
}

function incomingBody(given: BodyInput, parameters: Readonly<Record<string, unknown>>): BodySource {
  const bytes = typeof given === 'string' ? Buffer.from(given) : given;
  if (bytes instanceof Uint8Array) {
    return { repeatable: true, open: () => withChecksum(once(bytes), bytes.length) };
  }
  const length = parameters['ContentLength'];
  if (typeof length !== 'number')
    throw new S3Error('MissingContentLength', 'Give ContentLength together with a stream as Body.');
  return { repeatable: false, open: () => withChecksum(bytes, length) };
}

/** Sends a CRC32C after the body, so that the node rejects a body that was corrupted in transit. */
function withChecksum(bytes: AsyncIterable<Uint8Array>, lengthBytes: number): IncomingBody {
  let digest: Digest | undefined;
  async function* pass(): AsyncGenerator<Uint8Array> {
    digest = await createDigest('crc32c');
    for await (const piece of bytes) {
      digest.update(piece);
      yield piece;
    }
  }
  return {
    lengthBytes,
    bytes: pass(),
    announced: ['crc32c'],
    claims: () => (digest === undefined ? [] : [{ algorithm: 'crc32c', digest: digest.finish() }]),
  };
}
