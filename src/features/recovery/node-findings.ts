// Collects what only this node knows of a recovery: the keys of its shards that no record names, and, if it
// restored the metadata, the losses and guesses in its report.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isPredastoreError } from '../../base/core/errors.ts';
import { writeTimeMs, type WriteId } from '../../base/core/ids.ts';
import type { ShardKey } from '../../base/core/shard-key.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { REPORT_FILE } from '../../cluster/node-recovery/recovery-request.ts';
import { count, fields, parsed } from '../../contracts/stored-fields.ts';
import { namedFields as named, type NamedKeys } from '../../objects/recovery/name-list.ts';
import { decodeEmbeddedRecord } from '../../objects/write/embedded-record.ts';
import type { FeatureContext } from '../feature.ts';
import { findingOf, NAMES_MAX, type Finding } from './finding.ts';

const PAGE_KEYS = 200;
/** Many writes may have one key, so the search for distinct names needs a limit of its own. */
const RECORD_READS_MAX = 1_000;

const reportFields = fields(
  {},
  {
    ...{ lost: named, incomplete: named, guessed: named, contested: named, reassembled: named },
    ...{ withoutSettings: named, idle: named },
    copied: fields({}, { takenMs: count, undecided: named, early: named, keptKeys: named, leftOut: named }),
    originals: fields({ snapshots: named, versions: named }, {}),
    later: fields({}, { overwritten: named, leftOut: named }),
  },
);

interface Parts extends Pick<
  FeatureContext,
  'self' | 'recovery' | 'metadata' | 'disks' | 'directory' | 'scheduler'
> {
  readonly clock: Clock;
  readonly startedMs: number;
  readonly stopping: AbortSignal;
}

export async function nodeFindings(parts: Parts): Promise<readonly Finding[]> {
  const recovery = await parts.recovery.read();
  const held = parts.disks.held.reason();
  if (recovery === undefined && held === '') return [];
  return [
    ...(recovery?.reportedBy === parts.self ? await reportedFindings(parts) : []),
    ...findingOf('held-disk', held === '' ? undefined : { count: 1, names: [held] }),
    ...findingOf('unreferenced', await unreferencedWrites(parts)),
  ];
}

export async function readReport({ directory }: Pick<Parts, 'directory'>) {
  return parsed(reportFields, await ifExists(readFile(join(directory.path, REPORT_FILE))));
}

async function reportedFindings(parts: Parts): Promise<readonly Finding[]> {
  const report = await readReport(parts);
  const { lost, incomplete, guessed, contested, reassembled, copied = {}, later = {} } = report ?? {};
  const backups = copied.takenMs === undefined ? [] : [new Date(copied.takenMs).toISOString()];
  return [
    ...findingOf('backup', { count: backups.length, names: backups }),
    ...findingOf('buckets', report?.withoutSettings),
    ...findingOf('originals', report?.originals?.snapshots),
    ...findingOf('original-versions', report?.originals?.versions),
    ...findingOf('unrestored', lost, incomplete),
    ...findingOf(
      'guessed',
      guessed,
      contested,
      reassembled,
      copied.undecided,
      copied.early,
      later.overwritten,
    ),
    ...findingOf('unreferenced', copied.leftOut, later.leftOut),
    // A rebuild by a release before 0.9.0 has disabled them itself.
    ...findingOf('disabled-keys', copied.keptKeys),
  ];
}

async function unreferencedWrites(parts: Parts): Promise<NamedKeys> {
  const { metadata, disks, scheduler, clock, startedMs, stopping } = parts;
  // A write that this process has received may not have its record yet.
  const isNew = (write: WriteId): boolean =>
    writeTimeMs(write) >= startedMs && writeTimeMs(write) <= clock.nowMs();
  const throttle = scheduler.beginFastScan(stopping);
  const names = new Set<string>();
  let writes = 0;
  let last: ShardKey | undefined;
  await metadata.blobs.catchUp();
  for (;;) {
    stopping.throwIfAborted();
    const keys = await disks.store.keys(last, PAGE_KEYS);
    if (keys.length === 0) return { count: writes, names: [...names] };
    for (const key of keys) {
      const isRepeated = key.writeId === last?.writeId;
      last = key;
      if (isRepeated || isNew(key.writeId) || !metadata.blobs.isUnreferenced(key.writeId)) continue;
      writes += 1;
      if (names.size < NAMES_MAX && writes <= RECORD_READS_MAX) names.add(await nameOf(parts, key));
    }
    await throttle.rest();
  }
}

async function nameOf({ disks }: Parts, shard: ShardKey): Promise<string> {
  try {
    const embedded = await disks.store.record(shard);
    if (embedded === undefined) return `write ${shard.writeId}`;
    const { in: home, bucket, key } = decodeEmbeddedRecord(embedded);
    return `${home?.name ?? bucket}/${key}`;
  } catch (error) {
    if (!isPredastoreError(error)) throw error;
    return `write ${shard.writeId}, whose key cannot be read`;
  }
}
