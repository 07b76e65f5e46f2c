// Decides what one message of the metadata stream changes in a listing of objects, and in one of versions.
//
// Each message is judged alone, so a position may lie inside an atomic batch.
// metadata/tables/version-table.ts lists the batches.
//
//   message                                   objects                    versions
//   o. an object                              put                        put
//   o. a delete marker                        delete, unless wasAbsent   delete-marker
//   o. a tombstone                            delete, unless wasAbsent   delete
//   o. a record that replaces a deleted one   as above, for the record   delete, with the new latest version
//   v. a replica of an older version          nothing                    put or delete-marker
//   v. a tombstone with a note                nothing                    delete
//   v. a move to or from the archive          nothing                    nothing
//   a revision (tags, locks, shards)          nothing                    nothing

import type { ListedFields } from '../../metadata/view/listed-fields.ts';
import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import { NULL_VERSION } from '../../base/core/ids.ts';
import { decodeNote } from '../../metadata/records/event-note.ts';
import { decodeSummary } from '../../metadata/records/record-codec.ts';
import { parseSubject, versionName } from '../../metadata/subjects.ts';

/** The memory that an entry takes besides its key and its record. */
const OVERHEAD_BYTES = 160;

export interface ListingChange {
  readonly type: 'put' | 'delete' | 'delete-marker';
  readonly key: string;
  /** Absent for `delete`. */
  readonly record?: ListedFields;
  /** This and the following fields are set only for changes of versions. */
  readonly versionId?: string;
  readonly isLatest?: boolean;
  /** The version that has become the latest, because the latest one was deleted. */
  readonly latestVersionId?: string;
}

export class ObjectMessage {
  readonly bucketId: string;
  readonly key: string;
  readonly sizeBytes: number;
  /** It is the new key of a rename, and the next message removes the old one. */
  readonly beginsPair: boolean;
  readonly #isCurrent: boolean;
  readonly #wasAbsent: boolean;
  readonly #deletedVersion: string | undefined;
  /**
   * A latin1 copy of the payload, because the payload keeps a whole read buffer alive. Most messages concern
   * no watcher, so it is decoded on first use. Undefined for a tombstone.
   */
  #record: string | ListedFields | undefined;

  private constructor(
    { bucketId, key, kind }: { readonly bucketId: string; readonly key: Buffer; readonly kind: string },
    { payload, wasAbsent = false, beginsPair = false }: TailMessage,
    deletedVersion: string | undefined,
  ) {
    this.bucketId = bucketId;
    this.key = key.toString('utf8');
    this.sizeBytes = OVERHEAD_BYTES + 2 * key.length + payload.length;
    this.beginsPair = beginsPair;
    this.#isCurrent = kind === 'object';
    this.#wasAbsent = wasAbsent;
    this.#deletedVersion = deletedVersion;
    const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.length);
    this.#record = bytes.length === 0 ? undefined : bytes.toString('latin1');
  }

  /** Returns undefined for a message that changes no listing. */
  static of(message: TailMessage): ObjectMessage | undefined {
    const name = parseSubject(message.subject);
    if (name.kind !== 'object' && name.kind !== 'version') return undefined;
    const note = decodeNote(message.note);
    if (note?.kind === 'revised') return undefined;
    const deletedVersion = note !== undefined && 'version' in note ? note.version : undefined;
    const isMove = name.kind === 'version' && deletedVersion === undefined && message.wasAbsent !== true;
    return isMove && note?.kind !== 'transitioned'
      ? undefined
      : new ObjectMessage(name, message, deletedVersion);
  }

  /** Throws `metadata-corrupt` for a record that cannot be decoded, as a listing does. */
  objectChange(): ListingChange | undefined {
    if (!this.#isCurrent) return undefined;
    const record = this.#decoded();
    if (record !== undefined && record.deleteMarker !== true) return { type: 'put', key: this.key, record };
    return this.#wasAbsent ? undefined : { type: 'delete', key: this.key };
  }

  versionChange(): ListingChange {
    const { key } = this;
    const record = this.#decoded();
    const deleted = this.#deletedVersion;
    if (record === undefined) return { type: 'delete', key, versionId: deleted ?? NULL_VERSION };
    const versionId = versionName(record);
    if (deleted !== undefined) return { type: 'delete', key, versionId: deleted, latestVersionId: versionId };
    const type = record.deleteMarker === true ? 'delete-marker' : 'put';
    return { type, key, record, versionId, isLatest: this.#isCurrent };
  }

  #decoded(): ListedFields | undefined {
    if (typeof this.#record !== 'string') return this.#record;
    const record = decodeSummary(Buffer.from(this.#record, 'latin1'));
    this.#record = record;
    return record;
  }
}
