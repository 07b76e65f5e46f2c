// Real ext4 file systems that fill up, return I/O errors or turn read-only. Needs root and loop devices.
//
// They are mounted in a private mount namespace, which ends with the test's process, so no mount outlives a
// test. Programs enter it with `prefix`; the test itself reaches the files through `outside`.

import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { until } from './until.ts';

/** Why these disks cannot be made here; undefined if they can. */
export function faultyDiskObstacle(): string | undefined {
  if (process.getuid?.() !== 0) return 'mounting an ext4 image needs root';
  const directory = mkdtempSync(join(tmpdir(), 'predastore-image-'));
  const script = 'truncate -s 8M image; mkfs.ext4 -q image; mkdir disk; mount -o loop image disk';
  const flags = 'chattr +i image; chattr -i image; nsenter --version';
  const { status, stderr, error } = spawnSync('unshare', ['--mount', 'sh', '-ec', `${script}; ${flags}`], {
    cwd: directory,
    encoding: 'utf8',
  });
  rmSync(directory, { recursive: true, force: true });
  return status === 0 ? undefined : `an ext4 image cannot be mounted: ${error?.message ?? stderr.trim()}`;
}

export class MountNamespace {
  readonly #holder: ChildProcess;
  readonly #images: string;

  private constructor(holder: ChildProcess, images: string) {
    this.#holder = holder;
    this.#images = images;
  }

  static async create(): Promise<MountNamespace> {
    const images = mkdtempSync(join(tmpdir(), 'predastore-images-'));
    // It cleans up when its input ends, so also after the test was killed.
    const script = 'echo; cat; chattr -Rf -i "$0"; rm -rf "$0"';
    const holder = spawn('unshare', ['--mount', '--propagation', 'private', 'sh', '-c', script, images], {
      stdio: ['pipe', 'pipe', 'inherit'],
      detached: true,
    });
    await once(holder.stdout, 'data');
    return new MountNamespace(holder, images);
  }

  /** Runs a program in the namespace, in the working directory of the test. */
  get prefix(): readonly string[] {
    return ['nsenter', `--mount=/proc/${this.#holder.pid}/ns/mnt`, `--wd=${process.cwd()}`];
  }

  /** The path under which processes outside the namespace reach `path` in it. */
  outside(path: string): string {
    return `/proc/${this.#holder.pid}/root${path}`;
  }

  /** Mounts a new file system at `path`. */
  addDisk(path: string, mib = 1024): FaultyDisk {
    mkdirSync(path, { recursive: true });
    return new FaultyDisk(this, join(mkdtempSync(join(this.#images, 'disk-')), 'image'), path, mib);
  }

  /** Runs a shell script in the namespace, with `args` as $1 and so on. Throws if it fails. */
  shell(script: string, ...args: readonly string[]): string {
    const [program, ...flags] = this.prefix;
    const options = { encoding: 'utf8', stdio: 'pipe' } as const;
    return execFileSync(program!, [...flags, 'sh', '-ec', script, 'sh', ...args], options).trim();
  }

  /** Call it after the programs in the namespace have ended. */
  async close(): Promise<void> {
    const ended = once(this.#holder, 'exit');
    this.#holder.stdin!.end();
    await ended;
  }
}

export class FaultyDisk {
  readonly path: string;
  readonly #namespace: MountNamespace;
  readonly #image: string;
  /** The blocks that ext4 keeps for itself while the disk is not full. */
  #usualReserve = '';

  constructor(namespace: MountNamespace, image: string, path: string, mib: number) {
    this.#namespace = namespace;
    this.#image = image;
    this.path = path;
    closeSync(openSync(image, 'wx'));
    // A failed write aborts a journal until the next mount. Without one, I/O errors can come and go.
    this.#shell(`truncate -s ${mib}M "$1"; mkfs.ext4 -q -m 0 -O ^has_journal "$1"`);
    this.#mount();
    this.#shell('rmdir "$2/lost+found"; chmod 700 "$2"');
  }

  /**
   * Leaves no free space, not even what is freed later. A program that fills the disk again and again would
   * leave moments in which it takes writes.
   */
  fill(): void {
    const setting = this.#sysfsFile('reserved_clusters');
    this.#usualReserve = this.#shell('cat "$3"', setting);
    this.#shell('stat --file-system --format %b "$2" > "$3"', setting);
  }

  free(): void {
    this.#shell('echo "$4" > "$3"', this.#sysfsFile('reserved_clusters'), this.#usualReserve);
  }

  /** The device fails every write, so `fsync` and direct writes return EIO. Reads go on. */
  failWrites(): void {
    this.#shell('sync -f "$2"; chattr +i "$1"');
  }

  acceptWrites(): void {
    this.#shell('chattr -i "$1"');
  }

  /** As ext4 does after an error with `errors=remount-ro`. Only `checkAndMount` ends that. */
  turnReadOnly(): void {
    this.#shell('mount -o remount,errors=remount-ro "$2"');
    this.#shell('echo test > "$3"', this.#sysfsFile('trigger_fs_error'));
  }

  /** Unmounts, repairs and mounts the file system. A program that is exiting may still have it open. */
  async checkAndMount(): Promise<void> {
    await until(() => this.#shell('umount "$2"') === '');
    // Exit code 1 means that errors were corrected.
    this.#shell('e2fsck -fy "$1" || [ $? = 1 ]');
    this.#mount();
  }

  #sysfsFile(name: string): string {
    return join('/sys/fs/ext4', basename(this.#shell('findmnt -no SOURCE --mountpoint "$2"')), name);
  }

  #mount(): void {
    this.#shell('mount -o loop,errors=continue "$1" "$2"');
  }

  /** $1 is the image and $2 the mount point. */
  #shell(script: string, ...args: readonly string[]): string {
    return this.#namespace.shell(script, this.#image, this.path, ...args);
  }
}
