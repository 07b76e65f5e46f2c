// Tells the operator about disk space that the erasure code cannot use.

import { bytesText } from '../../../base/core/amounts.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { printMessage } from '../terminal.ts';
import type { NodeCalls } from './node-calls.ts';

type Health = ReplyOf<'AdminHealth'>;

/** One line for the cluster, or for each storage class, that has such space. */
export function unusableSpaceLines({ capacity, storage_classes: classes }: Health): readonly string[] {
  const lineOf = (space: Health['capacity'], scope: string): readonly string[] =>
    space?.unusable_bytes === undefined
      ? []
      : [
          `${bytesText(space.unusable_bytes)} of disk space cannot be used${scope}: the shards of an object must be apart, and the smaller disks, nodes or failure domains are full at ${bytesText(space.usable_bytes)} of objects. Add space beside the smaller ones.`,
        ];
  return classes?.flatMap((one) => lineOf(one.capacity, ` by ${one.name}`)) ?? lineOf(capacity, '');
}

/** Follows a change that `node` has confirmed, so a missing answer does not fail the command. */
export async function warnOfUnusableSpace(calls: NodeCalls, node: NodeId): Promise<void> {
  const answer = await calls.ask<Health>(node, 'AdminHealth', {});
  if (answer.kind !== 'answer') printMessage(`Warning: the capacity was not checked (${answer.reason}).`);
  else for (const line of unusableSpaceLines(answer.result)) printMessage(`Warning: ${line}`);
}
