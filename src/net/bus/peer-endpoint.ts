// Declares the private protocols between nodes: requests with a reply (`PeerEndpoint`) and announcements to
// all nodes (`PeerNotice`). Only nodes may publish on their subjects (nats-permissions.ts).
//
// Invariants:
//   1. A malformed message, or one whose handler fails, gets no reply. The connection logs and drops it.
//   2. A missing responder and a timeout both reject with `peer-unreachable`, whose cause tells them apart.
//      A reply that cannot be decoded rejects with another error, so callers do not treat that node as
//      absent.
//   3. `askQueue` reaches a node that can answer, however many members of the queue group are silent.

import { checked, type Check } from '../../contracts/stored-fields.ts';
import { errorCodeOf } from '../../base/core/errors.ts';
import { nodeId, type NodeId } from '../../base/core/ids.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { BusConnection } from './connection.ts';
import { hedged } from './hedged.ts';
import type { BusMessage } from './rpc/reply-inbox.ts';

export interface Codec<T> {
  encode(value: T): Uint8Array | string;
  /** Throws if `data` is malformed. `what` names the message in the error. */
  decode(data: Buffer, what: string): T;
}

export const rawBytes: Codec<Buffer> = { encode: (value) => value, decode: (data) => data };
export const plainText: Codec<string> = { encode: (value) => value, decode: (data) => data.toString() };

export function json<T>(check: Check<T>): Codec<T> {
  return {
    encode: (value) => JSON.stringify(value),
    decode: (data, what) => checked(check, JSON.parse(data.toString()), what),
  };
}

export function jsonOrNull<T>(check: Check<T>): Codec<T | null> {
  return json<T | null>((value) => (value === null ? undefined : check(value)));
}

export interface Subscription {
  unsubscribe(): void;
}

interface Declaration<Request, Reply> {
  readonly subject: string;
  readonly request: Codec<Request>;
  readonly reply: Codec<Reply>;
  readonly timeoutMs: number;
  /** For `serveInQueue`. */
  readonly queueGroup?: string;
}

const QUEUE_GROUP = 'predastore';
/** Every member of a queue group also listens on `<subject>.all`, outside the group. */
const ALL_MEMBERS = 'all';

type Asking = Pick<BusConnection, 'ask'>;
type Serving = Pick<BusConnection, 'subscribe'> & { readonly connected?: boolean };
/** Undefined sends no reply. */
type Handler<Request, Reply> = (
  request: Request,
  message: BusMessage,
) => Reply | undefined | Promise<Reply | undefined>;

export class PeerEndpoint<Request, Reply> {
  readonly #declared: Declaration<Request, Reply>;

  constructor(declared: Declaration<Request, Reply>) {
    this.#declared = declared;
  }

  /** The same endpoint on `<subject>.<name>`, where the name is that of a node or a process. */
  at(name: NodeId | string): PeerEndpoint<Request, Reply> {
    return new PeerEndpoint({ ...this.#declared, subject: `${this.#declared.subject}.${name}` });
  }

  serve(connection: Serving, handler: Handler<Request, Reply>): Subscription {
    return this.#subscribe(connection, handler, {});
  }

  /**
   * A request reaches one of the nodes that serve the endpoint in this way, and all of them if that node does
   * not answer at once (`askQueue`). So the handler must be safe to repeat, also on several nodes at a time.
   */
  serveInQueue(connection: Serving, handler: Handler<Request, Reply>): Subscription {
    const subscriptions = [
      this.#subscribe(connection, handler, { queue: this.#declared.queueGroup ?? QUEUE_GROUP }),
      this.at(ALL_MEMBERS).serve(connection, handler),
    ];
    return {
      unsubscribe: () => {
        for (const subscription of subscriptions) subscription.unsubscribe();
      },
    };
  }

  /** Whether the other members received this request too. A quick failure would then hide their replies. */
  wasSentToAll({ subject }: BusMessage): boolean {
    return subject === `${this.#declared.subject}.${ALL_MEMBERS}`;
  }

  /** Resolves with the first reply. */
  async ask(connection: Asking, request: Request, timeoutMs = this.#declared.timeoutMs): Promise<Reply> {
    const { subject, request: codec, reply } = this.#declared;
    const data = await connection.ask(subject, codec.encode(request), timeoutMs);
    return reply.decode(data, `reply on ${subject}`);
  }

  /**
   * Asks one member of the queue group, and resolves with the first reply. NATS may choose a silent member
   * every time, so the first repetition also goes to all members.
   */
  askQueue(connection: Asking, clock: Clock, request: Request): Promise<Reply> {
    let tries = 0;
    return hedged(clock, async () => {
      tries += 1;
      const ofOne = this.ask(connection, request);
      if (tries !== 2) return ofOne;
      const ofAll = this.at(ALL_MEMBERS)
        .ask(connection, request)
        .catch((error: unknown) => {
          if (errorCodeOf(error) === 'peer-unreachable') return ofOne;
          throw error;
        });
      return Promise.race([ofOne, ofAll]);
    });
  }

  /** Undefined if no node answers. It still rejects if the reply is malformed. */
  async askIfReachable(connection: Asking, request: Request, timeoutMs?: number): Promise<Reply | undefined> {
    try {
      return await this.ask(connection, request, timeoutMs);
    } catch (error) {
      if (errorCodeOf(error) === 'peer-unreachable') return undefined;
      throw error;
    }
  }

  #subscribe(connection: Serving, handler: Handler<Request, Reply>, group: { queue?: string }): Subscription {
    const { subject, request, reply } = this.#declared;
    const onMessage = (message: BusMessage): unknown => {
      const respond = (value: Reply | undefined): void => {
        if (value !== undefined && connection.connected !== false) message.respond(reply.encode(value));
      };
      const result = handler(request.decode(payloadOf(message), `request on ${subject}`), message);
      if (result instanceof Promise) return result.then(respond);
      respond(result);
      return undefined;
    };
    return connection.subscribe(subject, { ...group, onMessage });
  }
}

/** A message that a node publishes on `<subject>.<its id>`. It is lost for nodes that are not connected. */
export class PeerNotice<Notice> {
  readonly #prefix: string;
  readonly #codec: Codec<Notice>;

  constructor(subject: string, codec: Codec<Notice>) {
    this.#prefix = `${subject}.`;
    this.#codec = codec;
  }

  announce(
    connection: Pick<BusConnection, 'publish'>,
    self: NodeId,
    notice: Notice,
    options?: Parameters<BusConnection['publish']>[2],
  ): void {
    connection.publish(`${this.#prefix}${self}`, this.#codec.encode(notice), options);
  }

  /** A node receives its own notices too, unless it names itself as `ignored`. */
  listen(
    connection: Pick<BusConnection, 'subscribe'>,
    listener: (sender: NodeId, notice: Notice, message: BusMessage) => void,
    ignored?: NodeId,
  ): Subscription {
    return connection.subscribe(`${this.#prefix}*`, {
      onMessage: (message) => {
        const sender = nodeId(Number(message.subject.slice(this.#prefix.length)));
        if (sender === ignored) return;
        listener(sender, this.#codec.decode(payloadOf(message), `notice on ${message.subject}`), message);
      },
    });
  }
}

function payloadOf({ data }: BusMessage): Buffer {
  return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
}
