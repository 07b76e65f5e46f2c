// The paths from one connection to its peers (send-path.ts), for streams or for messages with a body.

import type { ServerInfo } from '@nats-io/transport-node';

import { INLINE_BODY_BYTES_MAX } from '../../../base/core/limits.ts';
import { getOrCreate } from '../../../base/core/maps.ts';
import type { TimeoutClock } from '../../../base/platform/clock.ts';
import { isEmbeddedServer } from '../logins/access-key-login.ts';
import { Sweep } from '../sweep.ts';
import { isImportedReply } from './body-stream.ts';
import { SendPath, type PathSender } from './send-path.ts';

/** A message with a body of at most this size never waits. */
export const UNPACED_BYTES_MAX = 16 * 1024;
/** A peer that does not confirm a message in this time is gone, or NATS does not let it answer. */
export const CONFIRM_TIMEOUT_MS = 5_000;
/** After this long without use, the rate of a path is measured again. */
const UNUSED_MS = 2_000;

export interface PacedMessage {
  readonly bytes: number;
  readonly send: () => void;
  /** Sends a request behind the earlier messages. Rejects without an answer in CONFIRM_TIMEOUT_MS. */
  readonly ping: () => Promise<unknown>;
}

export class SendPaths {
  readonly #clock: TimeoutClock;
  readonly #paths = new Map<string, SendPath>();
  readonly #sweep: Sweep;

  constructor(clock: TimeoutClock) {
    this.#clock = clock;
    this.#sweep = new Sweep(clock, UNUSED_MS / 4, (nowMs) => {
      for (const [peer, path] of this.#paths) if (path.unusedMs(nowMs) >= UNUSED_MS) this.#paths.delete(peer);
      return this.#paths.size > 0;
    });
  }

  /** The inbox subjects of a peer differ in their last token. Short and imported ones do not identify it. */
  to(subject: string): SendPath {
    const parent = subject.slice(0, subject.lastIndexOf('.'));
    const peer = parent.includes('.') && !isImportedReply(subject) ? parent : subject;
    this.#sweep.start();
    return getOrCreate(this.#paths, peer, () => new SendPath(this.#clock));
  }

  /**
   * Returns the path if a body that fits one message should be streamed over it. Only the embedded servers
   * are known to allow streams to every caller.
   */
  tooSlowFor(subject: string, bytes: number, server: ServerInfo | undefined): SendPath | undefined {
    if (bytes <= UNPACED_BYTES_MAX || bytes > INLINE_BODY_BYTES_MAX || !isEmbeddedServer(server))
      return undefined;
    const path = this.to(subject);
    return path.carriesWhole(bytes) ? undefined : path;
  }

  /** Sends the message in its turn. Call the result once, when the message is sent or no longer wanted. */
  send(subject: string, { bytes, send, ping }: PacedMessage): () => void {
    const path = this.to(subject);
    const sender: PathSender = {
      sendChunk: () => {
        send();
        return bytes;
      },
      sendPing: () => {
        const mark = path.mark();
        ping().then(
          () => path.confirm(mark),
          () => path.giveUp(mark),
        );
      },
    };
    path.join();
    path.request(sender);
    return () => path.leave(sender, undefined);
  }
}
