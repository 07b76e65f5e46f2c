// Verifies the metadata mirror of a disk, and turns it back into a view. It never changes the disk.
//
// The result is an exact view of the stream that was mirrored, so a restore continues it like any other view
// (metadata/recovery/stream-succession.ts).

import { join } from 'node:path';
import { PredastoreError } from '../../../base/core/errors.ts';
import { removeView, type ViewDirectoryOptions } from '../../../metadata/view/view-directory.ts';
import type { TailMessage } from '../../../net/bus/jetstream/stream-session.ts';
import { View } from '../../../metadata/view/view.ts';
import { systemFiles, type Files, type OpenFile } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { DiskCipher } from '../../../storage/disks/disk-cipher.ts';
import { MIRROR_FILE, readFrames, type MirrorFrame, type MirrorHead } from './mirror-format.ts';

export interface MirrorSummary {
  readonly stream: string;
  /** The last change that the mirror includes. */
  readonly applied: number;
  /** When the stream stored that change. Absent if only the image has it. */
  readonly appliedMs?: number;
  /** When that change was written to it, in milliseconds since 1970. */
  readonly writtenMs: number;
  /** The length of an incomplete or damaged end. A power loss leaves at most one frame there. */
  readonly unreadBytes: number;
}

export interface MirrorRestore extends ViewDirectoryOptions {
  readonly diskPath: string;
  readonly clusterKey: Uint8Array;
}

/**
 * Reads the whole mirror; undefined if the disk has none. Throws `invalid-key-file` for a wrong key, and
 * `metadata-corrupt` if no view can be restored from it.
 */
export function inspectMirror(diskPath: string, clusterKey: Uint8Array): Promise<MirrorSummary | undefined> {
  return summarizeMirror(systemFiles, diskPath, new DiskCipher(clusterKey));
}

/** The same for a running node, which has the files of each disk and no longer the key. */
export async function summarizeMirror(
  files: Files,
  diskPath: string,
  cipher: DiskCipher,
): Promise<MirrorSummary | undefined> {
  return (await ifExists(scan({ files, path: join(diskPath, MIRROR_FILE), cipher })))?.summary;
}

/** Writes a closed and checked view into `directory`, which has none. A failure leaves none. */
export async function restoreMirror(plan: MirrorRestore): Promise<MirrorSummary> {
  const source = {
    files: systemFiles,
    path: join(plan.diskPath, MIRROR_FILE),
    cipher: new DiskCipher(plan.clusterKey),
  };
  const { head, summary } = await scan(source);
  const path = join(plan.directory, head.viewFile);
  await systemFiles.mkdir(plan.directory);
  const file = await systemFiles.open(path, 'create');
  try {
    await copyImage(source, file).finally(() => file.close());
    const applied = await applyChanges(source, head, plan);
    await systemFiles.syncDirectory(plan.directory);
    return { ...summary, applied };
  } catch (error) {
    await removeView(path);
    throw error;
  }
}

interface Source {
  readonly files: Files;
  readonly path: string;
  readonly cipher: DiskCipher;
}

/** Returns the length of the file. */
async function forEachFrame(
  { files, path, cipher }: Source,
  visit: (frame: MirrorFrame) => Promise<void> | undefined,
): Promise<number> {
  const file = await files.open(path, 'read');
  try {
    for await (const frame of readFrames(file, path, cipher)) await visit(frame);
    return await file.sizeBytes();
  } finally {
    await file.close();
  }
}

async function scan(source: Source): Promise<{ head: MirrorHead; summary: MirrorSummary }> {
  const seen: { head?: MirrorHead; last?: TailMessage | undefined } = {};
  const totals = { imageBytes: 0, applied: 0, writtenMs: 0, endsAt: 0 };
  const bytes = await forEachFrame(source, (frame) => {
    totals.endsAt = frame.endsAt;
    if (frame.kind === 'head') seen.head = frame.head;
    else if (frame.kind === 'image') totals.imageBytes += frame.bytes.length;
    else [totals.applied, totals.writtenMs] = [frame.batch.applied, frame.writtenMs];
    if (frame.kind === 'changes') seen.last = frame.batch.messages.at(-1) ?? seen.last;
    return undefined;
  });
  const { head, last } = seen;
  if (head?.bytes !== totals.imageBytes) throw unusable(source, `it is damaged at byte ${totals.endsAt}`);
  const summary = {
    stream: head.stream,
    applied: Math.max(head.applied, totals.applied),
    writtenMs: Math.max(head.writtenMs, totals.writtenMs),
    unreadBytes: bytes - totals.endsAt,
  };
  const appliedMs = last?.sequence === summary.applied ? last.storedMs : undefined;
  return { head, summary: appliedMs === undefined ? summary : { ...summary, appliedMs } };
}

async function copyImage(source: Source, target: OpenFile): Promise<void> {
  let offset = 0;
  await forEachFrame(source, async (frame) => {
    if (frame.kind !== 'image') return;
    await target.pwrite(frame.bytes, offset);
    offset += frame.bytes.length;
  });
  await target.datasync();
}

/** Returns the position that the view has reached. */
async function applyChanges(source: Source, head: MirrorHead, place: ViewDirectoryOptions): Promise<number> {
  const view = await View.open(place);
  try {
    if (view.stream !== head.stream) throw unusable(source, 'its image of the view cannot be opened');
    await forEachFrame(source, async (frame) => {
      // The image already includes the first changes.
      if (frame.kind === 'changes' && frame.batch.applied >= view.position.applied)
        await view.apply(frame.batch);
    });
    await view.check(new AbortController().signal);
    if (view.damage !== undefined) throw unusable(source, view.damage);
    return view.position.applied;
  } finally {
    await view.close();
  }
}

function unusable({ path }: Source, reason: string): PredastoreError {
  const remedy = 'Use the mirror of another disk, or a metadata backup';
  return new PredastoreError('metadata-corrupt', `${path} cannot be used: ${reason}. ${remedy}.`);
}
