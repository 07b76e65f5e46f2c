// The steps that remove the secrets of deleted KMS keys from the stream and from views. kms/erasure/ decides
// when.
//
// JetStream keeps removed messages in its block files, and can erase only those that the stream still has. So
// the stream is padded until a new block begins, and then truncated behind the padding, which deletes the
// older blocks. The padding also makes the servers compact their Raft logs. Nodes that lag are handled as in
// every truncation.

import type { StreamAdmin } from '../../net/bus/jetstream/stream-admin.ts';
import type { KmsKeyRecord } from '../../contracts/records.ts';
import { assert } from '../../base/core/assert.ts';
import { errorCodeOf, PredastoreError } from '../../base/core/errors.ts';
import type { Random } from '../../base/platform/random.ts';
import type { Versioned } from '../records/commits.ts';
import type { MetadataLog } from '../log/metadata-log.ts';
import type { ViewFeed } from '../log/view-feed.ts';
import { decodeKmsKey, encodeRecord } from '../records/record-codec.ts';
import { kmsKeyRow, METADATA_STREAM, PADDING_SUBJECT } from '../subjects.ts';
import { compactKeptView } from '../view/view-compaction.ts';
import type { View } from '../view/view.ts';
import type { MetadataCapacity } from '../log/metadata-capacity.ts';
import type { StreamTruncation } from './stream-truncation.ts';

/** Together 9 MiB: a block has 8 MiB at most, and a server compacts its Raft log after as many. */
const PADDING_MESSAGES = 36;
const PADDING_MESSAGE_BYTES = 256 * 1024;

export interface DeletedKeys {
  readonly records: readonly KmsKeyRecord[];
  /** Identifies this set of keys. */
  readonly fingerprint: string;
  /** No record of these keys has a higher revision. */
  readonly revision: number;
}

interface KeyErasureParts {
  readonly view: View;
  readonly feed: Pick<ViewFeed, 'reachWritten'>;
  readonly log: Pick<MetadataLog, 'commit'>;
  readonly admin: Pick<StreamAdmin, 'state'>;
  readonly room: Pick<MetadataCapacity, 'require'>;
  readonly truncation: Pick<StreamTruncation, 'truncateThrough'>;
  readonly random: Random;
}

export class KeyErasureSteps {
  readonly #parts: KeyErasureParts;

  constructor(parts: KeyErasureParts) {
    this.#parts = parts;
  }

  /** All KMS keys of the view, with their revisions. */
  keys(): readonly Versioned<KmsKeyRecord>[] {
    this.#parts.view.throwIfUnusable();
    return this.#parts.view.decoded.kmsKeys.list();
  }

  /** The file of the running view. */
  get viewPath(): string {
    return this.#parts.view.path;
  }

  /** Changes whenever that file is replaced. */
  get viewGeneration(): number {
    return this.#parts.view.generation;
  }

  async isInStream(revision: number): Promise<boolean> {
    const state = await this.#parts.admin.state(METADATA_STREAM);
    if (state === undefined) throw new PredastoreError('metadata-unavailable', 'the stream does not answer');
    return state.firstSequence <= revision;
  }

  /**
   * Returns the revision at which the padding ends. It is random, so that the Raft log cannot compress it.
   */
  async padStream(signal: AbortSignal): Promise<number> {
    const { log, room, random } = this.#parts;
    let revision = 0;
    for (let count = 0; count < PADDING_MESSAGES; count += 1) {
      signal.throwIfAborted();
      room.require('change');
      const record = random.bytes(PADDING_MESSAGE_BYTES);
      const outcome = await log.commit({ subject: PADDING_SUBJECT, record, expected: 'any' });
      assert(outcome.kind === 'committed', 'a commit that expects nothing has no conflict');
      revision = outcome.revision;
    }
    return revision;
  }

  /** See `StreamTruncation.truncateThrough`. */
  truncateThrough(revision: number, sinceMs: number, signal: AbortSignal): Promise<string | undefined> {
    return this.#parts.truncation.truncateThrough(revision, sinceMs, signal);
  }

  /** Does nothing if the file of the view was written after these keys were deleted. */
  async compactView({ fingerprint, revision }: DeletedKeys, signal: AbortSignal): Promise<void> {
    const { view, feed } = this.#parts;
    if (view.erasedKeys === fingerprint) return view.syncCompaction();
    await feed.reachWritten(revision);
    if (view.damage !== undefined) throw new PredastoreError('metadata-corrupt', view.damage);
    try {
      await view.compact(fingerprint, signal);
    } catch (error) {
      // The corruption was found in the copy. The healer acts only on what a check of the view itself
      // reports.
      if (errorCodeOf(error) === 'metadata-corrupt') await view.check(signal);
      throw error;
    }
  }

  /** Rewrites a view that was set aside, with these keys deleted and all other records unchanged. */
  async compactKeptView(
    path: string,
    { records, fingerprint }: DeletedKeys,
    signal: AbortSignal,
  ): Promise<void> {
    const replacements = new Map(
      records.map((key) => [kmsKeyRow(key.id), (record: Buffer) => withoutSecrets(record, key)]),
    );
    const temporaryPath = this.#parts.view.fetchedPath;
    const space = await this.#parts.view.space();
    return compactKeptView(path, { space, temporaryPath, erasedKeys: fingerprint, replacements, signal });
  }
}

/**
 * Returns the deleted record if `record` is an earlier one of the same key, and otherwise `record` itself.
 * The id alone does not tell: after a restore, the default key of an account can be another key with the same
 * id. Throws if the deletion was cancelled in the history of `record`: its file may hold the last copy of a
 * key in use.
 */
export function withoutSecrets(record: Buffer, deleted: KmsKeyRecord): Buffer {
  const { created, secrets, cancellations = 0 } = decodeKmsKey(record);
  if (created !== deleted.created || secrets.length === 0) return record;
  if (cancellations > (deleted.cancellations ?? 0))
    throw new PredastoreError(
      'metadata-corrupt',
      `it has a later state of key ${deleted.id}, in which the deletion was cancelled`,
    );
  return encodeRecord(deleted);
}
