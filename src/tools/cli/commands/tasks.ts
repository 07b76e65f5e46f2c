// `predastore tasks` lists the background tasks of every storage node, with their progress and last error.

import type { NodeId } from '../../../base/core/ids.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import type { Input } from '../command-table.ts';
import { report } from '../command.ts';
import { withCalls } from './node-calls.ts';

type Reply = ReplyOf<'AdminMaintenance'>;
type Tasks = NonNullable<Reply['tasks']>;
type NodeTasks = { readonly node: number } & ({ readonly tasks: Tasks } | { readonly problem: string });

export function tasks(input: Input<'tasks'>): Promise<number> {
  return withCalls(input, async (calls) => {
    const ask = async (node: NodeId): Promise<NodeTasks> => {
      const answer = await calls.ask<Reply>(node, 'AdminMaintenance', {});
      if (answer.kind === 'silent') return { node, problem: answer.reason };
      const listed = answer.result.tasks;
      return listed === undefined
        ? { node, problem: 'this version does not list its tasks' }
        : { node, tasks: listed };
    };
    const nodes = await Promise.all((await calls.storageNodes()).map(ask));
    const lines = nodes.flatMap((one) =>
      'tasks' in one ? [`node ${one.node}`, ...linesOf(one.tasks)] : [`node ${one.node}  ${one.problem}`],
    );
    report(input.flags, { nodes }, lines);
    return nodes.every((one) => 'tasks' in one) ? 0 : 1;
  });
}

function linesOf(listed: Tasks): string[] {
  const width = Math.max(...listed.map(({ name }) => name.length));
  return listed.flatMap(({ name, state, runs, failures, progress, last_error: error }) => [
    `  ${name.padEnd(width)}  ${state.padEnd(7)}  runs ${runs}, failures ${failures}${progress === undefined ? '' : `, ${progress}`}`,
    ...(error === undefined ? [] : [`    last error at ${error.time}: ${error.reason}`]),
  ]);
}
