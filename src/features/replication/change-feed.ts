// Follows the metadata stream from its present end, so that the replicator learns of every later commit.

import type { BusConnection } from '../../net/bus/connection.ts';
import { StreamAdmin } from '../../net/bus/jetstream/stream-admin.ts';
import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import { StreamTail, type TailFollower } from '../../net/bus/jetstream/stream-tail.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { METADATA_STREAM, METADATA_SUBJECTS } from '../../metadata/subjects.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { supervise } from '../../base/platform/task.ts';

const CATCH_UP_LIMIT_MS = 1_000;
const CATCH_UP_POLL_MS = 10;

export interface ChangeListener {
  apply(messages: readonly TailMessage[]): Promise<void>;
  /** Commits may have left the stream before the feed read them. */
  missed(): void;
}

export interface ReplicationFeed {
  /** Settles when the feed has stopped, or when the stream was replaced. */
  readonly ended: Promise<void>;
  /**
   * Waits briefly until the listener has every commit that was acknowledged before the call. Returns the
   * sequence of the last one, or undefined if the feed is still behind it.
   */
  catchUp(): Promise<number | undefined>;
}

export interface ChangeFeedParts extends Pick<Runtime, 'clock' | 'logger' | 'random'> {
  readonly connection: BusConnection;
  readonly metadata: Pick<MetadataPlane, 'disclosures'>;
}

/** The feed runs until `signal` fires. */
export async function openChangeFeed(
  { connection, metadata, clock, random, logger }: ChangeFeedParts,
  listener: ChangeListener,
  signal: AbortSignal,
): Promise<ReplicationFeed> {
  const admin = await StreamAdmin.open(connection);
  const first = await admin.state(METADATA_STREAM);
  if (first === undefined) throw new PredastoreError('metadata-unavailable', 'there is no metadata stream');
  let applied = first.lastSequence;
  const follower: TailFollower = {
    accept: (state, position) => {
      if (signal.aborted || (state !== undefined && state.created !== first.created))
        return Promise.resolve(undefined);
      if (state !== undefined && state.firstSequence > position.applied + 1) listener.missed();
      return Promise.resolve(position);
    },
    apply: async (batch) => {
      // The listener reads the objects, and must find these changes although no view may have them yet.
      await metadata.disclosures.ofMessages(batch.applied);
      await listener.apply(batch.messages);
      applied = batch.applied;
    },
  };
  const source = {
    connection,
    admin,
    stream: METADATA_STREAM,
    filter: METADATA_SUBJECTS,
    name: 'replication',
  };
  const tail = new StreamTail({
    ...source,
    clock,
    random,
    logger,
    start: { applied, safe: applied },
    follower,
  });
  signal.addEventListener('abort', () => supervise(tail.stop(), logger, 'stopping the change feed'), {
    once: true,
  });
  return {
    ended: tail.run(),
    catchUp: async () => {
      const end = (await admin.state(METADATA_STREAM))?.lastSequence ?? Infinity;
      const deadlineMs = clock.monotonicMs() + CATCH_UP_LIMIT_MS;
      while (applied < end && clock.monotonicMs() < deadlineMs) await clock.sleep(CATCH_UP_POLL_MS);
      return applied < end ? undefined : end;
    },
  };
}
