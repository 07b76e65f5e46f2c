// Implements BucketStore on the metadata store.
//
// Buckets and objects share one totally ordered stream, so DeleteBucket and a concurrent PUT cannot both
// succeed. See commit/bucket-condition.ts.

import { assert, present } from '../../base/core/assert.ts';
import { whenResolved } from '../../base/core/maybe-promise.ts';
import { invalidConfig, PredastoreError } from '../../base/core/errors.ts';
import {
  BUCKET_SETTINGS_BYTES_MAX,
  BUCKETS_PER_ACCOUNT_MAX,
  CONCURRENT_DELETIONS_MAX,
  DELETIONS_PER_REQUEST_MAX,
  METADATA_RETRY_TIMEOUT_MS,
} from '../../base/core/limits.ts';
import { isUnfinishedFork } from '../../contracts/forks.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import type { MetadataStore } from '../../metadata/metadata-store.ts';
import type { Versioned } from '../../metadata/records/commits.ts';
import { tryCompareAndSet } from '../../metadata/tables/record-table.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { inParallel } from '../../base/platform/parallel.ts';
import type {
  BucketPage,
  BucketStore,
  CreateBucketOutcome,
  CreateBucketRequest,
  ListBucketsRequest,
  RemoveBucketOutcome,
  ReviseOutcome,
  Revision,
} from './bucket-store.ts';

export interface BucketContext extends Pick<Runtime, 'clock' | 'random'> {
  readonly metadata: MetadataStore;
}

/** The page size for listing open uploads while a bucket is deleted. */
const UPLOADS_PAGE = 1000;

export function createBucketStore(context: BucketContext): BucketStore {
  const { buckets } = context.metadata;
  const recordOf = (found: Versioned<BucketRecord> | undefined): BucketRecord | undefined => found?.record;
  return {
    resolve: (name) => whenResolved(buckets.lookup(name), recordOf),
    head: (name) => buckets.get(name).then(recordOf),
    create: (request) => createBucket(context, request, { public: false, declared: false }),
    remove: (name) => removeBucket(context, name),
    revise: (bucket, revision) => reviseBucket(context, bucket, revision),
    list: (request) => listBuckets(context, request),
    declare: async ({ public: isPublic, ...request }) => {
      const outcome = await createBucket(context, request, { public: isPublic, declared: true });
      if (outcome.kind === 'too-many') throw invalidConfig('too many buckets are declared');
      return outcome.record;
    },
  };
}

function initialSettings(
  { metadata: { members } }: BucketContext,
  { settings }: CreateBucketRequest,
): BucketRecord['settings'] {
  return members.cluster?.record.abortsUploads === true ? { ...settings, abortsUploads: true } : settings;
}

async function createBucket(
  context: BucketContext,
  request: CreateBucketRequest,
  kind: { readonly public: boolean; readonly declared: boolean },
): Promise<CreateBucketOutcome> {
  const { buckets } = context.metadata;
  if (!kind.declared && (await ownedBy(context, request.account)).length >= BUCKETS_PER_ACCOUNT_MAX) {
    return { kind: 'too-many' };
  }
  const settings = initialSettings(context, request);
  const record: BucketRecord = {
    v: 1,
    id: context.random.bytes(8).toString('hex'),
    name: request.name,
    account: request.account,
    region: request.region,
    created: new Date(context.clock.nowMs()).toISOString(),
    state: 'active',
    ...kind,
    ...(request.versioning && { versioning: request.versioning }),
    ...(settings && { settings }),
    ...(request.fork && { fork: request.fork }),
  };
  const change = await tryCompareAndSet<BucketRecord, BucketRecord>(
    { read: () => buckets.get(request.name), write: (next, expected) => buckets.put(next, expected) },
    (existing) => existing?.record ?? record,
  );
  if (change !== undefined) return { kind: change.before ? 'exists' : 'created', record: change.after };
  throw new PredastoreError(
    'metadata-unavailable',
    'the bucket was not created because of concurrent changes; retry',
  );
}

async function removeBucket(context: BucketContext, name: string): Promise<RemoveBucketOutcome> {
  const { buckets } = context.metadata;
  const current = await buckets.get(name);
  if (current === undefined) return { kind: 'absent' };
  if (current.record.declared) return { kind: 'declared' };
  if (isUnfinishedFork(current.record)) return removeUnfinishedFork(context.metadata, current);
  const closing = await buckets.put({ ...current.record, state: 'deleting' }, { revision: current.revision });
  if (closing.kind === 'conflict') return { kind: 'conflict' };
  const isEmpty = await emptied(context, current.record.id).catch(async (error: unknown) => {
    await reopen(context, current.record, closing.revision);
    throw error;
  });
  if (!isEmpty) {
    await reopen(context, current.record, closing.revision);
    return { kind: 'not-empty' };
  }
  const removal = await buckets.remove(name, { revision: closing.revision });
  return { kind: removal.kind === 'committed' ? 'removed' : 'conflict' };
}

/**
 * Returns whether the bucket has no versions and no delete markers. If so, it aborts the open uploads, as AWS
 * does. An upload that completes meanwhile clears the `deleting` state, as every commit does.
 */
async function emptied(context: BucketContext, bucketId: string): Promise<boolean> {
  // The barrier of this list is later than the closing mark, so it holds every commit that came before the
  // mark.
  if (await holdsVersions(context, bucketId)) return false;
  await endUploads(context, bucketId);
  return true;
}

async function holdsVersions({ metadata }: BucketContext, bucketId: string): Promise<boolean> {
  const first = { bucketId, prefix: '', delimiter: '', limit: 1, keyMarker: '', versionMarker: '' };
  return (await metadata.versions.list(first)).entries.length > 0;
}

/** An upload that is created later sees the `deleting` state and removes itself. */
async function endUploads({ metadata: { uploads } }: BucketContext, bucketId: string): Promise<void> {
  let keyMarker = '';
  let uploadIdMarker = '';
  for (;;) {
    const query = { bucketId, prefix: '', delimiter: '', limit: UPLOADS_PAGE, keyMarker, uploadIdMarker };
    const { entries, truncated } = await uploads.list(query);
    for (const entry of entries) {
      assert(entry.kind === 'upload', 'uploads that are listed without a delimiter are not rolled up');
      const { key, id } = entry.upload.record;
      await uploads.remove({ bucketId, key, uploadId: id }, { revision: entry.upload.revision });
      keyMarker = key;
      uploadIdMarker = id;
    }
    if (!truncated) return;
  }
}

/** Clears the `deleting` state. After a crash, the next PUT or DeleteBucket clears it. */
async function reopen(context: BucketContext, record: BucketRecord, revision: number): Promise<void> {
  await context.metadata.buckets.put({ ...record, state: 'active' }, { revision });
}

async function ownedBy(context: BucketContext, account: string): Promise<BucketRecord[]> {
  const all = await context.metadata.buckets.list();
  return all.map(({ record }) => record).filter((record) => record.account === account && !record.declared);
}

async function listBuckets(context: BucketContext, request: ListBucketsRequest): Promise<BucketPage> {
  const owned = await ownedBy(context, request.account);
  const matching = owned.filter(({ name }) => name.startsWith(request.prefix) && name > request.after);
  return { records: matching.slice(0, request.limit), truncated: matching.length > request.limit };
}

// Updates the record of a bucket: its settings and its other mutable fields.
//
// Invariants:
//   1. An update is computed from the record that it replaces and committed by compare-and-set, so concurrent
//      updates do not overwrite each other.
//   2. An update never changes the identity of the bucket (id, name, account, creation time).
//   3. Like a PUT, an update clears the `deleting` state. Either the update or a concurrent DeleteBucket
//      succeeds, never both.
//   4. Once a change of versioning, Object Lock or lifecycle rules has resolved, no write that was decided on
//      the old settings can be committed.

/**
 * Each conflict means that another update succeeded, so this limit lets ten concurrent updates all succeed.
 */
const REVISE_TRIES_MAX = 32;

type Refusal = 'absent' | 'refused' | 'too-large';

async function reviseBucket(
  { metadata }: BucketContext,
  bucket: Pick<BucketRecord, 'id' | 'name'>,
  revision: Revision,
): Promise<ReviseOutcome> {
  const { buckets } = metadata;
  let refusal: Refusal = 'absent';
  const change = await tryCompareAndSet<BucketRecord, BucketRecord | undefined>(
    {
      triesMax: REVISE_TRIES_MAX,
      read: () => buckets.get(bucket.name),
      write: (next, expected) => buckets.put(present(next, 'the revised bucket'), expected),
    },
    (current) => {
      const next = current?.record.id === bucket.id ? revised(current.record, revision) : 'absent';
      if (typeof next === 'object') return next;
      refusal = next;
      return current?.record;
    },
  );
  if (change === undefined) return { kind: 'conflict' };
  const { before, after: record, revision: written } = change;
  if (before === undefined || record === undefined || written === undefined) return { kind: refusal };
  if (retentionSettings(record) !== retentionSettings(before.record)) await buckets.enforce(written);
  if (await metadata.reached(written, METADATA_RETRY_TIMEOUT_MS)) return { kind: 'revised', record };
  throw new PredastoreError(
    'metadata-unavailable',
    'the bucket was changed, but this node does not see it yet',
  );
}

function revised(before: BucketRecord, revision: Revision): BucketRecord | Refusal {
  const after = revision(before);
  if (after === undefined) return 'refused';
  const record = withoutEmptySettings({ ...after, state: 'active' });
  assert(
    record.id === before.id && record.name === before.name && record.account === before.account,
    'a revision keeps the identity of its bucket',
  );
  return settingsBytes(record) > BUCKET_SETTINGS_BYTES_MAX ? 'too-large' : record;
}

/** Omits an empty `settings` field, as in the record of a bucket that was never configured. */
function withoutEmptySettings(record: BucketRecord): BucketRecord {
  const { settings = {}, ...rest } = record;
  return Object.keys(settings).length === 0 ? rest : record;
}

/** The settings that decide whether a write or an expiry destroys data. */
function retentionSettings({ versioning, settings }: BucketRecord): string {
  return JSON.stringify([versioning, settings?.objectLock, settings?.lifecycle]);
}

function settingsBytes({ settings }: BucketRecord): number {
  return settings === undefined ? 0 : Buffer.byteLength(JSON.stringify(settings));
}

/**
 * Deletes a fork that is not complete, together with its objects. Clients cannot empty it first, because such
 * a bucket serves no requests.
 *
 * The fork is first marked `abandoned` and the guards of all nodes are revoked. From then on no page of the
 * fork can commit an object (objects/restore/fork-key.ts), so what the listing shows is all there is.
 *
 * Removes one page of objects, and the bucket if that was the last page.
 */
async function removeUnfinishedFork(
  metadata: MetadataStore,
  current: Versioned<BucketRecord>,
): Promise<RemoveBucketOutcome> {
  const revision = await abandon(metadata, current);
  if (revision === undefined) return { kind: 'conflict' };
  await metadata.buckets.enforce(revision);
  const bucketId = current.record.id;
  const query = { bucketId, prefix: '', delimiter: '', after: '', limit: DELETIONS_PER_REQUEST_MAX };
  const { entries, truncated } = await metadata.objects.list(query);
  const keys = entries.flatMap((entry) => (entry.kind === 'object' ? [entry.object.key] : []));
  const remove = async (key: string): Promise<void> => {
    await metadata.objects.remove({ bucketId, key }, '', 'any');
  };
  await inParallel(keys, remove, CONCURRENT_DELETIONS_MAX);
  if (truncated) return { kind: 'fork-remains' };
  const removal = await metadata.buckets.remove(current.record.name, { revision });
  return { kind: removal.kind === 'committed' ? 'removed' : 'conflict' };
}

/** Resolves with a revision at which the fork is abandoned, or with undefined if the bucket has changed. */
async function abandon(
  { buckets }: MetadataStore,
  { record, revision }: Versioned<BucketRecord>,
): Promise<number | undefined> {
  const fork = present(record.fork, 'an unfinished fork has a fork record');
  if (fork.state === 'abandoned') return revision;
  const outcome = await buckets.put({ ...record, fork: { ...fork, state: 'abandoned' } }, { revision });
  return outcome.kind === 'committed' ? outcome.revision : undefined;
}
