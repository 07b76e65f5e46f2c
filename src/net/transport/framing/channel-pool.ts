// The client side of a QUIC or TLS connection: a pool of channels (channel.ts) to one peer. Each new stream
// reuses an idle channel or opens another.
//
// Invariants:
//   C1. At most `channelsMax` channels are open or opening. Callers that find none idle wait in a bounded
//       FIFO queue.
//   C2. After the first fatal error, every channel, waiting caller and later call fails with that error.

import { PredastoreError, wrapError } from '../../../base/core/errors.ts';
import {
  PEER_OPEN_TIMEOUT_MS,
  TRANSPORT_IDLE_CHANNELS_MAX,
  TRANSPORT_CHANNEL_WAITERS_MAX,
} from '../../../base/core/limits.ts';
import { lagFree, within, type Clock, type Timer } from '../../../base/platform/clock.ts';
import { settled } from '../../../base/platform/task.ts';
import { Channel, type ChannelCloseReason } from './channel.ts';
import { MARK_NOTICE } from './frame.ts';
import { PeerFlow } from './channel-flow.ts';
import type { Direction, LinkLoad } from '../../../base/core/link-load.ts';
import type { RawPipe } from './raw-pipe.ts';
import type { LookUp, PeerId, Progress, TransportConnection, TransportStream } from '../transport.ts';

export interface ChannelPoolOptions {
  readonly peer: PeerId;
  readonly clock: Clock;
  /** Lowered to what the acceptor takes. */
  readonly channelsMax: number;
  /** Channels being opened at once. */
  readonly openingMax: number;
  /**
   * Opens another pipe to the authenticated peer. It settles within its own timeout, or when the peer is
   * gone.
   */
  readonly openPipe: () => Promise<RawPipe>;
  /**
   * Whether each pipe is a connection of its own, unlike a QUIC stream. The peer may then give up one that
   * looks open here, and only the failure of pipes shows that the peer is gone.
   */
  readonly pipesAreSockets: boolean;
  /** Releases the underlying connection. Called once. */
  readonly release: () => void;
  readonly lookUp?: LookUp | undefined;
  /** There is no link to protect, so the channels exchange no marks and neither end has a send window. */
  readonly isLoopback?: boolean;
  readonly links?: LinkLoad | undefined;
}

/** The channels that an acceptor takes if it announces no number, as earlier releases do. */
const UNANNOUNCED_CHANNELS_MAX = 1000;

const noPreface = (): Error =>
  new PredastoreError('peer-unreachable', 'timed out waiting for the protocol preface of the peer');

interface Waiter {
  readonly resolve: (stream: TransportStream) => void;
  readonly reject: (error: Error) => void;
  readonly timer: Timer;
}

export class ChannelPool implements TransportConnection {
  readonly peer: PeerId;
  readonly closed: Promise<Error>;
  readonly progress: Progress;
  readonly lookUp: LookUp | undefined;
  readonly #options: ChannelPoolOptions;
  readonly #flow: PeerFlow;
  readonly #channels = new Set<Channel>();
  /** Last in, first out: the channel used last is the warmest. */
  readonly #idle: Channel[] = [];
  readonly #unaccepted = new Map<Channel, (failure: Error | undefined) => void>();
  readonly #waiting = new Set<Waiter>();
  #channelsAllowed = UNANNOUNCED_CHANNELS_MAX;
  #opening = 0;
  /** The number of channels on which the peer's preface has arrived. */
  #welcomes = 0;
  #failure: Error | undefined;
  #settleClosed: (error: Error) => void = () => {};
  #greeted = false;
  #welcomed: () => void = () => {};

  constructor(options: ChannelPoolOptions) {
    this.peer = options.peer;
    this.lookUp = options.lookUp;
    this.#options = options;
    this.#flow = new PeerFlow(options.clock);
    this.progress = this.#flow.progress;
    options.links?.add(this);
    this.closed = new Promise((resolve) => (this.#settleClosed = resolve));
  }

  /**
   * Opens the first channel on `pipe` and waits for the peer's preface, which shows that it accepted us as a
   * member.
   */
  async greet(pipe: RawPipe): Promise<void> {
    const welcome = new Promise<void>((resolve) => (this.#welcomed = resolve));
    this.#idle.push(this.#adopt(pipe));
    const refused = this.closed.then((error) => Promise.reject(error));
    try {
      await within(this.#options.clock, PEER_OPEN_TIMEOUT_MS, Promise.race([welcome, refused]), noPreface);
      this.#greeted = true;
    } catch (error) {
      this.fail(wrapError('peer-unreachable', 'the peer sent no protocol preface', error));
      throw this.#failure ?? error;
    }
  }

  openStream(): Promise<TransportStream> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const stream = this.tryOpenStream();
    return stream === undefined ? this.#wait() : Promise.resolve(stream);
  }

  tryOpenStream(): TransportStream | undefined {
    return this.#idle.pop()?.open();
  }

  /** Includes the callers that wait for a channel, whose direction is not known yet. */
  waitingStreams(direction: Direction): number {
    let count = this.#waiting.size;
    for (const channel of this.#channels) if (channel.waitsTo(direction)) count += 1;
    return count;
  }

  close(): Promise<void> {
    this.fail(new PredastoreError('peer-unreachable', 'the connection was closed'));
    return Promise.resolve();
  }

  /** Fails all channels and callers with `error`. Only the first call counts. */
  fail(error: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    this.#idle.length = 0;
    for (const channel of [...this.#channels]) channel.destroy(error);
    for (const waiter of this.#waiting) {
      waiter.timer.cancel();
      waiter.reject(error);
    }
    this.#waiting.clear();
    this.#options.links?.remove(this);
    this.#options.release();
    this.#settleClosed(error);
  }

  #wait(): Promise<TransportStream> {
    if (this.#waiting.size >= TRANSPORT_CHANNEL_WAITERS_MAX) {
      return Promise.reject(
        new PredastoreError('overloaded', 'too many requests are waiting for a stream to the peer'),
      );
    }
    const before = this.#signsOfLife;
    return new Promise((resolve, reject) => {
      const timer = lagFree(this.#options.clock).after(PEER_OPEN_TIMEOUT_MS, () => {
        this.#waiting.delete(waiter);
        reject(this.#waitedTooLong(this.#signsOfLife > before));
      });
      const waiter: Waiter = { resolve, reject, timer };
      this.#waiting.add(waiter);
      this.#openMore();
    });
  }

  get #channelsMax(): number {
    return Math.min(this.#options.channelsMax, this.#channelsAllowed);
  }

  get #signsOfLife(): number {
    return this.#welcomes + this.progress.receivedBytes + this.progress.acknowledgedBytes;
  }

  /** A peer that moved bytes or accepted channels during the wait is reachable. */
  #waitedTooLong(hasProgressed: boolean): PredastoreError {
    return hasProgressed || this.#channels.size >= this.#channelsMax
      ? new PredastoreError('overloaded', 'timed out waiting for a free stream to the peer')
      : new PredastoreError('peer-unreachable', 'timed out opening a stream to the peer');
  }

  /** Opens channels for waiting callers. Each new channel goes to the head of the queue. */
  #openMore(): void {
    const wanted = Math.min(
      this.#waiting.size,
      this.#options.openingMax,
      this.#channelsMax - this.#channels.size + this.#unaccepted.size,
    );
    while (this.#opening < wanted && this.#failure === undefined) {
      this.#opening += 1;
      settled(this.#openChannel(), 'the first waiter receives a failure');
    }
  }

  async #openChannel(): Promise<void> {
    try {
      const pipe = await this.#options.openPipe();
      if (this.#failure !== undefined) pipe.destroy();
      else if (this.#options.pipesAreSockets) await this.#adoptWhenAccepted(pipe);
      else this.#onIdle(this.#adopt(pipe));
    } catch (error) {
      this.#firstWaiter()?.reject(wrapError('peer-unreachable', 'cannot open a stream to the peer', error));
    } finally {
      this.#opening -= 1;
      this.#openMore();
    }
  }

  /** On a full link, the end of a handshake can be lost until the peer gives up. No stream may be on it. */
  async #adoptWhenAccepted(pipe: RawPipe): Promise<void> {
    const channel = this.#adopt(pipe);
    const timer = lagFree(this.#options.clock).after(PEER_OPEN_TIMEOUT_MS, () =>
      channel.destroy(noPreface()),
    );
    const failure = await new Promise<Error | undefined>((settle) => this.#unaccepted.set(channel, settle));
    timer.cancel();
    this.#unaccepted.delete(channel);
    if (failure !== undefined) throw failure;
    if (this.#channels.has(channel)) this.#onIdle(channel);
  }

  #adopt(pipe: RawPipe): Channel {
    const channel = new Channel(pipe, {
      role: 'dialer',
      peerFlow: this.#flow,
      clock: this.#options.clock,
      events: {
        stream: (stream) =>
          stream.abort(new PredastoreError('peer-protocol', 'a dialler accepts no streams')),
        welcomed: () => {
          this.#welcomes += 1;
          this.#welcomed();
          this.#unaccepted.get(channel)?.(undefined);
        },
        channelsAllowed: (count) => {
          this.#channelsAllowed = count;
          this.#openMore();
        },
        idle: (free) => this.#onIdle(free),
        gone: (dead, error, ending) => this.#onGone(dead, error, ending),
      },
    });
    // The first stream must not wait for the answer to the first mark.
    const [oldest] = this.#channels;
    channel.flow.answersMarks = oldest?.flow.answersMarks ?? false;
    this.#channels.add(channel);
    channel.start();
    if (this.#options.isLoopback !== true) channel.notify(MARK_NOTICE, 0);
    return channel;
  }

  #onIdle(channel: Channel): void {
    const waiter = this.#firstWaiter();
    if (waiter !== undefined) waiter.resolve(channel.open());
    else if (this.#idle.length < TRANSPORT_IDLE_CHANNELS_MAX) this.#idle.push(channel);
    else channel.retire();
  }

  #onGone(channel: Channel, error: Error, ending: ChannelCloseReason): void {
    this.#channels.delete(channel);
    const at = this.#idle.indexOf(channel);
    if (at !== -1) this.#idle.splice(at, 1);
    this.#unaccepted.get(channel)?.(error);
    // If the peer is gone, the other sockets that are in use fail by themselves.
    const isLastInUse = this.#channels.size === this.#idle.length;
    if (!this.#greeted || (ending === 'pipe' && this.#options.pipesAreSockets && isLastInUse)) {
      this.fail(error);
      return;
    }
    this.#openMore();
  }

  #firstWaiter(): Waiter | undefined {
    for (const waiter of this.#waiting) {
      this.#waiting.delete(waiter);
      waiter.timer.cancel();
      return waiter;
    }
    return undefined;
  }
}
