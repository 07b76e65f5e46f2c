// Handles ListSnapshots, and describes a snapshot to a caller.
//
// Invariant: a caller sees only the buckets that it has the permission for, and only the names of its own
// account's snapshots and schedules.

import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { invalidArgument } from '../../contracts/s3-errors.ts';
import { SNAPSHOT_BUCKETS_PER_PAGE_MAX, SNAPSHOTS_PER_PAGE_MAX } from '../../contracts/snapshot-schedules.ts';
import { snapshotBucketName, type SnapshotBucket, type SnapshotRecord } from '../../contracts/snapshots.ts';
import { definedFields } from '../../s3/service/handler.ts';
import { decodeToken, encodeToken } from '../../s3/service/listing/listing.ts';
import { controls, type SnapshotCaller } from './caller.ts';
import { findSnapshot } from './find-snapshot.ts';
import { heldUntil } from './holds.ts';
import type { SnapshotService } from './snapshot-parts.ts';

type Described = ReplyOf<'CreateSnapshot'>;
type Members = readonly SnapshotBucket[];

/** The last bucket of the previous page. */
interface Cursor {
  readonly number: number;
  readonly bucketName: string;
}

export async function listSnapshots(
  parts: SnapshotService,
  caller: SnapshotCaller,
  request: Readonly<RequestOf<'ListSnapshots'>>,
): Promise<ReplyOf<'ListSnapshots'>> {
  const after = cursorIn(request.ContinuationToken ?? '');
  const limit = Math.min(request.MaxSnapshots ?? Infinity, SNAPSHOTS_PER_PAGE_MAX);
  const candidates = await candidatesOf(parts, caller, request.Snapshot);
  const visibleIn = visibility(parts, caller, request.BucketName);
  const page: Described[] = [];
  let room = SNAPSHOT_BUCKETS_PER_PAGE_MAX;
  for (const snapshot of candidates.filter(({ number }) => number >= after.number)) {
    const visible = await visibleIn(snapshot);
    const rest = visible.filter(({ name }) => snapshot.number > after.number || name > after.bucketName);
    if (rest.length === 0) continue;
    // Only a snapshot that is larger than a page is split.
    if (page.length === limit || (page.length > 0 && rest.length > room)) return truncated(page);
    page.push({ ...describeSnapshot(parts, caller, snapshot, rest), BucketCount: visible.length });
    room -= rest.length;
    if (room < 0) return truncated(page);
  }
  return { Snapshots: page };
}

export function describeSnapshot(
  parts: SnapshotService,
  caller: SnapshotCaller,
  snapshot: SnapshotRecord,
  buckets: Members,
): Described {
  const { number, name, account, created, lockedUntil, schedule } = snapshot;
  const isOwn = controls(caller, account);
  // The hold on a snapshot of several accounts would tell one of them when another one restores.
  const seesHold = isOwn || snapshot.buckets.every((member) => caller.reaches(member.account));
  return definedFields<Described>({
    Number: number,
    Name: isOwn ? name : undefined,
    Owner: account,
    Created: created,
    LockedUntil: lockedUntil,
    HeldUntil: seesHold ? heldUntil(snapshot, parts.time) : undefined,
    Schedule: isOwn ? schedule : undefined,
    BucketCount: buckets.length,
    Buckets: buckets.slice(0, SNAPSHOT_BUCKETS_PER_PAGE_MAX).map((member) => ({
      Name: member.name,
      Alias: snapshotBucketName(member, number),
      ...(parts.snapshots.sourceOf(member).deleted !== undefined && { Deleted: true }),
    })),
  });
}

async function candidatesOf(
  parts: SnapshotService,
  caller: SnapshotCaller,
  reference: string | undefined,
): Promise<readonly SnapshotRecord[]> {
  if (reference !== undefined) return [await findSnapshot(parts, caller, reference)];
  return parts.snapshots.catalog.list();
}

/** Returns a function that finds the visible buckets of a snapshot. It authorizes each bucket only once. */
function visibility(
  parts: SnapshotService,
  caller: SnapshotCaller,
  only: string | undefined,
): (snapshot: SnapshotRecord) => Promise<Members> {
  const verdicts = new Map<string, boolean>();
  return async ({ buckets }) => {
    const reached = buckets.filter(({ name, account }) => (only ?? name) === name && caller.reaches(account));
    for (const member of reached) {
      if (verdicts.has(member.id)) continue;
      const refusal = await caller.refusal('s3:ListSnapshots', parts.snapshots.sourceOf(member));
      verdicts.set(member.id, refusal === undefined);
    }
    return reached.filter(({ id }) => verdicts.get(id) === true);
  };
}

function truncated(page: Described[]): ReplyOf<'ListSnapshots'> {
  const last = page.at(-1);
  const cursor = `${last?.Number ?? 0}/${last?.Buckets.at(-1)?.Name ?? ''}`;
  return { Snapshots: page, ContinuationToken: encodeToken(cursor) };
}

function cursorIn(token: string): Cursor {
  if (token === '') return { number: 0, bucketName: '' };
  const [, number, bucketName = ''] = /^(\d{1,15})\/(.+)$/.exec(decodeToken(token)) ?? [];
  if (number === undefined)
    throw invalidArgument('The continuation token provided is incorrect', 'continuation-token');
  return { number: Number(number), bucketName };
}
