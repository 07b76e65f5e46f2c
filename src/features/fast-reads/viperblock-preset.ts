// Gives Spinifex's volume bucket the fast-read options that suit Viperblock: read leases under Spinifex's
// file, and also full copies with `s3d --viperblock`.
//
// Only chunks get them. Viperblock overwrites the configuration, the live checkpoint and the snapshot marker
// of a volume, and each overwrite of a write-once key would wait for the other nodes.
//
// Invariant: rules that an operator has chosen are never changed.

import { isDeepStrictEqual } from 'node:util';
import type { FastReads } from '../../contracts/bucket-settings.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import { FAST_READ_LIMITS } from '../../contracts/fast-read-limits.ts';
import { messageOf } from '../../base/core/errors.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { changeBucket, withSetting } from '../../s3/service/bucket-settings.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import type { Logger } from '../../base/platform/log.ts';

const BUCKET = 'predastore';
const CHUNK_KEYS = '*/chunks/chunk.*.bin';
const COMMAND = `predastore bucket fast-reads BUCKET --write-once '${CHUNK_KEYS}' --full-copy '${CHUNK_KEYS}'`;
const RETRY_MIN_MS = 500;
const RETRY_MAX_MS = 30_000;

const { leaseMsDefault: leaseMs } = FAST_READ_LIMITS;
const LEASES: FastReads = { rules: [{ keys: CHUNK_KEYS, writeOnce: true }], leaseMs };
const FULL_COPIES: FastReads = { rules: [{ keys: CHUNK_KEYS, writeOnce: true, fullCopy: true }], leaseMs };

export type Preset = 'leases' | 'full-copies';

interface PresetParts extends Pick<ServiceParts, 'buckets'> {
  readonly logger: Logger;
}

export function presetOf({
  config,
  viperblock,
}: Pick<NodeSettings, 'config' | 'viperblock'>): Preset | undefined {
  if (viperblock === true) return 'full-copies';
  const hasVolumes = config.hostEntries && config.buckets.some(({ name }) => name === BUCKET);
  return hasVolumes ? 'leases' : undefined;
}

/** What a bucket stores when an operator clears its options. Without a setting, the leases would return. */
export function clearedSettingOf(bucket: string): FastReads | undefined {
  return bucket === BUCKET ? { rules: [], leaseMs: 0 } : undefined;
}

/** Retries until the bucket has a setting or `signal` fires. Each new obstacle is logged once. */
export async function applyViperblockPreset(
  parts: PresetParts,
  preset: Preset,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  let logged: string | undefined;
  for (let waitMs = RETRY_MIN_MS; !signal.aborted; waitMs = Math.min(RETRY_MAX_MS, 2 * waitMs)) {
    const reason = await tryToApply(parts, preset).catch(messageOf);
    if (reason === undefined) return;
    // The default waits for the bucket of the file, which a new cluster creates at the same time.
    const level = preset === 'leases' ? 'debug' : 'warn';
    if (reason !== logged)
      parts.logger[level]('the options for Viperblock have no effect yet; the node keeps trying', { reason });
    logged = reason;
    await clock.sleep(waitMs, signal);
  }
}

function replaces(preset: Preset, stored: FastReads | undefined): boolean {
  if (stored === undefined) return true;
  return preset === 'full-copies' && (stored.rules.length === 0 || isDeepStrictEqual(stored, LEASES));
}

/** Returns the reason to try again, or undefined. */
async function tryToApply(parts: PresetParts, preset: Preset): Promise<string | undefined> {
  const { buckets, logger } = parts;
  const bucket = await buckets.head(BUCKET);
  if (bucket === undefined)
    return `There is no bucket ${BUCKET}. If the volumes are in another bucket, run: ${COMMAND}`;
  const stored = bucket.settings?.fastReads;
  if (stored !== undefined && !replaces(preset, stored)) {
    if (preset === 'full-copies') reportStored(parts, stored);
    return undefined;
  }
  const setting = preset === 'leases' ? LEASES : FULL_COPIES;
  const outcome = await changeBucket(parts, bucket, (current) =>
    replaces(preset, current.settings?.fastReads) ? withSetting(current, 'fastReads', setting) : undefined,
  );
  // Another node or an operator stored a setting first, which the next attempt reports.
  if (outcome === 'refused') return tryToApply(parts, preset);
  const message =
    preset === 'leases'
      ? "turned on read leases for Viperblock's chunks"
      : '--viperblock turned on write-once reads and full copies';
  logger.info(message, { bucket: BUCKET, keys: CHUNK_KEYS });
  return undefined;
}

function reportStored({ logger }: PresetParts, { rules }: FastReads): void {
  const ofChunks = rules.filter(({ keys }) => keys === CHUNK_KEYS);
  if (ofChunks.some(({ writeOnce }) => writeOnce) && ofChunks.some(({ fullCopy }) => fullCopy)) {
    logger.info('--viperblock found its options already set', { bucket: BUCKET, keys: CHUNK_KEYS });
    return;
  }
  logger.warn('--viperblock keeps the different fast-read options that an operator has set', {
    bucket: BUCKET,
    rules: JSON.stringify(rules),
    remedy: `To replace them, run: ${COMMAND.replace('BUCKET', BUCKET)}`,
  });
}
