// Keeps the blobs of running reads from being deleted, after their records were replaced, removed or moved.
//
// A read pins its blobs in the memory of its own node, which sends no message. Before a node deletes shards,
// it asks every member which of them are pinned. The answer needs no view, so a node whose view lags or is
// being replaced keeps its reads too.
//
// Invariants:
//   1. A pin ends with its read or its process, after PIN_IDLE_MS without progress, or after PIN_LIFETIME_MS.
//   2. A member that does not answer delays deletions by SILENCE_MS. Its pins do not count after that.
//   3. A pin keeps a shard only on the node where the read expects it. Otherwise overlapping reads of a moved
//      object would keep its old shards for ever.

import type { NodeId } from '../../base/core/ids.ts';
import { METADATA_REQUEST_TIMEOUT_MS, STREAM_PROGRESS_TIMEOUT_MS } from '../../base/core/limits.ts';
import { shardKeyText, type ShardKey } from '../../base/core/shard-key.ts';
import { TransientSet } from '../../base/core/transient.ts';
import { DAY_MS, lagFree, settledWithin } from '../../base/platform/clock.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import { count, fields, list, text, type TypeOf } from '../../contracts/stored-fields.ts';
import { json, PeerEndpoint, type Subscription } from '../../net/bus/peer-endpoint.ts';
import type { PollParts } from './view-poll.ts';

/** Every reader times out its client earlier, so a read that is idle this long was dropped, or hangs. */
const PIN_IDLE_MS = 3 * STREAM_PROGRESS_TIMEOUT_MS;
/** A client that reads only a few bytes now and then cannot keep the space for longer. */
const PIN_LIFETIME_MS = DAY_MS;
/** Long enough for a node to connect to another NATS server. */
const SILENCE_MS = 15_000;
const RETRY_MS = 1_000;
/** How long a node still waits for a member that has been silent for SILENCE_MS. */
const STRAGGLER_MS = 200;
/** A member that was not asked for this long may have come back meanwhile, so it is waited for again. */
const SILENCE_REMEMBERED_MS = 60_000;

const questionFields = fields({ node: count, writes: list(text) }, {});
type Question = TypeOf<typeof questionFields>;

/** The reply lists the pinned shards of these writes on the asking node, as `shardKeyText` names them. */
const PINNED = new PeerEndpoint({
  subject: 's3.pinned',
  request: json(questionFields),
  reply: json(fields({ pinned: list(text) }, {})),
  timeoutMs: METADATA_REQUEST_TIMEOUT_MS,
});

/** `blobs` may change, as when a read continues with the re-encoded blobs. */
export interface PinnedBlobs {
  readonly blobs: readonly BlobRecord[];
}

export interface BlobPin {
  /** Notes that the read has made progress. */
  renew(): void;
  /** Calling it twice is harmless. */
  release(): void;
}

interface RunningRead {
  readonly source: PinnedBlobs;
  readonly startedMs: number;
  renewedMs: number;
}

/** When a member first and last failed to answer, without an answer in between. */
interface Silence {
  readonly firstMs: number;
  readonly lastMs: number;
}

export class BlobPins {
  readonly #parts: Omit<PollParts, 'feed'>;
  readonly #reads = new TransientSet<RunningRead>();
  readonly #silences = new Map<NodeId, Silence>();
  readonly #subscription: Subscription;
  #sweptMs = 0;

  constructor(parts: Omit<PollParts, 'feed'>) {
    this.#parts = parts;
    this.#subscription = PINNED.at(parts.self).serve(parts.connection, (question) => ({
      pinned: this.#pinnedHere(question),
    }));
  }

  /** Takes constant time, whatever the number of blobs. */
  pin(source: PinnedBlobs): BlobPin {
    const { clock } = this.#parts;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#sweptMs >= PIN_IDLE_MS) this.#dropExpired();
    const read = { source, startedMs: nowMs, renewedMs: nowMs };
    this.#reads.add(read);
    return {
      renew: () => void (read.renewedMs = clock.monotonicMs()),
      release: () => void this.#reads.delete(read),
    };
  }

  /**
   * Returns those of this node's shards that a read on any node has pinned. Their write ids must fit into one
   * message. If `signal` ends the wait for a member, all of them count as pinned.
   */
  async pinnedAmong(keys: readonly ShardKey[], signal: AbortSignal): Promise<readonly ShardKey[]> {
    if (keys.length === 0) return [];
    const { self, view } = this.#parts;
    const question = { node: self, writes: [...new Set(keys.map(({ writeId }) => writeId))] };
    const others = view.decoded.nodes().filter(({ id }) => id !== self);
    const answers = await Promise.all(others.map(({ id }) => this.#pinnedOn(id, question, signal)));
    if (answers.includes(undefined)) return keys;
    const pinned = new Set([...answers.flat(), ...this.#pinnedHere(question)]);
    return keys.filter((key) => pinned.has(shardKeyText(key)));
  }

  close(): void {
    this.#subscription.unsubscribe();
  }

  #pinnedHere({ node, writes }: Question): readonly string[] {
    this.#dropExpired();
    const asked = new Set(writes);
    const pinned = new Set<string>();
    // The reads of one record usually share its list of blobs.
    for (const blobs of new Set(Array.from(this.#reads, ({ source }) => source.blobs)))
      for (const { write: writeId, nodes } of blobs.filter(({ write }) => asked.has(write)))
        for (const [index, holder] of nodes.entries())
          if (holder === node) pinned.add(shardKeyText({ writeId, index }));
    return [...pinned];
  }

  #dropExpired(): void {
    const nowMs = this.#parts.clock.monotonicMs();
    this.#sweptMs = nowMs;
    for (const read of this.#reads)
      if (nowMs - read.renewedMs >= PIN_IDLE_MS || nowMs - read.startedMs >= PIN_LIFETIME_MS)
        this.#reads.delete(read);
  }

  /** Undefined if `signal` ends the wait. */
  async #pinnedOn(
    node: NodeId,
    question: Question,
    signal: AbortSignal,
  ): Promise<readonly string[] | undefined> {
    const { clock } = this.#parts;
    while (!signal.aborted) {
      const asking = this.#ask(node, question);
      if (this.#isGivenUp(node)) {
        const waited = settledWithin(clock, STRAGGLER_MS, asking).then(() => undefined);
        return (await Promise.race([asking, waited])) ?? [];
      }
      const pinned = await asking;
      if (pinned !== undefined) return pinned;
      await clock.sleep(RETRY_MS, signal);
    }
    return undefined;
  }

  /** Undefined if the member does not answer. */
  async #ask(node: NodeId, question: Question): Promise<readonly string[] | undefined> {
    const { connection, clock } = this.#parts;
    const reply = await PINNED.at(node).askIfReachable(connection, question);
    const nowMs = lagFree(clock).monotonicMs();
    if (reply !== undefined) this.#silences.delete(node);
    else this.#silences.set(node, { firstMs: this.#silenceOf(node)?.firstMs ?? nowMs, lastMs: nowMs });
    return reply?.pinned;
  }

  #isGivenUp(node: NodeId): boolean {
    const silence = this.#silenceOf(node);
    return silence !== undefined && silence.lastMs - silence.firstMs >= SILENCE_MS;
  }

  #silenceOf(node: NodeId): Silence | undefined {
    const silence = this.#silences.get(node);
    const nowMs = lagFree(this.#parts.clock).monotonicMs();
    return silence !== undefined && nowMs - silence.lastMs < SILENCE_REMEMBERED_MS ? silence : undefined;
  }
}
