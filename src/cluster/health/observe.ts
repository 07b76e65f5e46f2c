// Collects the reports that the health verdict is computed from.

import type { Bus } from '../../net/bus/connection.ts';
import { createClient } from '../../net/client/client.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { messageOf } from '../../base/core/errors.ts';
import { nodeId, type NodeId } from '../../base/core/ids.ts';
import { settledWithin, type Clock } from '../../base/platform/clock.ts';
import type { NodeObservation } from './shard-state.ts';
import type { Membership, Observations } from './verdict.ts';

/** A node that gives no sign of life for this long counts as down. */
const REPORT_TIMEOUT_MS = 2_000;
/** A report that waits for the metadata must not hide the findings of the others. */
const WORK_TIMEOUT_MS = 5_000;

type Report =
  | 'AdminStatus'
  | 'AdminMaintenance'
  | 'AdminMembership'
  | 'AdminRestart'
  | 'AdminRecovery'
  | 'AdminReplication'
  | 'AdminListWebhooks';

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

/** Adds the reports of background work. They never change `caught_up`, so a restart can omit them. */
export async function withWork(observed: Observations, ask: AskNode, clock: Clock): Promise<Observations> {
  const inTime = async <Name extends Report>(id: number, operation: Name) => {
    const reply = ask(nodeId(id), operation);
    return Promise.race([reply, settledWithin(clock, WORK_TIMEOUT_MS, reply).then(() => undefined)]);
  };
  const withOwnWork = async (node: NodeObservation): Promise<NodeObservation> => {
    const { id, status } = node;
    if (status?.ready !== true) return node;
    // The status lacks replication unless the node has a recent summary.
    const [work = 'silent', replication] = await Promise.all([
      inTime(id, 'AdminMaintenance'),
      status.replication ?? inTime(id, 'AdminReplication'),
    ]);
    if (replication === undefined) return { ...node, work: 'silent' };
    return { ...node, work, status: { ...status, replication } };
  };
  const lister = observed.nodes.find(
    ({ status }) =>
      status?.ready === true && (status.webhooks !== undefined || status.has_event_targets === true),
  );
  const [listed, ...nodes] = await Promise.all([
    lister && inTime(lister.id, 'AdminListWebhooks'),
    ...observed.nodes.map(withOwnWork),
  ]);
  return {
    ...observed,
    nodes,
    events: lister && (listed ?? `node ${lister.id} did not list them`),
  };
}

/** The first result that is not undefined, without waiting for the slower ones. */
export async function firstAnswer<T>(answers: readonly Promise<T | undefined>[]): Promise<T | undefined> {
  const all = Promise.all(answers).then((results) => results.find((result) => result !== undefined));
  return Promise.race([all, ...answers.map(async (answer) => (await answer) ?? all)]);
}
