// Whoever hears of requests over HTTP when they have ended: `[access_log]`, and buckets with PutBucketLogging.

import { bodyOf } from '../../core/body.ts';
import { PredastoreError } from '../../core/errors.ts';
import type { AccessRecord } from '../../gateway/access-record.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { ObjectStore } from '../../objects/object-store.ts';
import type { Runtime } from '../node-settings.ts';
import { BucketLogs } from '../../access-log/bucket-logs.ts';
import { JsonLines } from '../../access-log/json-lines.ts';

export interface AccessLogPlan {
  /** A path, or `-` for standard output; absent: none. */
  readonly file: string | undefined;
  /** Absent: this process has no view of the buckets, and logs into none. */
  readonly stores?: {
    readonly metadata: Pick<MetadataPlane, 'viewedBucket'>;
    readonly objects: Pick<ObjectStore, 'put'>;
  };
}

export interface AccessLog {
  readonly add: (record: AccessRecord) => void;
  stop(): Promise<void>;
}

export function startAccessLog({ file, stores }: AccessLogPlan, runtime: Runtime): AccessLog {
  const { clock, random, metrics, log } = runtime;
  const logger = log.child({ part: 'access log' });
  const readers = [
    ...(file === undefined ? [] : [new JsonLines({ path: file, clock, logger, metrics })]),
    ...(stores === undefined ? [] : [bucketLogs(stores, { clock, random, logger })]),
  ];
  return {
    add: (record) => {
      for (const reader of readers) reader.add(record);
    },
    stop: async () => {
      await Promise.all(readers.map((reader) => reader.stop()));
    },
  };
}

function bucketLogs(
  { metadata, objects }: NonNullable<AccessLogPlan['stores']>,
  tools: Pick<Runtime, 'clock' | 'random'> & { readonly logger: Runtime['log'] },
): BucketLogs {
  return new BucketLogs({
    ...tools,
    bucketOf: (name) => metadata.viewedBucket(name)?.record,
    store: async (bucket, key, text) => {
      const requestId = tools.random.bytes(8).toString('hex').toUpperCase();
      const headers = { 'content-type': 'text/plain' };
      const put = { bucket, key, conditions: {}, headers, meta: {}, requestId };
      const { kind } = await objects.put(put, bodyOf(Buffer.from(text)), new AbortController().signal);
      if (kind !== 'stored')
        throw new PredastoreError('metadata-unavailable', `the log was not stored: ${kind}`);
    },
  });
}
