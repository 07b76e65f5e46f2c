// Lowers the size limits of the streams to what the disk under this node's NATS server can spare. Their
// default limits add up to 2 GiB, and no deletion of objects frees that space.
//
// Invariants:
//   1. A stream that refuses messages when it is full keeps room for four times what it holds. JetStream
//      would drop its oldest messages to meet a lower limit, and webhook backlogs use only half of theirs.
//   2. The smallest disk decides. Only the node that has lowered a limit raises it again, unless that node no
//      longer runs a server. The metadata of the stream names the node and the original limit.

import {
  DiscardPolicy,
  jetstreamManager,
  type StreamInfo,
  type StreamUpdateConfig,
} from '@nats-io/jetstream';
import { MIB } from '../../../base/core/limits.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { Task } from '../../../base/platform/task.ts';
import type { BusConnection } from '../connection.ts';

const DISK_SHARE = 1 / 128;
const STREAM_BYTES_MIN = 8 * MIB;
/** The share of a disk of 32 GiB, from which on all streams keep their limits. */
const AMPLE_BYTES = 256 * MIB;
/** Most streams are created on first use. */
const INTERVAL_MS = 10_000;
const AMPLE_INTERVAL_MS = 60 * 60_000;
const FULL_BYTES = 'predastore.full_bytes';
const SIZED_BY = 'predastore.sized_by';

export interface StreamSizesOptions extends Pick<Runtime, 'clock' | 'logger'> {
  readonly connection: BusConnection;
  readonly self: number;
  /** The nodes that run an embedded server. */
  readonly servers: () => readonly number[];
  readonly streams: readonly string[];
  readonly diskBytes: () => Promise<number>;
}

export function startStreamSizes(options: StreamSizesOptions): Pick<Task, 'stop'> {
  const { clock, logger } = options;
  const task = new Task({
    name: 'fitting the streams to the disk',
    clock,
    everyMs: INTERVAL_MS,
    sharedTickMs: INTERVAL_MS,
    step: () => fitStreams(options),
    // The status of the cluster reports streams that do not answer.
    onFailure: (reason) => logger.debug('the sizes of the streams cannot be checked', { reason }),
  }).start(logger);
  // A request to a silent server must not delay the shutdown.
  const stop = (): Promise<void> => {
    task.supervise(task.stop(), logger);
    return Promise.resolve();
  };
  return { stop };
}

/** Returns the pause until the next check, if that is not the usual one. */
export async function fitStreams(options: StreamSizesOptions): Promise<number | undefined> {
  const { connection, self, servers, streams, logger } = options;
  if (!servers().includes(self)) return undefined;
  const shareBytes = Math.max(
    STREAM_BYTES_MIN,
    MIB * Math.floor(((await options.diskBytes()) * DISK_SHARE) / MIB),
  );
  const isAmple = shareBytes >= AMPLE_BYTES;
  // No client waits for an update, which may have to rewrite the files of the stream.
  const manager = await jetstreamManager(connection.nats, { checkAPI: false, timeout: INTERVAL_MS });
  for (const info of await manager.streams.list().next()) {
    const stream = info.config.name;
    const change = streams.includes(stream)
      ? changeOf(options, info, isAmple ? Infinity : shareBytes)
      : undefined;
    if (change === undefined) continue;
    await manager.streams.update(stream, change);
    logger.info('changed the size limit of a stream to fit the disk', { stream, bytes: change.max_bytes });
  }
  return isAmple ? AMPLE_INTERVAL_MS : undefined;
}

function changeOf(
  { self, servers }: StreamSizesOptions,
  { config, state }: StreamInfo,
  shareBytes: number,
): Pick<StreamUpdateConfig, 'max_bytes' | 'metadata'> | undefined {
  const { max_bytes: limitBytes, metadata = {} } = config;
  if (limitBytes <= 0) return undefined;
  const fullBytes = Math.max(limitBytes, Number(metadata[FULL_BYTES] ?? 0));
  const neededBytes = config.discard === DiscardPolicy.New ? Math.min(limitBytes, 4 * state.bytes) : 0;
  const bytes = Math.max(neededBytes, Math.min(fullBytes, shareBytes));
  const sizedBy = Number(metadata[SIZED_BY]);
  const mayRaise = sizedBy === self || !servers().includes(sizedBy);
  if (bytes === limitBytes || (bytes > limitBytes && !mayRaise)) return undefined;
  return {
    max_bytes: bytes,
    metadata: { ...metadata, [FULL_BYTES]: String(fullBytes), [SIZED_BY]: String(self) },
  };
}
