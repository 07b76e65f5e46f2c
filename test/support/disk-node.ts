// The disks of one node on real directories, without a cluster. A test can make any directory fail or hang.

import { mkdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { RequestOf } from '../../src/contracts/operations.ts';
import type { DiskKind } from '../../src/base/core/disk-kind.ts';
import { nodeId } from '../../src/base/core/ids.ts';
import type { ShardKey } from '../../src/base/core/shard-key.ts';
import { dataDirectoryOf } from '../../src/storage/data-directory/data-directory.ts';
import { Scheduler } from '../../src/base/scheduler/scheduler.ts';
import { DiskAdmin } from '../../src/storage/disks/disk-admin.ts';
import { disksStatus } from '../../src/storage/disks/disk-report.ts';
import { NodeDisks, type ClusterLink, type NodeDisksPlan } from '../../src/storage/disks/node-disks.ts';
import { allowsAnyDisk } from '../../src/objects/write/embedded-record.ts';
import { systemClock } from '../../src/base/platform/clock.ts';
import { systemFiles, type Files, type SpaceStat } from '../../src/base/platform/files.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { noMetrics } from '../../src/base/platform/metrics.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import { bytesOf, FAST_DISK, hashOf, MASTER_KEY, recordOf, temporaryDirectory } from './segment-stores.ts';
import { until } from './until.ts';

const RUNTIME = { clock: systemClock, random: systemRandom, logger: silentLogger, metrics: noMetrics };
export const WRITES = ['create', 'pwrite', 'datasync', 'rename', 'unlink'];

/** Runs before a file operation. It may throw or wait. */
type Hook = (operation: string, path: string) => Promise<void> | undefined;

export function systemError(code: string): Error {
  return Object.assign(new Error(`${code}: injected`), { code });
}

export class DiskNode {
  disks!: NodeDisks;
  admin!: DiskAdmin;
  readonly base: string;
  readonly hooks = new Map<string, Hook>();
  /** A directory that is listed here appears to be a file system of its own. */
  readonly spaces = new Map<string, SpaceStat>();
  readonly events: string[] = [];
  readonly offers: { capacityBytes: number; disks: number }[] = [];
  readonly damaged: ShardKey[] = [];
  /** What detection finds, by directory. */
  readonly detectedKinds = new Map<string, DiskKind>();
  classKinds: DiskKind[] = [];
  link: Partial<ClusterLink> = {};
  plan: Partial<NodeDisksPlan> = {};

  private constructor(base: string) {
    this.base = base;
  }

  /** A node that is not started. */
  static async create(): Promise<DiskNode> {
    const node = new DiskNode(await temporaryDirectory(FAST_DISK));
    await mkdir(node.directory.path);
    return node;
  }

  get directory() {
    return dataDirectoryOf(this.base, nodeId(1));
  }

  get store() {
    return this.disks.store;
  }

  get status() {
    return disksStatus(this.disks);
  }

  get states(): string[] {
    return this.status.disks.map(({ state }) => state);
  }

  get shards(): number[] {
    return this.status.disks.map(({ shards }) => shards);
  }

  path(disk: number): string {
    return disk === 1 ? this.directory.segments : join(this.base, `disk${disk}`);
  }

  /** Starts the node, and adds disks until it has `count`. */
  /** The byte budget of the node. */
  bytesPerSecond = Infinity;

  async start(count = 0): Promise<void> {
    const plan = {
      directory: this.directory,
      owner: { cluster: 'ours', node: 1 },
      keys: { masterKey: MASTER_KEY },
      storeOptions: { watermarks: { nearFull: 0.15, full: 0 } },
      scheduler: new Scheduler({ clock: RUNTIME.clock, bytesPerSecond: () => this.bytesPerSecond }),
      publish: (offer: DiskNode['offers'][number]) => this.offers.push(offer),
      classKinds: () => this.classKinds,
      allowsAnyDisk,
      kindOfBlob: async () => undefined,
      tickMs: 50,
      createFiles: () => this.#files(),
      ...this.plan,
    };
    this.disks = await NodeDisks.open(plan, RUNTIME);
    this.admin = new DiskAdmin(this.disks, RUNTIME);
    this.disks.attach({
      whileAddingShards: (add) => add(),
      isLeftover: (key) => this.link.isLeftover?.(key) ?? Promise.resolve(false),
      reportDamage: (key) => Promise.resolve(void this.damaged.push(key)),
      whyTooFew: (disks) => this.link.whyTooFew?.(disks),
      whyTooFewOfKind: (kind, disks) => this.link.whyTooFewOfKind?.(kind, disks),
      whyLessTolerant: (kind, disks) => this.link.whyLessTolerant?.(kind, disks),
      formerKind: async (path, store) => this.link.formerKind?.(path, store),
      refusePendingWrites: async () => this.link.refusePendingWrites?.(),
      onShardsChanged: (event) => this.events.push(event),
    });
    for (let id = this.disks.all.length + 1; id <= count; id += 1) await this.add(id);
  }

  async restart(between?: () => Promise<unknown>): Promise<void> {
    await this.store.close();
    await between?.();
    await this.start();
  }

  ask(request: RequestOf<'AdminDisks'>) {
    return this.admin.answer({ node: 1, ...request });
  }

  async add(disk: number, kind?: DiskKind) {
    await mkdir(this.path(disk), { recursive: true });
    return this.ask({ action: 'add', path: this.path(disk), ...(kind && { kind }) });
  }

  /** Leaves an empty directory in the place of the disk, as an unmount does. */
  async unmount(disk: number): Promise<void> {
    await rename(this.path(disk), join(this.base, `away${disk}`));
    await mkdir(this.path(disk));
  }

  /** Fails if anything was written into the mount point. */
  mount(disk: number): Promise<void> {
    return rename(join(this.base, `away${disk}`), this.path(disk));
  }

  fail(disk: number, code: string, operations?: readonly string[]): void {
    this.hooks.set(this.path(disk), (operation) => {
      if (operations?.includes(operation) !== false) throw systemError(code);
      return undefined;
    });
  }

  /** Holds the operations of a disk until the result is called. */
  hold(disk: number, operations?: readonly string[]): { release: () => void; held: () => number } {
    let release = (): void => undefined;
    let held = 0;
    const released = new Promise<void>((resolve) => (release = resolve));
    this.hooks.set(this.path(disk), (operation) => {
      if (operations?.includes(operation) === false) return undefined;
      held += 1;
      return released;
    });
    return { release, held: () => held };
  }

  heal(disk: number): void {
    this.hooks.delete(this.path(disk));
  }

  untilStates(...states: string[]): Promise<void> {
    return until(() => Promise.resolve(this.states.join() === states.join()));
  }

  /** The ids of the disks that hold a shard. */
  holders(key: ShardKey): number[] {
    return this.disks.all.filter((disk) => disk.store?.holds(key)).map(({ id }) => id);
  }

  /** Writes a shard as repair does. */
  async rebuild(key: ShardKey, lengthBytes: number, bytes = bytesOf(key, lengthBytes)): Promise<void> {
    const writer = await this.store.append({ key, objectHash: hashOf(key), lengthBytes, replaces: true });
    await writer.write(bytes);
    await writer.commit(recordOf(key));
  }

  async close(): Promise<void> {
    this.hooks.clear();
    await (this.disks as NodeDisks | undefined)?.store.close();
    await rm(this.base, { recursive: true, force: true });
  }

  #files(): Files {
    const rootOf = (path: string, roots: Iterable<string>) =>
      [...roots].find((root) => path.startsWith(root));
    const hooked = async <T>(operation: string, path: string, work: () => Promise<T>): Promise<T> => {
      await this.hooks.get(rootOf(path, this.hooks.keys()) ?? '')?.(operation, path);
      return work();
    };
    return {
      open: async (path, mode) => {
        const file = await hooked(mode, path, () => systemFiles.open(path, mode));
        const { runJob } = file;
        return {
          runJob: runJob && ((access, job) => hooked(`p${access}`, path, () => runJob(access, job))),
          pwrite: (bytes, at) => hooked('pwrite', path, () => file.pwrite(bytes, at)),
          pread: (into, at) => hooked('pread', path, () => file.pread(into, at)),
          preadSync: (into, at) => file.preadSync(into, at),
          preadCached: () => false,
          datasync: () => hooked('datasync', path, () => file.datasync()),
          sizeBytes: () => file.sizeBytes(),
          allocatedBytes: () => file.allocatedBytes(),
          truncate: (sizeBytes) => file.truncate(sizeBytes),
          punchHole: (position, bytes) => file.punchHole(position, bytes),
          isInHole: (position) => file.isInHole(position),
          close: () => file.close(),
        };
      },
      rename: (from, to) => hooked('rename', to, () => systemFiles.rename(from, to)),
      unlink: (path) => hooked('unlink', path, () => systemFiles.unlink(path)),
      readdir: (path) => hooked('readdir', path, () => systemFiles.readdir(path)),
      mkdir: (path) => hooked('mkdir', path, () => systemFiles.mkdir(path)),
      syncDirectory: (path) => hooked('syncDirectory', path, () => systemFiles.syncDirectory(path)),
      readUncached: (path) => hooked('readUncached', path, async () => systemFiles.readUncached?.(path)),
      diskKindOf: (path) => Promise.resolve(this.detectedKinds.get(path)),
      statfs: (path) =>
        hooked('statfs', path, async () => ({
          // A disk whose size the test has set is ext4.
          type: 0xef53,
          ...(this.spaces.get(path) ?? (await systemFiles.statfs(path))),
        })),
      identityOf: async (path) => {
        const identity = await hooked('identityOf', path, () => systemFiles.identityOf(path));
        return this.spaces.has(path) ? `${path} ${identity}` : identity;
      },
    };
  }
}
