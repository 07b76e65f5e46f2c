// Checks the items of "Before production" (docs/guide/monitoring.md) that no other check covers.
//
// Invariant: none of them fails, because a trial may ignore them all, and scripts rely on the exit code.

import { execFile } from 'node:child_process';
import { promises } from 'node:fs';
import { promisify } from 'node:util';
import { bytesText } from '../../base/core/amounts.ts';
import { found, ok, unknown, warning, type Check } from './check.ts';
import { SYNCHRONIZE } from './clocks.ts';

/** What the kernel leaves of 2 GB. */
const MEMORY_BYTES_MIN = 1.7e9;
const PROGRAM_TIMEOUT_MS = 3_000;
/** By the magic numbers of statfs(2). */
const SUITABLE = new Map([
  [0xef53, 'ext4'],
  [0x58465342, 'XFS'],
  [0x9123683e, 'Btrfs'],
  [0x2fc12fc1, 'ZFS'],
]);
const UNSUITABLE = new Map([
  [0x01021994, 'tmpfs, which a reboot empties'],
  [0x794c7630, 'an overlay, which is deleted with its container'],
  [0x6969, 'NFS, a network file system'],
  [0xff534d42, 'CIFS, a network file system'],
  [0xfe534d42, 'SMB, a network file system'],
  [0x65735546, 'FUSE, which may ignore syncs'],
]);

export async function checkFileSystem(path: string): Promise<Check> {
  const { type } = await promises.statfs(path);
  const [good, bad] = [SUITABLE.get(type), UNSUITABLE.get(type)];
  if (good !== undefined) return ok('file-system', `${path} is on ${good}.`);
  const remedy = 'In production, keep the data on a local disk with a file system such as ext4 or XFS.';
  if (bad !== undefined) return found('unsafe-file-system', `${path} is on ${bad}.`, remedy);
  return unknown('file-system', `${path} is on a file system of type 0x${type.toString(16)}.`, remedy);
}

export function checkMemory(limitBytes: number): Check {
  const detail = `The machine or container has ${bytesText(limitBytes)} of memory.`;
  if (limitBytes >= MEMORY_BYTES_MIN) return ok('memory', detail);
  return warning('memory', detail, 'Give it 2 GB, or the node refuses requests sooner under load.');
}

/** `address` is the IP address at which the other nodes reach this machine. */
export async function checkFixedAddress(address: string, program = 'ip'): Promise<Check> {
  const answer = await outputOf(program, ['-oneline', 'address', 'show', 'to', address]);
  const remedy = 'Make it static, unless the DHCP server reserves it for this machine.';
  if (answer === '') return unknown('address', `ip did not say whether ${address} is static.`, remedy);
  if (/\sdynamic\s/.test(answer))
    return warning('address', `The address ${address} is leased, and may change.`, remedy);
  return ok('address', `The address ${address} is static.`);
}

/** Covers what a comparison of clocks cannot see: a single node, and an error that all nodes share. */
export async function checkSynchronization(program = 'timedatectl'): Promise<Check> {
  const answer = await outputOf(program, ['show', '--property=NTPSynchronized', '--value']);
  if (answer === 'yes') return ok('clock', 'The clock of this machine is synchronized with NTP.');
  if (answer === 'no') return warning('clock', 'The clock of this machine is not synchronized.', SYNCHRONIZE);
  const detail = 'timedatectl did not say whether the clock of this machine is synchronized.';
  return unknown('clock', detail, 'Check the NTP client of this machine, or that of its host.');
}

/** Empty if the program fails, which the callers report as unknown. */
function outputOf(program: string, args: readonly string[]): Promise<string> {
  return promisify(execFile)(program, args, { timeout: PROGRAM_TIMEOUT_MS }).then(
    ({ stdout }) => stdout.trim(),
    () => '',
  );
}
