// Decides whether a read starts again after it could not open the shards of an object.
//
// Invariants:
//   1. A read starts again if the object was replaced, up to READ_TRIES_MAX attempts.
//   2. Before a user's read fails for too few shards, it waits once for new probes of the object's nodes.
//      Background work does not, because its wait would delay the objects that can be read now.

import { errorCodeOf, errorOf, UnreadableError } from '../../base/core/errors.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { Versioned } from '../../metadata/records/commits.ts';
import type { ShardClient } from '../../storage/shards/shard-client.ts';

const READ_TRIES_MAX = 8;

export class ReadAttempts {
  readonly #shards: ShardClient;
  #mayRecheck: boolean;
  #goneCount = 0;
  #goneRevision = 0;

  constructor(shards: ShardClient, { isBackground = false } = {}) {
    this.#shards = shards;
    this.#mayRecheck = !isBackground;
  }

  /** Called when opening the shards has thrown. Resolves if another attempt is due, and else rethrows. */
  async afterFailure(error: unknown, record: ObjectRecord): Promise<void> {
    const isUnreachable =
      errorCodeOf(error) === 'shards-unavailable' && errorCodeOf(errorOf(error).cause) === 'peer-unreachable';
    if (!isUnreachable || !this.#mayRecheck) throw error;
    await this.#recheck(record);
  }

  /** Called when shards were absent. Resolves if another attempt is due. An error names `what`. */
  async afterGone({ record, revision }: Versioned<ObjectRecord>, what: string): Promise<void> {
    const isUnchanged = revision === this.#goneRevision;
    this.#goneRevision = revision;
    this.#goneCount += 1;
    if ((isUnchanged && !this.#mayRecheck) || this.#goneCount === READ_TRIES_MAX)
      throw new UnreadableError('unavailable', `the shards of ${what} cannot be found`);
    // The object was not replaced, so a shard is lost. Nodes that were down may have enough others.
    if (isUnchanged) await this.#recheck(record);
  }

  #recheck({ blobs }: ObjectRecord): Promise<void> {
    this.#mayRecheck = false;
    return this.#shards.recheck([...new Set(blobs.flatMap(({ nodes }) => nodes))]);
  }
}
