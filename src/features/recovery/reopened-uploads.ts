// Lists, completes and aborts the multipart uploads that were open when the metadata was recovered. Shards do
// not show whether an upload was completed, so each of them may have been an object.
//
// Invariants:
//   1. A completed upload gets its own locks, or else the default retention of its bucket.
//   2. It is dated by its last part. In a bucket with versions, it therefore hides no later one.
//   3. It replaces or hides an older object only if the operator forces that, and never a newer one.

import { createHash } from 'node:crypto';
import { composeVersionId } from '../../base/core/ids.ts';
import { MULTIPART_PARTS_MAX } from '../../base/core/limits.ts';
import { serviceCaller } from '../../contracts/event-caller.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { BucketRecord, PartRecord, UploadRecord } from '../../contracts/records.ts';
import type { ProvisionalRecovery } from '../../metadata/recovery/provisional-recovery.ts';
import { defaultRetention } from '../../objects/object-lock.ts';
import type { Replica } from '../../objects/object-store.ts';
import type { FeatureContext } from '../feature.ts';

type UploadName = NonNullable<RequestOf<'AdminRecovery'>['upload']>;
type Listed = NonNullable<ReplyOf<'AdminRecovery'>['uploads']>[number];
type Stores = Pick<FeatureContext, 'metadata' | 'multipart' | 'time'>;

interface Reopened {
  readonly bucket: BucketRecord;
  readonly upload: UploadRecord;
  readonly parts: readonly PartRecord[];
}

const PAGE_ROWS = 500;
const NOT_REOPENED = 'it has ended, or the recovery did not reopen it';
const NEWER_OBJECT = 'it would replace a newer object';
const REFUSALS: Readonly<Record<string, string>> = {
  'too-small': 'a part before the last one is smaller than 5 MiB',
  'precondition-failed': 'a client has just written its key',
  'key-needed': 'only the client that has its SSE-C key can complete it',
};

export class ReopenedUploads {
  readonly #stores: Stores;
  readonly #recovery: ProvisionalRecovery;

  constructor(stores: Stores, recovery: ProvisionalRecovery) {
    this.#stores = stores;
    this.#recovery = recovery;
  }

  /** In the order of bucket, key and age. */
  async list(limit: number, after?: UploadName): Promise<Listed[]> {
    const listed: Listed[] = [];
    for (const { record: bucket } of await this.#stores.metadata.buckets.list()) {
      if (bucket.name < (after?.bucket ?? '')) continue;
      for await (const reopened of this.#inBucket(bucket, bucket.name === after?.bucket ? after : undefined))
        if (listed.push(await this.#describe(reopened)) === limit) return listed;
    }
    return listed;
  }

  /** Resolves with the reason if it has changed nothing. So does `abort`. */
  async complete(name: UploadName, isForced: boolean): Promise<string | undefined> {
    const reopened = await this.#find(name);
    if (reopened === undefined) return NOT_REOPENED;
    const obstacle = await this.#obstacleTo(reopened);
    if (obstacle === NEWER_OBJECT || (obstacle !== undefined && !isForced)) return obstacle;
    const { bucket, upload } = reopened;
    const { kind } = await this.#stores.multipart.complete({
      ...{ bucket, key: upload.key, uploadId: upload.id, parts: [] },
      replica: placeOf(reopened, this.#stores.time.latestMs()),
      conditions: isForced || bucket.versioning !== undefined ? {} : { ifNoneMatch: '*' },
      // The operator reads nothing, and the uploader was permitted to use the key.
      permitKms: () => Promise.resolve(),
      requestId: upload.id,
      caller: serviceCaller(upload.id),
    });
    return kind === 'completed' ? undefined : (REFUSALS[kind] ?? `the completion was refused (${kind})`);
  }

  async abort(name: UploadName): Promise<string | undefined> {
    const { bucket } = (await this.#find(name)) ?? {};
    const outcome =
      bucket && (await this.#stores.multipart.abort({ bucket, key: name.key, uploadId: name.upload_id }));
    return outcome?.kind === 'aborted' ? undefined : NOT_REOPENED;
  }

  async *#inBucket(bucket: BucketRecord, after: UploadName | undefined): AsyncGenerator<Reopened> {
    const query = { bucketId: bucket.id, prefix: '', delimiter: '', limit: PAGE_ROWS };
    let { key: keyMarker = '', upload_id: uploadIdMarker = '' } = after ?? {};
    for (;;) {
      const page = await this.#stores.metadata.uploads.list({ ...query, keyMarker, uploadIdMarker });
      for (const entry of page.entries) {
        if (entry.kind !== 'upload') continue;
        ({ key: keyMarker, id: uploadIdMarker } = entry.upload.record);
        const reopened = await this.#ifReopened(bucket, entry.upload);
        if (reopened !== undefined) yield reopened;
      }
      if (!page.truncated) return;
    }
  }

  async #find({ bucket: name, key, upload_id: uploadId }: UploadName): Promise<Reopened | undefined> {
    const { buckets, uploads } = this.#stores.metadata;
    const bucket = (await buckets.get(name))?.record;
    if (bucket === undefined) return undefined;
    const upload = await uploads.get({ bucketId: bucket.id, key, uploadId });
    return upload && this.#ifReopened(bucket, upload);
  }

  /** The record of an upload is written once, so its revision shows where it comes from. */
  async #ifReopened(
    bucket: BucketRecord,
    { record: upload, revision }: { readonly record: UploadRecord; readonly revision: number },
  ): Promise<Reopened | undefined> {
    if (revision > this.#recovery.upTo) return undefined;
    const address = { bucketId: bucket.id, key: upload.key, uploadId: upload.id };
    const { parts } = await this.#stores.metadata.uploads.parts(address, 0, MULTIPART_PARTS_MAX);
    return parts.length === 0 ? undefined : { bucket, upload, parts: parts.map(({ record }) => record) };
  }

  async #describe(reopened: Reopened): Promise<Listed> {
    const { bucket, upload, parts } = reopened;
    const obstacle = await this.#obstacleTo(reopened);
    const retention = upload.retention ?? defaultRetention(bucket.settings?.objectLock, 0);
    return {
      ...{ bucket: bucket.name, key: upload.key, upload_id: upload.id, parts: parts.length },
      size: parts.reduce((sum, { size }) => sum + size, 0),
      locked: retention !== undefined || upload.legalHold === 'ON',
      ...(obstacle !== undefined && { obstacle }),
    };
  }

  async #obstacleTo({ bucket, upload, parts }: Reopened): Promise<string | undefined> {
    const found = await this.#stores.metadata.objects.get({ bucketId: bucket.id, key: upload.key });
    const other = found?.record.upload === upload.id ? undefined : found?.record;
    const isOlder = other !== undefined && other.modified <= lastModified(parts);
    const isVersioned = bucket.versioning !== undefined;
    if (other !== undefined && !isOlder && !isVersioned) return NEWER_OBJECT;
    const gap = parts.findIndex(({ number }, at) => number !== at + 1);
    if (gap >= 0) return `part ${gap + 1} is missing`;
    if (Date.parse(lastModified(parts)) > Date.parse(this.#recovery.since))
      return 'a part is dated after the recovery, so its client may still be uploading';
    return isOlder ? `it would ${isVersioned ? 'hide' : 'replace'} an older object` : undefined;
  }
}

function lastModified(parts: readonly PartRecord[]): string {
  return parts.reduce((last, { modified }) => (modified > last ? modified : last), '');
}

/** The object is stored like an imported one. The default retention and lifecycle ages begin now. */
function placeOf({ bucket, upload, parts }: Reopened, nowMs: number): Replica {
  const modified = lastModified(parts);
  const place = { isImported: true, modified, arrived: new Date(nowMs).toISOString() } as const;
  if (bucket.versioning === undefined) return place;
  // A repeated completion then finds its version, and adds no second one.
  const chance = createHash('sha256').update(upload.id).digest();
  return { ...place, versionId: composeVersionId(Date.parse(modified), chance, undefined) };
}
