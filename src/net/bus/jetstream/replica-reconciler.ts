// Gives existing streams the replicas that the configuration asks for, while they serve.
//
// Every node runs it; repeating a change is harmless. Invariants:
//   1. Replicas are added one at a time, and only while all present ones follow the leader. A majority of the
//      old set and one of the new set then always share a server, which commits and leader-proof.ts rely on.
//   2. The number of replicas is never lowered here. Only the removal of a metadata member does that.
//   3. A stream is moved only to servers that are spread better over failure domains.

import { messageOf } from '../../../base/core/errors.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { Task } from '../../../base/platform/task.ts';
import type { StreamAdmin } from './stream-admin.ts';

/** Some streams are created on first use, possibly by a node of an earlier version. */
const IDLE_INTERVAL_MS = 60_000;
const BUSY_INTERVAL_MS = 3_000;

export interface ReplicaPlan {
  readonly replicas: number;
  /** Present if the choice of servers matters. */
  readonly spread?: {
    /** The tag of the preferred servers. */
    readonly tag: string;
    /** Whether they are spread better than the servers with these names. */
    readonly improvesOn: (servers: readonly string[]) => boolean;
  };
}

interface ReplicaReconcilerOptions extends Pick<Runtime, 'clock' | 'logger'> {
  readonly admin: Pick<StreamAdmin, 'state' | 'resize' | 'moveTo'>;
  /** This and `plan` may be getters: they are read at every step. */
  readonly streams: readonly string[];
  readonly plan: ReplicaPlan;
  /** The servers are embedded, so any placement of a stream was set here and may be dropped. */
  readonly ownsPlacement: boolean;
}

/** Runs until `signal` fires. */
export async function reconcileReplicas(
  options: ReplicaReconcilerOptions,
  signal: AbortSignal,
): Promise<void> {
  const { clock, logger } = options;
  const lastFailures = new Map<string, string>();
  const isSettled = async (stream: string, task: Task): Promise<boolean> => {
    try {
      return await adjustReplicas(options, stream);
    } catch (error) {
      const reason = messageOf(error);
      if (!signal.aborted && lastFailures.get(stream) !== reason)
        logger.warn('the replicas of a stream cannot be checked or changed yet', { stream, reason });
      lastFailures.set(stream, reason);
      task.noteFailure(reason);
      return false;
    }
  };
  const step = async (task: Task): Promise<number> => {
    const settled = await Promise.all(options.streams.map((stream) => isSettled(stream, task)));
    return settled.every(Boolean) ? IDLE_INTERVAL_MS : BUSY_INTERVAL_MS;
  };
  await new Task({ name: 'keeping stream replicas', clock, signal, step }).run();
}

/** Takes at most one step. Returns true if there is nothing to do. */
export async function adjustReplicas(
  options: Omit<ReplicaReconcilerOptions, 'streams' | 'clock'>,
  stream: string,
): Promise<boolean> {
  const { admin, plan, ownsPlacement, logger } = options;
  const state = await admin.state(stream);
  if (state === undefined) return true;
  const { configured, following } = state.replicas;
  const move =
    configured === plan.replicas && plan.spread?.improvesOn(state.servers) === true ? plan.spread : undefined;
  if (configured >= plan.replicas && move === undefined) return true;
  if (following !== configured || state.servers.length !== configured) return false;
  if (move === undefined) {
    await admin.resize(stream, configured + 1, { dropsPlacement: ownsPlacement });
    logger.info('added a replica to a stream', { stream, replicas: configured + 1, wanted: plan.replicas });
  } else {
    await admin.moveTo(stream, move.tag);
    logger.info('moving a stream to spread it over failure domains', { stream, from: state.servers });
  }
  return false;
}
