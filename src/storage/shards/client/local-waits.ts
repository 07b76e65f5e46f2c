// Bounds the waits for this node's own disks, as remote-operation.ts does for another node.

import { isForHardDisks, type DiskChoice } from '../../../base/core/disk-kind.ts';
import { errorOf } from '../../../base/core/errors.ts';
import { settled } from '../../../base/platform/task.ts';
import { writeQueueOf } from '../disk-progress.ts';
import { pulledBytes } from '../pulled-bytes.ts';
import type { ShardGetOutcome, ShardUpload } from '../shard-client.ts';
import type { PeerJudge } from './peer-judge.ts';
import type { PeerWork } from './peer-wait.ts';

export const LOCAL_READ: PeerWork = { queue: 'read', lengthBytes: 0, isForHardDisks: false };

/** Bounds only the opening. A write leaves out an open upload through `ShardClient.isLeftOut`. */
export async function judgedUpload(
  judge: PeerJudge,
  disks: DiskChoice,
  opening: Promise<ShardUpload>,
): Promise<ShardUpload> {
  const work = { queue: writeQueueOf(disks), lengthBytes: 0, isForHardDisks: isForHardDisks(disks) };
  try {
    return await judge.guard(work, opening);
  } catch (error) {
    const aborted = opening.then((late) => late.abort(errorOf(error)));
    settled(aborted, 'the caller gets the error');
    throw error;
  }
}

export async function judgedDownload(
  judge: PeerJudge,
  opening: Promise<ShardGetOutcome>,
): Promise<ShardGetOutcome> {
  try {
    const outcome = await judge.guard(LOCAL_READ, opening);
    if (outcome.kind === 'absent') return outcome;
    const { download } = outcome;
    const chunks = download.bytes[Symbol.asyncIterator]();
    const cancel = (): void => download.cancel();
    const bytes = pulledBytes({ next: () => judge.guard(LOCAL_READ, chunks.next(), cancel), cancel });
    return { kind: 'found', download: { lengthBytes: download.lengthBytes, bytes, cancel } };
  } catch (error) {
    const cancelled = opening.then((late) => (late.kind === 'found' ? late.download.cancel() : undefined));
    settled(cancelled, 'the caller gets the error');
    throw error;
  }
}
