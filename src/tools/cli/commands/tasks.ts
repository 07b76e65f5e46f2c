// `predastore tasks` shows the queue of background work of every storage node, and lists its tasks with
// their progress and last error.

import { bytesText } from '../../../base/core/amounts.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import { counted } from '../../../cluster/health/phrases.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import type { TASKS } from '../declarations/tasks.ts';
import type { Input } from '../input.ts';
import { report } from '../command.ts';
import { timeLeftText } from '../durations.ts';
import { tableLines } from '../table.ts';
import { withCalls } from './node-calls.ts';

type Reply = ReplyOf<'AdminMaintenance'>;
type Tasks = NonNullable<Reply['tasks']>;
type Work = NonNullable<Reply['queue']>['work'][number];
type NodeTasks = { readonly node: number } & (
  { readonly tasks: Tasks; readonly queue: Reply['queue'] } | { readonly problem: string }
);

const LIMITS: Readonly<Record<string, string>> = {
  'higher-priority': 'more urgent work',
  clients: "clients' small requests",
  'byte-limit': 'repair.max_mib_per_second',
  'own-limit': 'rs limit',
};

export function tasks(input: Input<typeof TASKS>): Promise<number> {
  return withCalls(input, async (calls) => {
    const ask = async (node: NodeId): Promise<NodeTasks> => {
      const answer = await calls.ask<Reply>(node, 'AdminMaintenance', {});
      if (answer.kind === 'silent') return { node, problem: answer.reason };
      const { tasks: listed, queue } = answer.result;
      return listed === undefined
        ? { node, problem: 'this version does not list its tasks' }
        : { node, tasks: listed, queue };
    };
    const nodes = await Promise.all((await calls.storageNodes()).map(ask));
    const lines = nodes.flatMap((one) =>
      'tasks' in one
        ? [`node ${one.node}`, ...queueLines(one.queue), ...linesOf(one.tasks)]
        : [`node ${one.node}  ${one.problem}`],
    );
    report(input.flags, { nodes }, lines);
    return nodes.every((one) => 'tasks' in one) ? 0 : 1;
  });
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
