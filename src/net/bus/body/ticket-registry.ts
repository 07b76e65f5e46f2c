// Issues and redeems a node's tickets, which authorize a client to transfer one body directly instead of
// through NATS (docs/decisions/0022-quic-tickets.md). The registry does not depend on a transport: the
// listener asks it which clients to admit, and passes it their streams.
//
// Invariants:
//   D1. A ticket is valid once, for TICKET_TTL_MS, for one body of one request, and only for the client to
//       which it was issued.
//   D2. The registry stores only the hashes of tickets.
//   D3. A client without a ticket cannot connect. A stream that presents no valid ticket is aborted within
//       TICKET_PRESENT_MS and uses the memory of one frame.
//   D4. If no ticket can be issued, the request does not fail: its body uses NATS.

import { createHash } from 'node:crypto';
import { errorOf, PredastoreError } from '../../../base/core/errors.ts';
import {
  TICKET_TTL_MS,
  TICKET_PRESENT_MS,
  TICKETS_MAX,
  TICKETS_PER_CLIENT_MAX,
  TICKETS_PRESENTED_MAX,
  TICKETS_PRESENTED_PER_CLIENT_MAX,
} from '../../../base/core/limits.ts';
import { within } from '../../../base/platform/clock.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { noMetrics, type CounterMetric, type Metrics } from '../../../base/platform/metrics.ts';
import { settled, supervise } from '../../../base/platform/task.ts';
import { PipeReader, TICKET_BYTES, admission, readTicketFrame, type BytePipe } from './byte-pipe.ts';
import type { TicketHeader } from '../../../contracts/messages.ts';

/** The end of a body stream that takes over the pipe for its ticket. */
export interface TicketHolder {
  /** With `receives`, the node writes nothing to the pipe after the admission byte. */
  readonly node: 'receives' | 'sends';
  /** Transfers the body through `pipe`. Returns false if the body already uses another path. */
  take(pipe: BytePipe, reader: PipeReader, to: string | undefined): boolean;
}

export interface GrantedTicket {
  readonly header: TicketHeader;
  /** Invalidates the ticket, because the body no longer needs it. */
  withdraw(): void;
}

export interface TicketRegistryOptions extends Pick<Runtime, 'clock' | 'logger' | 'random'> {
  readonly metrics?: Metrics;
  /** The `host:port` that clients dial, and the identity that the node proves there. */
  readonly address: string;
  readonly peer: string;
}

interface OpenTicket {
  readonly client: string;
  readonly untilMs: number;
  readonly holder: TicketHolder;
}

const CLIENT_KEY_PATTERN = /^[0-9a-f]{64}$/;

/** Whether a text can be the identity of a client: the hex of an ed25519 public key. */
export function isClientKey(text: unknown): text is string {
  return typeof text === 'string' && CLIENT_KEY_PATTERN.test(text);
}

export class TicketRegistry {
  readonly #options: TicketRegistryOptions;
  /** Keyed by the hash of the ticket. All have the same lifetime, so the first entry expires first. */
  readonly #tickets = new Map<string, OpenTicket>();
  /** The number of valid tickets of each client. */
  readonly #perClient = new Map<string, number>();
  readonly #used: CounterMetric;
  /** Streams that have not presented a ticket yet: all of them, and those of each client. */
  #presented = 0;
  readonly #presenting = new Map<string, number>();

  constructor(options: TicketRegistryOptions) {
    this.#options = options;
    this.#used = (options.metrics ?? noMetrics).counter(
      'predastore_tickets_total',
      'Tickets presented for direct body transfers over QUIC, by outcome',
      ['outcome'],
    );
  }

  /** The number of valid tickets. */
  get open(): number {
    this.#expire();
    return this.#tickets.size;
  }

  /** A ticket for `client`; undefined when there are too many: the body then goes over NATS. */
  grant(client: string, holder: TicketHolder): GrantedTicket | undefined {
    this.#expire();
    const own = this.#perClient.get(client) ?? 0;
    if (this.#tickets.size >= TICKETS_MAX || own >= TICKETS_PER_CLIENT_MAX) return undefined;
    const { clock, random, address, peer } = this.#options;
    const ticket = Buffer.from(random.bytes(TICKET_BYTES));
    const hash = hashOf(ticket);
    this.#tickets.set(hash, { client, holder, untilMs: clock.monotonicMs() + TICKET_TTL_MS });
    tally(this.#perClient, client, 1);
    return {
      header: { address, peer, ticket: ticket.toString('base64url') },
      withdraw: () => {
        this.#remove(hash);
      },
    };
  }

  /** Whether a client that proved this identity is admitted. */
  isExpected(peer: string): boolean {
    this.#expire();
    return this.#perClient.has(peer);
  }

  /** A client opened a stream. Never throws. */
  receive(pipe: BytePipe, client: string): void {
    const own = this.#presenting.get(client) ?? 0;
    if (this.#presented >= TICKETS_PRESENTED_MAX || own >= TICKETS_PRESENTED_PER_CLIENT_MAX) {
      pipe.abort(new PredastoreError('overloaded', 'too many tickets are presented at once'));
      return;
    }
    this.#presented += 1;
    tally(this.#presenting, client, 1);
    const served = this.#serve(pipe, client).finally(() => {
      this.#presented -= 1;
      tally(this.#presenting, client, -1);
    });
    supervise(served, this.#options.logger, 'a ticket');
  }

  async #serve(pipe: BytePipe, client: string): Promise<void> {
    const reader = new PipeReader(pipe);
    try {
      const late = (): Error => new PredastoreError('peer-stalled', 'no ticket was presented');
      const reading = readTicketFrame(reader);
      const { ticket, to } = await within(this.#options.clock, TICKET_PRESENT_MS, reading, late);
      this.#admit(pipe, reader, this.#redeem(ticket, client), to);
      this.#used.add(1, { outcome: 'admitted' });
    } catch (error) {
      this.#used.add(1, { outcome: 'refused' });
      this.#options.logger.debug('a ticket was refused', { client, error });
      pipe.abort(errorOf(error));
    }
  }

  #redeem(ticket: Uint8Array, client: string): TicketHolder {
    this.#expire();
    const hash = hashOf(ticket);
    const open = this.#tickets.get(hash);
    if (open?.client !== client) throw new PredastoreError('peer-rejected', 'there is no such ticket');
    this.#remove(hash);
    return open.holder;
  }

  #admit(pipe: BytePipe, reader: PipeReader, holder: TicketHolder, to: string | undefined): void {
    if (holder.node === 'sends' && to === undefined) {
      throw new PredastoreError('peer-protocol', 'the ticket frame of a download has no data subject');
    }
    if (!holder.take(pipe, reader, to)) {
      throw new PredastoreError('cancelled', 'the body transfer has already started or ended');
    }
    // Written before anything that the holder writes in later turns.
    const written = holder.node === 'sends' ? pipe.write(admission()) : pipe.end(admission());
    settled(written, 'a pipe that is broken already fails the body');
  }

  #remove(hash: string): void {
    const open = this.#tickets.get(hash);
    if (open === undefined) return;
    this.#tickets.delete(hash);
    tally(this.#perClient, open.client, -1);
  }

  #expire(): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [hash, { untilMs }] of this.#tickets) {
      if (untilMs > nowMs) return;
      this.#remove(hash);
    }
  }
}

/** Adjusts a client's count, and removes the entry at zero. */
function tally(counts: Map<string, number>, client: string, by: 1 | -1): void {
  const count = (counts.get(client) ?? 0) + by;
  if (count === 0) counts.delete(client);
  else counts.set(client, count);
}

function hashOf(ticket: Uint8Array): string {
  return createHash('sha256').update(ticket).digest('base64');
}
