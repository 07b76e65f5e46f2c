// Keeps the objects of a bucket from being copied without their tags, unless the operator accepts that.
//
// AWS omits the count of an object's tags if the key may not read them, so the object looks untagged. A Deny
// or a lifecycle rule that tests a tag would then not apply to its copy.

import type { ListedEntry } from './listed-entries.ts';
import { ITEM, NotAcceptedError, type ListedItems } from './listed-items.ts';
import type { S3Source } from './s3-source.ts';

interface Parts {
  readonly source: S3Source;
  readonly items: ListedItems;
}

const HIDDEN =
  "its objects were not copied, because the source's key may not read their tags, and a Deny that tests a tag " +
  'would not protect the copies. Allow that key s3:GetObjectTagging and s3:GetObjectVersionTagging';

export class ObjectTags {
  readonly #parts: Parts;
  readonly #bucket: string;
  /** The first object that still exists decides. */
  #areReadable: boolean | undefined;

  constructor(parts: Parts, bucket: string) {
    this.#parts = parts;
    this.#bucket = bucket;
  }

  get areReadable(): boolean {
    return this.#areReadable !== false;
  }

  /** Call it before each entry is copied. Throws if none may be. Calls must not overlap. */
  async check(entry: ListedEntry): Promise<void> {
    if (entry.isMarker || this.#areReadable !== undefined) return;
    const { source, items } = this.#parts;
    this.#areReadable = await source.showsTags(this.#bucket, entry);
    const difference = { subject: { Bucket: this.#bucket }, item: ITEM.objectTags, state: '' };
    if (!this.areReadable && !(await items.list(difference, HIDDEN))) throw new NotAcceptedError();
  }
}
