// The models of the operations on snapshots: creation, deletion, locks, schedules, restores and forks.

import type { ReplyOf } from '../../../../src/contracts/operations.ts';
import { DAY_MS } from '../../../../src/base/platform/clock.ts';
import { HOLD_DAYS } from '../../../../src/contracts/snapshot-holds.ts';
import { INTERVAL_SECONDS_MIN } from '../../../../src/contracts/snapshot-schedules.ts';
import type { Bucket } from './bucket.ts';
import { isDefinite, type Answer } from './caller.ts';
import type { Attempt } from './key-group.ts';
import { ABSENT } from './key-model.ts';
import { listPage, readHead, see } from './reads.ts';
import { Snapshot, type View } from './snapshot.ts';
import type { Place, World } from './world.ts';

const HELD_MAX = 5;
const FORKS_MAX = 2;
/** How early a wrong clock may end a hold (../clocks.ts). */
const EARLY_MS_MAX = 3.5 * DAY_MS;
/** A lock outlasts the run. */
const LOCK_MS = 300 * 24 * 3_600_000;

function heldSnapshots(world: World): Snapshot[] {
  const now = world.fromNow();
  return world.snapshots.filter(
    (snapshot) => snapshot.seenAt < Infinity && !snapshot.mayBeGone(now) && !snapshot.buckets[0].isForgotten,
  );
}

function pickAlias(world: World, fits: (view: View) => boolean = () => true): View | undefined {
  const held = heldSnapshots(world);
  const views = world.views.filter((view) => !view.isFork && held.includes(view.snapshot) && fits(view));
  return world.pickAny(views.filter(({ bucket }) => bucket === world.focus)) ?? world.pickAny(views);
}

function noteSeen(
  world: World,
  snapshot: Snapshot,
  { Buckets }: ReplyOf<'CreateSnapshot'>,
  answer: Answer,
): void {
  if (snapshot.seenAt < Infinity) return;
  snapshot.seenAt = answer.endedAt;
  for (const bucket of snapshot.buckets) {
    const name = Buckets.find(({ Name }) => Name === bucket.name)?.Alias;
    if (name === undefined) world.report(answer, `snapshot ${snapshot.reference} lacks ${bucket.name}`);
    else world.views.push({ name, bucket, snapshot, isFork: false, readyAt: answer.endedAt });
  }
}

function judgeAbsence(world: World, snapshot: Snapshot, answer: Answer): void {
  if (answer.refusal === 'NoSuchSnapshot' && !snapshot.mayBeGone(answer))
    world.report(answer, `snapshot ${snapshot.reference} has disappeared`);
}

/** Takes a snapshot of several buckets as their owner or as the operator, and lists it. */
export function createSnapshot(by: 'owner' | 'operator') {
  return async (world: World, bucket: Bucket): Promise<void> => {
    if (heldSnapshots(world).length >= HELD_MAX) return deleteSnapshot(world);
    const { account } = bucket;
    const isPeer = (other: Bucket): boolean =>
      other.isInUse && other.account === account && other.kind !== 'temporary';
    const buckets = bucket.kind === 'temporary' ? [bucket] : world.buckets.filter(isPeer);
    const snapshot = new Snapshot(world.newName('snapshot'), buckets, world.caller.now());
    world.snapshots.push(snapshot);
    const request = { Name: snapshot.reference, Buckets: buckets.map(({ name }) => name) };
    const expects = ['NoSuchBucket'];
    const answer =
      by === 'owner'
        ? await world.ask('CreateSnapshot', request, { account, expects })
        : await world.ask('AdminSnapshots', { Account: account, CreateSnapshot: request }, { expects });
    world.judgeRefusal(bucket, answer);
    const { reply } = answer;
    const created = reply === undefined || 'Number' in reply ? reply : reply.CreateSnapshot;
    if (created !== undefined) noteSeen(world, snapshot, created, answer);
    const view = world.views.find((one) => one.snapshot === snapshot && one.bucket === bucket);
    if (view !== undefined) await listPage(world, { bucket, view }, {});
  };
}

/** Finds the snapshots whose creation had no reply, and those of schedules. Returns whether it was answered. */
export async function checkSnapshotList(world: World, account: string): Promise<boolean> {
  const answer = await world.ask('ListSnapshots', {}, { account });
  if (answer.reply === undefined) return isDefinite(answer);
  const listed = new Map(
    answer.reply.Snapshots.map((one) => [one.Schedule === undefined ? one.Name : String(one.Number), one]),
  );
  for (const [reference, { Schedule = '' }] of listed) adoptScheduled(world, reference, Schedule);
  for (const snapshot of world.snapshots.filter((one) => one.account === account)) {
    const entry = listed.get(snapshot.reference);
    if (entry === undefined) {
      if (isHeld(snapshot, answer) && answer.reply.ContinuationToken === undefined)
        world.report(answer, `a schedule has deleted snapshot ${snapshot.reference} despite its hold`);
      if (snapshot.seenAt < answer.beganAt && answer.reply.ContinuationToken === undefined)
        judgeAbsence(world, snapshot, { ...answer, refusal: 'NoSuchSnapshot' });
    } else if (!snapshot.buckets[0].isForgotten) {
      if (snapshot.isDeleted.during(answer).includes(false)) noteSeen(world, snapshot, entry, answer);
      else world.report(answer, `the deleted snapshot ${snapshot.reference} is listed`);
    }
  }
  return true;
}

function adoptScheduled(world: World, reference: string | undefined, name: string): void {
  const schedule = world.schedules.get(name);
  if (schedule === undefined || reference === undefined) return;
  if (world.snapshots.some((known) => known.reference === reference)) return;
  const snapshot = new Snapshot(reference, [schedule.bucket], schedule.beganAt);
  snapshot.mayVanish = true;
  world.snapshots.push(snapshot);
}

export async function listSnapshots(world: World, { account }: Bucket): Promise<void> {
  await checkSnapshotList(world, account);
  await holdScheduled(world, account);
}

/** Previews a restore from the newest scheduled snapshot. The holds stay below the limit of a schedule. */
async function holdScheduled(world: World, account: string): Promise<void> {
  const snapshot = world.snapshots.findLast((one) => one.account === account && /^\d+$/.test(one.reference));
  if (snapshot === undefined || world.snapshots.filter(({ hold }) => hold).length >= HELD_MAX) return;
  const untilMs = Date.now() + HOLD_DAYS * DAY_MS;
  const request = { Snapshot: snapshot.reference, DryRun: true };
  const expects = ['NoSuchSnapshot'];
  const answer = await world.askIn(snapshot.buckets[0], 'RestoreSnapshot', request, { expects });
  if (answer.reply?.Hold === 'held') snapshot.hold ??= { untilMs, takenAt: answer.endedAt };
}

/** A recovery may lose a hold, and a wrong clock may end it early. */
function isHeld({ hold, buckets }: Snapshot, { beganAt }: Answer): boolean {
  if (hold === undefined || hold.takenAt >= beganAt || buckets[0].isForgotten) return false;
  return Date.now() + EARLY_MS_MAX < hold.untilMs;
}

export async function deleteSnapshot(world: World): Promise<void> {
  // The oldest one usually stays, so that its objects live through the faults and the repairs.
  const snapshot = world.pickAny(heldSnapshots(world).slice(world.chance.pick([0, 1, 2, 2, 3])));
  const view = pickAlias(world, (one) => one.snapshot === snapshot);
  if (view !== undefined) await listPage(world, { bucket: view.bucket, view }, {});
  if (snapshot?.mayBeGone(world.fromNow()) !== false) return;
  await snapshot.isDeleted.change(true, world.caller.now(), async () => {
    const { account, reference, isLocked } = snapshot;
    const answer = await world.ask(
      'DeleteSnapshot',
      { Snapshot: reference },
      { account, expects: ['SnapshotLocked'] },
    );
    const wasLocked = answer.refusal === 'SnapshotLocked';
    if ((wasLocked || answer.reply !== undefined) && !isLocked.during(answer).includes(wasLocked))
      world.report(
        answer,
        `snapshot ${reference} is ${wasLocked ? 'locked without a request' : 'deleted despite its lock'}`,
      );
    return answer;
  });
}

export async function lockSnapshot(world: World): Promise<void> {
  const held = heldSnapshots(world);
  const isLocked = (one: Snapshot): boolean => one.isLocked.during(world.fromNow()).includes(true);
  const snapshot = held.some(isLocked) ? undefined : world.pickAny(held);
  await snapshot?.isLocked.change(true, world.caller.now(), async () => {
    const request = {
      Snapshot: snapshot.reference,
      LockedUntil: new Date(Date.now() + LOCK_MS).toISOString(),
    };
    const aheadMs = world.clockAheadMs;
    const answer = await world.ask('LockSnapshot', request, {
      account: snapshot.account,
      expects: ['NoSuchSnapshot', 'InvalidArgument'],
    });
    if (answer.refusal === 'InvalidArgument' && Math.max(aheadMs, world.clockAheadMs) < LOCK_MS)
      world.report(answer, `the lock was refused: ${answer.error?.message}`);
    judgeAbsence(world, snapshot, answer);
    return answer;
  });
}

export async function putSnapshotSchedule(world: World, bucket: Bucket): Promise<void> {
  const Name = `of-${bucket.name}`;
  if (!world.schedules.has(Name)) world.schedules.set(Name, { bucket, beganAt: world.caller.now() });
  const request = {
    Name,
    Buckets: [bucket.name],
    IntervalSeconds: INTERVAL_SECONDS_MIN,
    KeepCount: world.chance.integer(1, 2),
  };
  await world.ask('PutSnapshotSchedule', request, { account: bucket.account });
}

export async function deleteSnapshotSchedule(world: World, { name, account }: Bucket): Promise<void> {
  await world.ask(
    'DeleteSnapshotSchedule',
    { Name: `of-${name}` },
    { account, expects: ['NoSuchSnapshotSchedule'] },
  );
}

/** Restores one group. Each key is a write of its own. */
export async function restoreSnapshot(world: World): Promise<void> {
  const view = pickAlias(world, ({ bucket }) => bucket.isInUse);
  if (view === undefined) return;
  const { bucket, snapshot } = view;
  const group = bucket.activeGroup(world.chance.chance(0.8) ? 'hot' : 'log');
  const Prefix = group.prefix;
  await listPage(world, { bucket, view }, { Prefix });
  await readHead(world, { ...world.placeIn(bucket, group), view });
  const sizes = group.keys.flatMap((key) => snapshot.sightOf(group, key)?.size ?? []);
  if (sizes.length < group.keys.length) return;
  const span = world.fromNow(`RestoreSnapshot #${world.caller.calls + 1} without a reply`);
  const attempts = group.keys.map((key, index) =>
    group.attempt(
      { ...snapshot.sightOf(group, key), kind: 'write', how: 'restore', key, size: sizes[index] },
      span,
    ),
  );
  const answer = await world.askIn(
    bucket,
    'RestoreSnapshot',
    { Snapshot: snapshot.reference, Prefix },
    { expects: ['NoSuchSnapshot'] },
  );
  judgeAbsence(world, snapshot, answer);
  for (const [index, key] of group.keys.entries()) {
    // A restore that is refused may have written some keys before the snapshot was deleted.
    if (answer.reply !== undefined)
      settleRestore(world, { bucket, group, key, size: sizes[index] }, attempts[index], answer);
    else if (!answer.mayHaveApplied && answer.refusal === undefined) attempts[index].withdraw();
  }
}

function settleRestore(
  world: World,
  { group, key, size }: Place & { readonly size: number },
  attempt: Attempt,
  answer: Answer<ReplyOf<'RestoreSnapshot'>>,
): void {
  const { Restored, Removed, Errors, Unchanged, ContinuationToken } = answer.reply!;
  const isOfKey = ({ Key }: { readonly Key: string }): boolean => Key === key;
  if (Restored.some(isOfKey) || Removed.some(isOfKey)) return attempt.happened(answer);
  if (Errors.some(isOfKey)) return attempt.withdraw();
  // A key also counts as unchanged if an attempt of this restore has written it.
  if (Unchanged === 0) attempt.withdraw();
  else attempt.happened(answer, { isOptional: true });
  if (ContinuationToken === undefined) see(world, { group }, [{ key, size }], answer);
}

export async function forkBucket(world: World): Promise<void> {
  const view = world.views.filter(({ isFork }) => isFork).length < FORKS_MAX ? pickAlias(world) : undefined;
  if (view === undefined) return;
  const { bucket, snapshot } = view;
  const name = world.newName('fork');
  const request = {
    Bucket: name,
    SourceBucket: bucket.name,
    Snapshot: snapshot.reference,
    MaxKeys: world.chance.pick([2, 5, 50]),
  };
  // A repeated call resumes the fork.
  for (let failures = 0; failures < 3 && !snapshot.mayBeGone(world.fromNow());) {
    const answer = await world.ask('ForkBucket', request, {
      account: bucket.account,
      expects: ['NoSuchSnapshot'],
    });
    judgeAbsence(world, snapshot, answer);
    if (answer.reply === undefined) failures += 1;
    else if (answer.reply.ContinuationToken === undefined) {
      const fork = { name, bucket, snapshot, isFork: true, readyAt: answer.endedAt };
      world.views.push(fork);
      await listPage(world, { bucket, view: fork }, {});
      return;
    }
  }
}

export async function diffSnapshots(world: World): Promise<void> {
  const view = pickAlias(world, ({ bucket }) => bucket.isInUse && bucket.kind !== 'temporary');
  if (view === undefined) return;
  const { bucket, snapshot } = view;
  const request = { BucketName: bucket.name, From: snapshot.reference };
  const answer = await world.ask('DiffSnapshots', request, {
    account: bucket.account,
    expects: ['NoSuchSnapshot'],
  });
  judgeAbsence(world, snapshot, answer);
  if (answer.reply === undefined) return;
  const { Changes, ContinuationToken } = answer.reply;
  for (const group of ContinuationToken ? [] : bucket.groups.values()) {
    const unchanged = group.keys.filter((key) => !Changes.some(({ Key }) => Key === key));
    for (const sight of unchanged.flatMap((key) => snapshot.sightOf(group, key) ?? []))
      see(world, { group }, [{ ...sight }], answer);
  }
  for (const { Key: key, Before, After } of Changes) {
    const group = bucket.groupOf(key);
    if (group === undefined) return world.report(answer, `it lists the key ${key}`);
    see(world, { group, view }, [{ key, size: Before?.Size ?? ABSENT }], answer);
    see(world, { group }, [{ key, size: After?.Size ?? ABSENT }], answer);
  }
}
