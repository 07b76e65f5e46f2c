// Sends the requests of `predastore node` that read or change the placement ring.

import { PredastoreError } from '../../../base/core/errors.ts';
import { type NodeId } from '../../../base/core/ids.ts';
import { counted } from '../../../cluster/health/phrases.ts';
import type { Membership } from '../../../cluster/health/verdict.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import { CommandError, EXIT, misuse, notFound } from '../command.ts';
import type { NodeCalls } from './node-calls.ts';
import { waitUntil } from './wait-until.ts';

/** Returns the reply of the first node that answers. A refusal counts as a reply, and is thrown. */
export async function askRing(
  calls: NodeCalls,
  nodes: readonly NodeId[],
  request: RequestOf<'AdminMembership'>,
  membership?: Membership,
): Promise<Membership> {
  const reasons: string[] = [];
  for (const id of nodes) {
    const answer = await calls.ask<Membership>(id, 'AdminMembership', request);
    if (answer.kind === 'answer') return answer.result;
    if (answer.reason.startsWith('InvalidRequest')) {
      const isKnown = membership === undefined || idsIn(membership).includes(request.node);
      const message = answer.reason.replace('InvalidRequest: ', '').replace(/\.?$/, '.');
      throw isKnown ? misuse(message) : notFound(message);
    }
    reasons.push(`node ${id}: ${answer.reason}`);
  }
  throw new PredastoreError('peer-unreachable', `no node answers. ${reasons.join('; ')}`);
}

export function idsIn({ nodes, gateways = [] }: Membership): readonly (number | undefined)[] {
  return [...nodes, ...gateways].map(({ node }) => node);
}

/** Resolves when no record names a shard on the node. */
export function untilDrained(calls: NodeCalls, nodes: readonly NodeId[], id: number): Promise<void> {
  const look = async (): Promise<string | undefined> => {
    const ring = await askRing(calls, nodes, { count: true });
    const member = ring.nodes.find(({ node }) => node === id);
    if (member?.state === 'active')
      throw new CommandError(
        EXIT.failed,
        `the drain of node ${id} was cancelled with "predastore node add".`,
      );
    const shards = member?.shards ?? 0;
    return shards === 0 ? undefined : `Node ${id} is draining: ${counted(shards, 'shard')} left.`;
  };
  return waitUntil(look, { isCostly: true });
}
