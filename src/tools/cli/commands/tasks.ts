// `predastore tasks` shows the queue of background work of every storage node, the tasks that an operator
// can start, and the internal tasks that have failed. --verbose and --json list all internal tasks.

import { bytesText } from '../../../base/core/amounts.ts';
import { counted } from '../../../cluster/health/phrases.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import type { TASKS } from '../declarations/tasks.ts';
import type { Input } from '../input.ts';
import { report } from '../command.ts';
import { timeLeftText } from '../values/periods.ts';
import { tableLines } from '../table.ts';
import { startableTasks } from './maintenance.ts';
import { withCalls } from './node-calls.ts';

type Reply = ReplyOf<'AdminMaintenance'>;
type Tasks = NonNullable<Reply['tasks']>;
type Work = NonNullable<Reply['queue']>['work'][number];

const NOT_LISTED = 'this version does not list its tasks';
const LIMITS: Readonly<Record<string, string>> = {
  'higher-priority': 'more urgent work',
  clients: "clients' small requests",
  'byte-limit': 'repair.max_mib_per_second',
  'own-limit': 'rs limit',
};

export function tasks(input: Input<typeof TASKS>): Promise<number> {
  return withCalls(input, async (calls) => {
    const ids = await calls.storageNodes();
    const answers = await Promise.all(ids.map((node) => calls.ask<Reply>(node, 'AdminMaintenance', {})));
    const nodes = answers.map(({ node, ...answer }) => {
      if (answer.kind === 'silent') return { node, problem: answer.reason };
      const { tasks: listed, queue } = answer.result;
      return listed === undefined ? { node, problem: NOT_LISTED } : { node, tasks: listed, queue };
    });
    const lines = answers.flatMap(({ node, ...answer }) =>
      answer.kind === 'silent'
        ? [`node ${node}  ${answer.reason}`]
        : [`node ${node}`, ...nodeLines(answer.result, input.flags.verbose === true)],
    );
    report(input.flags, { nodes }, lines);
    return nodes.every((one) => 'tasks' in one) ? 0 : 1;
  });
}

export function nodeLines(reply: Reply, isVerbose: boolean): string[] {
  if (reply.tasks === undefined) return [`  ${NOT_LISTED}`];
  return [
    ...queueLines(reply.queue),
    ...tableLines(startableTasks(reply)).map((line) => `  ${line}`),
    ...linesOf(reply.tasks.filter(({ failures }) => isVerbose || failures > 0)),
  ];
}

function queueLines(queue: Reply['queue']): string[] {
  if (queue === undefined) return [];
  const { work, limit_bytes_per_second: limit } = queue;
  const title = `  queue, at most ${bytesText(limit)}/s`;
  if (work.length === 0) return [`${title}: empty`];
  const header = ['PRIORITY', 'WORK', 'RUNNING', 'WAITING', 'REMAINING', 'TIME LEFT', 'SLOWED BY'];
  const obstacles = work.flatMap(({ kind, obstacle }) =>
    obstacle === undefined ? [] : `${kind}: ${obstacle}`,
  );
  return [
    `${title}:`,
    ...[...tableLines([header, ...work.map(cellsOf)]), ...obstacles].map((line) => `    ${line}`),
  ];
}

function cellsOf(work: Work): string[] {
  const { remaining_shards: shards, remaining_objects: objects, remaining_bytes: bytes } = work;
  const remaining = [
    ...(shards === undefined ? [] : [counted(shards, 'shard')]),
    ...(objects === undefined ? [] : [counted(objects, 'object')]),
    ...(bytes === undefined ? [] : [bytesText(bytes)]),
  ];
  return [
    ...[work.priority, work.kind, work.running, work.waiting].map(String),
    remaining.join(', ') || '-',
    work.eta_seconds === undefined ? '-' : timeLeftText(work.eta_seconds),
    work.limited_by === undefined ? '-' : (LIMITS[work.limited_by] ?? work.limited_by),
  ];
}

function linesOf(listed: Tasks): string[] {
  const width = Math.max(...listed.map(({ name }) => name.length));
  return listed.flatMap(({ name, state, runs, failures, progress, last_error: error }) => [
    `  ${name.padEnd(width)}  ${state.padEnd(7)}  runs ${runs}, failures ${failures}${progress === undefined ? '' : `, ${progress}`}`,
    ...(error === undefined ? [] : [`    last error at ${error.time}: ${error.reason}`]),
  ]);
}
