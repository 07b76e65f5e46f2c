// Detects the kind of a disk from the rotational flag that Linux reports for its block device.
//
// The flag of a virtual disk says nothing about the hardware behind it, so such a disk has no kind. Nor has a
// file system without one block device (btrfs, ZFS, NFS), or a volume that spans disks of both kinds.

import { readdir, readFile, realpath } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { DiskKind } from '../core/disk-kind.ts';
import { ifExists } from './if-exists.ts';

/** A container may hide parts of sysfs, and a driver may refuse an attribute. The disk is not at fault. */
const HIDDEN = ['EACCES', 'EPERM', 'ENOTDIR', 'EINVAL', 'EIO', 'ENXIO', 'ENODEV'];
const VIRTUAL_PATH = /\/(virtual\/block|virtio\d+|vbd-\d+|rbd)\//;
const VIRTUAL_MODEL = /qemu|virtual|vmware|vbox|persistentdisk|elastic block store/i;
const KIND_OF_FLAG: Readonly<Record<string, DiskKind>> = { 0: 'ssd', 1: 'hdd' };

/** `device` is the `st_dev` of a file. Resolves with undefined if the kind is unknown. */
export function kindOfDevice(device: bigint, sysfs = '/sys'): Promise<DiskKind | undefined> {
  const major = ((device >> 8n) & 0xfffn) | ((device >> 32n) & 0xfffff000n);
  const minor = (device & 0xffn) | ((device >> 12n) & 0xffffff00n);
  return kindAt(join(sysfs, 'dev', 'block', `${major}:${minor}`));
}

async function kindAt(link: string): Promise<DiskKind | undefined> {
  const found = await ifExists(realpath(link), HIDDEN);
  if (found === undefined) return undefined;
  const disk = (await attribute(found, 'partition')) === '' ? found : dirname(found);
  // Device-mapper and software RAID list the devices below them.
  const lower = (await ifExists(readdir(join(disk, 'slaves')), HIDDEN)) ?? [];
  if (lower.length > 0) {
    const kinds = await Promise.all(lower.map((name) => kindAt(join(disk, 'slaves', name))));
    return new Set(kinds).size === 1 ? kinds[0] : undefined;
  }
  if (VIRTUAL_PATH.test(disk) || VIRTUAL_MODEL.test(await attribute(disk, 'device/model'))) return undefined;
  return KIND_OF_FLAG[await attribute(disk, 'queue/rotational')];
}

/** Empty if the device has no such attribute. */
async function attribute(directory: string, name: string): Promise<string> {
  return (await ifExists(readFile(join(directory, name), 'utf8'), HIDDEN))?.trim() ?? '';
}
