// Damages chosen parts of a machine's files, and makes chosen system calls fail.

import { decodeGroup, rowsOf } from '../../../../src/metadata/rows/row-group.ts';
import { crc32 } from 'node:zlib';
import { PAGE_BYTES } from '../../content.ts';
import type { Context } from '../context.ts';
import { NODE_HEAD_BYTES, pagesOf, sizeOf, Snapshot, type Row } from '../os/files/lmdb-file.ts';
import { MachineDisk } from '../os/files/machine-disk.ts';
import { runningProcess } from '../os/node/running-process.ts';

/** The first byte of LMDB's magic number. */
export const LMDB_MAGIC_AT = 24;

/** `values` are those of LMDB. In the view, each of them is a group of `records`. */
export type TablePart = 'pages' | 'values' | 'records';

/** Flips a bit at each offset. */
export function flip({ site, host, checks }: Context, path: string, offsets: readonly number[]): void {
  site.note(`${offsets.length} bits flip in ${path} (${host.name})`);
  for (const offset of offsets) host.machine.files.flipBit(path, offset);
  if (offsets.length > 0) checks.noteDamage(host.machine, 'corrupt');
}

/** For each machine, the paths that `spoil` has changed, each with its new first byte. */
const spoiled = new WeakMap<object, Set<string>>();

/** Flips a bit in the first byte of each file, so that no reader can miss it. */
export function spoil(context: Context, paths: readonly string[]): void {
  const { files } = context.host.machine;
  const known = spoiled.get(files) ?? new Set();
  const stateOf = (path: string) => `${path} ${files.readFile(path)[0]}`;
  // A second flip could repair the file.
  for (const path of paths.filter((one) => !known.has(stateOf(one)))) {
    flip(context, path, [0]);
    spoiled.set(files, known.add(stateOf(path)));
  }
}

export function filesNamed({ host }: Context, directory: string, names: RegExp): string[] {
  return host.machine.files.filesBelow(directory).filter((path) => names.test(path));
}

/** Where each such part of a table, or the value of a key, begins in an intact LMDB file. */
export function offsetsOf({ host }: Context, path: string, table: string, part: TablePart | { key: string }) {
  const snapshot = new Snapshot(host.machine.files.contentOf(path)!);
  return snapshot.leavesOf(table).flatMap(({ value: pointer }) => {
    const start = pagesOf(pointer)[0] * PAGE_BYTES;
    if (part === 'pages') return start;
    let end = start + NODE_HEAD_BYTES;
    return snapshot.node('leaf', pointer).flatMap((row) => {
      end += sizeOf(row);
      if (typeof part === 'object') return row.text === part.key ? end - row.value.length : [];
      return part === 'values' ? end - row.value.length : recordOffsets(table, row, end);
    });
  });
}

function recordOffsets(table: string, { text, value }: Row, end: number): number[] {
  const records = rowsOf(decodeGroup(crc32(table), text, value)).filter(([, record]) => record !== '');
  let start = end;
  return records.reverse().map(([, record]) => (start -= record.length));
}

/**
 * A call on a descriptor has no path. So once a process has used such a path, its next call of that name on the
 * same disk fails with EIO, or the one after `skipped` of them.
 */
export type FileFault = readonly [path: RegExp, syscall: string, skipped?: number];

/** Each fault occurs at most once during `work`. */
export function withFileFaults<T>(
  { site, host }: Context,
  faults: readonly FileFault[],
  work: () => Promise<T>,
): Promise<T> {
  const { failsCall } = MachineDisk;
  const waiting = new Set(faults.map(([paths, name, skipped = 0]) => ({ paths, name, skipped, user: '' })));
  MachineDisk.failsCall = (disk, access, call) => {
    const { machine, pid } = runningProcess();
    const user = `${pid} ${disk.path}`;
    for (const fault of machine === host.machine ? waiting : []) {
      if (call.path === undefined ? fault.user !== user : !fault.paths.test(call.path)) continue;
      fault.user = user;
      if (call.syscall !== fault.name || (fault.skipped -= 1) >= 0) continue;
      site.note(`${fault.name} fails for ${fault.paths} (${host.name})`);
      return waiting.delete(fault);
    }
    return failsCall?.(disk, access, call) === true;
  };
  return work().finally(() => (MachineDisk.failsCall = failsCall));
}
