// Detects at startup that other nodes have a different cluster key.
//
// Nodes with different keys never form a cluster, and JetStream reports only that it is not available yet. A
// waiting node therefore tries its own login on the other NATS servers. A server that rejects the login has a
// different key.
//
// Invariants:
//   1. Startup fails only if the servers that reject the login leave too few for a quorum. Otherwise the node
//      logs them and keeps waiting.
//   2. A server that does not answer, because it is down or behind a firewall, does not count as a mismatch.

import { deriveNkey } from '../../net/bus/nkey.ts';
import { probeLogin, type BusOptions } from '../../net/bus/connection.ts';
import { natsEncrypted, natsNodes, type Config, type NatsNode } from '../../contracts/config/config.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { settled } from '../../base/platform/task.ts';
import { natsAuthorityPem } from '../../net/pki/nats-certificates.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { joinHostPort } from '../../base/core/host-port.ts';

const LOOK_INTERVAL_MS = 1_500;
/**
 * Nodes that get a new key are restarted within moments of each other, so a single refusal may come from a
 * server that still has the old key.
 */
const REFUSALS_MIN = 3;

export interface ClusterKeyPlan {
  readonly config: Config;
  readonly self: NodeId;
  readonly clusterKey: Uint8Array;
  /** The file that the key came from, for messages. */
  readonly clusterKeyFile: string;
}

/**
 * Waits for `work`, which needs the cluster. Rejects with the cause as soon as a key mismatch makes success
 * impossible.
 */
export async function withClusterKeyCheck<T>(
  plan: ClusterKeyPlan,
  runtime: Omit<Runtime, 'metrics'>,
  work: () => Promise<T>,
): Promise<T> {
  const others = natsNodes(plan.config).filter(({ id }) => id !== plan.self);
  if (others.length === 0) return work();
  const login = await loginOf(plan, runtime);
  const ended = new AbortController();
  const working = work();
  settled(working, 'it loses the race only to a better reason');
  try {
    return await Promise.race([working, findKeyMismatch(plan, { others, login, ended: ended.signal })]);
  } finally {
    ended.abort();
  }
}

type Login = Omit<BusOptions, 'servers'>;

/** The login is derived before the first await, because the key may be zeroed afterwards. */
async function loginOf(
  { config, self, clusterKey }: ClusterKeyPlan,
  runtime: Omit<Runtime, 'metrics'>,
): Promise<Login> {
  return {
    ...runtime,
    logger: runtime.logger.child({ part: 'cluster key' }),
    name: `predastore-${self} asks`,
    auth: { kind: 'nkey', seed: deriveNkey(clusterKey, 'node').seed },
    ...(natsEncrypted(config) ? { tls: { ca: await natsAuthorityPem(clusterKey) } } : {}),
  };
}

interface Search {
  readonly others: readonly NatsNode[];
  readonly login: Login;
  readonly ended: AbortSignal;
}

/** Rejects when too many servers have a different key. It does not resolve while the search continues. */
async function findKeyMismatch(
  { clusterKeyFile }: ClusterKeyPlan,
  { others, login, ended }: Search,
): Promise<never> {
  const refusals = new Map<NodeId, number>();
  const quorum = Math.floor((others.length + 1) / 2) + 1;
  for (;;) {
    await login.clock.sleep(LOOK_INTERVAL_MS, ended);
    if (ended.aborted) return new Promise(() => undefined);
    const answers = await Promise.all(
      others.map(async ({ id, natsServer: { host, port } }) => {
        const answer = await probeLogin({ ...login, servers: [`nats://${joinHostPort({ host, port })}`] });
        return { id, answer };
      }),
    );
    for (const { id, answer } of answers) {
      if (answer === 'accepted') refusals.delete(id);
      if (answer !== 'refused') continue;
      const times = (refusals.get(id) ?? 0) + 1;
      refusals.set(id, times);
      if (times === REFUSALS_MIN)
        login.logger.error(`node ${id} has another cluster key`, { clusterKeyFile });
    }
    const mismatched = [...refusals].filter(([, times]) => times >= REFUSALS_MIN).map(([id]) => id);
    if (others.length + 1 - mismatched.length < quorum) throw differentKeys(mismatched, clusterKeyFile);
  }
}

function differentKeys(mismatched: readonly NodeId[], clusterKeyFile: string): PredastoreError {
  const ids = mismatched.toSorted((a, b) => a - b);
  const who = ids.length === 1 ? `node ${ids.join()} has` : `nodes ${ids.join(', ')} have`;
  const remedy = 'Pass the same key file to every node with --cluster-key-file';
  return new PredastoreError(
    'invalid-key-file',
    `${who} another cluster key: this node uses ${clusterKeyFile}. ${remedy}`,
  );
}
