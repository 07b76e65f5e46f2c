// Implements `s3d --viperblock`: gives Spinifex's volume bucket the fast-read options that suit Viperblock.
//
// Only chunks get them. Viperblock overwrites the configuration, the live checkpoint and the snapshot marker
// of a volume, and each overwrite of a write-once key would wait for the other nodes.
//
// Invariant: a setting that the bucket already has is never changed.

import type { FastReads } from '../../contracts/bucket-settings.ts';
import { FAST_READ_LIMITS } from '../../contracts/fast-read-limits.ts';
import { messageOf } from '../../base/core/errors.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { changeBucket, withSetting } from '../../s3/service/bucket-settings.ts';
import type { FastReadsParts } from './fast-reads-admin.ts';

const BUCKET = 'predastore';
const CHUNK_KEYS = '*/chunks/chunk.*.bin';
const PRESET: FastReads = {
  rules: [{ keys: CHUNK_KEYS, writeOnce: true, fullCopy: true }],
  leaseMs: FAST_READ_LIMITS.leaseMsDefault,
};
const COMMAND = `predastore bucket fast-reads BUCKET --write-once '${CHUNK_KEYS}' --full-copy '${CHUNK_KEYS}'`;
const RETRY_MIN_MS = 500;
const RETRY_MAX_MS = 30_000;

/** Retries until the bucket has a setting or `signal` fires. Each new obstacle is logged once. */
export async function applyViperblockPreset(
  parts: FastReadsParts,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  let logged: string | undefined;
  for (let waitMs = RETRY_MIN_MS; !signal.aborted; waitMs = Math.min(RETRY_MAX_MS, 2 * waitMs)) {
    const reason = await tryToApply(parts).catch(messageOf);
    if (reason === undefined) return;
    if (reason !== logged)
      parts.logger.warn('--viperblock has no effect yet; the node keeps trying', { reason });
    logged = reason;
    await clock.sleep(waitMs, signal);
  }
}

/** Returns the reason to try again, or undefined. */
async function tryToApply(parts: FastReadsParts): Promise<string | undefined> {
  const { buckets, logger } = parts;
  const bucket = await buckets.head(BUCKET);
  if (bucket === undefined)
    return `There is no bucket ${BUCKET}. If the volumes are in another bucket, run: ${COMMAND}`;
  const stored = bucket.settings?.fastReads;
  if (stored !== undefined) {
    reportStored(parts, stored);
    return undefined;
  }
  const outcome = await changeBucket(parts, bucket, (current) =>
    current.settings?.fastReads === undefined ? withSetting(current, 'fastReads', PRESET) : undefined,
  );
  // Another node or an operator stored a setting first, which the next attempt reports.
  if (outcome === 'refused') return tryToApply(parts);
  logger.info('--viperblock turned on write-once reads and full copies', {
    bucket: BUCKET,
    keys: CHUNK_KEYS,
  });
  return undefined;
}

function reportStored({ logger }: FastReadsParts, { rules }: FastReads): void {
  const ofChunks = rules.filter(({ keys }) => keys === CHUNK_KEYS);
  if (ofChunks.some(({ writeOnce }) => writeOnce) && ofChunks.some(({ fullCopy }) => fullCopy)) {
    logger.info('--viperblock found its options already set', { bucket: BUCKET, keys: CHUNK_KEYS });
    return;
  }
  logger.warn('--viperblock keeps the different fast-read options that an operator has set', {
    bucket: BUCKET,
    rules: JSON.stringify(rules),
    remedy: `To replace them, run: ${COMMAND.replace('NAME', BUCKET)}`,
  });
}
