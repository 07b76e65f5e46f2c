// Checks the limits that the kernel sets for a node: the size of UDP buffers and the number of open files.

import { readFile, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { ifExists } from '../../base/platform/if-exists.ts';
import { failed, ok, unknown, warning, type Check } from './check.ts';

/** With less, QUIC loses packets under load. */
const UDP_BUFFER_BYTES = 4 * 1024 * 1024;
/** With less, the gateway accepts fewer connections than it otherwise would. */
const DESCRIPTORS_WANTED = 60_000;
const DESCRIPTORS_USED_MAX = 0.9;
const RAISE_LIMIT =
  'Set LimitNOFILE=65536 in the systemd unit, or run `ulimit -n 65536` as root in the shell that starts the node. Then restart the node.';

/** `proc` is the mount point of the proc file system. The native core does not use the default size. */
export async function checkUdpBuffers(hasNativeCore: boolean, proc = '/proc'): Promise<readonly Check[]> {
  const names = ['rmem_max', 'wmem_max', ...(hasNativeCore ? [] : ['rmem_default'])];
  const settings = await Promise.all(
    names.map(async (name) => ({
      name: `net.core.${name}`,
      bytes: Number(await ifExists(readFile(join(proc, 'sys/net/core', name), 'utf8'))),
    })),
  );
  const describe = (some: typeof settings): string =>
    some.map(({ name, bytes }) => `${name} is ${bytes}`).join(', ');
  const command = (some: typeof settings): string =>
    `sysctl -w ${some.map(({ name }) => `${name}=${UDP_BUFFER_BYTES}`).join(' ')}`;
  if (settings.some(({ bytes }) => Number.isNaN(bytes))) {
    const remedy = `If this is a container, check on its host that they are at least as in: ${command(settings)}`;
    return [unknown('udp-buffers', 'The kernel does not show the sizes of UDP buffers here.', remedy)];
  }
  const small = settings.filter(({ bytes }) => bytes < UDP_BUFFER_BYTES);
  if (small.length === 0) return [ok('udp-buffers', `${describe(settings)}.`)];
  const remedy = `Run \`${command(small)}\`, keep that in /etc/sysctl.d, and restart the node.`;
  return [warning('udp-buffers', `${describe(small)}, so QUIC loses packets under load.`, remedy)];
}

/** `pid` is undefined while the node is stopped. The limit of another process says nothing about it. */
export async function checkDescriptors(pid: number | undefined, proc = '/proc'): Promise<readonly Check[]> {
  if (pid === undefined)
    return [unknown('descriptors', 'The node is not running, so it has no limit yet.', 'Start the node.')];
  const limits = await readFile(join(proc, String(pid), 'limits'), 'utf8');
  const [, value] = /^Max open files\s+(\d+)/m.exec(limits) ?? [];
  if (value === undefined) return [unknown('descriptors', 'The kernel shows no limit.', RAISE_LIMIT)];
  const limit = Number(value);
  const used = (await readdir(join(proc, String(pid), 'fd'))).length;
  const detail = `The node has ${used} of at most ${limit} files open`;
  if (used >= limit * DESCRIPTORS_USED_MAX) {
    const remedy = `Set LimitNOFILE=${Math.max(65_536, limit * 2)} in the systemd unit, and restart the node.`;
    return [failed('descriptors', `${detail}.`, remedy)];
  }
  if (limit >= DESCRIPTORS_WANTED) return [ok('descriptors', `${detail}.`)];
  return [warning('descriptors', `${detail}. The low limit restricts its S3 connections.`, RAISE_LIMIT)];
}
