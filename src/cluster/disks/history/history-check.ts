// Decides whether a disk may hold data of a history that the metadata does not know.
//
// A disk passes if the metadata is proven to include the position in its description. A disk that is ahead in
// the same stream is held. Any other disk is held if it has a shard that no record names, or a mirror with
// changes that the metadata lacks.

import { errorCodeOf, messageOf } from '../../../base/core/errors.ts';
import { writeTimeMs } from '../../../base/core/ids.ts';
import type { ShardKey } from '../../../base/core/shard-key.ts';
import type { MetadataPlane } from '../../../metadata/metadata-store.ts';
import { nextTurn, type Clock } from '../../../base/platform/clock.ts';
import type { Disk } from '../../../storage/disks/disk.ts';
import type { DiskCipher } from '../../../storage/disks/disk-cipher.ts';
import { summarizeMirror } from '../mirror/restore-mirror.ts';
import { readDescription, type DiskDescription } from './disk-description.ts';
import type { NotedPositions } from './noted-positions.ts';

/** Processing a page takes one or two milliseconds. */
const PAGE_KEYS = 100;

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
  const isNoted = lineage === 'unproven' && parts.positions.covers(disk.entry.store ?? '', description);
  // A disk that was held has also taken shards under the metadata that held it.
  if (held === undefined && (lineage === 'included' || isNoted)) return undefined;
  const origin =
    stream === parts.metadata.blobs.stream
      ? 'it may have been used with another state of the metadata'
      : `it was used with another metadata stream (${stream}, up to change ${position})`;
  return ifUnknownData(disk, parts, origin);
}

async function ifUnknownData(
  disk: Disk,
  parts: HistoryCheckParts,
  origin: string,
): Promise<string | undefined> {
  if (await hasUnknownShard(disk, parts)) return `${origin}, and has shards that no record names`;
  const problem = await mirrorProblem(disk, parts);
  return problem && `${origin}, and ${problem}`;
}

async function hasUnknownShard(disk: Disk, { metadata, clock, signal }: HistoryCheckParts): Promise<boolean> {
  // Later writes are those of this metadata, and may not have their record yet.
  const beforeMs = clock.nowMs();
  await metadata.blobs.catchUp();
  for (let after: ShardKey | undefined; ;) {
    signal.throwIfAborted();
    const from = after;
    const keys: readonly ShardKey[] = await disk.use((store) => store.keys(from, PAGE_KEYS));
    if (keys.length === 0) return false;
    if (
      keys.some(
        ({ writeId }) => writeTimeMs(writeId) < beforeMs && metadata.blobs.stateOf(writeId) === 'unknown',
      )
    )
      return true;
    after = keys.at(-1);
    await nextTurn();
  }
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
