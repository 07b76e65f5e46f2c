// Creates the buckets that a container names, such as in PREDASTORE_BUCKETS, before a node serves HTTP.
// Unlike `[[bucket]]` entries they are ordinary buckets, which their owner can list and delete.
//
// Invariant: an existing bucket is never changed.

import type { Runtime } from '../../../base/platform/runtime.ts';
import { withStartupRetry } from '../../../base/platform/startup-retry.ts';
import type { NodeSettings } from '../../../contracts/config/node-settings.ts';
import type { ServiceParts } from '../handler.ts';
import { initialSettings } from './operations.ts';

export async function createInitialBuckets(
  parts: ServiceParts,
  { initialBuckets }: Pick<NodeSettings, 'initialBuckets'>,
  runtime: Runtime,
): Promise<void> {
  if (initialBuckets === undefined) return;
  const { names, account } = initialBuckets;
  const { logger } = runtime;
  for (const name of names) {
    const settings = initialSettings(parts, account, { Bucket: name });
    const outcome = await withStartupRetry(runtime, 'creating buckets', () =>
      parts.buckets.create({ name, account, region: parts.region, settings }),
    );
    if (outcome.kind === 'created') logger.info('created an initial bucket', { bucket: name });
    else if (outcome.kind === 'too-many' || outcome.record.account !== account) {
      const reason =
        outcome.kind === 'too-many' ? 'the account has too many' : 'another account has that name';
      logger.warn('an initial bucket was not created', { bucket: name, reason });
    }
  }
}
