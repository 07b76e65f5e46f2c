// Takes a snapshot, for CreateSnapshot and for a scheduled run.
//
// Invariants:
//   1. An acknowledged snapshot contains every bucket that its scope had at its position. The commit has no
//      condition on buckets, so the scope is resolved again afterwards. If it has gained a bucket, the
//      snapshot is withdrawn and taken again.
//   2. Names and limits are checked in the compare-and-set of the catalog, so concurrent callers cannot
//      break them.

import type { BucketRecord } from '../../contracts/records.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { OPERATOR_OWNER } from '../../contracts/snapshot-schedules.ts';
import type { SnapshotRecord } from '../../contracts/snapshots.ts';
import { definedFields } from '../../s3/service/handler.ts';
import type { SnapshotCaller } from './caller.ts';
import { resolveScope, type ResolvedScope } from './scope.ts';
import type { SnapshotService } from './snapshot-parts.ts';

const TRIES_MAX = 8;
export const NO_BUCKET = 'There is no bucket to take a snapshot of.';

export interface SnapshotOrder {
  /** Undefined: all buckets. */
  readonly names: readonly string[] | undefined;
  readonly name?: string | undefined;
  readonly lockedUntil?: string | undefined;
  /** A scheduled snapshot leaves out the buckets that are missing or denied. Any other one fails. */
  readonly schedule?: string;
  /** Called with the catalog that the commit is conditional on. It may throw a refusal. */
  readonly check?: (existing: readonly SnapshotRecord[]) => void;
}

export interface TakenSnapshot extends Pick<ResolvedScope, 'problem'> {
  readonly snapshot: SnapshotRecord;
}

export async function takeSnapshot(
  parts: SnapshotService,
  caller: SnapshotCaller,
  order: SnapshotOrder,
): Promise<TakenSnapshot> {
  const actions = ['s3:SnapshotCreate', ...(order.lockedUntil === undefined ? [] : ['s3:SnapshotLock'])];
  const resolve = (): Promise<ResolvedScope> => resolveScope(parts, caller, { names: order.names, actions });
  let scope = await resolve();
  for (let tries = 0; tries < TRIES_MAX; tries += 1) {
    const { buckets, problem } = scope;
    if (problem !== undefined && (order.schedule === undefined || buckets.length === 0)) throw problem;
    if (buckets.length === 0) throw invalidRequest(NO_BUCKET);
    const snapshot = await commit(parts, caller, order, buckets);
    scope = await resolve();
    const included = new Set(buckets.map(({ id }) => id));
    if (scope.buckets.every(({ id }) => included.has(id))) return { snapshot, problem };
    await withdraw(parts, snapshot);
  }
  throw new S3Error('OperationAborted', 'Buckets were created during every attempt. Try again.');
}

async function commit(
  parts: SnapshotService,
  { account }: SnapshotCaller,
  { name, lockedUntil, schedule, check }: SnapshotOrder,
  buckets: readonly BucketRecord[],
): Promise<SnapshotRecord> {
  const { catalog, completenessProblem } = parts.snapshots;
  const outcome = await catalog.create((number, existing) => {
    const problem = completenessProblem();
    if (problem !== undefined) throw invalidRequest(problem);
    check?.(existing);
    if (name !== undefined && existing.some((other) => other.account === account && other.name === name))
      throw new S3Error('SnapshotAlreadyExists', undefined, { fields: { Snapshot: name } });
    return definedFields<SnapshotRecord>({
      v: 1,
      number,
      name,
      account,
      operator: account === OPERATOR_OWNER ? true : undefined,
      created: new Date(parts.time.latestMs()).toISOString(),
      buckets: buckets.map((bucket) => ({ id: bucket.id, name: bucket.name, account: bucket.account })),
      lockedUntil,
      schedule,
    });
  });
  if (outcome.kind === 'refused') throw new S3Error('TooManySnapshots', outcome.reason);
  return outcome.record;
}

/** No caller was told of the snapshot or of its lock. One that another caller has locked since is kept. */
async function withdraw(parts: SnapshotService, { number, lockedUntil }: SnapshotRecord): Promise<void> {
  await parts.snapshots.catalog.change(number, (record) =>
    record.lockedUntil === lockedUntil ? undefined : record,
  );
}
