// Asks a storage node over NATS whether it is ready, for the commands that wait for one without an S3 port.

import { isPredastoreError } from '../../../base/core/errors.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import { isReady } from '../../../cluster/health/shard-state.ts';
import type { ProbeOutcome } from '../local/endpoint-probe.ts';
import type { LocalCluster } from '../local/local-cluster.ts';
import { ClusterAccess } from './cluster-access.ts';
import { servingNodes } from './clusters.ts';
import { NodeCalls } from './node-calls.ts';

const CONNECT_TIMEOUT_MS = 1_000;

/** Resolves with what `/-/readyz` of the node would answer. */
export async function probeOverNats(access: ClusterAccess, id: NodeId): Promise<ProbeOutcome> {
  let calls: NodeCalls | undefined;
  try {
    calls = await NodeCalls.connect(access, CONNECT_TIMEOUT_MS);
    const status = await calls.report(id, 'AdminStatus');
    if (status === undefined) return { kind: 'silent', reason: 'it does not answer over NATS' };
    return { kind: 'answer', status: isReady(status) ? 200 : 503, body: status.not_ready ?? '' };
  } catch (error) {
    if (!isPredastoreError(error) || error.code !== 'peer-unreachable') throw error;
    return { kind: 'silent', reason: error.message };
  } finally {
    await calls?.close();
  }
}

/** Waits for the nodes that answer S3 over HTTP or, if there are none, asks every node over NATS. */
export async function untilServing(cluster: LocalCluster): Promise<void> {
  const serving = servingNodes(cluster);
  if (serving.length > 0) return cluster.untilReadyWhileProgressing(serving);
  const access = new ClusterAccess(cluster);
  const ids = cluster.nodes.map(({ id }) => id);
  return cluster.untilReadyWhileProgressing(ids, async (id) => {
    const outcome = await probeOverNats(access, id);
    return outcome.kind === 'answer' && outcome.status === 200;
  });
}
