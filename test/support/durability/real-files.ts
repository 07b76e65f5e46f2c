// Gives the durability checker the files of real nodes, which may be running. It takes no lock and writes
// nothing.

import { closeSync, fstatSync, openSync, readdirSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { systemCodeOf } from '../../../src/base/core/errors.ts';
import { lmdbTablesOf } from './lmdb-pages.ts';
import type { MachineReader } from './machine-reader.ts';

const UNREADABLE = ['ENOENT', 'ENOTDIR', 'EIO'];
/** A message in a block of nats-server: length:4  sequence:8  time:8  subject length:2 … checksum:8 */
const MESSAGE_BYTES_MIN = 30;
const HAS_HEADERS = 2 ** 31;
/** The upper bits mark a message as erased, or as the tombstone of an earlier one. */
const SEQUENCE_BYTES = 6;

export const realFiles: MachineReader = {
  list: (directory) => ifReadable(() => readdirSync(directory)),
  stat: (path) =>
    ifReadable(() => {
      const { dev, ino, birthtimeNs, ctimeNs, size } = statSync(path, { bigint: true });
      // The time of a change is coarse, so an append within the same tick shows only in the size.
      const version = `${ctimeNs} ${size}`;
      return { identity: `${ino} ${birthtimeNs}`, version, sizeBytes: Number(size), device: String(dev) };
    }),
  read: (path, offset = 0, length = Infinity) => withFile(path, (file) => readAt(file, offset, length)),
  tables: (path) => withFile(path, (file) => lmdbTablesOf((offset, length) => readAt(file, offset, length))),
  lastSequence(store, stream) {
    const directory = join(store, 'jetstream', '$G', 'streams', stream, 'msgs');
    const blocks = realFiles.list(directory)?.filter((name) => name.endsWith('.blk'));
    if (blocks === undefined) return undefined;
    return Math.max(0, ...blocks.map((name) => lastSequenceIn(realFiles.read(join(directory, name)))));
  },
};

function lastSequenceIn(block: Buffer = Buffer.alloc(0)): number {
  let last = 0;
  for (let at = 0; at + MESSAGE_BYTES_MIN <= block.length;) {
    const length = block.readUInt32LE(at) % HAS_HEADERS;
    if (length < MESSAGE_BYTES_MIN || at + length > block.length) break;
    last = Math.max(last, block.readUIntLE(at + 4, SEQUENCE_BYTES));
    at += length;
  }
  return last;
}

function readAt(file: number, offset: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(Math.max(0, Math.min(length, fstatSync(file).size - offset)));
  return bytes.subarray(0, readSync(file, bytes, 0, bytes.length, offset));
}

function withFile<T>(path: string, use: (file: number) => T): T | undefined {
  return ifReadable(() => {
    const file = openSync(path, 'r');
    try {
      return use(file);
    } finally {
      closeSync(file);
    }
  });
}

function ifReadable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (UNREADABLE.includes(systemCodeOf(error) ?? '')) return undefined;
    throw error;
  }
}
