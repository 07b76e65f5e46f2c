// Starts the access logs of a process: the file of `[access_log]`, and the logs of buckets
// (PutBucketLogging).

import { bucketLogWriter } from './bucket-logs.ts';
import { JsonLines } from './json-lines.ts';
import { LogQueues } from './log-queues.ts';
import { logStatusOf } from './log-status.ts';
import { answerFlushRequests, FLUSH_LIMIT_MS, flushPeers, type Peers } from './peer-flush.ts';
import type { AccessSink } from './service-calls.ts';
import { createSnapshotBuckets } from '../../objects/buckets/snapshot-buckets.ts';
import type { StatusFields } from '../../cluster/node-status.ts';
import type { LogDelivery } from '../../contracts/access-log.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { isSnapshotBucketName } from '../../contracts/snapshot-buckets.ts';
import { isPredastoreError, PredastoreError, undefinedOn } from '../../base/core/errors.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { settledWithin } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { storageNodes } from '../../contracts/config/config.ts';
import type { BusContext } from '../feature.ts';

interface AccessLogPlan {
  /** A path, or `-` for standard output; absent: none. */
  readonly file: string | undefined;
  /** Absent: this process has no view of the buckets, and logs into none. */
  readonly metadata?: Pick<MetadataPlane, 'viewedBucket' | 'usage' | 'snapshots'>;
  readonly peers?: Peers;
}

export interface AccessLog extends AccessSink {
  /** The service starts after the access log, because it depends on parts that write to it. */
  deliverWith(delivery: LogDelivery): void;
  /** Delivers the logs of buckets now. */
  flush(): Promise<void>;
  status(): StatusFields;
  stop(): Promise<void>;
}

export function startAccessLog(
  { config, self, bus, metadata }: BusContext & Pick<AccessLogPlan, 'metadata'>,
  runtime: Runtime,
): AccessLog {
  const peers = { connection: bus.control, self, nodes: () => storageNodes(config).map(({ id }) => id) };
  return openAccessLog({ file: config.accessLog.file, ...(metadata && { metadata, peers }) }, runtime);
}

/** @internal Tests open a log without a node. */
export function openAccessLog({ file, metadata, peers }: AccessLogPlan, runtime: Runtime): AccessLog {
  const { clock, random, metrics } = runtime;
  const logger = runtime.logger.child({ part: 'access log' });
  const json = file === undefined ? undefined : new JsonLines({ ...runtime, path: file, logger });
  let deliver: LogDelivery = () =>
    Promise.reject(new PredastoreError('metadata-unavailable', 'the service has not started'));
  const queues = new LogQueues({
    deliver: (batch, id) => deliver(batch, id),
    clock,
    random,
    logger,
    metrics,
  });
  const bucketOf = metadata && loggedBuckets(metadata);
  const addToBuckets = bucketOf && bucketLogWriter(bucketOf, queues, (id) => metadata.snapshots.viewedOf(id));
  const flush = (): Promise<void> => settledWithin(clock, FLUSH_LIMIT_MS, queues.flush());
  const stopAnswering = peers && answerFlushRequests(peers, flush);
  const flushCluster = async (): Promise<void> => {
    // Without any bucket log, a peer that hangs need not delay the stop.
    const isUsed = metadata?.usage.buckets().some(({ settings }) => settings?.logging !== undefined);
    if (peers !== undefined && isUsed === true) await flushPeers(peers);
  };
  return {
    clock,
    add: (record) => {
      // A gateway without a view has written the request to its own file.
      if (record.via !== 'gateway') json?.add(record);
      addToBuckets?.(record);
    },
    isLogged: (bucket) => json !== undefined || bucketOf?.(bucket)?.settings?.logging !== undefined,
    deliverWith: (delivery) => {
      deliver = delivery;
    },
    flush,
    status: () => logStatusOf(json, queues, metadata),
    stop: async () => {
      await Promise.all([json?.stop(), flush(), settledWithin(clock, FLUSH_LIMIT_MS, flushCluster())]);
      stopAnswering?.();
      queues.close();
    },
  };
}

/** Finds the bucket whose log takes a request. For a snapshot, that is its source. */
function loggedBuckets(
  metadata: NonNullable<AccessLogPlan['metadata']>,
): (name: string) => BucketRecord | undefined {
  // The region applies only to deleted buckets, which have no log.
  const snapshots = createSnapshotBuckets(metadata, '');
  // A view that is unusable or corrupt reports that itself. The node refuses the bucket's requests meanwhile.
  return (name) =>
    undefinedOn(isPredastoreError, () =>
      isSnapshotBucketName(name) ? snapshots.viewed(name) : metadata.viewedBucket(name)?.record,
    );
}
