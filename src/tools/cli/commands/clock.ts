// `predastore clock` shows the trusted time of each node, and confirms the clocks after a jump.

import { systemClock } from '../../../base/platform/clock.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import type { CLOCK } from '../declarations/clock.ts';
import type { Input } from '../input.ts';
import { confirm } from './confirm.ts';
import { printOutcome, type NodeAnswer } from './node-calls.ts';

export async function clock(input: Input<typeof CLOCK>): Promise<number> {
  const confirms = input.subcommand === 'confirm' && input.flags['dry-run'] !== true;
  if (confirms && input.flags.yes !== true)
    await confirm(
      `Is it ${timeText(systemClock.nowMs())} now? What has expired by then is deleted permanently.`,
    );
  return printOutcome(input, async (calls) => {
    const ids = await calls.storageNodes();
    const request = confirms ? { confirm_ms: Math.floor(systemClock.nowMs()) } : {};
    const answers = await Promise.all(
      ids.map((id) => calls.ask<ReplyOf<'AdminClock'>>(id, 'AdminClock', request)),
    );
    const nodes = answers.map((one) =>
      one.kind === 'answer' ? one.result : { node: one.node, problem: one.reason },
    );
    const failed = answers.length === 0 || answers.some(({ kind }) => kind !== 'answer');
    const outcome = confirms && !failed ? ['The time is confirmed.'] : [];
    return { json: { nodes }, lines: [...outcome, ...answers.map(lineOf)], failed };
  });
}

function lineOf(answer: NodeAnswer<ReplyOf<'AdminClock'>>): string {
  if (answer.kind !== 'answer') return `node ${answer.node}  ${answer.reason}`;
  const { clock_ms: clockMs, trusted_ms: trustedMs, agreed } = answer.result;
  const source = agreed ? 'agreed by a majority' : 'without a majority';
  return `node ${answer.node}  clock ${timeText(clockMs)}  trusted ${timeText(trustedMs)}  ${source}`;
}

function timeText(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/\.\d+/, '');
}
