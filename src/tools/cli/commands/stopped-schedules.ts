// Names the snapshot schedules that can no longer run, after a command has ended or narrowed access.
// The nodes check each schedule as its next run would, so no command has to know what depends on what.

import { counted } from '../../../base/core/amounts.ts';
import { messageOf } from '../../../base/core/errors.ts';
import { printMessage } from '../terminal.ts';
import type { NodeCalls } from './node-calls.ts';
import { pagesOf } from './tenant-calls.ts';

const NAMED_MAX = 100;

/** This never throws, because the change has succeeded. */
export async function warnOfStoppedSchedules(calls: Pick<NodeCalls, 'askAny'>): Promise<void> {
  const warnings = await stoppedSchedules(calls).catch((error: unknown) => [
    `the snapshot schedules could not be checked (${messageOf(error)})`,
  ]);
  for (const warning of warnings) printMessage(`predastore: warning: ${warning}`);
}

async function stoppedSchedules(calls: Pick<NodeCalls, 'askAny'>): Promise<readonly string[]> {
  const pages = pagesOf(async (cursor) => {
    const request = { ListSnapshotSchedules: { ...cursor, CheckAccess: true } };
    return (await calls.askAny('AdminSnapshots', request)).ListSnapshotSchedules ?? { Schedules: [] };
  });
  const lines: string[] = [];
  for await (const { Schedules: page } of pages)
    for (const { Name: name, Owner: owner, AccessProblem: problem } of page)
      if (problem !== undefined)
        lines.push(
          `the snapshot schedule ${name} of account ${owner} fails from now on, because its creator lacks access. To keep it, set it again with "predastore snapshot schedule ${name} --account ${owner}" and the options that "predastore snapshot schedules" shows.`,
        );
  if (lines.length <= NAMED_MAX) return lines;
  return [
    ...lines.slice(0, NAMED_MAX),
    `that also applies to ${counted(lines.length - NAMED_MAX, 'other schedule')}`,
  ];
}
