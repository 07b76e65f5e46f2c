// Detects background work that has stopped or fallen behind: repair, scrubs, backups, re-encoding and
// replication.

import { DAY_MS } from '../../base/platform/clock.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { TASK_SWITCHES } from '../../contracts/operations/maintenance.ts';
import { declareFindings, detected, general, type Detection } from './findings.ts';
import { counted, nodeList, WIDENING_WAITS } from './phrases.ts';
import type { NodeObservation } from './shard-state.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

const BACKLOG_AGE_MAX_MS = DAY_MS / 4;
const SCRUB_AGE_MAX_MS = 60 * DAY_MS;
/** A routine pass ends within one period. */
const SCRUB_PERIODS_MAX = 2;
const FAILING_SECONDS_MAX = 3_600;
/** Leaving out delete markers or existing objects is usually intended. */
const UNINTENDED_EXCLUSIONS = ['no-access', 'sse-kms', 'sse-c', 'replica-change'];

const finding = declareFindings({
  'task-failed': {
    severity: 'critical',
    meaning: 'An error has stopped a background task.',
    remedy: 'Restart the node if the finding stays.',
  },
  'task-failing': {
    severity: 'warning',
    meaning: 'Every attempt of a background task has failed for an hour.',
    remedy: 'Remove the cause. The task tries again by itself, and at a restart of the node.',
  },
  'task-disabled': {
    severity: 'advice',
    meaning: 'A setting disables repair, scrubs, orphan collection, lifecycle rules or metadata backups.',
    remedy: 'The node applies that setting when it restarts.',
  },
  'scrub-overdue': {
    severity: 'warning',
    meaning: 'A scrub has not ended two months and two periods after it began, so damage may go unnoticed.',
    remedy:
      'Run "predastore tasks start scrub" for a pass at full speed. If that is too slow, raise the setting scrub.max_mib_per_second.',
  },
  'repair-failing': {
    severity: 'warning',
    meaning: 'A node cannot rebuild some of its shards.',
    remedy: 'Correct the other findings, or search its log for "a shard cannot be rebuilt yet".',
  },
  'backup-failing': {
    severity: 'warning',
    meaning: 'A node cannot back up its metadata.',
    remedy: 'Remove the cause, and run "predastore tasks start backups".',
  },
  'reencoding-stalled': {
    severity: 'warning',
    meaning: 'Stored objects cannot get their new code or class.',
    remedy: 'The work continues once you have removed the cause.',
  },
  'replication-failed': {
    severity: 'warning',
    meaning: 'Another site has refused versions.',
    remedy:
      'Remove the causes that "predastore replication list --state failed" shows, and run "predastore replication retry".',
  },
  'replication-paused': {
    severity: 'warning',
    meaning: 'Replication is paused.',
    remedy: 'Run "predastore replication resume".',
  },
  'replication-held': {
    severity: 'warning',
    meaning:
      'Replication waits because a recovery may have brought back a removed rule, so new writes have no copy.',
    remedy:
      'Remove the rules in "predastore recovery status" that you do not want, and run "predastore replication resume".',
  },
  'replication-behind': {
    severity: 'warning',
    meaning: 'A version has waited for six hours.',
    remedy:
      'Check the other site, the link to it, and its rate limit. The status of replication has the last error.',
  },
  'replication-excluded': {
    severity: 'warning',
    meaning: 'Some versions cannot be replicated.',
    remedy: '"predastore replication list --state excluded" names them, each with its remedy.',
  },
  'expiry-awaits-replication': {
    severity: 'warning',
    meaning: 'Lifecycle rules keep expired versions that another site may lack, so these still take space.',
    remedy:
      'Let replication catch up, or remove its rule or site to give those versions up. They go within an hour, or with "predastore tasks start lifecycle".',
  },
  'shards-damaged': {
    severity: 'advice',
    meaning: 'The last scrub found damaged shards, which repair rebuilds.',
    remedy: 'Check the disks of the node, and replace one whose errors continue.',
    check: 'disks',
  },
  'scrub-late': {
    severity: 'advice',
    meaning: 'A node has not completed a scrub for two months.',
    remedy: 'Raise the setting scrub.max_mib_per_second.',
  },
});

/** An empty time stands for "never", and is not old. */
function isOlder(time: string, limitMs: number, nowMs: number): boolean {
  return nowMs - isoTimeMs(time) > limitMs;
}

export function taskFindingsOf({ id, status, work }: NodeObservation, nowMs: number): readonly Detection[] {
  if (work === undefined) return [];
  if (work === 'silent')
    return [general('not-reported', [id], `Node ${id} does not report its background tasks.`)];
  const { tasks = [], repair, scrub, copies = { held: '' } } = work;
  const own = (code: Parameters<typeof finding>[0], text: string) =>
    finding(code, [id], `Node ${id} ${text}`);
  const isFailing = repair.sweep_failed > 0 && status?.caught_up !== true;
  return detected(
    ...tasks.map(({ name, state }) => state === 'failed' && own('task-failed', `has stopped "${name}".`)),
    ...tasks.map(({ name, state, failing_seconds: seconds = 0, last_error: error }) => {
      const text = `has failed at "${name}" for over an hour: ${error?.reason ?? ''}`;
      return state !== 'failed' && seconds >= FAILING_SECONDS_MAX && own('task-failing', text);
    }),
    isFailing && own('repair-failing', `could not rebuild ${counted(repair.sweep_failed, 'shard')}.`),
    copies.held !== '' && own('backup-failing', `cannot back up its metadata: ${copies.held}`),
    keptFindingOf(id, work.lifecycle?.unreplicated),
    scrub.damaged > 0 && own('shards-damaged', `found ${counted(scrub.damaged, 'damaged shard')}.`),
    scrubFindingOf(id, work, nowMs),
  );
}

function scrubFindingOf(
  id: NodeObservation['id'],
  { scrub, disabled = [] }: ReplyOf<'AdminMaintenance'>,
  nowMs: number,
): Detection | false {
  if (disabled.includes('scrub')) return false;
  const { started, completed, period_seconds: period = Infinity } = scrub;
  const last =
    completed === ''
      ? 'has never completed a scrub'
      : `completed its last scrub on ${completed.slice(0, 10)}`;
  const limitMs = Math.max(SCRUB_AGE_MAX_MS, SCRUB_PERIODS_MAX * period * 1000);
  if (completed < started && isOlder(started, limitMs, nowMs))
    return finding('scrub-overdue', [id], `Node ${id} ${last}, and began one on ${started.slice(0, 10)}.`);
  return isOlder(completed, SCRUB_AGE_MAX_MS, nowMs) && finding('scrub-late', [id], `Node ${id} ${last}.`);
}

export function disabledTasksOf(nodes: readonly NodeObservation[]): readonly Detection[] {
  return Object.entries(TASK_SWITCHES).flatMap(([task, setting]) => {
    const ids = nodes
      .filter(({ work }) => work !== 'silent' && work?.disabled?.some((one) => one === task) === true)
      .map(({ id }) => id);
    const text = `The setting ${setting} is false on ${nodeList(ids)}. To enable the task, run "predastore config set ${setting} true".`;
    return ids.length === 0 ? [] : finding('task-disabled', ids, text);
  });
}

function keptFindingOf(id: NodeObservation['id'], versions = 0): Detection | false {
  const text = `Node ${id} has kept ${counted(versions, 'expired version')} for replication.`;
  return versions > 0 && finding('expiry-awaits-replication', [id], text);
}

/** Re-encoding also waits for repair, so it needs a person only once the cluster has caught up. */
export function reencodingFindingsOf(
  nodes: readonly NodeObservation[],
  isCaughtUp: boolean,
): readonly Detection[] {
  const waiting = nodes
    .flatMap(({ status }) => status?.reencoding ?? [])
    .flatMap((report) => [report, ...(report.classes ?? [])])
    .find(({ state, problem }) => state === 'waiting' && problem?.endsWith(WIDENING_WAITS) !== true);
  if (waiting === undefined) return [];
  const text = `Re-encoding cannot continue. ${waiting.problem ?? ''}`;
  return [isCaughtUp ? finding('reencoding-stalled', [], text) : general('catching-up', [], text)];
}

/** Only the node that replicates reports any counts. */
export function replicationFindingsOf({ status }: NodeObservation, nowMs: number): readonly Detection[] {
  if (status?.replication === undefined) return [];
  const {
    state,
    oldest,
    failed_versions: failed = 0,
    excluded = {},
    held_buckets: held = 0,
  } = status.replication;
  return detected(
    failed > 0 &&
      finding('replication-failed', [], `Other sites have refused ${counted(failed, 'version')}.`),
    state === 'paused' && finding('replication-paused', []),
    held > 0 &&
      finding(
        'replication-held',
        [],
        `Since the recovery, writes to ${counted(held, 'bucket')} are not replicated.`,
      ),
    isOlder(oldest, BACKLOG_AGE_MAX_MS, nowMs) &&
      finding('replication-behind', [], `A version from ${oldest} is not replicated yet.`),
    UNINTENDED_EXCLUSIONS.some((cause) => (excluded[cause] ?? 0) > 0) && finding('replication-excluded', []),
  );
}
