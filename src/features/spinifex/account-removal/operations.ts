// Extends the calls by which Spinifex removes the buckets of an account, so that nothing that the tenant has
// left behind blocks the removal or outlives it, except what a lock protects.
//
// Spinifex lists the account's buckets, finds each of them empty (listings.ts), and calls DeleteBucket. It
// repeats this every few seconds while a bucket is listed. DeleteBucket therefore works for a limited time,
// and answers BucketNotEmpty if it has not finished.

import type { OperationCall, OperationHandler, OperationReply } from '../../../net/bus/rpc/operation.ts';
import { isUnfinishedFork } from '../../../contracts/forks.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import { authorizeCurrentBucket, noSuchBucket } from '../../../s3/service/access/access.ts';
import { changeBucket } from '../../../s3/service/bucket-settings.ts';
import type { OperationTable } from '../../../s3/service/handler.ts';
import { isLocked } from '../../snapshots/locks.ts';
import { deleteSnapshotsOf, snapshotsOf } from './account-snapshots.ts';
import { BucketEmptier, type Attempt } from './bucket-emptier.ts';
import { accountOfPlaceholder, withEmptyBuckets, withPlaceholder, type Inspection } from './listings.ts';
import { isRemover, isRemoving, type AccountRemoval } from '../../../s3/service/access/account-remover.ts';
import type { SnapshotService } from '../../snapshots/snapshot-parts.ts';

/** Spinifex waits 120 s for a reply, and proxies often wait only 30 s. */
const ATTEMPT_MS = 20_000;
const UNFINISHED = 'The account is being removed, and more remains to be deleted. Repeat DeleteBucket.';
const SEE_STATUS = '"predastore status" shows what locks keep.';

type Extended = 'DeleteBucket' | 'ListBuckets' | Inspection;

export function withAccountRemoval(parts: SnapshotService, table: OperationTable): OperationTable {
  const { accountRemoval: removal } = parts;
  if (removal === undefined) return table;
  const deletion = new BucketDeletion(parts, removal);
  const forRemover =
    (name: Extended, extended: OperationHandler): OperationHandler =>
    (call) =>
      isRemover(removal, call.context) ? extended(call) : table[name](call);
  const emptied = (name: Inspection): OperationHandler =>
    forRemover(name, withEmptyBuckets(parts, removal, name, table[name]));
  return {
    ...table,
    DeleteBucket: forRemover('DeleteBucket', (call) => deletion.run(call, table.DeleteBucket)),
    ListBuckets: forRemover('ListBuckets', withPlaceholder(parts, removal, table.ListBuckets)),
    GetBucketVersioning: emptied('GetBucketVersioning'),
    ListMultipartUploads: emptied('ListMultipartUploads'),
    ListObjectsV2: emptied('ListObjectsV2'),
    ListObjectVersions: emptied('ListObjectVersions'),
  };
}

class BucketDeletion {
  readonly #parts: SnapshotService;
  readonly #removal: AccountRemoval;
  readonly #emptier: BucketEmptier;

  constructor(parts: SnapshotService, removal: AccountRemoval) {
    this.#parts = parts;
    this.#removal = removal;
    this.#emptier = new BucketEmptier(parts);
  }

  /** `deleteEmpty` is the ordinary DeleteBucket. It also removes an unfinished fork with its objects. */
  async run(call: OperationCall, deleteEmpty: OperationHandler): Promise<OperationReply> {
    const parts = this.#parts;
    const request = call.parameters as unknown as RequestOf<'DeleteBucket'>;
    // The time starts before the account's record is read, so no deletion begins on an older observation.
    const endMs = parts.nowMs() + ATTEMPT_MS;
    const attempt = { requestId: call.context.requestId, isOver: () => parts.nowMs() > endMs };
    const account = accountOfPlaceholder(request.Bucket);
    if (account !== undefined) {
      await this.#deletePlaceholder(request.Bucket, account, attempt);
      return { result: {} };
    }
    const bucket = await authorizeCurrentBucket(parts, call, request, 's3:DeleteBucket');
    if (!bucket.declared && (await isRemoving(parts, call, bucket.account))) {
      await this.#deleteSnapshots(bucket.account, attempt);
      if (!isUnfinishedFork(bucket)) await this.#empty(bucket, attempt);
    }
    return deleteEmpty(call);
  }

  async #deletePlaceholder(name: string, account: string, attempt: Attempt): Promise<void> {
    if (!(await this.#removal.isTerminating(account))) throw noSuchBucket(name);
    await this.#deleteSnapshots(account, attempt);
    const { snapshots, schedules } = await snapshotsOf(this.#parts, account);
    const locked = snapshots.find((snapshot) => isLocked(snapshot, this.#parts.time));
    if (locked !== undefined)
      throw notEmpty(name, `Snapshot ${locked.number} is locked until ${locked.lockedUntil}. ${SEE_STATUS}`);
    if (snapshots.length + schedules.length > 0) throw notEmpty(name, UNFINISHED);
  }

  async #deleteSnapshots(account: string, attempt: Attempt): Promise<void> {
    const count = await deleteSnapshotsOf(this.#parts, account, attempt);
    if (count > 0)
      this.#removal.logger.info('deleted snapshots and schedules of a terminating account', {
        account,
        count,
      });
  }

  async #empty(bucket: BucketRecord, attempt: Attempt): Promise<void> {
    const { name, account } = bucket;
    if (attempt.isOver()) throw notEmpty(name, UNFINISHED);
    if ((await changeBucket(this.#parts, bucket, madePrivate)) === 'changed')
      this.#removal.logger.info('made a bucket of a terminating account private', { account, bucket: name });
    const { removed: count, hasLocked } = await this.#emptier.empty(bucket, attempt);
    if (count > 0)
      this.#removal.logger.info('deleted versions of a terminating account', {
        account,
        bucket: name,
        count,
      });
    if (attempt.isOver()) throw notEmpty(name, UNFINISHED);
    if (hasLocked) throw notEmpty(name, `Object Lock protects versions in this bucket. ${SEE_STATUS}`);
  }
}

/**
 * Removes the access log, which could fill a bucket as fast as it is emptied, and the grants, which would
 * apply again if the account outlives its record through a key of this store. Without `ownership`, the ACLs
 * of objects have no effect. Undefined if it has none.
 */
function madePrivate(bucket: BucketRecord): BucketRecord | undefined {
  const { policy, acl, ownership, logging, ...settings } = bucket.settings ?? {};
  return (policy ?? acl ?? ownership ?? logging) === undefined ? undefined : { ...bucket, settings };
}

function notEmpty(name: string, message: string): S3Error {
  return new S3Error('BucketNotEmpty', message, { fields: { BucketName: name } });
}
