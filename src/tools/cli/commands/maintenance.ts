// `predastore tasks status NAME` shows the progress of a background task on every storage node, and
// `tasks start NAME` starts it now.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { TASK_SWITCHES } from '../../../contracts/operations/maintenance.ts';
import { counted } from '../../../base/core/amounts.ts';
import type { TASKS_START, TASKS_STATUS } from '../declarations/tasks.ts';
import type { Input } from '../input.ts';
import { misuse, report } from '../command.ts';
import { printMessage } from '../terminal.ts';
import { withCalls } from './node-calls.ts';

type Task = 'repair' | 'scrub' | 'orphans' | 'lifecycle' | 'copies';

const MIB = 1024 * 1024;

export function taskStatus(input: Input<typeof TASKS_STATUS>): Promise<number> {
  return askNodes(input, {});
}

export function startTask(input: Input<typeof TASKS_START>): Promise<number> {
  const start = taskOf(input);
  if (input.flags.accept !== true) return askNodes(input, { start });
  if (start !== 'orphans') throw misuse('--accept applies only to the task orphans.');
  return askNodes(input, { start, accept: true });
}

/** The parser has checked the name. The protocol calls backups copies. */
function taskOf({ args: [name] }: Input<typeof TASKS_STATUS>): Task {
  return name === 'backups' ? 'copies' : (name as Task);
}

function askNodes(
  input: Input<typeof TASKS_STATUS>,
  request: RequestOf<'AdminMaintenance'>,
): Promise<number> {
  const name = taskOf(input);
  // The JSON output names the report as the command line does.
  const field = input.args[0] ?? name;
  return withCalls(input, async (calls) => {
    const nodes = await calls.storageNodes();
    const answers = await Promise.all(
      nodes.map((id) => calls.ask<ReplyOf<'AdminMaintenance'>>(id, 'AdminMaintenance', request)),
    );
    const documents = answers.map(({ node, ...answer }) =>
      answer.kind === 'answer' ? { node, [field]: answer.result[name] } : { node, problem: answer.reason },
    );
    const describe = request.start === undefined ? progressText : startText;
    const lines = answers.map(
      (answer) =>
        `node ${answer.node}  ${answer.kind === 'answer' ? describe(name, answer.result) : answer.reason}`,
    );
    report(input.flags, { nodes: documents }, lines);
    for (const answer of request.start === undefined ? [] : answers)
      if (answer.kind === 'answer' && isDisabled(name, answer.result)) warnOfDisabled(name, answer.node);
    return answers.every(({ kind }) => kind === 'answer') ? 0 : 1;
  });
}

/** The name and the progress of each task that an operator can start. */
export function startableTasks(reply: ReplyOf<'AdminMaintenance'>): string[][] {
  return (Object.keys(DESCRIBE) as Task[]).map((task) => [nameOf(task), progressText(task, reply)]);
}

function nameOf(task: Task): string {
  return task === 'copies' ? 'backups' : task;
}

function isDisabled(task: Task, { disabled = [] }: ReplyOf<'AdminMaintenance'>): boolean {
  return disabled.includes(task);
}

function warnOfDisabled(task: Task, node: number): void {
  printMessage(
    `predastore: warning: node ${node} has started nothing, because the task is disabled. To enable it: predastore config set ${TASK_SWITCHES[task]} true`,
  );
}

function progressText(task: Task, reply: ReplyOf<'AdminMaintenance'>): string {
  return `${isDisabled(task, reply) ? 'disabled  |  ' : ''}${DESCRIBE[task](reply)}`;
}

/** The reply has the figures of the previous scrub or backup, which would be mistaken for the result. */
function startText(task: Task, reply: ReplyOf<'AdminMaintenance'>): string {
  if (isDisabled(task, reply) || reply[task] === undefined || (task !== 'scrub' && task !== 'copies'))
    return progressText(task, reply);
  const work = task === 'scrub' ? 'pass' : 'backup';
  return `starts a new ${work}; \`predastore tasks status ${nameOf(task)}\` shows its progress and result`;
}

const DESCRIBE: Readonly<Record<Task, (reply: ReplyOf<'AdminMaintenance'>) => string>> = {
  repair: ({ repair: now }) =>
    [
      now.running
        ? `sweeping, ${counted(now.sweep_blobs, 'blob')} so far`
        : lastRun('sweep', now.sweep_completed),
      `${now.sweep_lost} lost, ${now.sweep_owed} pending, ${now.sweep_failed} not repaired yet`,
      `journal ${now.journal_paid} repaired, ${now.journal_postponed} postponed`,
      `rebuilt ${counted(now.rebuilt_shards, 'shard')} (${(now.rebuilt_bytes / MIB).toFixed(1)} MiB), ${counted(now.failures, 'failure')}`,
    ].join('  |  '),
  scrub: ({ scrub: now }) =>
    [
      now.running ? `reading since ${now.started}` : `idle, ${lastPass(now.completed)}`,
      // A node counts its shards only during a pass.
      `${now.running ? `${now.shards} of ` : ''}${counted(now.running ? now.shards_in_store : now.shards, 'shard')} checked, ${now.damaged} damaged`,
      `${(now.bytes_per_second / MIB).toFixed(1)} MiB/s`,
    ].join('  |  '),
  orphans: ({ orphans: now }) =>
    [
      now.running ? `searching, ${counted(now.shards, 'shard')} so far` : lastRun('search', now.completed),
      `${now.suspects} in their grace period, ${now.collected} collected`,
      ...(now.held === '' ? [] : [`HELD: ${now.held}`]),
    ].join('  |  '),
  lifecycle: ({ lifecycle: now }) =>
    now === undefined ? 'this version does not support lifecycle rules' : lifecycleText(now),
  copies: ({ copies: now }) =>
    now === undefined ? 'this version does not support metadata backups' : copiesText(now),
};

function lastRun(noun: string, time: string): string {
  return time === '' ? `no ${noun} yet` : `last ${noun} ${time}`;
}

function lastPass(time: string): string {
  return time === '' ? 'no pass yet' : `last pass ended ${time}`;
}

function copiesText(now: NonNullable<ReplyOf<'AdminMaintenance'>['copies']>): string {
  return [
    now.running ? 'backing up' : now.newest === '' ? 'no backup yet' : `newest backup ${now.newest}`,
    ...(now.kept === 0
      ? []
      : [`${now.kept} kept, the newest with ${counted(now.records, 'record')} up to change ${now.applied}`]),
    ...(now.held === '' ? [] : [`FAILING (${counted(now.failures, 'time')}): ${now.held}`]),
  ].join('  |  ');
}

function lifecycleText(now: NonNullable<ReplyOf<'AdminMaintenance'>['lifecycle']>): string {
  const others = now.holder === '' ? '' : `, last run by node ${now.holder}`;
  return [
    now.running ? 'expiring objects' : `${lastPass(now.completed)}${others}`,
    `${now.examined} examined`,
    `expired ${counted(now.expired, 'object')}, ${counted(now.noncurrent, 'version')}, ${counted(now.markers, 'delete marker')}, ${counted(now.uploads, 'upload')}`,
    `${now.marked} marked deleted, ${now.transitioned ?? 0} transitioned, ${now.passed_over} skipped`,
    ...(now.held === '' ? [] : [`HELD: ${now.held}`]),
  ].join('  |  ');
}
