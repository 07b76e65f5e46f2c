// Moves the store of a stopped NATS server aside, so that the metadata stream can be restored in its place.

import { join } from 'node:path';
import type { Runtime } from '../../base/platform/runtime.ts';
import { pathExists } from '../../base/platform/if-exists.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { DataDirectory } from '../../storage/data-directory/data-directory.ts';
import { moveAside } from '../../storage/data-directory/move-aside.ts';
import { METADATA_STREAM } from '../../metadata/subjects.ts';
import { natsStoreOf } from '../nats-server/nats-conf.ts';
import { stopLeftoverServer } from '../nats-server/nats-supervisor.ts';

/** Ends a start. The caller stops the node, calls `discardStream`, and starts the node again. */
export class StreamDiscarded extends PredastoreError {
  constructor(reason: string) {
    super('server-unsuitable', reason);
  }
}

const LOOK_MS = 250;
/** A member begins its decision again after each request that it has lost. */
const DECISION_MS_MAX = 20_000;

/**
 * Waits until these members have also decided to give up the stream. They need this node's server for that,
 * and one that kept its store would bring the stream back. A member that was silent once is not asked again,
 * because it may have restarted with an empty store.
 */
export async function untilMembersDiscard(
  members: readonly NodeId[],
  ask: (id: NodeId) => Promise<{ readonly isDiscarding?: boolean | undefined } | undefined>,
  clock: Runtime['clock'],
): Promise<void> {
  const endMs = clock.monotonicMs() + DECISION_MS_MAX;
  await Promise.all(
    members.map(async (id) => {
      while (clock.monotonicMs() < endMs && (await ask(id))?.isDiscarding === false)
        await clock.sleep(LOOK_MS);
    }),
  );
}

export function holdsStream({ nats }: DataDirectory): boolean {
  return pathExists(join(natsStoreOf(nats), 'jetstream', '$G', 'streams', METADATA_STREAM));
}

export async function discardStream(
  { nats }: DataDirectory,
  runtime: Pick<Runtime, 'clock' | 'logger'>,
): Promise<void> {
  if (!pathExists(nats)) return;
  await stopLeftoverServer(nats, runtime);
  runtime.logger.info('moved the NATS store aside', { aside: await moveAside(nats, runtime.clock) });
}
