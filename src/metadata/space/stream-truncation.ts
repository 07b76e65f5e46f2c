// Truncates the metadata stream to its newest `keep` messages, or to fewer if they are large. Older records
// then exist only in the views.
//
// The stream must stay small because nats-server keeps every subject in memory and reads every message again
// after a crash. A node that lacks truncated records fetches the view of another node
// (recovery/view-transfer.ts). log/metadata-log.ts handles commits that replace a truncated record.
//
// The node with the lowest id among those that make progress truncates, and so does any node that sees low
// capacity, because the others may not know its limit. Two nodes at once do no harm.
//
// Invariants:
//   T1. A record is truncated only when a majority of the nodes has it on disk, in views with equal digests.
//   T2. Before the first truncation, the stream gets a setting that earlier versions refuse.
//   T3. The note that says how far the stream may be truncated is committed first. The oldest messages are
//       removed first, which guards rely on (log/guards.ts).
//   T4. Truncation waits for nodes that make progress, and up to VIEW_ABSENCE_TIMEOUT_MS for a node that does
//       not answer. For a node that is stalled or timed out, and for unpublished events, the stream keeps
//       more messages, up to a limit. When capacity is low, or the stream has more messages than the memory
//       of a server allows, it waits only for nodes that make progress.

import type { BusConnection } from '../../net/bus/connection.ts';
import type { StreamAdmin, StreamState } from '../../net/bus/jetstream/stream-admin.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { METADATA_SUBJECT_LIMIT, VIEW_ABSENCE_TIMEOUT_MS } from '../../base/core/limits.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { GaugeMetric } from '../../base/platform/metrics.ts';
import { AT_ONCE, Task } from '../../base/platform/task.ts';
import type { MetadataLog } from '../log/metadata-log.ts';
import { decodeTruncation, encodeRecord } from '../records/record-codec.ts';
import { VIEW_TRANSFER, type ViewPosition } from '../recovery/view-transfer.ts';
import { METADATA_STREAM, SUCCESSION_SUBJECT, TRUNCATION_SUBJECT } from '../subjects.ts';
import type { ViewComparison } from '../quorum/view-comparison.ts';
import type { MetadataCapacity } from '../log/metadata-capacity.ts';
import type { ServerDisks } from './server-disks.ts';

/** Messages written between two checks stay in the servers' memory, in addition to those that they keep. */
const INTERVAL_MS = 10_000;
/** Truncation starts when the stream exceeds its target by a tenth. */
const SLACK = 0.1;
/**
 * The messages removed in one step, and the pause after it. The stream is unresponsive for 0.2 to 0.4 s per
 * step, however small the step is.
 */
const STEP_MESSAGES = 100_000;
const PAUSE_MS = 1_000;
const COMPARISONS_MAX = 3;
/** The stream keeps this many bytes for each message that it may keep. A typical record has a third of it. */
const BYTES_PER_MESSAGE = 2 * 1024;
/** However few messages are kept, some of the largest records fit. */
const KEPT_BYTES_MIN = 64 * 1024 * 1024;
/** The most that the stream keeps of a small disk, also for nodes that lag. */
const DISK_SHARE = 1 / 16;
/** Likewise, it keeps one message for this much memory. capacity-readings.ts refuses objects only later. */
const MEMORY_PER_MESSAGE_BYTES = 2 * 1024;

export interface TruncationOptions extends Pick<Runtime, 'clock' | 'logger' | 'metrics'> {
  readonly log: Pick<MetadataLog, 'last' | 'commit'>;
  readonly admin: Pick<StreamAdmin, 'state' | 'truncate' | 'limitSubjects'>;
  readonly connection: Pick<BusConnection, 'ask'>;
  readonly comparison: Pick<ViewComparison, 'compare'>;
  readonly self: NodeId;
  readonly nodes: () => readonly { readonly id: NodeId }[];
  readonly room: Pick<MetadataCapacity, 'isLow'>;
  /** The last message that the local view has applied. */
  readonly applied?: () => number;
  /** The number of messages to keep. */
  readonly keep: number;
  /** The number of messages to keep for nodes that lag. Default: `keep`. */
  readonly keepForStragglers?: number;
  /** The machines of the embedded NATS servers, each of which holds the whole stream. */
  readonly disks?: Pick<ServerDisks, 'smallestBytes' | 'smallestMemoryBytes'>;
  /** Up to where the events of commits are published. Absent if no events are published. */
  readonly publishedSequence?: () => Promise<number>;
}

export class StreamTruncation {
  readonly #options: TruncationOptions;
  readonly #gauge: GaugeMetric;
  readonly #seenMs = new Map<NodeId, number>();
  /** Since when each node has neither applied nor fetched anything although the stream was further. */
  readonly #behind = new Map<NodeId, { readonly work: number; readonly sinceMs: number }>();
  readonly #startedMs: number;
  /** The position of the view when the stream was last seen to need no truncation. */
  #shortAt: number | undefined;

  constructor(options: TruncationOptions) {
    this.#options = options;
    this.#startedMs = options.clock.monotonicMs();
    this.#gauge = options.metrics.gauge(
      'predastore_metadata_truncated_revision',
      'Revision up to which the stream is truncated; older records exist only in the views',
    );
  }

  /** Checks periodically until `signal` fires. */
  run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    return new Task({
      name: 'truncating the metadata stream',
      clock,
      signal,
      intervalMs: INTERVAL_MS,
      step: async () => (this.#mayBeTooLong && (await this.look(signal)) ? AT_ONCE : undefined),
      onFailure: (reason) => logger.warn('the metadata stream could not be truncated', { reason }),
    }).run();
  }

  /** The stream of an idle cluster does not grow, so the servers need not be asked. */
  get #mayBeTooLong(): boolean {
    const { applied, room } = this.#options;
    return this.#shortAt === undefined || this.#shortAt !== applied?.() || room.isLow;
  }

  /** Runs one check. Returns true if more may be truncated at once. */
  async look(signal?: AbortSignal): Promise<boolean> {
    const { admin, log, room, keep } = this.#options;
    const applied = this.#options.applied?.();
    const state = await admin.state(METADATA_STREAM);
    if (state === undefined) return false;
    const wanted = Math.min(this.#withinLimits(state, keep), room.isLow ? state.messages / 2 : Infinity);
    const isShort = state.messages <= wanted * (1 + SLACK);
    this.#shortAt = isShort ? applied : undefined;
    if (isShort) return false;
    const positions = await this.#positions(state);
    const agreedTo = positions && (await this.#agreedPosition());
    if (positions === undefined || agreedTo === undefined) return false;
    const last = await log.last(TRUNCATION_SUBJECT);
    if (last === undefined) {
      await this.#begin();
      return true;
    }
    const before = decodeTruncation(last.payload);
    this.#gauge.set(before);
    const upTo = Math.min(agreedTo, await this.#lastToLeave(state, wanted, positions));
    if (upTo > before && (await this.#note(upTo, last.sequence))) await this.#truncate(state, upTo, signal);
    return false;
  }

  /**
   * Truncates up to `upTo`, however few messages the stream has and whichever node's turn it is. A silent
   * node is waited for until VIEW_ABSENCE_TIMEOUT_MS after `sinceMs`. Returns what prevents the truncation
   * for now, or undefined if it is done.
   */
  async truncateThrough(upTo: number, sinceMs: number, signal: AbortSignal): Promise<string | undefined> {
    const { admin, log } = this.#options;
    const state = await admin.state(METADATA_STREAM);
    if (state === undefined) return 'the stream does not answer';
    const obstacle = await this.#obstacleTo(upTo, state, sinceMs);
    if (obstacle !== undefined) return obstacle;
    if ((await log.last(TRUNCATION_SUBJECT)) === undefined) await this.#begin();
    const last = await log.last(TRUNCATION_SUBJECT);
    const isNoted =
      last && (decodeTruncation(last.payload) >= upTo || (await this.#note(upTo, last.sequence)));
    if (isNoted !== true) return 'another node is truncating it';
    await this.#truncate(state, upTo, signal);
    return undefined;
  }

  async #obstacleTo(upTo: number, state: StreamState, sinceMs: number): Promise<string | undefined> {
    const { publishedSequence, clock } = this.#options;
    const { positions, silent } = await this.#askPositions(state);
    if (silent.length > 0 && clock.monotonicMs() - sinceMs < VIEW_ABSENCE_TIMEOUT_MS)
      return `it waits up to ${VIEW_ABSENCE_TIMEOUT_MS / 60_000} minutes for node ${silent.join(', ')}`;
    if (positions.some(({ applied }) => applied < upTo)) return 'the view of a node is behind';
    if (((await publishedSequence?.()) ?? Infinity) < upTo) return 'bucket events are not published yet';
    if (((await this.#agreedPosition()) ?? 0) < upTo)
      return 'no majority of the views has confirmed the records';
    return undefined;
  }

  /** Lowers a number of messages to keep to what the smallest machine can hold. */
  #withinLimits(state: StreamState, keep: number): number {
    const diskBytes = this.#options.disks?.smallestBytes ?? Infinity;
    return Math.min(withinByteLimit(state, keep, diskBytes), this.#messagesInMemoryMax);
  }

  get #messagesInMemoryMax(): number {
    return (this.#options.disks?.smallestMemoryBytes ?? Infinity) / MEMORY_PER_MESSAGE_BYTES;
  }

  /** Precedes the first truncation (T2). */
  async #begin(): Promise<void> {
    const { admin, log, logger } = this.#options;
    await admin.limitSubjects(METADATA_STREAM, METADATA_SUBJECT_LIMIT);
    await log.commit({
      subject: TRUNCATION_SUBJECT,
      record: encodeRecord({ v: 1, upTo: 0 }),
      expected: 'absent',
    });
    logger.info(
      'truncation of the metadata stream begins; earlier versions of Predastore cannot use the stream from now on',
    );
  }

  /** Replaces the note at `revision` (T3). Returns false if another node was faster. */
  async #note(upTo: number, revision: number): Promise<boolean> {
    await this.#keepSuccession(upTo);
    const record = encodeRecord({ v: 1, upTo });
    const outcome = await this.#options.log.commit({
      subject: TRUNCATION_SUBJECT,
      record,
      expected: { revision },
    });
    if (outcome.kind === 'conflict') return false;
    this.#gauge.set(upTo);
    return true;
  }

  /**
   * A view that has just skipped superseded messages of a busy key has no digest for that moment, so this
   * tries again.
   */
  async #agreedPosition(): Promise<number | undefined> {
    for (let tries = 0; tries < COMPARISONS_MAX; tries += 1) {
      const position = await this.#options.comparison.compare();
      if (position !== undefined) return position;
    }
    return undefined;
  }

  async #lastToLeave(
    state: StreamState,
    wanted: number,
    positions: readonly ViewPosition[],
  ): Promise<number> {
    const { nodes, room, publishedSequence, keepForStragglers } = this.#options;
    const most = keepForStragglers === undefined ? wanted : this.#withinLimits(state, keepForStragglers);
    const upTo = Math.min(boundaryOf(state, wanted), ...positions.map(({ applied }) => applied));
    if (room.isLow) return upTo;
    const unneededTo = positions.length < nodes().length ? 0 : ((await publishedSequence?.()) ?? Infinity);
    const surplusTo = state.messages > most * (1 + SLACK) ? boundaryOf(state, most) : 0;
    return Math.min(upTo, Math.max(unneededTo, surplusTo));
  }

  /**
   * Rewrites the succession record at the end of the stream, because nodes that missed a restore may need it
   * any time.
   */
  async #keepSuccession(upTo: number): Promise<void> {
    const { log } = this.#options;
    const last = await log.last(SUCCESSION_SUBJECT);
    if (last === undefined || last.sequence > upTo) return;
    const expected = { revision: last.sequence };
    await log.commit({ subject: SUCCESSION_SUBJECT, record: last.payload, expected });
  }

  async #truncate(state: StreamState, upTo: number, signal?: AbortSignal): Promise<void> {
    const { admin, clock, logger } = this.#options;
    for (let reached = state.firstSequence - 1; reached < upTo && signal?.aborted !== true;) {
      reached = Math.min(upTo, reached + STEP_MESSAGES);
      await admin.truncate(METADATA_STREAM, reached);
      if (reached < upTo) await clock.sleep(PAUSE_MS, signal);
    }
    logger.info('records left the metadata stream', { upTo, kept: state.lastSequence - upTo });
  }

  /**
   * The positions of the nodes that make progress; undefined if it is another node's turn or one is waited
   * for.
   */
  async #positions(state: StreamState): Promise<readonly ViewPosition[] | undefined> {
    const { self, room, clock } = this.#options;
    const { positions, silent } = await this.#askPositions(state);
    const oldestMs = clock.monotonicMs() - VIEW_ABSENCE_TIMEOUT_MS;
    const mayGrow = !room.isLow && state.messages <= this.#messagesInMemoryMax;
    const isWaitedFor = mayGrow && silent.some((id) => (this.#seenMs.get(id) ?? this.#startedMs) > oldestMs);
    const mayTruncate = room.isLow || positions.every(({ node }) => node >= self);
    return mayTruncate && !isWaitedFor ? positions : undefined;
  }

  async #askPositions(
    state: StreamState,
  ): Promise<{ readonly positions: readonly ViewPosition[]; readonly silent: readonly NodeId[] }> {
    const { connection, nodes, clock } = this.#options;
    const asked = nodes().map(async ({ id }) => {
      try {
        const answer = await VIEW_TRANSFER.at(id).ask(connection, { ask: 'position' });
        this.#seenMs.set(id, clock.monotonicMs());
        return JSON.parse(answer.toString('utf8')) as ViewPosition;
      } catch {
        return id;
      }
    });
    const answers = await Promise.all(asked);
    const positions = answers
      .filter((answer) => typeof answer === 'object')
      .filter((position) => this.#makesProgress(position, state));
    return { positions, silent: answers.filter((answer) => typeof answer === 'number') };
  }

  #makesProgress(position: ViewPosition, state: StreamState): boolean {
    const { node, stream, applied, fetchedBytes = 0, isStalled = false } = position;
    const nowMs = this.#options.clock.monotonicMs();
    const known = this.#behind.get(node);
    const work = applied + fetchedBytes;
    const sinceMs = applied < state.lastSequence && known?.work === work ? known.sinceMs : nowMs;
    this.#behind.set(node, { work, sinceMs });
    return stream === state.created && !isStalled && nowMs - sinceMs < VIEW_ABSENCE_TIMEOUT_MS;
  }
}

/**
 * Lowers a number of messages to keep if the stream has more bytes than that number allows. Only the average
 * size is known, and the large messages may be the oldest, so bytes never remove more than half at once.
 */
function withinByteLimit({ messages, bytes }: StreamState, keep: number, diskBytes: number): number {
  const bytesMax = Math.max(KEPT_BYTES_MIN, Math.min(keep * BYTES_PER_MESSAGE, diskBytes * DISK_SHARE));
  return bytes > bytesMax ? Math.min(keep, messages * Math.max(0.5, bytesMax / bytes)) : keep;
}

/**
 * The sequence after which about `wanted` messages remain. It is an estimate, because sequences have gaps.
 */
function boundaryOf({ firstSequence, lastSequence, messages }: StreamState, wanted: number): number {
  return Math.floor(lastSequence - (lastSequence - firstSequence + 1) * (wanted / messages));
}
