// The cluster under the disk space benchmark. Each disk is a loop device, and the first disk of a
// node also holds its metadata. Processes, mounts and devices end with the caller's namespaces.

import { execFile } from 'node:child_process';
import { rm, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { sumOf } from '../../../src/base/core/amounts.ts';
import { present } from '../../../src/base/core/assert.ts';
import { RECLAIM_GRACE_MIN_MS } from '../../../src/base/core/limits.ts';
import type { ReplyOf } from '../../../src/contracts/operations.ts';
import type { LocalCluster } from '../../../src/tools/cli/local/local-cluster.ts';
import { clusterIn } from '../load/local-nodes.ts';

const run = promisify(execFile);

/** Plain HTTP leaves more CPU time for storing. */
const SETTINGS = `tls = false\n[reclaim]\ngrace_seconds = ${RECLAIM_GRACE_MIN_MS / 1000}`;
const READY_LIMIT_MS = 180_000;
/** Without `-m 0`, root would have a hidden reserve. */
export const MKFS = new Map([
  ['ext4', 'mkfs.ext4 -m 0'],
  ['xfs', 'mkfs.xfs'],
  ['btrfs', 'mkfs.btrfs'],
]);
/** Detaching a mounted device takes effect at the unmount. */
const MOUNT_DISK = `truncate -s "$2" "$1.img"
device=$(losetup --find --show --direct-io=on "$1.img")
trap 'losetup --detach "$device"; rm "$1.img"' EXIT
$3 -q "$device"
mkdir "$1"
mount "$device" "$1"
chmod 700 "$1"`;
/** The descriptor keeps the device attached. Killed processes may hold their files for a moment. */
const REMOUNT_DISK = `device=$(findmnt -no SOURCE --mountpoint "$1")
exec 3<"$device"
timeout 30 sh -c 'until umount "$0"; do sleep 0.2; done' "$1"
blockdev --flushbufs "$device"
mount "$device" "$1"`;

export interface Shape {
  readonly nodes: number;
  /** One disk for each node, or all disks of a single node. */
  readonly diskBytes: readonly number[];
  readonly mkfs: string;
}

export class LoopCluster {
  readonly #local: LocalCluster;
  readonly #checkout: string;
  readonly #disks: string[] = [];

  private constructor(local: LocalCluster, checkout: string) {
    this.#local = local;
    this.#checkout = checkout;
  }

  static async start(
    directory: string,
    checkout: string,
    { nodes, diskBytes, mkfs }: Shape,
  ): Promise<LoopCluster> {
    await run('ip', ['link', 'set', 'lo', 'up']);
    const hosts = Array.from({ length: nodes }, (_, index) => `127.0.1.${index + 1}`);
    const local = await clusterIn(directory, hosts, SETTINGS, checkout);
    const cluster = new LoopCluster(local, checkout);
    await local.prepare();
    for (const [index, bytes] of diskBytes.entries()) {
      const path = join(directory, `${index < nodes ? 'node' : 'disk'}-${index + 1}`);
      await run('sh', ['-ec', MOUNT_DISK, 'sh', path, String(bytes), mkfs]);
      await rm(join(path, 'lost+found'), { recursive: true, force: true });
      cluster.#disks.push(path);
    }
    await cluster.#startNodes();
    for (const path of cluster.#disks.slice(nodes))
      await cluster.#predastore('disk', 'add', path, '--node', '1');
    if (diskBytes.length > nodes) await cluster.#predastore('rs', 'set', '1+1', '--wait');
    return cluster;
  }

  get endpoints(): URL[] {
    return this.#local.nodes.map(({ id }) => new URL(this.#local.endpoint(id)));
  }

  /** The object bytes that would fill the file systems completely. It does not depend on what nodes report. */
  async capacityBytes(): Promise<number> {
    const spaces = await Promise.all(this.#disks.map((path) => statfs(path)));
    const sizes = spaces.map(({ blocks, bsize }) => blocks * bsize);
    const { length: nodes } = this.#local.nodes;
    if (nodes > 1) return (nodes - 1) * Math.min(...sizes);
    const total = sumOf(sizes, (size) => size);
    return sizes.length === 1 ? total : Math.min(total / 2, total - Math.max(...sizes));
  }

  /** The free bytes of the disk that has the fewest. */
  async freeBytes(): Promise<number> {
    const spaces = await Promise.all(this.#disks.map((path) => statfs(path)));
    return Math.min(...spaces.map(({ bavail, bsize }) => bavail * bsize));
  }

  /** What `predastore status` prints as "Still fits". */
  async promisedBytes(): Promise<number> {
    const { health } = JSON.parse(await this.#predastore('status', '--json')) as {
      health: ReplyOf<'AdminHealth'>;
    };
    return present(health.capacity?.available_bytes, 'the available bytes in the status');
  }

  /** The bytes that compaction has written or freed on all nodes, including parity. */
  async compactedBytes(what: 'moved' | 'reclaimed' = 'moved'): Promise<number> {
    let bytes = 0;
    for (const { id } of this.#local.nodes) {
      const { body } = present(await this.#local.probe(id, '/-/metrics'), `the metrics of node ${id}`);
      const series = [
        ...body.matchAll(new RegExp(`^predastore_compaction_${what}_bytes_total\\S* (\\S+)$`, 'gm')),
      ];
      bytes += sumOf(series, ([, value]) => Number(value));
    }
    return bytes;
  }

  /** Kills the nodes, shuts the file systems down without a flush, and starts everything again. */
  async cutPower(): Promise<void> {
    for (const { id } of this.#local.nodes) await this.#local.signalMachine(id, 'SIGKILL');
    await Promise.all(this.#disks.map((path) => run('xfs_io', ['-x', '-c', 'shutdown', path])));
    for (const path of this.#disks) await run('sh', ['-ec', REMOUNT_DISK, 'sh', path]);
    await this.#startNodes();
  }

  async #startNodes(): Promise<void> {
    const ids = this.#local.nodes.map(({ id }) => id);
    for (const id of ids) await this.#local.start(id);
    await this.#local.untilReady(ids, READY_LIMIT_MS);
  }

  async #predastore(...args: readonly string[]): Promise<string> {
    const { config, directory } = this.#local;
    const program = join(this.#checkout, 'dist/src/bin/predastore.js');
    const env = { ...process.env, PREDA_DIR: directory };
    return (await run(process.execPath, [program, ...args, config.file], { env })).stdout;
  }
}
