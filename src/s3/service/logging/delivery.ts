// Stores access logs through the ordinary PutObject handler, so that the target's policy, quota, default
// encryption, versioning and default retention apply to them as to any other object.

import { createHash } from 'node:crypto';
import type { OperationHandler } from '../../../net/bus/rpc/operation.ts';
import type { LogBatch, LogDelivery } from '../../../contracts/access-log.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import { bodyOf } from '../../../base/core/body.ts';

/** The caller is the logging service, acting for the account that owns the source bucket. */
export function logDelivery(putObject: OperationHandler): LogDelivery {
  return async (batch, requestId) => {
    const { source, logging, body } = batch;
    const parameters = {
      Bucket: logging.TargetBucket,
      Key: logKeyOf(batch),
      // Another account may have created a bucket of that name since logging was enabled.
      ExpectedBucketOwner: source.account,
      ContentType: 'text/plain',
      // A bucket with default retention requires a digest.
      ContentMD5: createHash('md5').update(body).digest('base64'),
    } satisfies RequestOf<'PutObject'>;
    // The lines never cross a client connection, so a policy that demands TLS does not refuse them.
    const origin = { secure: true, logSource: source.name };
    await putObject({
      operation: 'PutObject',
      context: { requestId, accountId: source.account, origin },
      parameters,
      body: bodyOf(body),
      signal: new AbortController().signal,
    });
  };
}

export function logKeyOf({ source, logging, createdMs, unique }: Omit<LogBatch, 'body'>): string {
  const { TargetPrefix: prefix, TargetObjectKeyFormat: format } = logging;
  const [day = '', time = ''] = new Date(createdMs).toISOString().slice(0, 19).split('T');
  const file = `${day}-${time.replaceAll(':', '-')}-${unique}`;
  if (format?.PartitionedPrefix === undefined) return prefix + file;
  return `${prefix}${source.account}/${source.region}/${source.name}/${day.replaceAll('-', '/')}/${file}`;
}
