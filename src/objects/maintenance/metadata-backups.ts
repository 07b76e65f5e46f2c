// Schedules online backups of all metadata, for disaster recovery after JetStream and every view are lost.
// backup-format.ts defines the file format, and backup-directory.ts names and prunes the files.
//
// Backups are rate-limited. Their size is not known in advance, so they reserve room for each write, and fail
// before they would take the metadata's room. Nodes back up at different times: their first backups are
// spread over several minutes, and each later one is timed from the previous. A failed backup is retried
// within RETRY_MS, and `predastore_metadata_copy_failing` is 1 until one succeeds.
//
// A backup that cannot be read does not count as kept. Its file stays until it is pruned, because the error
// may pass.

import { errorCodeOf, messageOf } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { isFutureStamp } from '../../base/core/time-stamps.ts';
import type { HistoryState } from '../../metadata/recovery/history-order.ts';
import type { DeletionGate } from '../deletion-gate.ts';
import { BackupDirectory, isIncluded, type BackupFile } from '../recovery/backup-directory.ts';
import { readBackup } from '../recovery/backup-format.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { Files } from '../../base/platform/files.ts';
import type { CounterMetric, GaugeMetric } from '../../base/platform/metrics.ts';
import { Throttle } from '../../base/platform/throttle.ts';
import { spaceAccountsOf } from '../../base/platform/space-account.ts';

export interface BackupLimits {
  readonly intervalMs: number;
  /** The number of backups to keep. */
  readonly keep: number;
  readonly bytesPerSecondMax: number;
  /**
   * This node's offset in the backup schedule, from 0 to 1, so that nodes do not back up at the same time.
   */
  readonly share: number;
}

export interface BackupSources extends Pick<Runtime, 'clock' | 'logger' | 'metrics' | 'spaceAccounts'> {
  readonly self: NodeId;
  readonly metadata: Pick<MetadataPlane, 'snapshot' | 'lineage' | 'members'>;
  readonly gate: Pick<DeletionGate, 'admit'>;
  /** The directory of the backups, usually on the same disk as the shards. */
  readonly directory: string;
  readonly files: Files;
}

export interface BackupReport {
  readonly running: boolean;
  /** The number of existing backups, without those that were found damaged. */
  readonly kept: number;
  /** When the newest backup was made; 0 if there is none. */
  readonly newestMs: number;
  /** The sequence of the last change in the newest backup. */
  readonly applied: number;
  readonly records: number;
  /** Failed attempts since the node started. */
  readonly failures: number;
  /** Why the last attempt made no backup; empty if it succeeded. */
  readonly held: string;
}

/** A node that has just started first serves requests and catches up with the stream. */
const FIRST_AFTER_MS = 60_000;
/** The first backups of all nodes are spread over this period. */
const FIRST_SPREAD_MS = 10 * 60_000;
const RETRY_MS = 10 * 60_000;
const PACED_BYTES = 64 * 1024;

export class MetadataBackups {
  readonly #sources: BackupSources;
  readonly #limits: BackupLimits;
  readonly #backupDirectory: BackupDirectory;
  readonly #pace: Throttle;
  readonly #gauges: Readonly<Record<'newest' | 'kept' | 'failing', GaugeMetric>>;
  readonly #failures: CounterMetric;
  /** When the next backup is due, on the monotonic clock. */
  #dueMs = -Infinity;
  /** The paths of the damaged backups. Undefined until this process has read the backups. */
  #damaged: ReadonlySet<string> | undefined;
  #report: BackupReport = {
    running: false,
    kept: 0,
    newestMs: 0,
    applied: 0,
    records: 0,
    failures: 0,
    held: '',
  };

  private constructor(sources: BackupSources, limits: BackupLimits) {
    const { clock, metrics, directory, files } = sources;
    this.#sources = sources;
    this.#limits = limits;
    this.#backupDirectory = new BackupDirectory(directory, files, clock);
    this.#pace = new Throttle(clock, limits.bytesPerSecondMax);
    this.#gauges = {
      newest: metrics.gauge(
        'predastore_metadata_copy_seconds',
        'When the newest metadata backup was made, in seconds since 1970',
      ),
      kept: metrics.gauge('predastore_metadata_copies', 'Metadata backups on this node'),
      failing: metrics.gauge('predastore_metadata_copy_failing', '1 if the last metadata backup failed'),
    };
    this.#failures = metrics.counter('predastore_metadata_copy_failures_total', 'Failed metadata backups');
  }

  /** Lists the existing backups to determine when the next one is due. */
  static async open(sources: BackupSources, limits: BackupLimits): Promise<MetadataBackups> {
    const copies = new MetadataBackups(sources, limits);
    try {
      await copies.#resume();
    } catch (error) {
      sources.logger.warn('the metadata backups cannot be listed', { reason: messageOf(error) });
    }
    return copies;
  }

  /** A backup of another history, or with a date in the future, does not delay the next one. */
  async #resume(): Promise<void> {
    const { clock } = this.#sources;
    const current = this.#current;
    const copies = await this.#backupDirectory.copies(current);
    this.#see(copies);
    const [newest] = copies;
    if (newest === undefined || current === undefined || !isIncluded(newest, current)) return;
    if (isFutureStamp(newest.takenMs, clock.nowMs())) return;
    const ageMs = Math.max(0, clock.nowMs() - newest.takenMs);
    this.#dueMs = clock.monotonicMs() + this.#limits.intervalMs - ageMs;
  }

  get #current(): HistoryState | undefined {
    const { point } = this.#sources.metadata.lineage;
    return point && { stream: point.stream, applied: point.position };
  }

  get report(): BackupReport {
    return this.#report;
  }

  /** The delay until the first backup of this process. */
  get firstAfterMs(): number {
    const { intervalMs, share } = this.#limits;
    // All nodes may have started together with a backup due. Spread those backups, but over a short period
    // only.
    const soonestMs = Math.min(FIRST_AFTER_MS, intervalMs) + share * Math.min(intervalMs, FIRST_SPREAD_MS);
    return Math.max(soonestMs, this.restMs());
  }

  restMs(): number {
    const { intervalMs } = this.#limits;
    if (this.#report.held !== '') return Math.min(intervalMs, RETRY_MS);
    return Math.max(0, this.#dueMs - this.#sources.clock.monotonicMs());
  }

  async pass(stopping: AbortSignal): Promise<void> {
    this.#report = { ...this.#report, running: true };
    try {
      await this.#copy(stopping);
      if (this.#damaged === undefined) await this.#readAll(stopping);
      this.#report = { ...this.#report, held: '' };
      this.#gauges.failing.set(0);
    } catch (error) {
      if (!stopping.aborted) this.#fail(messageOf(error));
    } finally {
      this.#report = { ...this.#report, running: false };
    }
  }

  /** Reads every backup, and returns the number of damaged ones. */
  async scrub(stopping: AbortSignal): Promise<number> {
    try {
      await this.#readAll(stopping);
    } catch (error) {
      if (!stopping.aborted) this.#fail(messageOf(error));
    }
    return this.#damaged?.size ?? 0;
  }

  async #readAll(stopping: AbortSignal): Promise<void> {
    const problems = new Map<string, string | undefined>();
    for (const { path } of await this.#backupDirectory.copies())
      problems.set(path, await this.#problemOf(path, stopping));
    // A backup that was pruned meanwhile is not damaged.
    const copies = await this.#backupDirectory.copies(this.#current);
    this.#damaged = new Set(copies.flatMap(({ path }) => (problems.get(path) === undefined ? [] : path)));
    for (const path of this.#damaged)
      this.#sources.logger.error('a metadata backup is damaged', { reason: problems.get(path) });
    this.#see(copies);
  }

  async #problemOf(path: string, stopping: AbortSignal): Promise<string | undefined> {
    let bytes = 0;
    try {
      for await (const item of readBackup(path)) {
        stopping.throwIfAborted();
        if (item.kind === 'record') bytes += item.subject.length + item.payload.length;
        if (bytes < PACED_BYTES) continue;
        await this.#pace.take(bytes, stopping);
        bytes = 0;
      }
      return undefined;
    } catch (error) {
      if (errorCodeOf(error) !== 'metadata-corrupt') throw error;
      return messageOf(error);
    }
  }

  async #copy(stopping: AbortSignal): Promise<void> {
    const { metadata, clock, self, directory, files, logger, gate } = this.#sources;
    const { keep, intervalMs } = this.#limits;
    await files.mkdir(directory);
    const space = await spaceAccountsOf(this.#sources).of(files, directory);
    const snapshot = await metadata.snapshot();
    const [takenMs, beganMs] = [clock.nowMs(), clock.monotonicMs()];
    const current = { stream: snapshot.state.stream, applied: snapshot.state.position.applied };
    const pace = async (bytes: number): Promise<void> => {
      await this.#pace.take(bytes, stopping);
      stopping.throwIfAborted();
    };
    try {
      const job = { snapshot, node: self, takenMs, supersedes: await this.#supersededBy(current), pace };
      const { applied, records, bytes } = await space.withClaim(0, 'copies', (claim) =>
        this.#backupDirectory.add(job, claim),
      );
      logger.info('metadata backup finished', { applied, records, bytes });
    } finally {
      snapshot.close();
    }
    this.#dueMs = beganMs + intervalMs;
    if (gate.admit('backups') === undefined) await this.#backupDirectory.pruneAdditions(keep, current);
    else await this.#backupDirectory.prune(keep, current);
    this.#see(await this.#backupDirectory.copies(current));
  }

  async #supersededBy(current: HistoryState): Promise<readonly string[]> {
    const { continues } = this.#sources.metadata.lineage;
    return this.#backupDirectory.supersededBy({
      ...current,
      supersedes: continues === undefined ? [] : [continues],
    });
  }

  #see(files: readonly BackupFile[]): void {
    const copies = files.filter(({ path }) => this.#damaged?.has(path) !== true);
    const [newest] = copies;
    const { takenMs: newestMs = 0, applied = 0, records = 0 } = newest ?? {};
    this.#report = { ...this.#report, kept: copies.length, newestMs, applied, records };
    this.#gauges.kept.set(copies.length);
    this.#gauges.newest.set(newestMs / 1000);
  }

  #fail(reason: string): void {
    this.#report = { ...this.#report, failures: this.#report.failures + 1, held: reason };
    this.#failures.add(1);
    this.#gauges.failing.set(1);
    const { newestMs } = this.#report;
    const newest = newestMs === 0 ? 'none' : new Date(newestMs).toISOString();
    this.#sources.logger.warn('metadata backup failed', { reason, newest });
  }
}
