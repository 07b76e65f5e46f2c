// The repair journal is a work-queue stream with one message for each blob and node that has a shard to
// rebuild.
//
// The journal only speeds up repair. The authority on missing shards is the field `missing` of the record. If
// the journal is full, the append fails and the caller may continue, because the repair sweep finds the same
// shards.

import type { StreamSettings } from '../../net/bus/jetstream/stream-admin.ts';
import type { StreamClient } from '../../net/bus/jetstream/stream-client.ts';
import type { WorkItem, WorkQueue } from '../../net/bus/jetstream/work-queue.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import { count, fields, list, that } from '../../contracts/stored-fields.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import {
  METADATA_CONSUMERS_MAX,
  METADATA_RECORD_BYTES_MAX,
  METADATA_REQUEST_TIMEOUT_MS,
  REPAIR_JOURNAL_BYTES_MAX,
} from '../../base/core/limits.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { backoffMs } from '../../base/platform/random.ts';
import { blob } from '../records/blob-pack.ts';
import { decode } from '../records/record-codec.ts';
import { REPAIR_STREAM, REPAIR_SUBJECTS, repairSubject } from '../subjects.ts';

/**
 * Entries are written just after a node failed. Its NATS server may have led the journal, so allow for an
 * election.
 */
const APPEND_TIMEOUT_MS = 60_000;
/** The limit on concurrent writes. Further repairs are left to the sweep. */
const WAITING_MAX = 1_000;
/** The timeout for counting entries. It is short, because a status request waits for it. */
const PENDING_COUNT_TIMEOUT_MS = 1_000;
const RETRY_BASE_MS = 50;
const RETRY_MAX_MS = 2_000;
const DUPLICATE_WINDOW_MS = 120_000;

/**
 * A pending repair: shards that were not written, to be rebuilt when their node is back; or shards that a
 * reader could not use.
 */
export interface RepairEntry {
  readonly v: 1;
  /** Where the blob was written, for a person who reads the journal. */
  readonly bucketId?: string;
  readonly key?: string;
  readonly blob: BlobRecord;
  /**
   * Indices of shards that a reader found absent or corrupt. Absent: the journal is about `missing` of the
   * blob.
   */
  readonly damaged?: readonly number[];
}

/** A journal entry for this node. It is redelivered unless it is marked `done` or postponed. */
export interface QueuedRepair extends Omit<WorkItem, 'payload'> {
  readonly entry: RepairEntry;
}

const repair = that(fields({ blob }, { damaged: list(count) }), ({ blob: { nodes }, damaged = [] }) =>
  damaged.every((index) => index < nodes.length),
);

export const decodeRepair = (bytes: Uint8Array) => decode('repair', repair, bytes) as RepairEntry;

/** The nodes that hold, or should hold, these shards of a blob. */
export function nodesToRepair({ nodes }: BlobRecord, indices: readonly number[] = []): ReadonlySet<NodeId> {
  return new Set(indices.flatMap((index) => nodes[index] ?? []));
}

export function repairStreamSettings(replicas: number): StreamSettings {
  return {
    name: REPAIR_STREAM,
    subjects: [REPAIR_SUBJECTS],
    replicas,
    purpose: 'work-queue',
    history: 0,
    messageBytesMax: METADATA_RECORD_BYTES_MAX,
    duplicateWindowMs: DUPLICATE_WINDOW_MS,
    consumersMax: METADATA_CONSUMERS_MAX,
    bytesMax: REPAIR_JOURNAL_BYTES_MAX,
  };
}

export interface JournalParts extends Pick<Runtime, 'clock' | 'logger' | 'random'> {
  readonly client: StreamClient;
  /** The entries that were written for this node. */
  readonly queue: WorkQueue;
}

export class RepairJournal {
  readonly #parts: JournalParts;
  #waiting = 0;

  constructor(parts: JournalParts) {
    this.#parts = parts;
  }

  /** Durable once resolved. Writing the same entry twice within two minutes stores it once. */
  async enqueue(entry: RepairEntry): Promise<void> {
    if (this.#waiting >= WAITING_MAX)
      throw new PredastoreError('metadata-unavailable', 'too many writes to the repair journal are pending');
    this.#waiting += 1;
    try {
      await this.#write(entry);
    } finally {
      this.#waiting -= 1;
    }
  }

  async #write(entry: RepairEntry): Promise<void> {
    const payload = Buffer.from(JSON.stringify(entry));
    const { blob, damaged } = entry;
    for (const node of nodesToRepair(blob, damaged ?? blob.missing)) {
      // A node may hold several shards of the blob, and readers report them one by one.
      const messageId = `${blob.write}.${node}${damaged === undefined ? '' : `.damaged.${damaged.join('.')}`}`;
      await this.#append({ subject: repairSubject(node), payload, messageId });
    }
  }

  /** The number of entries for a node; undefined if the journal does not answer. */
  async pendingCountOf(node: NodeId): Promise<number | undefined> {
    const subject = repairSubject(node);
    const outcome = await this.#parts.client.info(PENDING_COUNT_TIMEOUT_MS, subject);
    return outcome.kind === 'info' ? (outcome.info.state.subjects?.[subject] ?? 0) : undefined;
  }

  /** The next entry for this node. An unreadable entry is removed, and the repair sweep finds its shards. */
  async next(limitMs: number): Promise<QueuedRepair | undefined> {
    const item = await this.#parts.queue.next(limitMs);
    if (item === undefined) return undefined;
    try {
      return { ...item, entry: decodeRepair(item.payload) };
    } catch (error) {
      this.#parts.logger.error('an unreadable entry of the repair journal is dropped', {
        reason: messageOf(error),
      });
      item.done();
      return undefined;
    }
  }

  async #append(message: { subject: string; payload: Buffer; messageId: string }): Promise<void> {
    const { client, clock, random } = this.#parts;
    const deadlineMs = clock.monotonicMs() + APPEND_TIMEOUT_MS;
    let reason = '';
    for (let tries = 0; clock.monotonicMs() < deadlineMs; tries += 1) {
      const outcome = await client.append(message, METADATA_REQUEST_TIMEOUT_MS);
      if (outcome.kind === 'stored') return;
      if (outcome.kind === 'full')
        throw new PredastoreError('metadata-full', `the repair journal is full: ${outcome.reason}`);
      reason = outcome.kind === 'unanswered' ? outcome.reason : outcome.kind;
      await clock.sleep(backoffMs(random, tries, RETRY_BASE_MS, RETRY_MAX_MS));
    }
    throw new PredastoreError('metadata-unavailable', `the repair journal did not answer: ${reason}`);
  }
}
