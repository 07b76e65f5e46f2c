// Tells the operator about disk space that the erasure code cannot use.

import type { NodeId } from '../../../base/core/ids.ts';
import { unusableSpaceOf } from '../../../cluster/health/full-storage.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { printMessage } from '../terminal.ts';
import type { NodeCalls } from './node-calls.ts';

type Health = ReplyOf<'AdminHealth'>;

/** Follows a change that `node` has confirmed, so a missing answer does not fail the command. */
export async function warnOfUnusableSpace(calls: NodeCalls, node: NodeId): Promise<void> {
  const answer = await calls.ask<Health>(node, 'AdminHealth', {});
  if (answer.kind !== 'answer') printMessage(`Warning: the capacity was not checked (${answer.reason}).`);
  else
    for (const { text, remedy } of unusableSpaceOf(answer.result)) printMessage(`Warning: ${text} ${remedy}`);
}
