// Collects the reports that the health verdict is computed from.

import type { Bus } from '../../net/bus/connection.ts';
import { createClient } from '../../net/client/client.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { messageOf } from '../../base/core/errors.ts';
import { nodeId, type NodeId } from '../../base/core/ids.ts';
import type { NodeObservation } from './shard-state.ts';
import type { Membership } from './verdict.ts';

/** A node that gives no sign of life for this long counts as down. */
const REPORT_TIMEOUT_MS = 2_000;

type Report = 'AdminStatus' | 'AdminMaintenance' | 'AdminMembership' | 'AdminRestart' | 'AdminRecovery';

/** Asks one node, or any, for a report. Resolves with undefined if the node does not answer or refuses. */
export type AskNode = <Name extends Report>(
  node: NodeId | undefined,
  operation: Name,
  request?: object,
) => Promise<ReplyOf<Name> | undefined>;

export function askOverBus(bus: Bus): AskNode {
  return async <Name extends Report>(node: NodeId | undefined, operation: Name, request = {}) => {
    const client = createClient({
      bus,
      ...(node !== undefined && { node }),
      silenceTimeoutMs: REPORT_TIMEOUT_MS,
    });
    const context = { requestId: bus.random.bytes(8).toString('hex').toUpperCase() };
    try {
      return (await client.call<ReplyOf<Name>>(operation, request, { context })).result;
    } catch (error) {
      bus.logger.debug('a node did not report', { member: node, operation, reason: messageOf(error) });
      return undefined;
    } finally {
      client.close();
    }
  };
}

/** The nodes of a configuration file and those of the metadata, in order, without removed ones. */
export function membersOf(
  configured: readonly NodeId[],
  membership: Membership | undefined,
): readonly NodeId[] {
  const listed = membership?.nodes.map(({ node }) => nodeId(node)) ?? [];
  const kept = configured.filter((id) => membership?.removed?.includes(id) !== true);
  return [...new Set([...kept, ...listed])].sort((a, b) => a - b);
}

/** The status of an earlier release does not count the missing shards, so such a node is asked for more. */
export async function observeNode(
  id: NodeId,
  status: NodeObservation['status'],
  ask: AskNode,
): Promise<NodeObservation> {
  if (status === undefined || status.shards_missing !== undefined) return { id, status };
  return { id, status, repair: (await ask(id, 'AdminMaintenance'))?.repair };
}

/** The first result that is not undefined, without waiting for the slower ones. */
export async function firstAnswer<T>(answers: readonly Promise<T | undefined>[]): Promise<T | undefined> {
  const all = Promise.all(answers).then((results) => results.find((result) => result !== undefined));
  return Promise.race([all, ...answers.map(async (answer) => (await answer) ?? all)]);
}
