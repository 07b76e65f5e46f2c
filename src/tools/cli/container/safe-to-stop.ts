// `s3d wait-safe-to-stop` waits until the node on this machine can stop without making
// objects unavailable. It is the hook that a supervisor runs before it stops the node.

import { lookup } from 'node:dns/promises';
import { systemCodeOf } from '../../../base/core/errors.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { isReady } from '../../../cluster/health/shard-state.ts';
import type { NodeSettings } from '../../../contracts/config/node-settings.ts';
import { EXIT, report } from '../command.ts';
import { ClusterWatcher, type ClusterState } from '../commands/cluster-state.ts';
import { waitUntil } from '../commands/wait-until.ts';
import type { S3dFlags } from '../s3d-flags.ts';
import { accessOfSettings } from './node-access.ts';
import { periodIn } from '../values/periods.ts';

/** A node that has not served for this long may stop. An election, when no node is ready, is shorter. */
const NOT_SERVING_MS = 30_000;

export async function waitSafeToStop(
  settings: NodeSettings,
  flags: S3dFlags<'wait-safe-to-stop'>,
): Promise<number> {
  const { timeout: limit = '10m' } = flags;
  const endMs = systemClock.monotonicMs() + periodIn('--timeout', limit, { min: 0 }) * 1_000;
  const { id } = settings.node;
  const watcher = new ClusterWatcher(accessOfSettings(settings));
  let servedMs = systemClock.monotonicMs();
  let reason: string | undefined;
  const look = async (): Promise<string | undefined> => {
    const cluster = await watcher.assess();
    const nowMs = systemClock.monotonicMs();
    if (serves(id, cluster)) servedMs = nowMs;
    const isSafe = toleratesStop(cluster) || nowMs - servedMs >= NOT_SERVING_MS || (await isUninstalled());
    reason = isSafe ? undefined : [cluster.health.summary, ...cluster.health.reasons.slice(0, 1)].join(' ');
    return reason === undefined || nowMs >= endMs ? undefined : `Waiting. ${reason}`;
  };
  await waitUntil(look, { isCostly: true }).finally(() => watcher.close());
  const line = reason === undefined ? `Node ${id} can stop.` : `Not safe after ${limit}. ${reason}`;
  report(flags, { node: id, is_safe: reason === undefined, reason }, [line]);
  return reason === undefined ? EXIT.ok : EXIT.failed;
}

/** Waiting does not help a cluster that lacks nothing, even if it tolerates no failure. */
function toleratesStop({ health }: ClusterState): boolean {
  return health.caught_up || (health.failures_tolerated ?? 0) > 0;
}

/**
 * An uninstall deletes the name of the peers together with the containers. The nodes then count each other as
 * unreachable, however long they wait. A name service that does not answer proves nothing.
 */
async function isUninstalled(): Promise<boolean> {
  const service = process.env['PREDASTORE_PEER_SERVICE']?.trim() ?? '';
  if (service === '') return false;
  return lookup(service).then(
    () => false,
    (error: unknown) => systemCodeOf(error) === 'ENOTFOUND',
  );
}

function serves(id: number, { nodes }: ClusterState): boolean {
  return nodes.some((node) => node.id === id && node.status !== undefined && isReady(node.status));
}
