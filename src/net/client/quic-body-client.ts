// The client side of direct body transfers over QUIC. It generates a key for the lifetime of the client,
// keeps one connection to each node that granted a ticket, and presents the tickets. bus/body/body-sender.ts
// and bus/body/body-receiver.ts transfer the body.
//
// Invariants:
//   W1. A failure to connect only delays the request: the body falls back to NATS. A node that does not
//       respond within TICKET_DIAL_MS is not tried again for TICKET_REDIAL_DELAY_MS.
//   W2. A body starts on the pipe only after the node has admitted the ticket, so it never starts on both
//       paths.

import { LRUCache } from 'lru-cache';
import {
  PipeReader,
  TICKET_BYTES,
  readAdmission,
  ticketFrame,
  type BytePipe,
} from '../bus/body/byte-pipe.ts';
import type { TicketHeader } from '../../contracts/messages.ts';
import { isClientKey } from '../bus/body/ticket-registry.ts';
import { errorOf, PredastoreError } from '../../base/core/errors.ts';
import {
  TICKET_REDIAL_DELAY_MS,
  TICKET_DIAL_MS,
  TICKETS_PRESENTED_PER_CLIENT_MAX,
} from '../../base/core/limits.ts';
import { within, type Clock } from '../../base/platform/clock.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import type { Logger } from '../../base/platform/log.ts';
import { settled } from '../../base/platform/task.ts';
import type { Transport, TransportConnection } from '../transport/transport.ts';
import { isObject } from '../../contracts/stored-fields.ts';

/** A pipe whose ticket was admitted. */
export interface AdmittedPipe {
  readonly pipe: BytePipe;
  /** Reads what follows the admission. */
  readonly reader: PipeReader;
}

/** The limit on connected nodes, and separately on nodes remembered as unreachable. A cluster has fewer. */
const NODES_MAX = 256;

export class QuicBodyClient {
  readonly #transport: Transport;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #connections = new Map<string, Promise<TransportConnection>>();
  readonly #avoidUntilMs = new LRUCache<string, number>({ max: NODES_MAX });
  /** A node aborts further streams that present a ticket. The nodes' limit on tickets bounds the queue. */
  readonly #presenting = new Limiter(TICKETS_PRESENTED_PER_CLIENT_MAX, Infinity);

  private constructor(transport: Transport, clock: Clock, logger: Logger) {
    this.#transport = transport;
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Loads QUIC on demand, because few programs need it. Throws `invalid-config` on a platform without it. */
  static async open(clock: Clock, logger: Logger): Promise<QuicBodyClient> {
    const { createTransport } = await import('../transport/create-transport.ts');
    const { generateNodeKey } = await import('../transport/node-key.ts');
    // The ticket names the node to dial; clients are not dialled.
    const membership = (): boolean => true;
    const options = { kind: 'quic', nodeKey: generateNodeKey(), membership, clock, logger } as const;
    return new QuicBodyClient(createTransport(options), clock, logger);
  }

  /** Our identity, which goes into `S3-Accept`. */
  get self(): string {
    return this.#transport.self;
  }

  /**
   * Presents the ticket from a node's header. Resolves with undefined if it cannot be used, and the body must
   * then go over NATS. `to` is the data subject for a download, and empty for an upload.
   */
  async pipeFor(header: unknown, to: string): Promise<AdmittedPipe | undefined> {
    const ticket = readTicket(header);
    return ticket === undefined ? undefined : this.#presenting.run(() => this.#tryTicket(ticket, to));
  }

  async #tryTicket(ticket: TicketHeader, to: string): Promise<AdmittedPipe | undefined> {
    const node = `${ticket.peer}@${ticket.address}`;
    if (this.#isAvoided(node) || !this.#hasRoomFor(node)) return undefined;
    try {
      return await this.#present(ticket, node, to);
    } catch (error) {
      this.#logger.debug('cannot reach the node over QUIC; the body falls back to NATS', {
        peer: node,
        error,
      });
      this.#avoid(node);
      return undefined;
    }
  }

  close(): Promise<void> {
    this.#connections.clear();
    return this.#transport.close();
  }

  async #present(ticket: TicketHeader, node: string, to: string): Promise<AdmittedPipe> {
    const opening = this.#connection(ticket, node).then((connection) => connection.openStream());
    const pipe = await this.#inTime(opening, (late) => {
      const abandoned = opening.then((stream) => stream.abort(late));
      settled(abandoned, 'the dial failed, or its stream is given up');
    });
    const reader = new PipeReader(pipe);
    try {
      const frame = ticketFrame(Buffer.from(ticket.ticket, 'base64url'), to);
      // A receiver sends nothing after the ticket.
      const written = to === '' ? pipe.write(frame) : pipe.end(frame);
      await this.#inTime(Promise.all([written, readAdmission(reader)]), (late) => {
        pipe.abort(late);
      });
    } catch (error) {
      pipe.abort(errorOf(error));
      throw error;
    }
    return { pipe, reader };
  }

  #connection({ address, peer }: TicketHeader, node: string): Promise<TransportConnection> {
    const known = this.#connections.get(node);
    if (known !== undefined) return known;
    const dialled = this.#transport.connect(parseAddress(address), peer);
    this.#connections.set(node, dialled);
    const forget = (): void => {
      if (this.#connections.get(node) === dialled) this.#connections.delete(node);
    };
    dialled.then((connection) => connection.closed).then(forget, forget);
    return dialled;
  }

  async #inTime<T>(work: Promise<T>, giveUp: (late: Error) => void): Promise<T> {
    const late = new PredastoreError('peer-stalled', 'the node did not respond over QUIC in time');
    try {
      return await within(this.#clock, TICKET_DIAL_MS, work, () => late);
    } catch (error) {
      if (error === late) giveUp(late);
      throw error;
    }
  }

  #isAvoided(node: string): boolean {
    return this.#clock.monotonicMs() < (this.#avoidUntilMs.get(node) ?? 0);
  }

  #hasRoomFor(node: string): boolean {
    return this.#connections.has(node) || this.#connections.size < NODES_MAX;
  }

  #avoid(node: string): void {
    this.#avoidUntilMs.set(node, this.#clock.monotonicMs() + TICKET_REDIAL_DELAY_MS);
  }
}

/** Returns undefined if the ticket is missing or of an unknown kind. */
function readTicket(value: unknown): TicketHeader | undefined {
  if (!isObject(value)) return undefined;
  const { address, peer, ticket } = value;
  if (typeof address !== 'string' || !isClientKey(peer) || typeof ticket !== 'string') return undefined;
  return Buffer.from(ticket, 'base64url').length === TICKET_BYTES ? { address, peer, ticket } : undefined;
}

/** `host:port`, an IPv6 address in brackets. */
function parseAddress(address: string): { host: string; port: number } {
  const at = address.lastIndexOf(':');
  const host = address.slice(0, at).replace(/^\[(.*)\]$/, '$1');
  return { host, port: Number(address.slice(at + 1)) };
}
