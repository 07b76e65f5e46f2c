// Gives the durability checker two views of a simulated machine: the files that its processes see, and what
// the worst power cut would leave of them. That cut loses every unsynced byte and name, and completes every
// unsynced deletion, hole and truncation.

import type { MachineReader } from '../../support/durability/machine-reader.ts';
import { Content } from '../content.ts';
import type { FileNode, SimulatedDisk } from '../disk.ts';
import { storedStreamOf } from './nats/store-layout.ts';
import { tablesOf } from './os/files/lmdb-file.ts';
import type { MachineFiles } from './os/files/machine-files.ts';

interface Seen {
  readonly identity: number;
  readonly inodeVersion: number;
  readonly content: Content;
  readonly version: number;
  readonly rewrites?: number;
}

interface View {
  find(medium: SimulatedDisk, path: string): ReturnType<SimulatedDisk['find']>;
  /** Called when a file has been changed or synced. */
  update(file: FileNode, path: string, before: Seen): Pick<Seen, 'content' | 'version' | 'rewrites'>;
}

export const LIVE: View = {
  find: (medium, path) => medium.find(path),
  update: ({ live }, _path, { version }) => ({ content: live, version: version + 1 }),
};

export const AFTER_POWER_CUT: View = {
  find: (medium, path) => medium.findAtWorst(path),
  update({ live, synced }, path, { content: before, version, rewrites = 0 }) {
    // LMDB writes only to free pages, and a power cut cannot tear its meta pages.
    const isTables = path.endsWith('.mdb');
    const content = isTables ? synced.copy() : synced.commonWith(live);
    if (content.hasPagesOf(before)) return { content, version, rewrites };
    return { content, version: version + 1, rewrites: rewrites + Number(isTables || !content.keeps(before)) };
  },
};

export function readerOf(files: MachineFiles, view: View): MachineReader {
  /** A power cut or a new disk replaces every file node. */
  const known = new WeakMap<FileNode, Seen>();
  let identities = 0;
  const open = (path: string) => {
    const disk = files.diskAt(path);
    const file = view.find(disk.medium, disk.innerPath(path));
    if (file?.kind !== 'file') return undefined;
    const inode = disk.inodeOf(file);
    let seen = known.get(file);
    if (seen?.inodeVersion !== inode.version) {
      const before = seen ?? {
        identity: (identities += 1),
        inodeVersion: 0,
        content: new Content(),
        version: 0,
      };
      seen = { identity: before.identity, inodeVersion: inode.version, ...view.update(file, path, before) };
      known.set(file, seen);
    }
    return { disk, inode, seen };
  };
  const reader: MachineReader = {
    list(directory) {
      const disk = files.diskAt(directory);
      const node = view.find(disk.medium, disk.innerPath(directory));
      return node?.kind === 'directory' ? node.list().sort() : undefined;
    },
    stat(path) {
      const file = open(path);
      if (file === undefined) return undefined;
      const { identity, version, rewrites, content } = file.seen;
      const [{ device }, { flippedAt }] = [file.disk, file.inode];
      return { identity, version, rewrites, sizeBytes: content.sizeBytes, device, flippedAt };
    },
    read(path, offset = 0, length = Infinity) {
      const content = open(path)?.seen.content;
      if (content === undefined) return undefined;
      const bytes = Buffer.allocUnsafe(Math.max(0, Math.min(length, content.sizeBytes - offset)));
      content.read(bytes, offset);
      return bytes;
    },
    tables(path) {
      const tables = tablesOf(open(path)?.seen.content);
      return tables && ((name) => tables.get(name) ?? []);
    },
    lastSequence: (store, stream) => storedStreamOf(reader, store, stream)?.lastSequence,
  };
  return reader;
}
