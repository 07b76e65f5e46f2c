// Finds the process that listens on an address, as far as Linux's /proc shows it to this user.

import { readFile, readdir, readlink } from 'node:fs/promises';
import { isIPv4 } from 'node:net';
import { ifExists } from '../base/platform/if-exists.ts';
import type { Port } from '../base/platform/port-probe.ts';

export interface SocketOwner {
  readonly pid: number;
  /** The program and its arguments. */
  readonly command: readonly string[];
}

/** Columns of /proc/net/tcp and similar files. */
const LOCAL_COLUMN = 1;
const STATE_COLUMN = 3;
const INODE_COLUMN = 9;
/** The states of a listening TCP socket and of a bound UDP socket. */
const STATES = { tcp: '0A', udp: '07' } as const;
const ANY_IPV4 = '00000000';

/** Undefined when no process is found: it ended meanwhile, or belongs to another user. */
export async function ownerOf(address: Port): Promise<SocketOwner | undefined> {
  const inodes = await inodesAt(address);
  if (inodes.size === 0) return undefined;
  for (const entry of await readdir('/proc')) {
    if (!/^\d+$/.test(entry) || !(await holdsOne(entry, inodes))) continue;
    const command = (await read(`/proc/${entry}/cmdline`)).split('\0').filter((word) => word !== '');
    return { pid: Number(entry), command };
  }
  return undefined;
}

async function inodesAt({ host, port, protocol }: Port): Promise<ReadonlySet<string>> {
  const tables = await Promise.all([protocol, `${protocol}6`].map((name) => read(`/proc/net/${name}`)));
  const rows = tables.flatMap((table) => table.split('\n').slice(1));
  const found = rows.flatMap((row) => {
    const columns = row.trim().split(/\s+/);
    const [local = '', at = ''] = columns[LOCAL_COLUMN]?.split(':') ?? [];
    const isThere = parseInt(at, 16) === port && columns[STATE_COLUMN] === STATES[protocol];
    return isThere && overlaps(local, host) ? (columns[INODE_COLUMN] ?? []) : [];
  });
  return new Set(found);
}

/**
 * `local` is the address in host byte order. Host names and IPv6 addresses always match, because the port is
 * enough.
 */
function overlaps(local: string, host: string): boolean {
  if (!isIPv4(host) || host === '0.0.0.0' || local.length > ANY_IPV4.length || local === ANY_IPV4)
    return true;
  const bytes = host.split('.').map((part) => Number(part).toString(16).padStart(2, '0'));
  return local === bytes.reverse().join('').toUpperCase();
}

async function holdsOne(pid: string, inodes: ReadonlySet<string>): Promise<boolean> {
  const directory = `/proc/${pid}/fd`;
  const descriptors = await unlessGone(readdir(directory), []);
  for (const descriptor of descriptors) {
    const target = await unlessGone(readlink(`${directory}/${descriptor}`), '');
    const inode = /^socket:\[(\d+)\]$/.exec(target)?.[1];
    if (inode !== undefined && inodes.has(inode)) return true;
  }
  return false;
}

function read(path: string): Promise<string> {
  return unlessGone(readFile(path, 'utf8'), '');
}

/** Processes may exit during the scan, and those of other users cannot be inspected. */
async function unlessGone<T>(work: Promise<T>, instead: T): Promise<T> {
  return (await ifExists(work, ['ESRCH', 'EACCES', 'EPERM', 'EINVAL'])) ?? instead;
}
