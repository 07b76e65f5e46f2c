// Lists, completes and aborts the multipart uploads that were open when the metadata was recovered. Shards do
// not show whether an upload was completed, so objects/recovery/upload-outcomes.ts decides which ones are
// taken for lost objects. The others are left open: they are listed, but need no decision. No lifecycle rule
// aborts any of them, also after the acceptance.
//
// Invariants:
//   1. A completed upload gets its own locks, or else the default retention of its bucket.
//   2. It is dated by its last part, or by the original of a replica. In a bucket with versions, it
//      therefore hides no later one.
//   3. It replaces or hides an older object only if the operator forces that, and never a newer one.
//   4. An upload that is left open becomes an object only if the operator forces that.

import { isReplicationScope } from '../../auth/policy/key-scope.ts';
import { MULTIPART_PARTS_MAX } from '../../base/core/limits.ts';
import { getOrCreate } from '../../base/core/maps.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import { serviceCaller } from '../../contracts/event-caller.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { BucketRecord, PartRecord, UploadRecord } from '../../contracts/records.ts';
import type { ProvisionalRecovery } from '../../metadata/recovery/provisional-recovery.ts';
import { defaultRetention } from '../../objects/object-lock.ts';
import type { Replica } from '../../objects/object-store.ts';
import {
  doubtAboutParts,
  guessedVersionId,
  idleName,
  isReplica,
  lastPartTime,
  recordsReplicas,
} from '../../objects/recovery/upload-outcomes.ts';
import type { FeatureContext } from '../feature.ts';

type UploadName = NonNullable<RequestOf<'AdminRecovery'>['upload']>;
type Listed = NonNullable<ReplyOf<'AdminRecovery'>['uploads']>[number];
type Stores = Pick<FeatureContext, 'metadata' | 'multipart' | 'objects' | 'time'>;

interface Reopened {
  readonly bucket: BucketRecord;
  readonly upload: UploadRecord;
  readonly parts: readonly PartRecord[];
  readonly leftOpen: keyof typeof LEFT_OPEN | undefined;
}

const PAGE_ROWS = 500;
const NOT_REOPENED = 'it has ended, or the recovery did not reopen it';
const NEWER_OBJECT = 'it would replace a newer object';
const LEFT_OPEN = {
  idle: () => 'nothing shows that its client completed it',
  replica: () => 'it is a replica, which its site sends again',
  partial: doubtAboutParts,
} as const;
const REFUSALS: Readonly<Record<string, string>> = {
  'too-small': 'a part before the last one is smaller than 5 MiB',
  'precondition-failed': 'a client has just written its key',
  'key-needed': 'only the client that has its SSE-C key can complete it',
};

export class ReopenedUploads {
  readonly #stores: Stores;
  readonly #recovery: ProvisionalRecovery;
  readonly #reportedIdle: ReadonlySet<string>;
  /** By bucket id. */
  readonly #hasReplicas = new Map<string, Promise<boolean>>();

  /**
   * `reportedIdle` has the names from this node's report, which is all that a recovery below version 6 left.
   */
  constructor(stores: Stores, recovery: ProvisionalRecovery, reportedIdle: readonly string[]) {
    this.#reportedIdle = new Set(reportedIdle);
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

  /** Whether an upload may have been an object. */
  async needsDecision(): Promise<boolean> {
    for (const { record: bucket } of await this.#stores.metadata.buckets.list())
      for await (const { leftOpen } of this.#inBucket(bucket, undefined))
        if (leftOpen === undefined) return true;
    return false;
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

  /** Only a recovery writes the record of an upload again, so its revision shows where it comes from. */
  async #ifReopened(
    bucket: BucketRecord,
    { record: upload, revision }: { readonly record: UploadRecord; readonly revision: number },
  ): Promise<Reopened | undefined> {
    if (revision > this.#recovery.upTo) return undefined;
    const address = { bucketId: bucket.id, key: upload.key, uploadId: upload.id };
    const { uploads, accessKeys, objects } = this.#stores.metadata;
    const parts = (await uploads.parts(address, 0, MULTIPART_PARTS_MAX)).parts.map(({ record }) => record);
    if (parts.length === 0) return undefined;
    const reopened = { bucket, upload, parts };
    if (isReplica(upload, (id) => accessKeys.get(id), isReplicationScope))
      return { ...reopened, leftOpen: 'replica' };
    const isIdle =
      this.#isRolledBack(revision) ||
      upload.idleAfter !== undefined ||
      this.#reportedIdle.has(idleName(bucket.name, upload, parts));
    const partial = doubtAboutParts(parts) === undefined ? undefined : 'partial';
    const leftOpen = isIdle ? 'idle' : partial;
    // An object of the upload proves its completion.
    const isLeft = leftOpen !== undefined && (await objects.get(address))?.record.upload !== upload.id;
    return { ...reopened, leftOpen: isLeft ? leftOpen : undefined };
  }

  /**
   * Whether no restore has brought the record back, so that the shards went back with it or nothing was lost.
   * The later parts of such an upload are gone, and its object would be truncated.
   */
  #isRolledBack(revision: number): boolean {
    const { restoredUpTo } = this.#stores.metadata.lineage;
    return restoredUpTo === undefined ? this.#recovery.reportedBy === undefined : revision > restoredUpTo;
  }

  async #describe(reopened: Reopened): Promise<Listed> {
    const { bucket, upload, parts, leftOpen } = reopened;
    const obstacle = await this.#obstacleTo(reopened);
    const retention = upload.retention ?? defaultRetention(bucket.settings?.objectLock, 0);
    return {
      ...{ bucket: bucket.name, key: upload.key, upload_id: upload.id, parts: parts.length },
      size: parts.reduce((sum, { size }) => sum + size, 0),
      locked: retention !== undefined || upload.legalHold === 'ON',
      last_part: lastPartTime(parts),
      ...(obstacle !== undefined && { obstacle }),
      ...(leftOpen !== undefined && { left_open: leftOpen }),
    };
  }

  async #obstacleTo({ bucket, upload, parts, leftOpen }: Reopened): Promise<string | undefined> {
    const found = await this.#stores.metadata.objects.get({ bucketId: bucket.id, key: upload.key });
    const other = found?.record.upload === upload.id ? undefined : found?.record;
    const isOlder = other !== undefined && other.modified <= lastPartTime(parts);
    const isVersioned = bucket.versioning !== undefined;
    if (other !== undefined && !isOlder && !isVersioned) return NEWER_OBJECT;
    if (leftOpen !== undefined) return LEFT_OPEN[leftOpen](parts);
    const doubt = await this.#doubtAbout(bucket, upload, parts);
    return doubt ?? (isOlder ? `it would ${isVersioned ? 'hide' : 'replace'} an older object` : undefined);
  }

  async #doubtAbout(
    bucket: BucketRecord,
    upload: UploadRecord,
    parts: readonly PartRecord[],
  ): Promise<string | undefined> {
    if (isoTimeMs(lastPartTime(parts)) > isoTimeMs(this.#recovery.since))
      return 'a part is dated after the recovery, so its client may still be uploading';
    return (await this.#mayBeUnrecordedReplica(bucket, upload))
      ? 'its bucket has replicas, so it may be one'
      : undefined;
  }

  /** It looks only at the first versions of the bucket. */
  async #mayBeUnrecordedReplica(bucket: BucketRecord, upload: UploadRecord): Promise<boolean> {
    const { metadata, objects } = this.#stores;
    if (recordsReplicas(upload, metadata.members.versionRecord) || bucket.versioning === undefined)
      return false;
    return getOrCreate(this.#hasReplicas, bucket.id, async () => {
      const query = { prefix: '', delimiter: '', keyMarker: '', versionMarker: '', limit: PAGE_ROWS };
      const listed = await objects.listVersions({ bucket, ...query });
      const entries = listed.kind === 'no-such-bucket' ? [] : listed.page.entries;
      return entries.some(
        (entry) => entry.kind === 'version' && entry.version.record.replication === 'REPLICA',
      );
    });
  }
}

/** The object is stored like an imported one. The default retention and lifecycle ages begin now. */
function placeOf({ bucket, upload, parts }: Reopened, nowMs: number): Replica {
  const modified = upload.replicaModified ?? lastPartTime(parts);
  const place = { isImported: true, modified, arrived: new Date(nowMs).toISOString() } as const;
  return bucket.versioning === undefined
    ? place
    : { ...place, versionId: guessedVersionId(upload, modified) };
}
