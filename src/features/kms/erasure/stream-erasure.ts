// Truncates the metadata stream behind deleted KMS keys, and searches the files of this node's NATS server
// for them.
//
// Any node may truncate, and several at once do no harm. metadata/space/key-erasure.ts explains the padding.

import { join } from 'node:path';
import { BackupDirectory } from '../../../objects/recovery/backup-directory.ts';
import type { DeletedKeys } from '../../../metadata/space/key-erasure.ts';
import { systemFiles } from '../../../base/platform/files.ts';
import { DAY_MS, type Clock } from '../../../base/platform/clock.ts';
import type { FileErasureParts, Remainder } from './file-erasure.ts';
import { filesBelow, KeySearch } from './key-search.ts';

/** Events and replication follow the stream too. They get this long to read what precedes the padding. */
const FOLLOWER_GRACE_MS = 4_000;
/**
 * While the files hold a key, the stream is padded again, after pauses that double. A server that was down
 * during the padding receives only its end, so its last block still holds the old records.
 */
const PAD_AGAIN_MS = 15_000;
const PAD_AGAIN_MS_MAX = DAY_MS;

export interface StreamErasureParts extends FileErasureParts {
  /** True for a single storage node that makes metadata backups. */
  readonly needsBackup: () => boolean;
  readonly clock: Clock;
}

export class StreamErasure {
  readonly #parts: StreamErasureParts;
  readonly #search: KeySearch;
  /** Padding that the stream has not been truncated behind yet. */
  #padding: { readonly revision: number; readonly sinceMs: number } | undefined;
  /** When to pad again, while the files hold a key that has left the stream. */
  #again: { readonly atMs: number; readonly pauseMs: number } | undefined;

  constructor(parts: StreamErasureParts) {
    this.#parts = parts;
    this.#search = new KeySearch('subjects', parts.signal);
  }

  async erase(deleted: DeletedKeys): Promise<readonly Remainder[]> {
    const { steps, clock } = this.#parts;
    const isOverdue = this.#again !== undefined && clock.monotonicMs() >= this.#again.atMs;
    if (isOverdue || (await steps.isInStream(deleted.revision))) {
      const obstacle = await this.#truncate(deleted.revision);
      if (obstacle !== undefined) return [{ text: `The metadata stream is not truncated yet: ${obstacle}.` }];
    }
    this.#padding = undefined;
    const ids = await this.#idsInFiles(deleted);
    if (ids.size === 0) {
      this.#again = undefined;
      return [];
    }
    if (isOverdue || this.#again === undefined) {
      const pauseMs = Math.min(PAD_AGAIN_MS_MAX, 2 * (this.#again?.pauseMs ?? PAD_AGAIN_MS / 2));
      this.#again = { atMs: clock.monotonicMs() + pauseMs, pauseMs };
    }
    return [{ text: 'The NATS server has not yet removed the files with old records.', ids }];
  }

  /** Returns what the truncation waits for; undefined once it is done. */
  async #truncate(revision: number): Promise<string | undefined> {
    const { steps, clock, signal } = this.#parts;
    if (this.#padding === undefined || this.#padding.revision < revision)
      this.#padding = { revision: await steps.padStream(signal), sinceMs: clock.monotonicMs() };
    if (clock.monotonicMs() - this.#padding.sinceMs < FOLLOWER_GRACE_MS) return 'it has just been prepared';
    if (!(await this.#areLiveKeysSafe()))
      return 'it waits for a metadata backup with all live keys (predastore tasks start backups)';
    return steps.truncateThrough(this.#padding.revision, this.#padding.sinceMs, signal);
  }

  /** On a single node, truncation would otherwise leave a new key in one file only. */
  async #areLiveKeysSafe(): Promise<boolean> {
    const { steps, directories, needsBackup } = this.#parts;
    if (!needsBackup()) return true;
    const [newest] = await new BackupDirectory(directories.metadataCopies, systemFiles).copies();
    return steps
      .keys()
      .every(({ record, revision }) => record.state === 'deleted' || revision <= (newest?.applied ?? 0));
  }

  /** Searches the message blocks of all streams and Raft logs. Other files of the server hold no payloads. */
  async #idsInFiles(deleted: DeletedKeys): Promise<ReadonlySet<string>> {
    const files = await filesBelow(join(this.#parts.directories.natsStore, 'jetstream'));
    const blocks = files.filter((path) => /\.blk(?:\.tmp)?$/.test(path));
    const found = await this.#search.search(blocks, deleted);
    return new Set([...found.values()].flatMap((ids) => [...ids]));
  }
}
