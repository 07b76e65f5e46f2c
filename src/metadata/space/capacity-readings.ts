// Reads every storage limit on metadata that this node can see, and the usage against it.
//
// JetStream reports the limits of the account and of the stream to clients. The limit of a server is known
// only if the node wrote that server's configuration, or if the operator configured its monitoring port.

import type { AccountStorage, StreamAdmin } from '../../net/bus/jetstream/stream-admin.ts';
import { readingOf, reserveOf, type CapacityReading } from '../log/metadata-capacity.ts';
import type { ServerDisks } from './server-disks.ts';
import { METADATA_STREAM } from '../subjects.ts';

/**
 * The memory that a machine needs for each subject of the stream. Its server keeps about half of this in use,
 * and the rest is for s3d and the garbage collectors.
 */
const MEMORY_PER_SUBJECT_BYTES = 1_400;
/** Changes and deletions of truncated records add subjects too. */
const MEMORY_RESERVE_SHARE = 1 / 10;

export interface ReadingSources {
  readonly admin: Pick<StreamAdmin, 'look' | 'accountStorage'>;
  /** The number of replicas that the stream should have. */
  readonly replicas: number;
  /**
   * The storage that the operator allows on each embedded server, which accepts `reserveOf` this much more.
   * Infinity for external servers.
   */
  readonly fileStoreBytes: number;
  readonly disks: ServerDisks;
  readonly serverStorage: (() => Promise<readonly ServerStorage[]>) | undefined;
}

/** An external NATS server, with everything that is on it. */
export interface ServerStorage {
  readonly storedBytes: number;
  readonly limitBytes: number;
}

export async function readCapacity(sources: ReadingSources): Promise<readonly CapacityReading[]> {
  const { admin, replicas, fileStoreBytes, disks, serverStorage } = sources;
  const [stream, account, disk, others = []] = await Promise.all([
    admin.look(METADATA_STREAM),
    admin.accountStorage(replicas),
    disks.read(),
    serverStorage?.(),
  ]);
  const readings = disk === undefined ? [] : [disk];
  // A stream without a leader reports nothing, and may have lost its leader because it is full. The account's
  // usage is still available.
  const streamBytes = typeof stream === 'string' ? 0 : stream.bytes;
  if (typeof stream !== 'string' && Number.isFinite(stream.bytesMax))
    readings.push(readingOf('stream', streamBytes, stream.bytesMax));
  // Truncation keeps the stream below this limit, unless too many nodes are absent for it to run.
  if (typeof stream !== 'string' && Number.isFinite(disks.smallestMemoryBytes))
    readings.push({
      of: 'memory',
      usedBytes: stream.subjectCount * MEMORY_PER_SUBJECT_BYTES,
      limitBytes: disks.smallestMemoryBytes,
      reserveBytes: disks.smallestMemoryBytes * MEMORY_RESERVE_SHARE,
    });
  if (Number.isFinite(account.limitBytes))
    readings.push(readingOf('account', account.usedBytes, account.limitBytes));
  if (Number.isFinite(fileStoreBytes))
    readings.push({
      of: 'server',
      usedBytes: Math.max(
        streamBytes,
        onOneServer(account, typeof stream === 'string' ? replicas : stream.replicas.configured),
      ),
      limitBytes: fileStoreBytes,
      reserveBytes: reserveOf(fileStoreBytes),
    });
  readings.push(...others.map(({ storedBytes, limitBytes }) => readingOf('server', storedBytes, limitBytes)));
  return readings;
}

/** All our streams have the same number of replicas. */
function onOneServer({ storedBytes }: AccountStorage, replicas: number): number {
  return storedBytes / replicas;
}
