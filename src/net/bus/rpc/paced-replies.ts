// Sends replies with an inline body at the rate at which their caller confirms them (body/send-path.ts).
//
// Invariant: a waiting reply holds no request slot, and accounts share a fixed amount of memory for them.

import { errorOf, PredastoreError } from '../../../base/core/errors.ts';
import { MIB } from '../../../base/core/limits.ts';
import { lagFree, within, type Clock } from '../../../base/platform/clock.ts';
import { Shares } from '../../admission/shares.ts';
import type { BulkLink } from '../body/bulk-link.ts';
import type { SendPath } from '../body/send-path.ts';
import { CONFIRM_TIMEOUT_MS, SendPaths } from '../body/send-paths.ts';
import type { BusConnection } from '../connection.ts';
import { HEADER, singleHeader } from './envelope.ts';

const WAITING_BYTES_MAX = 32 * MIB;
const ignore = (): void => undefined;
const unconfirmed = (): Error => new PredastoreError('peer-stalled', 'the caller does not confirm a reply');

interface PacedReply {
  /** It receives the confirmations, because callers may publish there. */
  readonly link: BulkLink;
  readonly replyTo: string;
  readonly login: string | undefined;
  readonly bytes: number;
}

export class PacedReplies {
  readonly #connection: BusConnection;
  readonly #paths: SendPaths;
  readonly #bytes = new Shares(WAITING_BYTES_MAX);

  constructor(connection: BusConnection, clock: Clock) {
    this.#connection = connection;
    this.#paths = new SendPaths(lagFree(clock));
  }

  /** Returns the path to the caller if the body should be streamed over it. */
  slowPathTo(replyTo: string, bytes: number): SendPath | undefined {
    return this.#paths.tooSlowFor(replyTo, bytes, this.#connection.nats.info);
  }

  /** Returns the function that frees the memory, or undefined if the account has its share. */
  tryReserve(account: string, bytes: number): (() => void) | undefined {
    if (!this.#bytes.fits(account, bytes)) return undefined;
    this.#bytes.add(account, bytes);
    return () => this.#bytes.add(account, -bytes);
  }

  /** Calls `respond` in the turn of the reply, and resolves then. */
  async send(reply: PacedReply, respond: () => void): Promise<void> {
    const { replyTo, bytes } = reply;
    let leave = ignore;
    await new Promise<void>((resolve) => {
      const send = (): void => {
        respond();
        resolve();
      };
      leave = this.#paths.send(replyTo, { bytes, send, ping: () => this.#ping(reply) });
    });
    leave();
  }

  async #ping({ link, replyTo, login }: PacedReply): Promise<void> {
    let subject = '';
    const answered = new Promise((onMessage, onLost) => {
      subject = link.add({ onMessage, onLost, onPiece: ignore, onTick: ignore }, login);
      const options = { reply: `${subject}.p`, headers: singleHeader(HEADER.stream, 'confirm') };
      // The replies pass through the outbox too.
      this.#connection.outbox.post(() => {
        try {
          this.#connection.publish(replyTo, '', options);
        } catch (error) {
          onLost(errorOf(error));
        }
      });
    });
    await within(link.clock, CONFIRM_TIMEOUT_MS, answered, unconfirmed).finally(() => link.remove(subject));
  }
}
