// Lets a NATS client cancel a PutObject whose node has gone silent, and learn whether it was stored. The
// client can then repeat the write without the risk that it is applied twice
// (docs/internals/decisions/0055-silent-nodes.md).
//
// A token is a random id and the stream position at which it was issued. Cancelling it puts an orphan mark on
// that id. The commit of the PutObject is conditional on the absence of that mark, as it is for its shards.
//
// Invariants:
//   1. When `cancel` resolves, the write is either in the stream or can never be committed, however long its
//      request or its node is delayed.
//   2. Only a caller that knows a token can cancel its write, and no caller can mark an id of its choice.

import { createHash } from 'node:crypto';
import { PredastoreError } from '../../../base/core/errors.ts';
import { parseWriteId, type WriteId } from '../../../base/core/ids.ts';
import type { Random } from '../../../base/platform/random.ts';
import type { ObjectRecord } from '../../../contracts/records.ts';
import { s3ErrorOf } from '../../../contracts/s3-error-of.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import type { MetadataPlane } from '../../../metadata/metadata-store.ts';
import type { WriteWatch } from '../../../metadata/records/commits.ts';
import type { ObjectAddress } from '../../../metadata/tables/object-table.ts';
import { NOT_STORED_HEADER } from '../../../net/bus/rpc/envelope.ts';
import type { PositionScope, PositionTokens } from '../../watch/position-tokens.ts';

const NONCE_BYTES = 16;

interface WriteTokenParts {
  readonly metadata: Pick<MetadataPlane, 'messages' | 'completeness' | 'objects' | 'blobs'>;
  readonly positions: PositionTokens;
  readonly random: Random;
}

export class WriteTokens {
  readonly #parts: WriteTokenParts;
  /** This node does not remember the orphan marks up to this sequence. */
  readonly #startedAt: number;

  constructor(parts: WriteTokenParts) {
    this.#parts = parts;
    this.#startedAt = parts.metadata.messages.end.sequence;
  }

  /** Undefined while the stream does not keep every record of a key, because `cancel` needs them. */
  issue(): string | undefined {
    const { metadata, positions, random } = this.#parts;
    if (metadata.completeness.problem() !== undefined) return undefined;
    const nonce = random.bytes(NONCE_BYTES).toString('hex');
    // A view that was just replaced may have missed any mark, so `run` would refuse the token.
    if (this.#mayBeCancelled(idOf(nonce), metadata.messages.end.sequence)) return undefined;
    return nonce + positions.encoder(this.#scopeOf(nonce))(metadata.messages.end);
  }

  /**
   * Runs a write whose commit is conditional on the watch. An error before the first try of that commit tells
   * the caller that it has nothing to cancel.
   */
  async run<T>(token: string, write: (cancellation: WriteWatch) => Promise<T>): Promise<T> {
    const { id, since } = this.#open(token);
    if (this.#mayBeCancelled(id, since)) throw new S3Error('WriteCancelled');
    const watch = this.#parts.metadata.objects.watchWrite(id);
    let checks = 0;
    const isMarkedOrphan = (): boolean => {
      checks += 1;
      return watch.isMarkedOrphan();
    };
    try {
      return await write({ isMarkedOrphan, end: () => watch.end() });
    } catch (error) {
      const { code, message, fields, headers } = s3ErrorOf(error);
      if (checks > 0 || code !== 'ServiceUnavailable') throw error;
      throw new S3Error(
        code,
        message,
        { fields, headers: { ...headers, [NOT_STORED_HEADER]: 'true' } },
        error,
      );
    } finally {
      watch.end();
    }
  }

  #mayBeCancelled(id: WriteId, since: number): boolean {
    return Math.max(this.#startedAt, this.#parts.metadata.messages.lastOrphanMark(id)) > since;
  }

  /** Resolves with the record if the write was committed before it could be cancelled. */
  async cancel(
    token: string,
    address: ObjectAddress,
    isOfWrite: (record: ObjectRecord) => boolean,
  ): Promise<ObjectRecord | undefined> {
    const { blobs, objects, completeness } = this.#parts.metadata;
    const { id, since } = this.#open(token);
    await blobs.markOrphans([id]);
    const record = await objects.findSince(address, since, isOfWrite);
    const problem = record === undefined ? completeness.problem() : undefined;
    if (problem !== undefined) throw new PredastoreError('metadata-unavailable', problem);
    return record;
  }

  #open(token: string): { readonly id: WriteId; readonly since: number } {
    const nonce = token.slice(0, 2 * NONCE_BYTES);
    const id = idOf(nonce);
    try {
      return {
        id,
        since: this.#parts.positions.decode(token.slice(nonce.length), this.#scopeOf(nonce)).sequence,
      };
    } catch (error) {
      const message =
        'The write token is not from this cluster, or is older than a restore. Probe for a new one.';
      throw new S3Error('InvalidRequest', message, {}, error);
    }
  }

  /** No bucket has such a name, so a token is no position of a listing. */
  #scopeOf(nonce: string): PositionScope {
    return { stream: this.#parts.metadata.messages.stream, bucket: { name: 'write token', id: nonce } };
  }
}

function idOf(nonce: string): WriteId {
  return parseWriteId(createHash('sha256').update(nonce).digest('hex').slice(0, 32));
}
