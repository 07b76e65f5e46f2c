// Adds the disks that `PREDASTORE_DISKS` names, while the node starts.
//
// Invariants:
//   1. A listed disk that has failed stays failed: an empty directory in its place may be a missing mount.
//   2. A store without room for parity starts without the new disk, so that its operator can reach it.

import { invalidConfig, messageOf } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import { isS3Error } from '../../contracts/s3-errors.ts';
import type { AdmitDisk, DiskAdmin } from '../../storage/disks/disk-admin.ts';
import { disksStatusWithRoom } from '../../storage/disks/disk-report.ts';
import type { NodeDisks } from '../../storage/disks/node-disks.ts';
import type { StatusCache } from '../health/status-cache.ts';
import { checkUnattendedAddition, NoRoomForParity, type AddedSpaceParts } from '../layout/added-space.ts';

export interface NamedDisksPlan
  extends Pick<NodeSettings, 'node' | 'namedDisks'>, Pick<AddedSpaceParts, 'layout' | 'members'> {
  readonly disks: NodeDisks;
  readonly admin: DiskAdmin;
  readonly statuses: Pick<StatusCache, 'of'>;
}

/** Rejects with `invalid-config` if a directory cannot be a disk. */
export async function addNamedDisks(
  { node: { id }, namedDisks = [], layout, members, disks, admin, statuses }: NamedDisksPlan,
  { clock, logger }: Pick<Runtime, 'clock' | 'logger'>,
): Promise<void> {
  // This node does not answer requests for its status yet.
  const statusOf = (node: NodeId) =>
    node === id ? Promise.resolve(disksStatusWithRoom(disks)) : statuses.of(node);
  const admit: AdmitDisk = (space) =>
    checkUnattendedAddition({ layout, members, clock, statusOf }, space && { id, space });
  for (const path of namedDisks.filter((named) => !disks.all.some((disk) => disk.path === named))) {
    try {
      await admin.answer({ action: 'add', node: id, path }, admit);
    } catch (error) {
      if (!(error instanceof NoRoomForParity))
        throw isS3Error(error) ? invalidConfig(`PREDASTORE_DISKS: ${messageOf(error)}`) : error;
      logger.error('a disk of PREDASTORE_DISKS is not in use', {
        path,
        reason: `${error.message} Then restart the container.`,
      });
    }
  }
}
