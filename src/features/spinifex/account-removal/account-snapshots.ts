// Finds and deletes the snapshots and snapshot schedules of a terminating account. Those of the operator
// stay, even if they include the account's buckets.

import { isS3Error } from '../../../contracts/s3-errors.ts';
import { operatorCaller } from '../../snapshots/caller.ts';
import { deleteSnapshot, isLocked } from '../../snapshots/locks.ts';
import type { SnapshotService } from '../../snapshots/snapshot-parts.ts';
import type { Attempt } from './bucket-emptier.ts';

/** Passes a barrier. */
export async function snapshotsOf(parts: SnapshotService, account: string) {
  const { catalog, schedules } = parts.snapshots;
  const isOwn = (record: { readonly account: string }): boolean => record.account === account;
  const snapshots = (await catalog.list()).filter(isOwn);
  return { snapshots, schedules: schedules.viewedAll().filter(isOwn) };
}

/** Deletes the schedules and the unlocked snapshots, and returns how many that were. */
export async function deleteSnapshotsOf(
  parts: SnapshotService,
  account: string,
  { isOver }: Attempt,
): Promise<number> {
  const { snapshots, schedules } = await snapshotsOf(parts, account);
  let deleted = 0;
  for (const { name } of schedules) {
    if (isOver()) return deleted;
    await parts.snapshots.schedules.change(account, name, () => undefined);
    deleted += 1;
  }
  for (const snapshot of snapshots.filter((one) => !isLocked(one, parts.time))) {
    if (isOver()) break;
    try {
      await deleteSnapshot(parts, operatorCaller(account), snapshot);
      deleted += 1;
    } catch (error) {
      if (!isS3Error(error) || !['SnapshotLocked', 'NoSuchSnapshot'].includes(error.code)) throw error;
    }
  }
  return deleted;
}
