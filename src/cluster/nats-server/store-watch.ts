// Reports a damaged NATS store while the node starts. A server in a cluster runs although it cannot load its
// replica, and a node that reads from that replica would wait for it without a word.

import type { Runtime } from '../../base/platform/runtime.ts';
import { DONE, Task } from '../../base/platform/task.ts';
import { natsStoreOf } from './nats-conf.ts';
import { isClusteredStore } from './single-server-store.ts';
import { findStoreDamage } from './store-damage.ts';

const LOOK_INTERVAL_MS = 5_000;
/** Anybody may read the health check, so only the log has the server's words, which include paths. */
const DAMAGED = 'this node has a damaged NATS store. Stop it, and run "predastore recover" there';

/** `directory` is that of the server. Stop the task before the node serves. */
export function watchStore(
  directory: string,
  showWaiting: (reason: string) => void,
  { clock, logger }: Runtime,
): Task | undefined {
  if (!isClusteredStore(natsStoreOf(directory))) return undefined;
  const step = async (): Promise<number> => {
    const damage = await findStoreDamage(directory, clock);
    if (damage === undefined) return LOOK_INTERVAL_MS;
    logger.error(DAMAGED, { reason: damage.reason });
    showWaiting(DAMAGED);
    return DONE;
  };
  return new Task({ name: 'checking the NATS store', clock, everyMs: LOOK_INTERVAL_MS, step }).start(logger);
}
