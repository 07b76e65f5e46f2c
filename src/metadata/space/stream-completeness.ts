// Makes the metadata stream keep every message until truncation, and reports from which sequence it does.
//
// A stream that an earlier release created keeps 7 or 8 messages of each subject, so a follower that lags can
// miss overwrites. The change feed and snapshots need all of them. New and restored streams have no such
// limit (open-streams.ts).
//
// Invariants:
//   H1. The limit is lifted only after the cluster version was raised. Until then a release may run that
//       would refuse the stream.
//   H2. From `completeFrom` on, only truncation removes a record of a bucket, an object or a snapshot. Other
//       messages (barriers, guards, earlier records of KMS keys) may be purged, so sequences can have gaps.
//   H3. If an operator lowers the limit, it is lifted again and `completeFrom` moves forward.
//   H4. A view that read the shortened stream would retain the wrong records for a snapshot. If a snapshot
//       is older than `completeFrom`, the stream is therefore truncated up to there, and such a node fetches
//       a view instead.

import type { StreamAdmin } from '../../net/bus/jetstream/stream-admin.ts';
import { MINIMUM_VERSION } from '../../contracts/cluster-version.ts';
import { messageOf } from '../../base/core/errors.ts';
import { untilTickMs } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { Task } from '../../base/platform/task.ts';
import type { StreamTruncation } from './stream-truncation.ts';
import { METADATA_STREAM, snapshotSubject } from '../subjects.ts';
import type { View } from '../view/view.ts';
import type { MetadataLog } from '../log/metadata-log.ts';

const INCOMPLETE_INTERVAL_MS = 1_000;
const COMPLETE_INTERVAL_MS = 10_000;
/** Each NATS server applies new settings by itself, and may do so a moment after the stream's leader. */
const REPLICA_UPDATE_MS = 1_000;

interface CompletenessParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly admin: Pick<StreamAdmin, 'state' | 'lastState' | 'liftSubjectLimit' | 'recordCompleteFrom'>;
  readonly log: Pick<MetadataLog, 'mark'>;
  readonly view: Pick<View, 'decoded' | 'recordAt' | 'truncatedTo'>;
  readonly truncation: Pick<StreamTruncation, 'truncateThrough'>;
  /** A read barrier. It rejects while the node is fenced. */
  readonly catchUp: () => Promise<unknown>;
}

export class StreamCompleteness {
  readonly #parts: CompletenessParts;
  /** Why the last attempt to lift the limit failed. */
  #failure: string | undefined;
  /** Since when the stream has needed the truncation of H4, on the monotonic clock. */
  #shortenedSinceMs: number | undefined;

  constructor(parts: CompletenessParts) {
    this.#parts = parts;
  }

  /**
   * The first sequence from which the stream keeps every message, as this node last saw the stream. The
   * capacity check looks every 10 s. Undefined while the stream may drop overwritten records.
   */
  completeFrom(): number | undefined {
    return this.#parts.admin.lastState(METADATA_STREAM)?.completeFrom;
  }

  /** Why the change feed and snapshots cannot be used yet, with the remedy; undefined if they can. */
  problem(): string | undefined {
    if (this.completeFrom() !== undefined) return undefined;
    const cause = this.#failure ?? 'The nodes are changing its settings. Try again in a few seconds.';
    return `The metadata stream does not keep every change yet. ${cause}`;
  }

  /** Lifts the limit whenever that is needed and allowed, until `signal` fires. */
  run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#parts;
    const step = async (): Promise<number> => {
      if (this.completeFrom() === undefined && this.#isSupported()) await this.#attempt(signal);
      const isComplete = this.completeFrom() !== undefined;
      if (isComplete) {
        this.#failure = undefined;
        const obstacle = await this.#truncateShortened(signal).catch(messageOf);
        if (obstacle !== undefined && this.#shortenedSinceMs !== undefined)
          logger.warn('the metadata stream lacks changes that snapshots need, and is not truncated yet', {
            reason: obstacle,
          });
      }
      return isComplete ? untilTickMs(clock, COMPLETE_INTERVAL_MS) : INCOMPLETE_INTERVAL_MS;
    };
    const progress = (): string | undefined => this.#failure;
    return new Task({ name: 'keeping the metadata history complete', clock, signal, step, progress }).run();
  }

  /** Establishes H4. Returns what prevents that for now, if anything. */
  async #truncateShortened(signal: AbortSignal): Promise<string | undefined> {
    const { view, truncation, clock } = this.#parts;
    const upTo = (this.completeFrom() ?? 0) - 1;
    const [oldest] = upTo > (view.truncatedTo ?? 0) ? view.decoded.snapshots.all() : [];
    const revision = oldest && view.recordAt(snapshotSubject(oldest.number))?.revision;
    if (revision === undefined || revision > upTo || signal.aborted) {
      this.#shortenedSinceMs = undefined;
      return undefined;
    }
    this.#shortenedSinceMs ??= clock.monotonicMs();
    return truncation.truncateThrough(upTo, this.#shortenedSinceMs, signal);
  }

  #isSupported(): boolean {
    return this.#parts.view.decoded.clusterVersion >= MINIMUM_VERSION;
  }

  async #attempt(signal: AbortSignal): Promise<void> {
    const failure = await this.#liftLimit(signal).catch(
      (error: unknown) =>
        `The settings of ${METADATA_STREAM} could not be changed (${messageOf(error)}). Check the NATS servers.`,
    );
    if (failure !== undefined && failure !== this.#failure && !signal.aborted)
      this.#parts.logger.warn('the change feed and snapshots are not available yet', { reason: failure });
    this.#failure = failure;
  }

  /** Several nodes may do this at once. Returns what prevents it, if anything. */
  async #liftLimit(signal: AbortSignal): Promise<string | undefined> {
    const { admin, log, catchUp, clock, logger } = this.#parts;
    await catchUp();
    const state = await admin.state(METADATA_STREAM);
    if (state === undefined || state.completeFrom !== undefined || !this.#isSupported()) return undefined;
    // A server that returns later could apply the old limit to the messages that it has missed.
    if (state.behind.length > 0)
      return `Its replica on ${state.behind.join(', ')} is behind. Start or replace that NATS server.`;
    await admin.liftSubjectLimit(METADATA_STREAM);
    await clock.sleep(REPLICA_UPDATE_MS, signal);
    if (signal.aborted) return undefined;
    await admin.recordCompleteFrom(METADATA_STREAM, await log.mark());
    const completeFrom = (await admin.state(METADATA_STREAM))?.completeFrom;
    if (completeFrom !== undefined)
      logger.info('the metadata stream keeps every change from now on', {
        completeFrom,
      });
    return undefined;
  }
}
