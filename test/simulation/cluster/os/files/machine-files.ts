// The files of one simulated machine: its disks and generated files, and the test's own access to them.
// Processes use node-fs.ts and lmdb.ts.
//
// The test's access needs no process, meets no injected fault and draws nothing from chance. What it changes
// is durable at once.

import { constants } from 'node:fs';
import { dirname, join } from 'node:path/posix';
import type { SeededChance } from '../../../../support/seeded-chance.ts';
import type { Content } from '../../../content.ts';
import { EPOCH_MS, type SimTime } from '../../../sim-time.ts';
import type { OsProcess } from '../os-process.ts';
import { fileError } from './errors.ts';
import { MachineDisk, type DiskHost, type Entry } from './machine-disk.ts';
import { writeAll } from './open-file.ts';
import { absolute, PathCalls, type Generated } from './path-calls.ts';

const DEFAULT_DISK_BYTES = 64 * 1024 ** 3;
/** The device 8:0. Each further disk has the next 16 minor numbers. */
const FIRST_DEVICE = 0x800;

/** `live` is what processes see. `synced` has only the names and bytes that were synced. */
export type FileState = 'live' | 'synced';

/** `path` is absolute. Undefined means that there is no such file. A file below /dev is generated endlessly. */
export type Provider = (path: string, process: OsProcess) => Generated | undefined;

/** What `tar` keeps of a file or directory. */
export interface Archive {
  readonly mode: number;
  readonly mtimeMs: number;
  readonly content: Content | ReadonlyMap<string, Archive>;
}

const isWithin = (path: string, top: string): boolean =>
  path.startsWith(top) && (path.length === top.length || path[top.length] === '/' || top === '/');

export class MachineFiles implements DiskHost {
  readonly time: SimTime;
  readonly chance: SeededChance;
  /** The root file system comes last, and every disk before those that it is mounted on. */
  readonly disks: MachineDisk[] = [];
  /** Grows whenever anything on a disk of this machine changes or is synced. */
  version = 0;
  syncsAllNames = false;
  hasHoles = true;
  readonly extraMs = { read: 0, sync: 0 };
  beforeTampering: DiskHost['beforeTampering'];
  readonly #providers: (readonly [prefix: string, provider: Provider])[] = [];
  readonly #calls = new PathCalls(
    { diskAt: (path) => this.diskAt(path), generated: () => undefined },
    { meetsFaults: false, nowMs: () => this.nowMs() },
  );

  constructor(time: SimTime, chance: SeededChance) {
    this.time = time;
    this.chance = chance;
    this.mount('/');
  }

  /** Adds an empty disk. Mounting '/' replaces the root file system. */
  mount(path: string, { totalBytes = DEFAULT_DISK_BYTES } = {}): MachineDisk {
    const device = Math.max(FIRST_DEVICE - 16, ...this.disks.map((disk) => disk.device)) + 16;
    const disk = new MachineDisk(this, { path: absolute(path), device, totalBytes });
    const replaced = this.disks.findIndex((other) => other.path === disk.path);
    if (replaced !== -1) this.disks.splice(replaced, 1)[0]!.cutPower();
    this.disks.push(disk);
    this.disks.sort((one, other) => other.path.length - one.path.length);
    this.mountsChanged();
    return disk;
  }

  /** The mounted disk that holds, or would hold, a path. */
  diskAt(path: string): MachineDisk {
    const whole = absolute(path);
    return this.disks.find((disk) => disk.isMounted && isWithin(whole, disk.path))!;
  }

  /** Registers read-only files at and below `prefix`, which only processes see. */
  provide(prefix: string, provider: Provider): void {
    this.#providers.push([absolute(prefix), provider]);
  }

  /** The disks keep an arbitrary part of what was not synced. */
  cutPower(): void {
    this.time.note('power cut');
    for (const disk of this.disks) disk.cutPower();
  }

  /** See `MachineDisk.flipBit`. */
  flipBit(path: string, offset?: number): number | undefined {
    return this.diskAt(path).flipBit(absolute(path), offset);
  }

  /** Differs from an earlier result if the file, or anything below the directory, has changed. 0 if absent. */
  versionOf(path: string): number {
    const [disk, node] = [this.diskAt(path), this.#find(path, 'live')];
    if (node === undefined) return 0;
    const below = node.kind === 'file' ? [] : node.list().map((name) => this.versionOf(join(path, name)));
    return Math.max(disk.inodeOf(node).version, ...below);
  }

  exists(path: string, state: FileState = 'live'): boolean {
    return this.#find(path, state) !== undefined;
  }

  /** The sorted names in a directory; none if there is no such directory. */
  list(path: string, state: FileState = 'live'): string[] {
    const node = this.#find(path, state);
    if (node?.kind !== 'directory') return [];
    if (state === 'live') return node.list().sort();
    return [...node.names].flatMap(([name, { durable }]) => (durable === undefined ? [] : [name])).sort();
  }

  /** The paths of all files below a directory. */
  filesBelow(path: string): string[] {
    if (this.#find(path, 'live')?.kind === 'file') return [absolute(path)];
    return this.list(path).flatMap((name) => this.filesBelow(join(path, name)));
  }

  /** A file's bytes without a copy, to read parts of them. Undefined if there is no such file. */
  contentOf(path: string, state: FileState = 'live'): Content | undefined {
    const node = this.#find(path, state);
    return node?.kind === 'file' ? node[state] : undefined;
  }

  /** Throws ENOENT if there is no such file. */
  readFile(path: string, state: FileState = 'live'): Buffer {
    const content = this.contentOf(path, state);
    if (content === undefined) throw fileError('ENOENT', { syscall: 'open', path });
    return content.bytes();
  }

  /** Also creates the missing directories. `mode` applies to a new file. */
  writeFile(path: string, data: string | Uint8Array, mode = 0o600): void {
    this.beforeTampering?.(path);
    this.#calls.mkdirs(dirname(absolute(path)));
    const file = this.#calls.open(path, constants.O_WRONLY | constants.O_CREAT | constants.O_TRUNC, mode);
    writeAll(file, typeof data === 'string' ? Buffer.from(data) : data);
    file.sync('fsync');
    file.close();
    this.#syncAbove(path);
  }

  makeDirectory(path: string, mode = 0o755): void {
    this.#calls.mkdirs(path, mode);
    this.#syncAbove(path);
  }

  /** Removes a file or a tree, if it exists. Mount points and the directories above them are only emptied. */
  remove(path: string): void {
    const node = this.#find(path, 'live');
    if (node === undefined) return;
    this.beforeTampering?.(path);
    for (const name of this.list(path)) this.remove(join(path, name));
    if (node.kind === 'file') this.#calls.unlink(path);
    else if (!this.disks.some((disk) => isWithin(disk.path, absolute(path)))) this.#calls.rmdir(path);
    this.#syncAbove(path);
  }

  /** Archives a file or a tree at one instant, across mount points. Hard links become separate files. */
  save(path: string): Archive {
    const node = this.#find(path, 'live');
    if (node === undefined) throw fileError('ENOENT', { syscall: 'stat', path });
    const { mode, mtimeMs } = this.diskAt(path).inodeOf(node);
    if (node.kind === 'file') return { mode, mtimeMs, content: node.live.copy() };
    const entries = this.list(path).map((name) => [name, this.save(join(path, name))] as const);
    return { mode, mtimeMs, content: new Map(entries) };
  }

  /** Replaces what is at `path` by an archive of any machine. The files get new inodes and change times. */
  restore(path: string, { mode, mtimeMs, content }: Archive): void {
    this.remove(path);
    if ('sizeBytes' in content) this.writeFile(path, content.bytes());
    else {
      this.makeDirectory(path);
      for (const [name, archive] of content) this.restore(join(path, name), archive);
    }
    this.#calls.setAttributes({ syscall: 'utime', path }, { mode, mtimeMs });
  }

  copyTree(from: string, to: string): void {
    this.restore(to, this.save(from));
  }

  /** The system calls of a process. */
  callsOf(process: OsProcess): PathCalls {
    const generated = (path: string): Generated | undefined => {
      for (const [prefix, provider] of this.#providers) {
        const found = isWithin(path, prefix) ? provider(path, process) : undefined;
        if (found !== undefined) return found;
      }
      return undefined;
    };
    return new PathCalls(
      { diskAt: (path) => this.diskAt(path), generated },
      { meetsFaults: true, nowMs: () => this.nowMs() + process.machine.skewMs },
    );
  }

  nowMs(): number {
    return EPOCH_MS + this.time.nowMs + this.time.skippedMs;
  }

  noteChange(): number {
    return (this.version += 1);
  }

  /** Gives every disk its mount point on the disk below it, and the machine its /tmp. */
  mountsChanged(): void {
    this.noteChange();
    for (const disk of this.disks.toReversed().slice(1)) {
      const below = this.diskAt(dirname(disk.path));
      const calls = new PathCalls(
        { diskAt: () => below, generated: () => undefined },
        { meetsFaults: false, nowMs: () => this.nowMs() },
      );
      if (calls.mkdirs(disk.path) !== undefined) this.#syncAbove(disk.path);
    }
    if (!this.exists('/tmp')) this.makeDirectory('/tmp');
  }

  #find(path: string, state: FileState): Entry | undefined {
    const disk = this.diskAt(path);
    const inner = disk.innerPath(absolute(path));
    return (state === 'live' ? disk.medium.find(inner) : disk.medium.findDurable(inner)) as Entry | undefined;
  }

  #syncAbove(path: string): void {
    for (let at = absolute(path); at !== '/';) {
      at = dirname(at);
      this.diskAt(at).sync(this.#find(at, 'live')!);
    }
  }
}
