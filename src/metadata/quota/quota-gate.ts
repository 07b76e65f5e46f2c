// Admits the writes of one node to the quotas of their buckets and accounts.
//
// The usage rows of the view lag behind the stream, and writing them for every request would cost a sync
// each. So a write is first compared with an upper bound: the rows, plus the records that the view has yet to
// write, plus this node's commits in progress. Only a write that does not fit under that bound waits for an
// exact count.
//
// Invariants:
//   1. A commit counts in full from its admission until the view has been delivered its record. So the
//      commits of one node never exceed a quota together. Other nodes' commits count once they have been
//      delivered.
//   2. A write is refused only on an exact count that began after it arrived.
//   3. A write that adds nothing is admitted, also above the quota.
//   4. A reservation keeps later writes from taking the room of a body that is being received. It admits no
//      commit.
//   5. What a snapshot retains of a write's predecessor counts as added by that write.
//   6. Data that a snapshot retains of a key counts once (key-sharing.ts). A write of such data adds no
//      bytes. Unlike in 3, it is refused above the quota, because a transition can give it its own shards.

import type { Quota } from '../../contracts/bucket-settings.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { settled } from '../../base/platform/task.ts';
import type { View } from '../view/view.ts';
import {
  bucketCharge,
  minus,
  NO_CHARGE,
  partCharge,
  plus,
  positivePart,
  type Charge,
} from '../records/charge.ts';
import { UnwrittenUsage, type UnwrittenMessages } from './unwritten-usage.ts';
import { isFreeVersion, isRetained, type ObjectData } from './key-sharing.ts';
import { SharedUsage } from './shared-usage.ts';
import type { ObjectAddress } from '../tables/object-table.ts';
import { QUOTAS } from '../records/kinds.ts';

/** Delete markers and open uploads together may exceed the limit of objects by this many. */
export const MARKERS_AND_UPLOADS_ALLOWANCE = 10_000;

export interface QuotaWrite {
  readonly bucket: BucketRecord;
  /**
   * Names the object or part within its bucket. A retry does not compete with the reservation of the try
   * before it.
   */
  readonly target: string;
  readonly added: Charge;
  /** What the write removes, as far as the view has been delivered at the time of the call. */
  readonly replaced: () => Charge;
  /** The write names data that counts already, so `added` has no bytes. */
  readonly sharesData?: boolean;
  /** The bytes of `replaced` that go on counting, because a snapshot retains them. */
  readonly retainedBytes?: () => number;
}

export interface Reservation {
  /** Releasing twice is harmless. */
  release(): void;
}

export interface QuotaGateParts {
  readonly view: View;
  readonly writer: UnwrittenMessages;
  /** Resolves when the rows of the view hold every commit that was acknowledged before the call. */
  readonly catchUp: () => Promise<void>;
}

type Owner = 'bucket' | 'account';

interface Claim {
  readonly write: QuotaWrite;
  /** Absent: the claim is a reservation. */
  readonly commitEnded?: Promise<void>;
  /** Of a commit: the reservation that it replaces. */
  readonly reservation?: Reservation | undefined;
}

interface Waiter {
  readonly claim: Claim;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/**
 * The writes that compete for the same room: those of an account with a quota, or else those of one bucket.
 */
interface Scope {
  readonly name: string;
  readonly held: Map<Claim, Charge>;
  waiting: Waiter[];
  isCounting: boolean;
}

export class QuotaGate {
  readonly #view: View;
  readonly #catchUp: () => Promise<void>;
  readonly #unwritten: UnwrittenUsage;
  readonly shared: SharedUsage;
  /** A scope exists only while it has requests in progress. */
  readonly #scopes = new Map<string, Scope>();

  constructor({ view, writer, catchUp }: QuotaGateParts) {
    this.#view = view;
    this.#catchUp = catchUp;
    this.#unwritten = new UnwrittenUsage(view, writer);
    this.shared = new SharedUsage(view);
  }

  /** Whether the bucket or its account has a quota. If not, a write needs no other method. */
  isLimited(bucket: BucketRecord): boolean {
    return (
      this.#quotaOf(bucket) !== undefined || this.#view.decoded.of(QUOTAS).get(bucket.account) !== undefined
    );
  }

  /** Whether a snapshot retains this data of the key. */
  isRetained({ bucketId, key }: ObjectAddress, data: ObjectData): boolean {
    return isRetained(this.#view, { bucketId, key: Buffer.from(key) }, data);
  }

  /** Whether a new record of the key with this data would count no bytes. */
  isFree({ bucketId, key }: ObjectAddress, data: ObjectData): boolean {
    return isFreeVersion(this.#view, { bucketId, key: Buffer.from(key) }, data);
  }

  /**
   * Counts exactly. The returned function gives the error that a write to the bucket would get once the usage
   * has grown by `earlier`. Nothing is reserved.
   */
  async forecast(bucket: BucketRecord): Promise<(write: QuotaWrite, earlier: Charge) => Error | undefined> {
    await this.#count([bucket]);
    return (write, earlier) => {
      const refusal = this.#refusalOf(write, minus(addedBy(write), write.replaced()), () => earlier);
      return refusal === undefined ? undefined : new PredastoreError('quota-exceeded', refusal);
    };
  }

  /** Holds room for a body until the reservation is released or committed. Rejects with `quota-exceeded`. */
  async reserve(write: QuotaWrite): Promise<Reservation> {
    const scope = this.#scopeOf(write.bucket);
    const claim = { write };
    await this.#admit(scope, claim);
    return { release: () => this.#release(scope, claim) };
  }

  /**
   * Runs `commit` if the write fits, and rejects with `quota-exceeded` otherwise. `commit` must not resolve
   * before the view has been delivered what it added.
   */
  async commit<T>(write: QuotaWrite, commit: () => Promise<T>, reservation?: Reservation): Promise<T> {
    let end: (() => void) | undefined;
    const commitEnded = new Promise<void>((resolve) => {
      end = resolve;
    });
    const scope = this.#scopeOf(write.bucket);
    const claim = { write, commitEnded, reservation };
    await this.#admit(scope, claim);
    try {
      return await commit();
    } finally {
      this.#release(scope, claim);
      end?.();
    }
  }

  #scopeOf({ id, account }: BucketRecord): Scope {
    const name =
      this.#view.decoded.of(QUOTAS).get(account) === undefined ? `bucket ${id}` : `account ${account}`;
    const scope = this.#scopes.get(name) ?? { name, held: new Map(), waiting: [], isCounting: false };
    this.#scopes.set(name, scope);
    return scope;
  }

  #release(scope: Scope, claim: Claim): void {
    if (scope.held.delete(claim)) this.#forgetIfIdle(scope);
  }

  #forgetIfIdle({ name, held, isCounting }: Scope): void {
    if (held.size === 0 && !isCounting) this.#scopes.delete(name);
  }

  #admit(scope: Scope, claim: Claim): Promise<void> {
    return new Promise((resolve, reject) => {
      scope.waiting.push({ claim, resolve, reject });
      if (!scope.isCounting) settled(this.#serve(scope), 'failures are passed to the waiting writes');
    });
  }

  /** Decides on all waiting writes. Those that wait at the same time share an exact count. */
  async #serve(scope: Scope): Promise<void> {
    scope.isCounting = true;
    for (;;) {
      const doubtful = this.#decide(scope, scope.waiting.splice(0), false);
      if (doubtful.length === 0) break;
      try {
        for (const { commitEnded } of [...scope.held.keys()]) await commitEnded;
        await this.#count(doubtful.map(({ claim }) => claim.write.bucket));
        scope.waiting = this.#decide(scope, doubtful, true).concat(scope.waiting);
      } catch (error) {
        for (const { reject } of doubtful) reject(error);
      }
    }
    scope.isCounting = false;
    this.#forgetIfIdle(scope);
  }

  /** Brings the rows up to date, and the shared bytes under the size quotas of these buckets. */
  async #count(buckets: readonly BucketRecord[]): Promise<void> {
    await this.#catchUp();
    const { accountTotals, decoded } = this.#view;
    const ids = new Set(buckets.filter((one) => this.#quotaOf(one)?.bytes !== undefined).map(({ id }) => id));
    for (const account of new Set(buckets.map((one) => one.account))) {
      if (decoded.of(QUOTAS).get(account)?.record.quota.bytes === undefined) continue;
      accountTotals.of(account);
      for (const id of accountTotals.bucketsOf(account).keys())
        if (decoded.snapshots.of(id).length > 0) ids.add(id);
    }
    for (const id of ids) await this.shared.count(id);
  }

  /** Admits the writes that fit, and returns those that can be neither admitted nor refused yet. */
  #decide(scope: Scope, waiters: readonly Waiter[], isCounted: boolean): Waiter[] {
    const undecided: Waiter[] = [];
    let isExact = isCounted;
    for (const waiter of waiters) {
      const { claim, resolve, reject } = waiter;
      try {
        const added = addedBy(claim.write);
        const growth = minus(added, claim.write.replaced());
        const refusal = this.#refusalOf(claim.write, growth, (owner) =>
          this.#pending(scope, claim, owner, isCounted),
        );
        if (refusal === undefined) {
          const isCommit = claim.commitEnded !== undefined;
          scope.held.set(claim, isCommit ? added : positivePart(growth));
          claim.reservation?.release();
          // What the commit replaces is known for certain only when it has ended.
          if (isCommit) isExact = false;
          resolve();
        } else if (isExact) reject(new PredastoreError('quota-exceeded', refusal));
        else undecided.push(waiter);
      } catch (error) {
        reject(error);
      }
    }
    return undecided;
  }

  /** `isCounted`: the rows have just caught up, so what they lack is other nodes' concurrent writes. */
  #pending(scope: Scope, claim: Claim, owner: Owner, isCounted: boolean): Charge {
    const { id, account } = claim.write.bucket;
    const held = heldAgainst(scope, claim, owner === 'bucket' ? id : undefined);
    if (isCounted) return held;
    return plus(held, owner === 'bucket' ? this.#unwritten.ofBucket(id) : this.#unwritten.ofAccount(account));
  }

  /** `pending` gives what counts in addition to the rows. */
  #refusalOf(write: QuotaWrite, growth: Charge, pending: (owner: Owner) => Charge): string | undefined {
    const view = this.#view;
    const { bucket } = write;
    const ofBucket = this.#quotaOf(bucket);
    if (ofBucket !== undefined) {
      const usage = view.usage(bucket.id);
      const used = minus(bucketCharge(usage), partCharge(this.shared.ofBucket(bucket.id)));
      const limit = exceededLimit(ofBucket, plus(used, pending('bucket')), growth, write);
      if (limit !== undefined) return refusalText('bucket', limit, usage.snapshotBytes > 0 || retains(write));
    }
    const ofAccount = view.decoded.of(QUOTAS).get(bucket.account)?.record.quota;
    if (ofAccount === undefined) return undefined;
    const limit = exceededLimit(
      ofAccount,
      plus(this.#usedBy(bucket.account), pending('account')),
      growth,
      write,
    );
    if (limit === undefined) return undefined;
    return refusalText(
      'account',
      limit,
      view.accountTotals.hasSnapshotBytes(bucket.account) || retains(write),
    );
  }

  #usedBy(account: string): Charge {
    const { accountTotals } = this.#view;
    const total = accountTotals.of(account);
    let sharedBytes = 0;
    const buckets = accountTotals.bucketsOf(account);
    for (const id of this.shared.bucketIds) if (buckets.has(id)) sharedBytes += this.shared.ofBucket(id);
    return minus(total, partCharge(sharedBytes));
  }

  /** As the view has it by now: the request may have looked the bucket up before a long body. */
  #quotaOf(bucket: BucketRecord): Quota | undefined {
    const viewed = this.#view.decoded.buckets.get(bucket.name)?.record;
    return (viewed?.id === bucket.id ? viewed : bucket).settings?.quota;
  }
}

/**
 * What other requests hold in the scope, or in one bucket of it. A body that had room reserved yields to
 * commits only.
 */
function heldAgainst({ held }: Scope, { write, reservation }: Claim, bucketId?: string): Charge {
  let total = NO_CHARGE;
  for (const [{ write: other, commitEnded }, charge] of held) {
    if (bucketId !== undefined && other.bucket.id !== bucketId) continue;
    const isSameTarget = other.bucket.id === write.bucket.id && other.target === write.target;
    if (commitEnded !== undefined || (reservation === undefined && !isSameTarget))
      total = plus(total, charge);
  }
  return total;
}

function exceededLimit(
  { bytes = Infinity, objects = Infinity }: Quota,
  used: Charge,
  growth: Charge,
  { sharesData }: QuotaWrite,
): keyof Charge | undefined {
  const after = plus(used, growth);
  if ((growth.bytes > 0 || sharesData === true) && after.bytes > bytes) return 'bytes';
  if (growth.objects > 0 && after.objects > objects) return 'objects';
  // Every object can be hidden by a marker without a check, so too many markers also stop new objects.
  const addsRecord = growth.objects + growth.markersAndUploads > 0;
  const hasTooMany = after.markersAndUploads > objects + MARKERS_AND_UPLOADS_ALLOWANCE;
  return addsRecord && hasTooMany ? 'markersAndUploads' : undefined;
}

function addedBy(write: QuotaWrite): Charge {
  return plus(write.added, partCharge(write.retainedBytes?.() ?? 0));
}

function retains(write: QuotaWrite): boolean {
  return (write.retainedBytes?.() ?? 0) > 0;
}

const HELD_BY_SNAPSHOTS =
  ' Snapshots hold some of the space: an object in a snapshot still counts after it is overwritten or deleted, until that snapshot is deleted.';

/** Names no figures, because the writer may belong to another account. */
function refusalText(owner: Owner, limit: keyof Charge, hasSnapshotBytes: boolean): string {
  const [what, remedy] = {
    bytes: ['size', 'Delete objects or versions, abort uploads'],
    objects: ['number of objects', 'Delete objects or versions'],
    markersAndUploads: ['number of delete markers and open uploads', 'Remove delete markers, abort uploads'],
  }[limit];
  const snapshots = limit === 'bytes' && hasSnapshotBytes ? HELD_BY_SNAPSHOTS : '';
  return `The request would exceed the ${owner}'s quota for the ${what}. ${remedy}, or have the quota raised.${snapshots}`;
}
