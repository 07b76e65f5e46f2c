// Runs the snapshot schedules. Every node looks at its local view and runs what is due, so there is no
// leader, and a cluster sends no message while nothing is due.
//
// Invariants:
//   1. A schedule gets at most one snapshot in each interval, because `isDue` is checked again in the
//      compare-and-set of the catalog. Missed intervals are skipped.
//   2. A run has the permissions that the schedule's creator has at that time.
//   3. A refusal is recorded in the schedule and ends the run of that interval. Any other failure is retried.

import { deniedBecause, invalidRequest, isS3Error, S3Error } from '../../contracts/s3-errors.ts';
import type { ScheduleRecord, ScheduleRun } from '../../contracts/snapshot-schedules.ts';
import { s3ErrorOf } from '../../contracts/s3-error-of.ts';
import { messageOf } from '../../base/core/errors.ts';
import { DAY_MS } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { CounterMetric } from '../../base/platform/metrics.ts';
import { Task } from '../../base/platform/task.ts';
import { isRefusal } from '../../s3/service/access/current-view.ts';
import { definedFields } from '../../s3/service/handler.ts';
import type { SnapshotCaller } from './caller.ts';
import { deleteSnapshot, lockDaysOf, lockLimitMessage } from './locks.ts';
import { CREATOR_REVOKED, creatorAsCaller } from './schedule-creator.ts';
import { expiredSnapshots, holdLimitChanges, isDue } from './schedule-rules.ts';
import type { SnapshotService } from './snapshot-parts.ts';
import { takeSnapshot } from './take-snapshot.ts';
import type { FeatureContext } from '../feature.ts';

const CHECK_INTERVAL_MS = 5_000;
/** A lowered retention takes effect over several runs, so that it does not delay other schedules. */
const DELETIONS_PER_RUN_MAX = 100;

type RunnerParts = SnapshotService & Pick<FeatureContext, 'time' | 'gate'>;

interface RunResult {
  readonly at: string;
  readonly snapshot?: number;
  readonly problem: S3Error | undefined;
}

/** Another node has run the schedule, or it was changed. */
class RunSuperseded extends Error {
  override readonly name = 'RunSuperseded';
}

export class ScheduleRunner {
  readonly #parts: RunnerParts;
  readonly #runtime: Pick<Runtime, 'clock' | 'logger' | 'metrics'>;
  readonly #failures: CounterMetric;
  readonly #stopping = new AbortController();
  readonly #task: Task;

  constructor(parts: RunnerParts, runtime: Pick<Runtime, 'clock' | 'logger' | 'metrics'>) {
    this.#parts = parts;
    this.#runtime = runtime;
    this.#failures = runtime.metrics.counter(
      'predastore_snapshot_schedule_failures_total',
      'Runs of snapshot schedules that failed on this node, completely or in part, by error code',
      ['code'],
    );
    this.#task = new Task({
      name: 'running snapshot schedules',
      clock: runtime.clock,
      everyMs: CHECK_INTERVAL_MS,
      step: () =>
        this.#runDue().catch((error: unknown) => {
          this.#report(s3ErrorOf(error).code, { reason: messageOf(error) });
        }),
    }).start(runtime.logger);
  }

  stop(): Promise<void> {
    this.#stopping.abort();
    return this.#task.stop();
  }

  async #runDue(): Promise<void> {
    const { snapshots, time } = this.#parts;
    // The other machine runs the schedules. Runs by two different times would use up a count twice as fast.
    if (time.isContradicted) return;
    const due = snapshots.schedules.viewedAll().filter((schedule) => this.#isDue(schedule));
    for (const schedule of due) {
      if (this.#stopping.signal.aborted) break;
      await this.#run(schedule).catch((error: unknown) => {
        if (error instanceof RunSuperseded) return;
        this.#report(s3ErrorOf(error).code, { ...fieldsOf(schedule), reason: messageOf(error) });
      });
    }
  }

  /** The schedule as the view has it now, unless it was replaced or deleted. */
  #current({ account, name, changed }: ScheduleRecord): ScheduleRecord | undefined {
    const current = this.#parts.snapshots.schedules.viewed(account, name);
    return current?.changed === changed ? current : undefined;
  }

  #isDue(schedule: ScheduleRecord, all = () => this.#parts.snapshots.catalog.viewedAll()): boolean {
    const current = this.#current(schedule);
    return current !== undefined && isDue(current, all, this.#parts.time.latestMs());
  }

  async #run(schedule: ScheduleRecord): Promise<void> {
    if (!this.#isDue(schedule)) return;
    if (this.#current(schedule)?.creator?.revoked === true) {
      const problem = deniedBecause(CREATOR_REVOKED);
      await this.#record(
        schedule,
        runOf({ at: new Date(this.#parts.time.latestMs()).toISOString(), problem }),
        true,
      );
      throw problem;
    }
    const caller = await creatorAsCaller(this.#parts, schedule, this.#stopping.signal);
    const taken = await this.#take(schedule, caller);
    // Of several nodes that were refused, only the one that records the run applies the retention.
    await this.#record(schedule, runOf(taken), taken.snapshot === undefined);
    const refusal = await this.#expire(schedule, caller);
    if (taken.problem === undefined && refusal !== undefined)
      await this.#record(schedule, runOf({ ...taken, problem: refusal }), false);
    const problem = taken.problem ?? refusal;
    if (problem !== undefined) this.#report(problem.code, { ...fieldsOf(schedule), reason: problem.message });
  }

  async #take(schedule: ScheduleRecord, caller: SnapshotCaller): Promise<RunResult> {
    const { buckets: names, name, lockSeconds = 0 } = schedule;
    // The operator may have lowered the limit since the schedule was created.
    const days = lockDaysOf(this.#parts, caller);
    const lockMs = Math.min(lockSeconds * 1000, days * DAY_MS);
    const shortened =
      lockMs < lockSeconds * 1000
        ? invalidRequest(`The lock was shortened. ${lockLimitMessage(days)}`)
        : undefined;
    try {
      const { snapshot, problem } = await takeSnapshot(this.#parts, caller, {
        names,
        schedule: name,
        lockedUntil: lockMs === 0 ? undefined : new Date(this.#parts.time.latestMs() + lockMs).toISOString(),
        check: (existing) => {
          if (!this.#isDue(schedule, () => existing)) throw new RunSuperseded();
        },
      });
      return { snapshot: snapshot.number, at: snapshot.created, problem: problem ?? shortened };
    } catch (error) {
      if (!isS3Error(error) || !isRefusal(error) || error.code === 'OperationAborted') throw error;
      return { at: new Date(this.#parts.time.latestMs()).toISOString(), problem: error };
    }
  }

  /** Deletes the expired snapshots, and returns the first refusal. */
  async #expire(schedule: ScheduleRecord, caller: SnapshotCaller): Promise<S3Error | undefined> {
    const { exists } = this.#parts.snapshots;
    const expired = (): ReturnType<typeof expiredSnapshots> => {
      const time = this.#parts.gate.admit('snapshots');
      if (time === undefined || this.#current(schedule) === undefined) return [];
      return expiredSnapshots(schedule, this.#parts.snapshots.catalog.viewedAll(), time, exists);
    };
    let refusal: S3Error | undefined;
    for (const snapshot of expired().slice(0, DELETIONS_PER_RUN_MAX)) {
      if (this.#stopping.signal.aborted) break;
      const isExpired = (): boolean => expired().some(({ number }) => number === snapshot.number);
      try {
        await deleteSnapshot(this.#parts, expiring(caller), snapshot, isExpired);
      } catch (error) {
        if (!isS3Error(error) || !isRefusal(error)) throw error;
        // A snapshot that was locked or deleted meanwhile is no failure.
        if (error.code === 'AccessDenied') refusal ??= error;
      }
    }
    await this.#limitHolds(schedule);
    return refusal;
  }

  async #limitHolds(schedule: ScheduleRecord): Promise<void> {
    const { catalog, exists } = this.#parts.snapshots;
    const time = this.#parts.gate.admit('snapshots');
    if (time === undefined || this.#current(schedule) === undefined) return;
    for (const [number, limited] of holdLimitChanges(schedule, catalog.viewedAll(), time, exists)) {
      if (this.#stopping.signal.aborted) break;
      await catalog.change(number, limited);
    }
  }

  #record(schedule: ScheduleRecord, lastRun: ScheduleRun, onlyIfDue: boolean): Promise<void> {
    return this.#parts.snapshots.schedules.change(schedule.account, schedule.name, (before) => {
      if (before?.changed !== schedule.changed || (onlyIfDue && !this.#isDue(before)))
        throw new RunSuperseded();
      return { ...before, lastRun };
    });
  }

  #report(code: string, fields: Readonly<Record<string, unknown>>): void {
    this.#failures.add(1, { code });
    this.#task.noteFailure(code);
    this.#runtime.logger.warn('a snapshot schedule failed', { code, ...fields });
  }
}

/**
 * A schedule took its snapshots itself, so its creator's grant for the name of a bucket still lets it delete
 * them after the bucket was deleted.
 */
function expiring(caller: SnapshotCaller): SnapshotCaller {
  return {
    ...caller,
    refusal: (action, bucket) => caller.refusal(action, { ...bucket, deleted: undefined }),
  };
}

function fieldsOf({ account, name }: ScheduleRecord): Readonly<Record<string, string>> {
  return { account, schedule: name };
}

function runOf({ at, snapshot, problem }: RunResult): ScheduleRun {
  const error = problem && { code: problem.code, message: problem.message.slice(0, 1024) };
  return definedFields<ScheduleRun>({ at, snapshot, error });
}
