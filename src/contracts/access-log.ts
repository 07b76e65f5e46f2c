// What access-log/ and the service exchange.

import type { LoggingSettings } from './bucket-settings.ts';
import type { BucketRecord } from './records.ts';

/** In the replies of copies and completed uploads, whose requests and results do not have the size. */
export const OBJECT_SIZE_HEADER = 'x-amz-object-size';

/** Lines of a bucket's access log that become one object. */
export interface LogBatch {
  readonly source: Pick<BucketRecord, 'name' | 'account' | 'region'>;
  readonly logging: LoggingSettings;
  /** These two determine the key, so that a retry does not store the lines under a second one. */
  readonly createdMs: number;
  readonly unique: string;
  readonly body: Uint8Array;
}

/** Stores a batch as one object of its target bucket. Rejects if the target refuses it. */
export type LogDelivery = (batch: LogBatch, requestId: string) => Promise<void>;
