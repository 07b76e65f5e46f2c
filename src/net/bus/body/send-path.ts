// Limits the body bytes that are on their way to one peer, over all streams, by the measured rate.
// client/go/path.go is the same algorithm, and net/transport/framing/send-window.ts does this for shards.
//
// NATS servers queue whatever they are sent, and other messages wait behind it. A receiver answers a ping at
// once, and messages between two connections keep their order. The answer therefore proves that all earlier
// chunks of all streams have arrived, even if they are still unread.
//
// Without this limit, the windows of all streams add up to many seconds of a slow link. Heartbeats and
// metadata wait behind them, so callers give up sound nodes. Acknowledgements cannot serve as the limit,
// because they do not tell a slow link from a slow reader. On the embedded servers, inline bodies above 64
// KiB therefore become streams too, unless the path has just proved fast. These designs were rejected:
//   - QUIC for clients is slower than NATS on a clean network. It also needs another open port, and libp2p's
//     TLS identity in every client.
//   - Stream priorities in QUIC help neither TLS nor the NATS routes, which share the link.
//   - Fixed small windows leave much of the link unused when the processors are busy.
//   - Fewer streams at a time let a slow reader hold the place of others.
//   - Streams instead of inline bodies on other servers need permissions that a caller may lack.
//
// Each pair of a client and a node still adds its own queue, and after a pause the limit needs a few round
// trips to grow. The link's buffer can also fill on nodes that are short of CPU time, above 20 MB/s to one
// peer, or in a flood of short messages.
//
// Invariants:
//   P1. The limit is what the path has lately delivered in its latency plus QUEUE_MS.
//   P2. The path runs empty once in each period, and the latency is measured then. Distance, other traffic
//       and a busy peer therefore raise the limit, and our own queue does not.
//   P3. Streams take turns. One that waits for its source or its reader holds nothing.
//   P4. A stream waits only while a ping is unanswered.

import { KIB } from '../../../base/core/limits.ts';
import type { TimeoutClock } from '../../../base/platform/clock.ts';

const LIMIT_BYTES_MIN = 16 * KIB;
const FIRST_LIMIT_BYTES = 32 * KIB;
/** So many bytes may take SMALL_QUEUE_MS, because a smaller limit costs many messages. */
const SMALL_BYTES = 64 * KIB;
const SMALL_QUEUE_MS = 100;
const QUEUE_MS = 10;
const LATENCY_MS_MAX = 500;
const LATENCY_SAMPLES = 3;
const PERIOD_MS_MIN = 500;
/** Running empty costs one round trip of this many. */
const PERIOD_ROUND_TRIPS = 20;
const PINGS_PER_LIMIT = 4;
/** Every stream gets a turn within this many round trips, so that no receiver takes it for stalled. */
const TURN_ROUND_TRIPS = 32;
/** At this rate, the largest inline body holds up other messages for 130 ms. */
const FAST_BYTES_PER_MS = 4_000;
const FAST_FOR_MS = 2_000;

/** The state of the path when a ping was sent. */
export interface PathMark {
  readonly sentMs: number;
  readonly sentBytes: number;
  readonly aheadBytes: number;
}

export interface PathSender {
  /** Sends the chunk that is ready, and returns its size. */
  sendChunk(): number;
  /** Sends a ping, for which it calls `mark`. */
  sendPing(): void;
}

export class SendPath {
  readonly #clock: TimeoutClock;
  readonly #waiting = new Set<PathSender>();
  #streams = 0;
  #leftMs: number;
  #sentBytes = 0;
  #markedBytes = 0;
  #arrivedBytes = 0;
  #limitBytes = FIRST_LIMIT_BYTES;
  /** The highest limit that an answer of this period has justified. */
  #provenBytes = 0;
  #latenciesMs: readonly number[] = [];
  #latencyMs = 0;
  #lowestLatencyMs = LATENCY_MS_MAX;
  /** Undefined until the first chunk of a period. */
  #periodStartMs: number | undefined;
  #fastUntilMs = -Infinity;
  #isEmptying = false;
  #isUnlimited = false;

  constructor(clock: TimeoutClock) {
    this.#clock = clock;
    this.#leftMs = clock.monotonicMs();
  }

  /** The size at which a chunk should be sent. */
  get chunkBytes(): number {
    const parts = Math.max(PINGS_PER_LIMIT, this.#streams / TURN_ROUND_TRIPS);
    return Math.ceil(this.#limitBytes / parts / KIB) * KIB;
  }

  /** Whether one message of this size is known not to hold up others for long. */
  carriesWhole(bytes: number): boolean {
    return bytes <= SMALL_BYTES || this.#clock.monotonicMs() < this.#fastUntilMs;
  }

  /** For how long the path has had no stream. Bytes that are still on their way keep it in use. */
  unusedMs(nowMs: number): number {
    return this.#streams > 0 || this.#arrivedBytes < this.#markedBytes ? 0 : nowMs - this.#leftMs;
  }

  join(): void {
    this.#streams += 1;
  }

  /** `unanswered` is the sender's last ping, if that will now stay without an answer. */
  leave(sender: PathSender, unanswered: PathMark | undefined): void {
    this.#streams -= 1;
    this.#leftMs = this.#clock.monotonicMs();
    this.#waiting.delete(sender);
    if (unanswered !== undefined) this.#advanceTo(unanswered);
  }

  /** Lets the sender send one chunk, at once if there is room. */
  request(sender: PathSender): void {
    if (this.#waiting.size === 0 && this.#hasRoom()) this.#send(sender);
    else this.#waiting.add(sender);
  }

  mark(): PathMark {
    const sentBytes = this.#sentBytes;
    this.#markedBytes = sentBytes;
    return { sentMs: this.#clock.monotonicMs(), sentBytes, aheadBytes: sentBytes - this.#arrivedBytes };
  }

  /** Everything before the mark has arrived. */
  confirm(mark: PathMark): void {
    this.#isUnlimited = false;
    const tookMs = this.#clock.monotonicMs() - mark.sentMs;
    if (mark.aheadBytes === 0) this.#noteLatency(tookMs);
    if (mark.aheadBytes >= Math.max(FIRST_LIMIT_BYTES, tookMs * FAST_BYTES_PER_MS))
      this.#fastUntilMs = mark.sentMs + FAST_FOR_MS;
    // On a long path, QUEUE_MS alone would let the limit grow too slowly.
    const allowedMs = this.#latencyMs + Math.max(QUEUE_MS, this.#lowestLatencyMs / 2);
    const smallBytes = Math.min(SMALL_BYTES, (mark.aheadBytes * SMALL_QUEUE_MS) / Math.max(1, tookMs));
    const fitBytes = Math.max(smallBytes, mark.aheadBytes * Math.min(2, allowedMs / tookMs));
    this.#provenBytes = tookMs > this.#periodMs() ? fitBytes : Math.max(this.#provenBytes, fitBytes);
    this.#limitBytes = Math.max(this.#limitBytes, fitBytes);
    this.#advanceTo(mark);
  }

  /** The ping of the mark has had no answer. Nothing waits until the peer answers again. */
  giveUp(mark: PathMark): void {
    this.#isUnlimited ||= mark.sentBytes > this.#arrivedBytes;
    this.#advanceTo(mark);
  }

  #noteLatency(tookMs: number): void {
    this.#latenciesMs = [...this.#latenciesMs, tookMs].slice(-LATENCY_SAMPLES);
    this.#latencyMs = Math.min(LATENCY_MS_MAX, ...this.#latenciesMs);
    this.#lowestLatencyMs = Math.min(this.#lowestLatencyMs, tookMs);
  }

  #periodMs(): number {
    return Math.max(PERIOD_MS_MIN, PERIOD_ROUND_TRIPS * this.#latencyMs);
  }

  #advanceTo({ sentBytes }: PathMark): void {
    this.#arrivedBytes = Math.max(this.#arrivedBytes, sentBytes);
    if (this.#isEmptying && this.#arrivedBytes === this.#sentBytes) {
      this.#isEmptying = false;
      this.#periodStartMs = undefined;
      this.#limitBytes = Math.max(LIMIT_BYTES_MIN, this.#provenBytes);
      this.#provenBytes = 0;
    }
    for (const sender of this.#waiting) {
      if (!this.#hasRoom()) return;
      this.#waiting.delete(sender);
      this.#send(sender);
    }
  }

  #hasRoom(): boolean {
    if (this.#isUnlimited) return true;
    return !this.#isEmptying && this.#sentBytes - this.#arrivedBytes < this.#limitBytes;
  }

  #send(sender: PathSender): void {
    if (this.#periodStartMs === undefined) {
      this.#periodStartMs = this.#clock.monotonicMs();
      sender.sendPing();
    }
    this.#sentBytes += sender.sendChunk();
    if (!this.#isEmptying && this.#sentBytes - this.#markedBytes < this.#limitBytes / PINGS_PER_LIMIT) return;
    this.#isEmptying = this.#clock.monotonicMs() - this.#periodStartMs >= this.#periodMs();
    sender.sendPing();
  }
}
