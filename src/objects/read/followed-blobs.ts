// Lets a running read continue after its object was re-encoded or moved and the old shards were deleted, also
// if the object has been renamed.
//
// Invariant: `blobs` always begins with the bytes that the read began with. It is replaced only by blobs that
// begin with the same origins, so a read never continues with another object that took the name.

import { haveSameOrigins } from '../../contracts/blob-origin.ts';
import type { BlobRecord, ObjectRecord } from '../../contracts/records.ts';
import type { Versioned } from '../../metadata/records/commits.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { ObjectContext } from '../object-context.ts';
import { peekRecord, type ReadAddress } from './find-record.ts';
import { fateOfShards } from './shard-references.ts';

export class FollowedBlobs {
  readonly #context: ObjectContext;
  #address: ReadAddress;
  /** The revision of the last rename that was followed. */
  #renamedAt = 0;
  #found: Versioned<ObjectRecord>;

  constructor(context: ObjectContext, address: ReadAddress, found: Versioned<ObjectRecord>) {
    this.#context = context;
    this.#address = address;
    this.#found = found;
  }

  /** The newest blobs that are known to hold the bytes. */
  get blobs(): readonly BlobRecord[] {
    return this.#found.record.blobs;
  }

  /** The node remembers only recent renames, so a long read calls this from time to time. */
  followRenames(): void {
    const { bucketId, snapshot } = this.#address;
    if (snapshot !== undefined) return;
    const revision = Math.max(this.#found.revision, this.#renamedAt);
    const renamed = this.#context.metadata.objects.renamedTo(this.#address, revision);
    if (renamed === undefined) return;
    this.#address = { bucketId, key: renamed.key };
    this.#renamedAt = renamed.revision;
  }

  /** Looks for newer blobs in the local view. Returns false if no record of the key has the bytes. */
  refresh(): boolean {
    this.followRenames();
    for (const version of [undefined, versionName(this.#found.record)]) {
      const found = peekRecord(this.#context.metadata, this.#address, version);
      if (found === undefined) continue;
      // Appends may have added blobs.
      if (!haveSameOrigins(found.record.blobs.slice(0, this.blobs.length), this.blobs)) continue;
      this.#found = found;
      return true;
    }
    return false;
  }

  /**
   * The blobs after further appends, which may have merged some of these. They begin with the same bytes.
   * Undefined unless the local view shows such appends.
   */
  afterAppends(): FollowedBlobs | undefined {
    const { appended, customerKey } = this.#found.record;
    if (appended === undefined) return undefined;
    this.followRenames();
    const found = peekRecord(this.#context.metadata, this.#address, undefined);
    if (found?.record.appended?.id !== appended.id || found.record.appended.parts <= appended.parts)
      return undefined;
    const hasSameCipher = found.record.customerKey?.check === customerKey?.check;
    return hasSameCipher ? new FollowedBlobs(this.#context, this.#address, found) : undefined;
  }

  /** Whether the shards may be deleted without a successor. Never throws. */
  isReplaced(): boolean {
    this.followRenames();
    const fate = fateOfShards(this.#context, this.#address, this.#found);
    return fate === 'reencoded' ? !this.refresh() : fate === 'lost';
  }
}
