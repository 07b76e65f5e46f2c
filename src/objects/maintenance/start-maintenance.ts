// Starts this node's background tasks (repair, scrubbing, orphan collection, lifecycle rules and metadata
// backups), and answers `s3.admin.maintenance`.

import { storageNodes, type Config } from '../../contracts/config/config.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { NodeId, WriteId } from '../../base/core/ids.ts';
import { DAMAGED_WRITES_MAX, TASK_TEXT_MAX, TASKS_LISTED_MAX } from '../../base/core/limits.ts';
import { Maintenance, type MaintenanceReport } from './maintenance.ts';
import { MetadataBackups, type BackupReport } from './metadata-backups.ts';
import type { MaintenanceContext } from './maintenance-context.ts';
import { adoptStreamIfEmpty } from './orphans.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { tasksOf } from '../../base/platform/task.ts';
import type { Scheduler } from '../../base/scheduler/scheduler.ts';
import { PRIORITIES } from '../../base/scheduler/work.ts';
import { systemFiles } from '../../base/platform/files.ts';
import type { ObjectContext } from '../object-context.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { ObjectStore } from '../object-store.ts';
import type { MultipartStore } from '../multipart-store.ts';

export interface MaintenanceParts extends Pick<
  MaintenanceContext,
  'metadata' | 'state' | 'store' | 'scrubMirrors' | 'scheduler' | 'survey' | 'ring' | 'gate'
> {
  readonly config: Config;
  /** Where copies of the metadata lie. */
  readonly copiesDirectory: string;
  readonly heldDisks: NonNullable<MaintenanceContext['heldDisks']>;
  readonly objects: ObjectContext;
  /** What lifecycle rules end things through. */
  readonly stores: { readonly objects: ObjectStore; readonly multipart: MultipartStore };
}

export async function startMaintenance(parts: MaintenanceParts, runtime: Runtime): Promise<Maintenance> {
  const { config, metadata, store, objects, ring, stores } = parts;
  const { clock, metrics, random } = runtime;
  const logger = runtime.logger.child({ part: 'maintenance' });
  const context = {
    self: objects.self,
    metadata,
    store,
    heldDisks: parts.heldDisks,
    scrubMirrors: parts.scrubMirrors,
    // Otherwise the rebuild of a small blob would count as a client's request.
    objects: { ...objects, bodyTurns: objects.bodyTurns.background },
    ring,
    state: parts.state,
    scheduler: parts.scheduler,
    survey: parts.survey,
    gate: parts.gate,
    clock,
    logger,
    metrics,
  };
  await adoptStreamIfEmpty(context).catch((error: unknown) =>
    logger.warn('cannot note the metadata stream: the search for orphans will', { error }),
  );
  const { objects: objectStore, multipart } = stores;
  const place = { self: objects.self, directory: parts.copiesDirectory, files: systemFiles };
  const copies = await MetadataBackups.open(
    { ...runtime, ...place, gate: context.gate, metadata, logger },
    {
      ...config.maintenance.copies,
      share: shareOf(config, objects.self),
    },
  );
  const scrub = {
    ...config.maintenance.scrub,
    get bytesPerSecondMax() {
      return config.maintenance.scrub.bytesPerSecondMax;
    },
  };
  const plan = { ...config.maintenance, scrub };
  return new Maintenance(context, { objects: objectStore, multipart, random, copies }, plan);
}

/** Where this node stands among those that have a view, 0 … 1. */
function shareOf(config: Config, self: NodeId): number {
  const nodes = storageNodes(config);
  const at = nodes.findIndex(({ id }) => id === self);
  return at < 0 ? 0 : at / nodes.length;
}

/** What `s3.admin.maintenance` is answered with. */
export function maintenanceHandler(
  self: NodeId,
  maintenance: Maintenance,
  { clock, scheduler }: Pick<MaintenanceContext, 'clock' | 'scheduler'>,
): (request: RequestOf<'AdminMaintenance'>) => Promise<ReplyOf<'AdminMaintenance'>> {
  return ({ start, accept }) => {
    if (start !== undefined) maintenance.ask(start, accept === true);
    return Promise.resolve({
      ...replyOf(self, maintenance.report, maintenance.damagedWrites),
      ...(maintenance.disabled.length > 0 && { disabled: [...maintenance.disabled] }),
      tasks: listTasks(clock),
      queue: queueOf(scheduler),
    });
  };
}

function listTasks(clock: Clock): NonNullable<ReplyOf<'AdminMaintenance'>['tasks']> {
  return tasksOf(clock)
    .sort((one, other) => Number(one.name > other.name) - Number(one.name < other.name))
    .slice(0, TASKS_LISTED_MAX)
    .map(({ name, state, runs, failures, failingMs, progress, lastError }) => ({
      name,
      state,
      runs,
      failures,
      ...(failingMs !== undefined && { failing_seconds: Math.floor(failingMs / 1000) }),
      ...(progress !== undefined && { progress: progress.slice(0, TASK_TEXT_MAX) }),
      ...(lastError !== undefined && {
        last_error: {
          time: new Date(lastError.atMs).toISOString(),
          reason: lastError.reason.slice(0, TASK_TEXT_MAX),
        },
      }),
    }));
}

function queueOf({ bytesPerSecond, entries }: Scheduler): NonNullable<ReplyOf<'AdminMaintenance'>['queue']> {
  return {
    limit_bytes_per_second: Math.round(bytesPerSecond),
    work: entries.map(({ kind, running, waiting, limitedBy, movedBytes, obstacle, ...left }) => ({
      kind,
      priority: PRIORITIES[kind],
      running,
      waiting,
      moved_bytes: movedBytes,
      ...(limitedBy !== undefined && { limited_by: limitedBy }),
      ...(obstacle !== undefined && { obstacle: obstacle.slice(0, TASK_TEXT_MAX) }),
      ...(left.shards !== undefined && { remaining_shards: left.shards }),
      ...(left.objects !== undefined && { remaining_objects: Math.ceil(left.objects) }),
      ...(left.bytes !== undefined && { remaining_bytes: left.bytes }),
      ...(left.remainingMs !== undefined && { eta_seconds: Math.ceil(left.remainingMs / 1000) }),
    })),
  };
}

function replyOf(
  self: NodeId,
  { repair, scrub, orphans, lifecycle, copies }: MaintenanceReport,
  damaged: readonly WriteId[],
): ReplyOf<'AdminMaintenance'> {
  return {
    node_id: String(self),
    repair: {
      running: repair.running,
      rebuilt_shards: repair.rebuilt,
      rebuilt_bytes: repair.rebuiltBytes,
      failures: repair.failures,
      journal_paid: repair.journalCompleted,
      journal_postponed: repair.journalPostponed,
      sweep_blobs: repair.blobs,
      sweep_lost: repair.lost,
      sweep_owed: repair.pending,
      sweep_of_removed: repair.ofRemoved,
      sweep_failed: repair.failed,
      sweep_completed: timeText(repair.completedMs),
      sweep_total: repair.total,
      sweep_moving: repair.moving,
      eta_seconds: Math.ceil(repair.etaMs / 1000),
      moved_shards: repair.moved,
      moved_bytes: repair.movedBytes,
      ...(damaged.length > 0 && { damaged_writes: damaged.slice(0, DAMAGED_WRITES_MAX) }),
    },
    scrub: {
      running: scrub.running,
      shards: scrub.shards,
      shards_in_store: scrub.shardsInStore,
      damaged: scrub.damaged,
      bytes_per_second: scrub.bytesPerSecond,
      started: timeText(scrub.startedMs),
      completed: timeText(scrub.completedMs),
      period_seconds: Math.ceil(scrub.periodMs / 1000),
    },
    orphans: {
      running: orphans.running,
      shards: orphans.shards,
      suspects: orphans.suspects,
      collected: orphans.collected,
      held: orphans.held,
      completed: timeText(orphans.completedMs),
    },
    lifecycle: {
      running: lifecycle.running,
      examined: lifecycle.examined,
      expired: lifecycle.expired,
      marked: lifecycle.marked,
      noncurrent: lifecycle.noncurrent,
      markers: lifecycle.markers,
      uploads: lifecycle.uploads,
      transitioned: lifecycle.transitioned,
      passed_over: lifecycle.passedOver,
      unreplicated: lifecycle.unreplicated,
      holder: lifecycle.holder,
      held: lifecycle.held,
      completed: lifecycle.completed,
    },
    ...(copies !== undefined && { copies: copiesOf(copies) }),
  };
}

function copiesOf(copies: BackupReport): NonNullable<ReplyOf<'AdminMaintenance'>['copies']> {
  const { running, kept, applied, records, failures, held } = copies;
  return { running, kept, newest: timeText(copies.newestMs), applied, records, failures, held };
}

function timeText(timeMs: number): string {
  return timeMs === 0 ? '' : new Date(timeMs).toISOString();
}
