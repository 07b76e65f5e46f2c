// Lists the objects whose ACL grants access to others. No ACL is copied, because the grantees of the source
// do not exist here.
//
// An ACL costs a request, and no listing shows it. A source that cannot have ACLs is asked at most once for
// each bucket.

import { messageOf } from '../../../../base/core/errors.ts';
import type { XmlElement } from '../../../../s3/gateway/xml.ts';
import { retrying, SourceError, stopIfFatal } from './failures.ts';
import type { Subject } from './import-report.ts';
import type { ListedEntry } from './listed-entries.ts';
import { ITEM, type ListedItems } from './listed-items.ts';
import { absentAtSource, type S3Source } from './s3-source.ts';

interface Parts {
  readonly source: S3Source;
  readonly items: ListedItems;
}

export class ObjectAcls {
  readonly #parts: Parts;
  readonly #bucket: string;
  /** Whether the objects of the bucket have ACLs that the key may read. The first object decides. */
  #areReadable: Promise<boolean> | undefined;

  constructor(parts: Parts, bucket: string) {
    this.#parts = parts;
    this.#bucket = bucket;
  }

  async check(entry: ListedEntry): Promise<void> {
    const { source } = this.#parts;
    if (entry.isMarker || source.isMinio || !(await (this.#areReadable ??= this.#probe(entry)))) return;
    const reason = await retrying(() => source.acl(this.#bucket, entry))
      .catch(absentAtSource)
      .then((acl) => (acl !== undefined && grantsToOthers(acl) ? GRANTS : undefined), unreadable);
    const { key: Key, versionId: VersionId } = entry;
    const object = { Bucket: this.#bucket, Key, ...(VersionId !== undefined && { VersionId }) };
    if (reason !== undefined) await this.#list(object, entry.etag, reason);
  }

  async #list(owner: Subject, state: string, reason: string): Promise<void> {
    const item = ITEM.objectAcl;
    await this.#parts.items.list({ subject: { ...owner, Setting: item }, item, state }, reason);
  }

  async #probe(entry: ListedEntry): Promise<boolean> {
    const { source } = this.#parts;
    // A key that may not read this setting may still read the ACLs.
    const ownership = await source.setting(this.#bucket, 'ownershipControls').catch(unreadable);
    if (ownership?.includes('>BucketOwnerEnforced<') === true) return false;
    try {
      return (await retrying(() => source.acl(this.#bucket, entry))) !== undefined;
    } catch (error) {
      // This object was deleted meanwhile, which says nothing about the others.
      if (error instanceof SourceError && error.status === 404) return true;
      if (error instanceof SourceError && [400, 405, 501].includes(error.status)) return false;
      await this.#list({ Bucket: this.#bucket }, '', unreadable(error));
      return false;
    }
  }
}

const GRANTS = 'its ACL grants access to others; use a bucket policy here';

function unreadable(error: unknown): string {
  stopIfFatal(error);
  return `it may grant access to others, but cannot be read: ${messageOf(error)}`;
}

function grantsToOthers(acl: XmlElement): boolean {
  const owner = acl.child('Owner')?.child('ID')?.text ?? '';
  const grantees = (acl.child('AccessControlList')?.children('Grant') ?? []).map((grant) =>
    grant.child('Grantee'),
  );
  return grantees.some(
    (one) =>
      (one?.child('URI') ?? one?.child('EmailAddress')) !== undefined ||
      (one?.child('ID')?.text ?? owner) !== owner,
  );
}
