// One disk of a simulated machine. It adds attributes, space, latency and faults to the names and bytes of
// test/simulation/disk.ts, which decides what a power cut keeps.

import type { SeededChance } from '../../../../support/seeded-chance.ts';
import { Chance } from '../../../chance.ts';
import { PAGE_BYTES } from '../../../content.ts';
import { SimulatedDisk, type DirectoryNode, type FileNode, type Loss } from '../../../disk.ts';
import { keepEverything, lossByChance } from '../../../loss.ts';
import type { OsProcess } from '../os-process.ts';
import { fileError, type Call } from './errors.ts';

export type Entry = FileNode | DirectoryNode;

/** Attributes are durable at once. */
export interface Inode {
  mode: number;
  readonly birthtimeMs: number;
  atimeMs: number;
  mtimeMs: number;
  ctimeMs: number;
  links: number;
  descriptors: number;
  /** The space that the file takes. */
  allocatedBytes: number;
  /** The machine's count of changes when this file was last changed or synced. */
  version: number;
  /** The offsets of the bytes in which the test has flipped a bit. */
  flippedAt?: readonly number[];
  /** The pages with a bad sector. They are not in the page cache either. */
  unreadablePages?: Set<number> | undefined;
}

export interface DiskHost {
  readonly chance: SeededChance;
  /** Whether a sync of anything makes all names of its disk durable, as on ext4. POSIX does not promise it. */
  readonly syncsAllNames: boolean;
  /** Whether the file systems can punch holes. */
  readonly hasHoles: boolean;
  /** What asynchronous calls take beyond those of a fast disk. */
  readonly extraMs: Partial<Record<Latency, number>>;
  /** Called before the test itself removes or changes what is at a path. */
  readonly beforeTampering: ((path: string) => void) | undefined;
  nowMs(): number;
  /** Counts a change, and returns the new count. */
  noteChange(): number;
  /** Called when a disk has come, gone or been replaced. */
  mountsChanged(): void;
}

export interface DiskOptions {
  readonly path: string;
  readonly device: number;
  readonly totalBytes: number;
}

const LATENCY_MS = { call: 0.05, read: 0.05, sync: 1 } as const;
export type Latency = keyof typeof LATENCY_MS;

const inPages = (bytes: number): number => Math.ceil(bytes / PAGE_BYTES) * PAGE_BYTES;

export class MachineDisk {
  /** Decides whether a single call fails. */
  static failsCall: ((disk: MachineDisk, access: 'read' | 'change', call: Call) => boolean) | undefined;
  /** The mount point. */
  readonly path: string;
  readonly device: number;
  readonly totalBytes: number;
  /** Multiplies the time of asynchronous calls. Synchronous calls take no time. */
  slowness = 1;
  /** Changes and syncs fail with EIO. */
  failWrites = false;
  /** Every call fails with EIO. LMDB still reads what it has mapped. */
  failAll = false;
  /** Changes fail with EROFS. */
  isReadOnly = false;
  /**
   * Linux caches so many adjacent pages as one unit, except at the beginning of a file. A bad sector fails the
   * whole unit, unless a read bypasses the page cache.
   */
  cacheUnitPages = 1;
  /** Set when `failsCall` fails a call. The durability checker resets it. */
  hasFailedCall = false;
  /** Replaced by a power cut, an unmount and `erase`. Descriptors of an earlier one fail with EIO. */
  medium = new SimulatedDisk();
  readonly #host: DiskHost;
  readonly #inodes = new Map<number, Inode>();
  /** Directories with unsynced names, each with those that share a rename with it. */
  readonly #unsynced = new Map<DirectoryNode, DirectoryNode[]>();
  #isMounted = true;
  #usedBytes = 0;
  #fillerBytes = 0;
  #hung: (() => void)[] | undefined;

  constructor(host: DiskHost, { path, device, totalBytes }: DiskOptions) {
    this.#host = host;
    this.path = path;
    this.device = device;
    this.totalBytes = inPages(totalBytes);
    this.#format();
  }

  get isMounted(): boolean {
    return this.#isMounted;
  }

  get hasHoles(): boolean {
    return this.#host.hasHoles;
  }

  get isHung(): boolean {
    return this.#hung !== undefined;
  }

  get availableBytes(): number {
    return Math.max(0, this.totalBytes - this.#usedBytes - this.#fillerBytes);
  }

  /** Replaces the disk by an empty one without faults. */
  erase(): void {
    this.#host.beforeTampering?.(this.path);
    this.#format();
    this.endFaults();
    this.#host.mountsChanged();
  }

  /** The disk keeps all that was written, and its mount point shows the directory below it. */
  unmount(): void {
    if (this.path === '/') throw new Error('the root file system cannot be unmounted');
    this.#host.beforeTampering?.(this.path);
    this.#restart(keepEverything);
    this.#isMounted = false;
    this.#host.mountsChanged();
  }

  remount(): void {
    this.#isMounted = true;
    this.#host.mountsChanged();
  }

  /**
   * Takes a snapshot as a hypervisor does, which has what a power cut would keep. The result puts the disk back
   * to it, with the same inodes and change times. Call that while the machine is off.
   */
  snapshot(): () => void {
    const medium = this.medium.crash(this.#drawLoss());
    const inodes = structuredClone(this.#inodes);
    return () => {
      this.#host.beforeTampering?.(this.path);
      this.medium = medium;
      this.#inodes.clear();
      for (const [number, inode] of inodes) this.#inodes.set(number, { ...inode });
      this.#restart(keepEverything);
    };
  }

  /** Another program takes all but `leftBytes` of the free space. What is freed later can be used again. */
  fill(leftBytes = 0): void {
    this.#fillerBytes = Math.max(0, this.totalBytes - this.#usedBytes - inPages(leftBytes));
  }

  free(): void {
    this.#fillerBytes = 0;
  }

  /** Asynchronous calls wait until `resume`. */
  hang(): void {
    this.#hung ??= [];
  }

  resume(): void {
    const waiting = this.#hung ?? [];
    this.#hung = undefined;
    for (const action of waiting) action();
  }

  /** Ends every fault but an unmount and bad sectors. */
  endFaults(): void {
    this.failWrites = this.failAll = this.isReadOnly = false;
    this.slowness = 1;
    this.free();
    this.resume();
  }

  /** Gives pages of the file at the machine's `path` a bad sector. It follows the file through renames. */
  failPages(path: string, pages: readonly number[]): void {
    const inode = this.inodeOf(this.medium.file(this.innerPath(path)));
    inode.unreadablePages = new Set([...(inode.unreadablePages ?? []), ...pages]);
  }

  /** The bad sectors return their bytes again. */
  endReadErrors(): void {
    for (const inode of this.#inodes.values()) inode.unreadablePages = undefined;
  }

  /** Inverts a synced bit of the file at the machine's `path`. Returns its byte's offset, if it has one. */
  flipBit(path: string, offset?: number): number | undefined {
    const inner = this.innerPath(path);
    const file = this.medium.file(inner);
    const sizeBytes = Math.min(file.live.sizeBytes, file.synced.sizeBytes);
    if (sizeBytes === 0) return undefined;
    this.#host.beforeTampering?.(path);
    const { chance } = this.#host;
    const at = offset ?? chance.integer(0, sizeBytes - 1);
    const bit = 1 << chance.integer(0, 7);
    this.medium.tamper(inner, (content) => {
      const byte = Buffer.alloc(1);
      if (content.read(byte, at) === 1) content.write(Buffer.of(byte[0]! ^ bit), at);
    });
    const inode = this.#stamp(file);
    inode.flippedAt = [...(inode.flippedAt ?? []), at];
    return at;
  }

  cutPower(): void {
    this.#restart(this.#drawLoss());
  }

  /** Runs `action` in `process` once the disk has done a call. */
  after(process: OsProcess, latency: Latency, action: () => void): void {
    const delayMs = this.slowness * LATENCY_MS[latency] * (0.5 + 4 * this.#host.chance.fraction() ** 3);
    process.after(delayMs + (this.#host.extraMs[latency] ?? 0), () => {
      if (this.#hung === undefined) action();
      else this.#hung.push(() => this.after(process, latency, action));
    });
  }

  /** Throws the error of an injected fault. */
  check(access: 'read' | 'change', call: Call): void {
    if (MachineDisk.failsCall?.(this, access, call) === true) {
      this.hasFailedCall = true;
      throw fileError('EIO', call);
    }
    if (this.failAll) throw fileError('EIO', call);
    if (access === 'read') return;
    if (this.isReadOnly) throw fileError('EROFS', call);
    if (this.failWrites) throw fileError('EIO', call);
  }

  /** The part of a machine's path below the mount point. */
  innerPath(path: string): string {
    return this.path === '/' ? path : path.slice(this.path.length);
  }

  inodeOf(node: Entry): Inode {
    return this.#inodes.get(node.number)!;
  }

  register(node: Entry, mode: number, nowMs: number): void {
    const times = { birthtimeMs: nowMs, atimeMs: nowMs, mtimeMs: nowMs, ctimeMs: nowMs };
    const version = this.#host.noteChange();
    this.#inodes.set(node.number, { mode, links: 1, descriptors: 0, allocatedBytes: 0, version, ...times });
  }

  /** Notes a change of the content of a file or of the names in a directory. */
  modified(node: Entry, nowMs: number): void {
    const inode = this.#stamp(node);
    inode.mtimeMs = inode.ctimeMs = nowMs;
    if (node.kind === 'file') this.#allocate(node);
    else if (!this.#unsynced.has(node)) this.#unsynced.set(node, []);
  }

  /** Notes a change of attributes, or that the node has gained or lost names. */
  changed(node: Entry, nowMs: number, addedLinks = 0): void {
    const inode = this.#stamp(node);
    inode.ctimeMs = nowMs;
    inode.links += addedLinks;
    this.#allocate(node);
  }

  /** A rename between two modified directories is durable in both or in neither. */
  syncTogether(one: DirectoryNode, other: DirectoryNode): void {
    this.#unsynced.get(one)?.push(other);
    this.#unsynced.get(other)?.push(one);
  }

  /** A file without a name keeps its space while it is open. */
  countDescriptors(node: Entry, added: number): void {
    this.inodeOf(node).descriptors += added;
    this.#allocate(node);
  }

  /** The size to which a file can grow. */
  sizeLimitOf(file: FileNode): number {
    return inPages(file.live.sizeBytes) + this.availableBytes;
  }

  /** `begunAt`: see `SimulatedDisk.syncFile`. */
  sync(node: Entry, begunAt?: number): void {
    if (node.kind === 'directory') this.#syncNames(node);
    else {
      this.medium.syncFile(node, begunAt);
      this.#stamp(node);
    }
    if (this.#host.syncsAllNames) for (const directory of this.#unsynced.keys()) this.#syncNames(directory);
  }

  #syncNames(directory: DirectoryNode): void {
    const others = this.#unsynced.get(directory);
    if (others === undefined) return;
    this.#unsynced.delete(directory);
    this.medium.syncDirectory(directory);
    this.#stamp(directory);
    for (const other of others) this.#syncNames(other);
  }

  #stamp(node: Entry): Inode {
    const inode = this.inodeOf(node);
    inode.version = this.#host.noteChange();
    return inode;
  }

  #allocate(node: Entry): void {
    if (node.kind !== 'file') return;
    const inode = this.inodeOf(node);
    const bytes =
      inode.links + inode.descriptors > 0 ? inPages(node.live.sizeBytes) - node.live.holeBytes : 0;
    this.#usedBytes += bytes - inode.allocatedBytes;
    inode.allocatedBytes = bytes;
  }

  #format(): void {
    this.medium = new SimulatedDisk();
    this.#inodes.clear();
    this.#unsynced.clear();
    this.#usedBytes = 0;
    this.register(this.medium.find('/') as Entry, 0o755, this.#host.nowMs());
  }

  /** Names have a journal, because the product relies on atomic renames, as every Linux file system allows. */
  #drawLoss(): Loss {
    return { ...lossByChance(new Chance(this.#host.chance.integer(0, 2 ** 31))), journal: true };
  }

  #restart(loss: Loss): void {
    this.medium = this.medium.crash(loss);
    this.#unsynced.clear();
    this.#usedBytes = 0;
    for (const inode of this.#inodes.values()) inode.links = inode.descriptors = inode.allocatedBytes = 0;
    for (const node of this.medium.nodes() as Iterable<Entry>) {
      this.#stamp(node).links += 1;
      this.#allocate(node);
    }
  }
}
