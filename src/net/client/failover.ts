// Keeps the calls of a client away from a node that has gone silent
// (docs/internals/decisions/0055-silent-nodes.md).
//
// Invariants:
//   F1. A write is sent only to a node that has just answered, and only once.
//   F2. A read whose node or NATS server goes silent is sent again. A PutObject is cancelled instead, which
//       tells whether it was stored. Any other write waits for its timeout, because its node may be busy.

import type { IncomingBody } from '../../base/core/body.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { nextTurn } from '../../base/platform/clock.ts';
import { settled } from '../../base/platform/task.ts';
import { operations, type OperationName } from '../../contracts/operations.ts';
import { s3ErrorOf } from '../../contracts/s3-error-of.ts';
import { isS3Error, S3Error } from '../../contracts/s3-errors.ts';
import type { Bus, BusConnection } from '../bus/connection.ts';
import { NOT_STORED_HEADER } from '../bus/rpc/envelope.ts';
import type { CallOptions, CallReply } from './call.ts';
import type { NearNode, NearRoute } from './near-node.ts';
import type { NodeLocator } from './node-locator.ts';
import { hasReachedNoNode } from './pending-exchange.ts';
import { CONFIRM_MS, NodeSilentError } from './silence-watch.ts';

/** How one attempt of a call is sent. */
export interface Route {
  /** Without it, the request goes to the general subject. */
  readonly suffix?: string | undefined;
  /** If it is set, the attempt fails with NodeSilentError when its node goes silent (silence-watch.ts). */
  readonly confirmMs?: number | undefined;
  readonly writeToken?: string | undefined;
  /** The token of the write that the request cancels. It is never sent to the general subject. */
  readonly cancels?: string;
  /** Called if the request went to the general subject after all, without its token. */
  readonly onGeneral?: () => void;
  readonly near?: NearRoute['near'] | undefined;
}

export interface RoutedCall {
  readonly operation: OperationName;
  /** The general subject. */
  readonly subject: string;
  readonly parameters: object;
  readonly options: CallOptions;
  /** Set if the call prefers the node on this machine. */
  readonly nearNode: NearNode | undefined;
  readonly send: (options: CallOptions, route: Route) => Promise<CallReply>;
}

const ATTEMPTS = 3;
const MOVE_TIMEOUT_MS = 3_000;
const RECONNECT_TIMEOUT_MS = 5_000;
const WATCHED: Route = { confirmMs: CONFIRM_MS.repeatable };
const unapplied = new WeakSet<S3Error>();

/** Whether the write that failed with `error` has had no effect, and never will. */
export function isUnapplied(error: S3Error): boolean {
  return unapplied.has(error);
}

function asUnapplied(error: unknown): S3Error {
  const failure = s3ErrorOf(error);
  unapplied.add(failure);
  return failure;
}

export class Failover {
  readonly #locator: NodeLocator;
  readonly #bus: Bus;
  readonly #connection: BusConnection;

  constructor(locator: NodeLocator, bus: Bus) {
    this.#locator = locator;
    this.#bus = bus;
    this.#connection = bus.control;
  }

  call(call: RoutedCall): Promise<CallReply> {
    return operations[call.operation].readOnly ? this.#read(call) : this.#write(call);
  }

  async #read(call: RoutedCall): Promise<CallReply> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await this.#readOnce(call);
      } catch (error) {
        if (attempt === ATTEMPTS) throw error;
        if (!(error instanceof NodeSilentError) && !(await this.#hasMoved(call.operation, error)))
          throw error;
      }
    }
  }

  async #readOnce({ subject, options, nearNode, send }: RoutedCall): Promise<CallReply> {
    const route = nearNode && (await unlessAborted(nearNode.route(subject, 'read'), options.signal));
    if (route !== undefined) return send(options, { suffix: route.suffix, near: route.near, ...WATCHED });
    if (!this.#locator.isCautious) return send(options, WATCHED);
    const node = await unlessAborted(this.#locator.locateShared(subject), options.signal);
    // A node that cannot be probed looks silent while it works, so a read is given up for that only once.
    return send(options, node === undefined ? {} : { suffix: node.suffix, ...WATCHED });
  }

  async #write(call: RoutedCall): Promise<CallReply> {
    const { options, send } = call;
    const node = (await this.#locateFor(call)) ?? {};
    let writeToken = isCancellable(call) ? node.writeToken : undefined;
    const waitMs = options.canRepeat === true ? CONFIRM_MS.repeatable : CONFIRM_MS.failing;
    const confirmMs = writeToken === undefined ? undefined : waitMs;
    try {
      const onGeneral = (): void => (writeToken = undefined);
      return await send(options, { suffix: node.suffix, near: node.near, confirmMs, writeToken, onGeneral });
    } catch (error) {
      const { code, headers } = s3ErrorOf(error);
      if (code === 'WriteCancelled') throw notStored(error);
      if (headers[NOT_STORED_HEADER] !== undefined || hasReachedNoNode(error)) throw asUnapplied(error);
      if (writeToken === undefined || !needsCancelling(error, options)) throw error;
      return this.#cancel(call, writeToken, error);
    }
  }

  async #locateFor(call: RoutedCall): Promise<Route | undefined> {
    const { operation, subject, nearNode } = call;
    const { body, signal } = call.options;
    const locate = (): Promise<Route | undefined> => unlessAborted(this.#locator.locate(subject), signal);
    try {
      const kind = isCancellable(call) ? 'cancellable' : 'other';
      const route = nearNode && (await unlessAborted(nearNode.route(subject, kind), signal));
      if (route !== undefined) return route;
      return await locate().catch(async (error: unknown) => {
        if (await this.#hasMoved(operation, error)) return locate();
        throw error;
      });
    } catch (error) {
      settled(Promise.resolve(body?.bytes[Symbol.asyncIterator]().return?.()), 'the call has failed already');
      throw asUnapplied(error);
    }
  }

  /** Whether the failure was that of a NATS server, and the connection is now with another one. */
  async #hasMoved(operation: OperationName, error: unknown): Promise<boolean> {
    const { nats } = this.#connection;
    if (s3ErrorOf(error).cause === undefined || nats.isClosed() || nats.getServers().length < 2) return false;
    // Every release serves the operations on objects, so no node at all is behind this server.
    if (hasReachedNoNode(error) && operations[operation].direct) {
      this.#bus.leaveServer();
      await nextTurn();
    }
    if (this.#connection.connected) return false;
    // The node on the machine of that server is probably silent too.
    this.#locator.noteSilence();
    return this.#connection.whenConnected(MOVE_TIMEOUT_MS).then(
      () => true,
      () => false,
    );
  }

  /** Resolves with the reply of the write if it was stored. Rejects with `cause` if that stays unknown. */
  async #cancel({ subject, options, send }: RoutedCall, token: string, cause: unknown): Promise<CallReply> {
    // The cancelled write may still hold its idempotency key.
    const { idempotencyKey: _key, ...context } = options.context;
    const body = withheld(options.body?.lengthBytes ?? 0);
    for (let attempt = 1; attempt <= ATTEMPTS && options.signal?.aborted !== true; attempt += 1) {
      try {
        await this.#connection.whenConnected(RECONNECT_TIMEOUT_MS);
        const node = await unlessAborted(this.#locator.locate(subject), options.signal);
        if (node === undefined) break;
        return await send({ ...options, context, body }, { ...WATCHED, suffix: node.suffix, cancels: token });
      } catch (error) {
        const { code, status } = s3ErrorOf(error);
        if (code === 'WriteCancelled') throw notStored(cause);
        if (status < 500 || this.#connection.nats.isClosed()) break;
      }
    }
    throw cause;
  }
}

/** An append is committed by other code, which knows no token. */
function isCancellable({ options, parameters }: RoutedCall): boolean {
  const isAppend = (parameters as { WriteOffsetBytes?: unknown }).WriteOffsetBytes !== undefined;
  return options.cancelIf !== undefined && !isAppend;
}

/** An error that a node has sent has no cause. */
function needsCancelling(error: unknown, { cancelIf }: CallOptions): boolean {
  const { code, cause } = s3ErrorOf(error);
  return code === 'ServiceUnavailable' && (cause !== undefined || cancelIf === 'unknown');
}

function notStored(cause: unknown): S3Error {
  const detail = { headers: { 'Retry-After': '0' } };
  const reason =
    isS3Error(cause) && cause.cause === undefined ? cause.message : 'The node stopped answering.';
  return asUnapplied(new S3Error('ServiceUnavailable', `${reason} Nothing was stored.`, detail));
}

/** A request that cancels a write declares its body as a stream, and the node never asks for it. */
function withheld(lengthBytes: number): IncomingBody {
  const refusal = new PredastoreError('peer-protocol', 'the node asks for the body of a cancellation');
  const bytes = { [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(refusal) }) };
  return { lengthBytes, bytes, announced: [], claims: () => [] };
}

function unlessAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return work;
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(new PredastoreError('cancelled', 'the caller gave up'));
    if (signal.aborted) onAbort();
    signal.addEventListener('abort', onAbort, { once: true });
    void work.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
  });
}
