// The high-level TypeScript client: one typed method for each operation, streaming bodies, and safe retries.
//
//   // or { servers: ['nats://127.0.0.1:4222'], accountId: '123456789012' }
//   const store = await connectStore();
//   await store.putObject({ Bucket: 'photos', Key: 'cat', Body: 'meow' });
//   const { Body } = await store.getObject({ Bucket: 'photos', Key: 'cat' });
//
// requester.ts retries requests, resuming-body.ts verifies and resumes downloads, and stream-upload.ts sends
// streams that can be read only once.
//
// Invariants:
//   S1. Every failure is an S3Error. A request has at most `attempts` attempts, if that is given.
//   S2. The store reads a request body to its end or releases it. The caller must read a reply body, cancel
//       it, or abort the signal of its call.
//   S3. Every input reaches the node as the caller wrote it, or is refused (checked-input.ts).

import { setMaxListeners } from 'node:events';
import { isUint8Array } from 'node:util/types';
import { MIB, PART_BYTES_MIN } from '../../base/core/limits.ts';
import {
  operationNames,
  operations,
  type OperationName,
  type ReplyOf,
  type RequestOf,
  type ReturnsBody,
  type TakesBody,
} from '../../contracts/operations.ts';
import { validationError } from '../../contracts/s3-errors.ts';
import { CallerStream, contentOf, sourceOf, type BodyInput, type Content } from './body-source.ts';
import type { Endings } from './call-errors.ts';
import { requireSendable, requireUsableOptions } from './checked-input.ts';
import type { Client } from './client.ts';
import { connectClient, type ConnectOptions } from './connect-client.ts';
import { optionsFrom } from './environment.ts';
import { asksForRange } from './expected-digest.ts';
import { listingMethods, type ListingMethods } from './listings.ts';
import { Requester, type Answer, type MethodOptions, type Request, type StoreOptions } from './requester.ts';
import { resumingBody, type ReceivedBody } from './resuming-body.ts';
import { uploadStream } from './stream-upload.ts';
import type { Warnings } from './warnings.ts';
import { watchMethods, type WatchMethods } from './watch.ts';

const PART_SIZE_BYTES = { usual: 8 * MIB, least: PART_BYTES_MIN, most: 1024 * MIB };

type BodyIn<Name extends OperationName> =
  TakesBody<Name> extends true ? { readonly Body?: BodyInput } : unknown;
type BodyOut<Name extends OperationName> =
  ReturnsBody<Name> extends true ? { readonly Body: ReceivedBody } : unknown;

export type MethodInput<Name extends OperationName> = Omit<RequestOf<Name>, 'Body'> & BodyIn<Name>;
/** `Warnings` is present only if the node has sent one. */
export type MethodOutput<Name extends OperationName> = Omit<ReplyOf<Name>, 'Body'> &
  BodyOut<Name> & { readonly Warnings?: Warnings };

/** `putObject`, `getObject`, …: every operation of the contract. */
export type StoreMethods = {
  readonly [Name in OperationName as Uncapitalize<Name>]: (
    input: MethodInput<Name>,
    options?: MethodOptions,
  ) => Promise<MethodOutput<Name>>;
};

export type Store = StoreMethods &
  ListingMethods &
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
  partSizeOf(chosen);
  const connected = await connectClient(chosen);
  return assemble(new StoreCaller(connected.client, chosen), () => connected.close());
}

function assemble(caller: StoreCaller, close: () => Promise<void>): Store {
  const methods = operationNames.map((name): [string, unknown] => [
    name.charAt(0).toLowerCase() + name.slice(1),
    (input?: object, options?: MethodOptions) => caller.run(name, input ?? {}, options ?? {}),
  ]);
  const { closing } = caller;
  setMaxListeners(0, closing.signal);
  const watching = watchMethods({ run: caller.run.bind(caller), closed: closing.signal });
  // One entry per operation, as the type says; TypeScript cannot follow the names through a list.
  const calls = Object.fromEntries(methods) as StoreMethods;
  return Object.assign(calls, listingMethods(calls), watching, {
    close: () => {
      closing.abort();
      return close();
    },
  });
}

function partSizeOf({ partSizeBytes = PART_SIZE_BYTES.usual }: StoreOptions): number {
  const { least, most } = PART_SIZE_BYTES;
  if (Number.isInteger(partSizeBytes) && partSizeBytes >= least && partSizeBytes <= most)
    return partSizeBytes;
  throw validationError(`partSizeBytes must be a whole number from ${least} to ${most}.`);
}

class StoreCaller {
  readonly closing = new AbortController();
  readonly #requester: Requester;
  readonly #options: StoreOptions;
  readonly #partSizeBytes: number;

  constructor(client: Client, options: StoreOptions) {
    this.#requester = new Requester(client, options, this.closing.signal);
    this.#options = options;
    this.#partSizeBytes = partSizeOf(options);
  }

  async run(name: OperationName, input: object, options: MethodOptions): Promise<object> {
    const operation = operations[name];
    const { Body: given, ...parameters } = input as Record<string, unknown>;
    const request = { name, parameters, options };
    const endings = { signal: options.signal, closed: this.closing.signal };
    requireUsableOptions(operation, options);
    const content = operation.takesBody ? contentOf(given ?? '', endings) : undefined;
    try {
      requireSendable(operation, input);
      if (operation.returnsBody) return await this.#download(request, endings);
      return outputOf(await (content ? this.#upload(request, content) : this.#requester.send(request)));
    } finally {
      if (!isUint8Array(content)) content?.release();
    }
  }

  #upload(request: Request, content: Content): Promise<Answer> {
    const { name, parameters, options } = request;
    // The ETag is then made of that checksum. `run` has made this copy of the input.
    if (parameters['SkipMD5'] === true && !namesChecksum(parameters))
      (parameters as Record<string, unknown>)['ChecksumAlgorithm'] = 'CRC64NVME';
    const declared = parameters['ContentLength'] ?? undefined;
    const { idempotencyKey: key = '' } = options;
    const isKeyed = key !== '' && key !== 'auto';
    if (content instanceof CallerStream && options.streamsOnce !== true) {
      const send = (one: Request): Promise<Answer> => this.#requester.send(one);
      return uploadStream({ request, stream: content, partSizeBytes: this.#partSizeBytes, isKeyed, send });
    }
    const source = sourceOf(content, declared);
    // A repetition may have another kind of body, and the node compares the parameters.
    const sent =
      isKeyed && typeof declared === 'number' ? { ...parameters, ContentLength: undefined } : parameters;
    return this.#requester.send({ name, parameters: sent, options, source });
  }

  async #download(request: Request, endings: Endings): Promise<object> {
    const { name, parameters, options } = request;
    const needsChecksums = this.#options.verify !== false && !asksForRange(parameters);
    // `run` has made this copy of the input.
    if (needsChecksums) (parameters as Record<string, unknown>)['ChecksumMode'] ??= 'ENABLED';
    const answer = await this.#requester.send(request);
    const { result, body } = answer;
    if (body === undefined) return outputOf(answer);
    const Body = resumingBody({
      result,
      body,
      parameters,
      options: this.#options,
      endings,
      fetch: (more, signal) =>
        this.#requester.once({
          name,
          parameters: { ...parameters, ...more },
          options: { ...options, signal },
        }),
    });
    return { ...outputOf(answer), Body };
  }
}

function namesChecksum(parameters: Request['parameters']): boolean {
  return Object.entries(parameters).some(([name, value]) => name.startsWith('Checksum') && Boolean(value));
}

function outputOf({ result, warnings }: Answer): object {
  return warnings === undefined ? result : { ...result, Warnings: warnings };
}
