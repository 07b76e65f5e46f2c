// The server side of channels (channel.ts). It turns each pipe from an authenticated peer into a channel,
// limits the channels per peer, and passes their streams to the handler.

import { PredastoreError, wrapError } from '../../../base/core/errors.ts';
import { TRANSPORT_STREAMS_MAX } from '../../../base/core/limits.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import type { FramedStream } from './framed-stream.ts';
import { Channel } from './channel.ts';
import { PeerFlow } from './channel-flow.ts';
import { CHANNELS_NOTICE } from './frame.ts';
import type { RawPipe } from './raw-pipe.ts';
import type { PeerId, StreamHandler } from '../transport.ts';

export interface ChannelAcceptorOptions extends Pick<Runtime, 'clock' | 'logger'> {
  readonly onStream: StreamHandler;
}

export class ChannelAcceptor {
  readonly #options: ChannelAcceptorOptions;
  readonly #peers = new Map<PeerId, { readonly channels: Set<Channel>; readonly peerFlow: PeerFlow }>();

  constructor(options: ChannelAcceptorOptions) {
    this.#options = options;
  }

  /**
   * Creates a channel for `peer` on `pipe`. Destroys the pipe and returns undefined if the peer has too many.
   */
  accept(pipe: RawPipe, peer: PeerId): Channel | undefined {
    const { channels, peerFlow } = this.#peers.get(peer) ?? {
      channels: new Set<Channel>(),
      peerFlow: new PeerFlow(this.#options.clock),
    };
    if (channels.size >= TRANSPORT_STREAMS_MAX) {
      this.#options.logger.warn('a peer opens too many streams', { peer });
      pipe.destroy();
      return undefined;
    }
    const channel: Channel = new Channel(pipe, {
      role: 'acceptor',
      peerFlow,
      clock: this.#options.clock,
      events: {
        stream: (stream) => this.#handle(stream, peer),
        welcomed: () => channel.notify(CHANNELS_NOTICE, TRANSPORT_STREAMS_MAX),
        idle: () => {},
        gone: (gone, error, ending) => {
          channels.delete(gone);
          if (channels.size === 0) this.#peers.delete(peer);
          if (ending === 'violation') this.#options.logger.warn('a peer broke the protocol', { peer, error });
        },
      },
    });
    channels.add(channel);
    this.#peers.set(peer, { channels, peerFlow });
    channel.start();
    return channel;
  }

  /** Fails every stream and destroys every pipe. */
  destroyAll(error: Error): void {
    for (const { channels } of [...this.#peers.values()])
      for (const channel of [...channels]) channel.destroy(error);
  }

  #handle(stream: FramedStream, peer: PeerId): void {
    try {
      this.#options.onStream(stream, peer);
    } catch (error) {
      this.#options.logger.error('a stream handler failed', { peer, error });
      stream.abort(wrapError('internal', 'the handler failed', error));
    }
  }
}

/** What streams fail with when their listener closes. */
export function listenerClosed(): PredastoreError {
  return new PredastoreError('peer-unreachable', 'the listener was closed');
}
