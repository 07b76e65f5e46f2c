// Decides whether a disk may hold data of a history that the metadata does not know.
//
// A disk passes if the metadata is proven to include the position in its description. A disk that is ahead in
// the same stream is held. Any other disk is held if it has a shard that no record names, or a mirror with
// changes that the metadata lacks.

import { errorCodeOf, messageOf, type ErrorCode } from '../../../base/core/errors.ts';
import { composeWriteId, nodeId, writeTimeMs, type WriteId } from '../../../base/core/ids.ts';
import { isFutureStamp } from '../../../base/core/time-stamps.ts';
import { decodeEmbeddedRecord, type EmbeddedRecord } from '../../../objects/write/embedded-record.ts';
import type { ShardKey } from '../../../base/core/shard-key.ts';
import { isoTimeMs } from '../../../base/core/time-text.ts';
import type { MetadataPlane } from '../../../metadata/metadata-store.ts';
import { nextTurn, type Clock } from '../../../base/platform/clock.ts';
import type { Disk } from '../../../storage/disks/disk.ts';
import type { DiskCipher } from '../../../storage/disks/disk-cipher.ts';
import { summarizeMirror } from '../mirror/restore-mirror.ts';
import { DESCRIPTION_DELAY_MS, readDescription, type DiskDescription } from './disk-description.ts';
import type { NotedPositions } from './noted-positions.ts';

/** Processing a page takes one or two milliseconds. */
const PAGE_KEYS = 100;
const NAMED_WRITES = 5;
const NAME_LENGTH_MAX = 60;

export interface HistoryCheckParts {
  readonly metadata: Pick<MetadataPlane, 'lineage' | 'blobs'>;
  readonly positions: Pick<NotedPositions, 'covers'>;
  readonly cipher: DiskCipher;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export interface HistoryFinding {
  /** Undefined if the disk has none, or a damaged one. */
  readonly description: DiskDescription | undefined;
  /** Why the disk is held, as a clause; undefined if it is not. */
  readonly holdReason: string | undefined;
}

/** Rejects if the disk or the stream does not answer. */
export async function checkHistory(disk: Disk, parts: HistoryCheckParts): Promise<HistoryFinding> {
  let description: DiskDescription | undefined;
  try {
    description = await disk.guard(disk.files.run(disk.path, () => readDescription(disk.path)));
  } catch (error) {
    if (errorCodeOf(error) !== 'store-damaged') throw error;
    return { description, holdReason: await ifUnknownData(disk, parts, 'its description is damaged') };
  }
  // The orphan collector compares the age of shards with that of the stream for disks of earlier releases.
  return { description, holdReason: description && (await holdReasonOf(disk, description, parts)) };
}

async function holdReasonOf(
  disk: Disk,
  description: DiskDescription,
  parts: HistoryCheckParts,
): Promise<string | undefined> {
  const { stream, position, held } = description;
  const lineage = await parts.metadata.lineage.of(description);
  if (lineage === 'diverged')
    return `it has seen change ${position} of the metadata, which has since gone back to an earlier state`;
  if (lineage === 'unproven' && held !== undefined) return held;
  const isProven = lineage === 'unproven' && (await hasOtherProof(disk, description, parts));
  // A disk that was held has also taken shards under the metadata that held it.
  if (held === undefined && (lineage === 'included' || isProven)) return undefined;
  const origin =
    stream === parts.metadata.blobs.stream
      ? 'it may have been used with another state of the metadata'
      : `it was used with another metadata stream (${stream}, up to change ${position})`;
  return ifUnknownData(disk, parts, origin);
}

/** The noted positions are lost with the data directory, but the other nodes may have served throughout. */
async function hasOtherProof(
  disk: Disk,
  description: DiskDescription,
  { positions, metadata }: HistoryCheckParts,
): Promise<boolean> {
  return positions.covers(disk.entry.store ?? '', description) || metadata.lineage.isServedSince(description);
}

async function ifUnknownData(
  disk: Disk,
  parts: HistoryCheckParts,
  origin: string,
): Promise<string | undefined> {
  if ((await unknownShards(disk, parts, 1)).length > 0)
    return `${origin}, and has shards that no record names`;
  const problem = await mirrorProblem(disk, parts);
  return problem && `${origin}, and ${problem}`;
}

/** Names the keys of the first shards that no record names, in parentheses. Empty if there are none. */
export async function unknownKeysText(disk: Disk, parts: HistoryCheckParts): Promise<string> {
  const shards = await unknownShards(disk, parts, NAMED_WRITES + 1);
  const names = new Set<string>();
  for (const shard of shards.slice(0, NAMED_WRITES)) names.add(await nameOf(disk, shard));
  if (shards.length > NAMED_WRITES) names.add('and more');
  return names.size === 0 ? '' : ` (unknown writes: ${[...names].join(', ')})`;
}

/**
 * The time before which the writes of the other history began, for a disk that is being held. An idle node
 * writes no descriptions, so the writes just before a crash can be later than the last one by any time.
 */
export async function historyEndMs(
  disk: Disk,
  description: DiskDescription,
  parts: HistoryCheckParts,
): Promise<number> {
  const { writtenMs } = description;
  const nowMs = parts.clock.nowMs();
  const hasGoneBack = nowMs < writtenMs;
  const writeId = composeWriteId(writtenMs, nodeId(1), new Uint8Array());
  const shards = await unknownShards(disk, parts, Infinity, {
    start: { writeId, index: 0 },
    includesNew: true,
  });
  // Writes from now on are of this metadata, but their dates show that only if the clock has not gone back.
  const earliestMs = Math.min(writtenMs + DESCRIPTION_DELAY_MS, hasGoneBack ? Infinity : nowMs);
  for (const shard of shards.toReversed()) {
    const beganMs = writeTimeMs(shard.writeId);
    // A later date may also be that of a write in progress, or of an old one whose clock was ahead.
    if (beganMs < nowMs || hasGoneBack || (await followsDescription(disk, shard, description)))
      return Math.max(earliestMs, beganMs + 1);
  }
  return earliestMs;
}

/** Whether the writer had seen the position of the description. An unreadable record proves nothing. */
async function followsDescription(
  disk: Disk,
  shard: ShardKey,
  { stream, position }: DiskDescription,
): Promise<boolean> {
  const record = await recordOf(disk, shard);
  const at = typeof record === 'string' ? undefined : record.at;
  return at?.[0] === isoTimeMs(stream) && at[1] >= position;
}

/** A client chose the key, so it is encoded as in a URL and cannot pass for a part of the message. */
async function nameOf(disk: Disk, shard: ShardKey): Promise<string> {
  const record = await recordOf(disk, shard);
  if (typeof record === 'string') return `one whose key cannot be read [${record}]`;
  // The buffer replaces lone surrogates, which `encodeURI` rejects.
  const name = encodeURI(Buffer.from(`${record.in?.name ?? record.bucket}/${record.key}`).toString());
  return name.length > NAME_LENGTH_MAX ? `${name.slice(0, NAME_LENGTH_MAX)}…` : name;
}

/** The embedded record of a shard, or why it cannot be read. */
async function recordOf(disk: Disk, shard: ShardKey): Promise<EmbeddedRecord | ErrorCode> {
  try {
    return decodeEmbeddedRecord((await disk.use((store) => store.record(shard))) ?? Buffer.alloc(0));
  } catch (error) {
    return errorCodeOf(error);
  }
}

/** One shard of each unknown write. The search ends with the page that reaches `wanted` writes. */
async function unknownShards(
  disk: Disk,
  { metadata, clock, signal }: HistoryCheckParts,
  wanted: number,
  { start, includesNew = false }: { readonly start?: ShardKey; readonly includesNew?: boolean } = {},
): Promise<readonly ShardKey[]> {
  const startedMs = clock.nowMs();
  // Writes that begin during the check are those of this metadata, and may not have their record yet.
  const isNew = (beganMs: number): boolean =>
    !includesNew && beganMs >= startedMs && !isFutureStamp(beganMs, clock.nowMs());
  const unknown = new Map<WriteId, ShardKey>();
  await metadata.blobs.catchUp();
  for (let after = start; unknown.size < wanted;) {
    signal.throwIfAborted();
    const from = after;
    const keys: readonly ShardKey[] = await disk.use((store) => store.keys(from, PAGE_KEYS));
    if (keys.length === 0) break;
    for (const key of keys)
      if (!isNew(writeTimeMs(key.writeId)) && metadata.blobs.stateOf(key.writeId) === 'unknown')
        unknown.set(key.writeId, key);
    after = keys.at(-1);
    await nextTurn();
  }
  return [...unknown.values()];
}

async function mirrorProblem(
  disk: Disk,
  { metadata, cipher }: HistoryCheckParts,
): Promise<string | undefined> {
  try {
    const mirror = await disk.guard(summarizeMirror(disk.files, disk.path, cipher));
    const lineage =
      mirror && (await metadata.lineage.of({ stream: mirror.stream, position: mirror.applied }));
    const isAhead = lineage === 'diverged' || lineage === 'foreign';
    return isAhead ? 'has a metadata mirror with changes that the metadata lacks' : undefined;
  } catch (error) {
    if (!['invalid-key-file', 'metadata-corrupt'].includes(errorCodeOf(error))) throw error;
    return `has a metadata mirror that cannot be read (${messageOf(error)})`;
  }
}
