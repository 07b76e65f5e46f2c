// The disks of a running node. This class opens them, keeps the list file in step with them, and connects the
// store (disk-set.ts), the allocator and the mover. disk-admin.ts decides which changes are allowed.
//
// Invariants:
//   1. A disk takes shards only after the list that names it is durable, and is closed only after the list
//      without it is durable.
//   2. A failed disk stays in the list until an operator removes or replaces it.

import { isDeepStrictEqual } from 'node:util';
import { sumOf } from '../../base/core/amounts.ts';
import type { DiskKind } from '../../base/core/disk-kind.ts';
import type { NodeRecord } from '../../contracts/records.ts';
import { errorOf, isDeviceError, messageOf } from '../../base/core/errors.ts';
import type { ShardKey } from '../../base/core/shard-key.ts';
import { followsCleanStop, type DataDirectory } from '../data-directory/data-directory.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { createSystemFiles, POOL_THREADS, systemFiles, type Files } from '../../base/platform/files.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import { memoryLimitBytes } from '../../base/platform/process-usage.ts';
import { SpaceAccounts, type Watermarks } from '../../base/platform/space-account.ts';
import type { ShardStore } from '../segments/shard-store.ts';
import { Disk, TICK_MS, type DiskParts, type MasterKeys } from './disk.ts';
import { DiskAllocator } from './disk-allocator.ts';
import { disksByKind, ofKind } from './disk-kinds.ts';
import { DiskMover, type MoverParts } from './disk-mover.ts';
import { deviceOf } from './disk-probe.ts';
import { pathOf, writeDiskList, type DiskEntry, type DiskList } from './disk-records.ts';
import { DiskSet } from './disk-set.ts';
import { initialDisks, type InitialPlan } from './initial-disks.ts';
import { KeyLocks } from '../../base/platform/key-locks.ts';

export interface Capacity extends Pick<NodeRecord, 'diskKinds'> {
  readonly capacityBytes: number;
  /** Disks that take new shards. */
  readonly disks: number;
}

/** The shards of one disk that are queued for reclaim. */
export interface WaitingShards {
  readonly bytes: number;
  /** Until the grace of the last one ends. Undefined while their deletion is held. */
  readonly leftMs: number | undefined;
}

export interface NodeDisksPlan extends InitialPlan {
  readonly keys: MasterKeys;
  readonly storeOptions: DiskParts['storeOptions'] & { readonly watermarks: Watermarks };
  readonly scheduler: MoverParts['scheduler'];
  /** Tells the cluster what the node offers. Failed disks count, so that a failure moves no shards. */
  readonly publish: (offer: Capacity) => void;
  /** The kinds of disk that storage classes name, or that their stored data may still have. */
  readonly classKinds: () => readonly DiskKind[];
  readonly allowsAnyDisk: MoverParts['allowsAnyDisk'];
  readonly kindOfBlob: MoverParts['kindOfBlob'];
  readonly awaitsParity?: MoverParts['awaitsParity'];
  /** Whether the caller runs `startDiskMetadata`, which releases the disks. Default false. */
  readonly checksHistory?: boolean;
  /** Tests shorten the interval of the probes, and substitute the files. */
  readonly tickMs?: number;
  readonly createFiles?: () => Files;
}

/** What the disks need from the cluster, which starts after them. */
export interface ClusterLink {
  /** Whether this shard belongs to another node now, and only waits for the orphan collector. */
  isLeftover(key: ShardKey): Promise<boolean>;
  reportDamage(key: ShardKey): Promise<void>;
  /** Why the cluster cannot do with this number of disks in this node, as a clause; undefined if it can. */
  whyTooFew(disks: number): string | undefined;
  /** The same for the storage classes, with this number of disks of one kind. */
  whyTooFewOfKind(kind: DiskKind, disks: number): string | undefined;
  /** Why fewer nodes could fail if this one had one disk less than these, of a kind or of all kinds. */
  whyLessTolerant(kind: DiskKind | undefined, disks: number): string | undefined;
  /** The kind that the disk with this store had when the node last used it. */
  formerKind(path: string, store: string): Promise<DiskKind | undefined>;
  /** A disk has failed, returned or left, so the node may have other shards than before. */
  onShardsChanged(event: string): void;
  /** Once this resolves, no write whose shards were stored before the call can be committed any more. */
  refusePendingWrites(): Promise<void>;
  /** Runs `add`, which takes in a disk that holds shards already. They may belong to other metadata. */
  whileAddingShards(add: () => Promise<void>): Promise<void>;
}

/** The share of the memory that the indexes of all disks may take in the page cache without being used. */
const INDEX_CACHE_FRACTION = 0.25;

type ListFields = Omit<DiskList, 'disks'>;

export class NodeDisks {
  readonly store: ShardStore;
  readonly mover: DiskMover;
  /** Only the metadata tells these shards from live ones, so cluster/disks/waiting-bytes.ts fills it in. */
  readonly waiting = new WeakMap<Disk, WaitingShards | undefined>();
  readonly plan: Omit<NodeDisksPlan, 'keys'>;
  readonly #runtime: Runtime;
  readonly #diskParts: DiskParts;
  /** Changes of the list run one at a time. A disk causes few of them, and disk-admin.ts limits its own. */
  readonly #listWrites = new Limiter(1, Infinity);
  /**
   * Copies, because a disk can be added or return at any time. They are never overwritten: a disk that hung
   * may still wrap its data keys with them after the shutdown has stopped waiting for it.
   */
  #keys: MasterKeys;
  #all: readonly Disk[] = [];
  #fields: ListFields;
  #saved: DiskList | undefined;
  #cluster: ClusterLink | undefined;
  #isRunning = false;

  private constructor(
    { keys, ...plan }: NodeDisksPlan,
    runtime: Runtime,
    list: DiskList,
    homeDevice: string,
  ) {
    const { clock, logger, metrics, random } = runtime;
    const { storeOptions, owner, scheduler, tickMs = TICK_MS, createFiles = createSystemFiles } = plan;
    const {
      watermarks,
      accounts = new SpaceAccounts({ clock, logger, watermarks, keepsMetadataRoom: true }),
    } = storeOptions;
    const { masterKey, previousMasterKey } = keys;
    this.plan = plan;
    this.#runtime = runtime;
    this.#keys = {
      masterKey: Buffer.from(masterKey),
      previousMasterKey: previousMasterKey && Buffer.from(previousMasterKey),
    };
    const { node, nextId, configuredPath } = list;
    this.#fields = { node, nextId, ...(configuredPath !== undefined && { configuredPath }) };
    const isAlone = (): boolean => this.#all.length === 1;
    this.#diskParts = {
      ...{ owner, storeOptions, accounts, createFiles, clock, logger, tickMs, homeDevice, isAlone },
      checksHistory: plan.checksHistory === true,
      followsCleanStop: followsCleanStop(plan.directory),
      cachedIndexBytesMax: () => (memoryLimitBytes() * INDEX_CACHE_FRACTION) / this.#all.length,
      threadsMax: (disk) => this.#threadsMax(disk),
      yieldsThreads: (disk) => this.#yieldsThreads(disk),
      onChange: (disk) => this.#onChange(disk),
    };
    const disks = (): readonly Disk[] => this.#all;
    const isLeftover = async (key: ShardKey): Promise<boolean> =>
      (await this.#cluster?.isLeftover(key)) ?? false;
    const allocator = new DiskAllocator({ disks, random, logger, isLeftover });
    const shared = { disks, allocator, locks: new KeyLocks(), logger };
    this.store = new DiskSet({
      ...shared,
      rotateMasterKey: (key) => this.#rotateMasterKey(key),
      close: () => this.#close(),
    });
    this.mover = new DiskMover({
      ...{ ...shared, scheduler, tickMs, clock, metrics },
      classKinds: plan.classKinds,
      allowsAnyDisk: plan.allowsAnyDisk,
      kindOfBlob: plan.kindOfBlob,
      awaitsParity: plan.awaitsParity,
      reportDamage: async (key) => this.#cluster?.reportDamage(key),
      markDuplicates: (disk) => {
        disk.entry = { ...disk.entry, hasDuplicates: true };
        return this.#save();
      },
      onDeduplicated: (disk) => {
        disk.entry = { ...disk.entry, hasDuplicates: false };
        void this.#saveOrLog();
      },
    });
  }

  /** Rejects if the list cannot be used, or if the only disk holds a store that cannot be opened. */
  static async open(plan: NodeDisksPlan, runtime: Runtime): Promise<NodeDisks> {
    const { list, newId } = await initialDisks(plan);
    const homeDevice = deviceOf(await systemFiles.identityOf(plan.directory.path));
    const disks = new NodeDisks(plan, runtime, list, homeDevice);
    await disks.#start(list, newId);
    return disks;
  }

  get all(): readonly Disk[] {
    return this.#all;
  }

  get fields(): ListFields {
    return this.#fields;
  }

  get cluster(): ClusterLink | undefined {
    return this.#cluster;
  }

  get directory(): DataDirectory {
    return this.plan.directory;
  }

  attach(cluster: ClusterLink): void {
    this.#cluster = cluster;
  }

  /** A disk that is not started and not in the list yet. */
  create(entry: DiskEntry): Disk {
    return new Disk(this.#diskParts, { entry, path: pathOf(entry, this.directory), keys: this.#keys });
  }

  /** Puts `added` into the list and takes `removed` out of it, in one durable step. */
  async exchange(change: { added?: Disk; removed?: Disk; fields?: Partial<ListFields> }): Promise<void> {
    const { added, removed } = change;
    await this.#listWrites.run(async () => {
      const kept = this.#all.filter((disk) => disk !== removed);
      const all = [...kept, ...(added ? [added] : [])].sort((one, other) => one.id - other.id);
      const fields = { ...this.#fields, ...change.fields };
      if (added !== undefined) markForSeparation(kept);
      measureCapacity(all);
      this.#adoptDetectedKinds(all);
      await this.#write(fields, all);
      this.#all = all;
      this.#fields = fields;
    });
    // The key may have been rotated while the disk was not in the list.
    await added?.rotateMasterKey(this.#keys.masterKey);
    if (added !== undefined) this.#announce(`disk ${added.id} was ${removed ? 'replaced' : 'added'}`);
    else if (removed !== undefined) this.#announce(`disk ${removed.id} was removed`);
    await removed?.stop();
  }

  /** Starts or cancels a drain. A crash during a drain can leave a shard on two disks. */
  async setState(disk: Disk, state: DiskEntry['state']): Promise<void> {
    const before = disk.entry.state;
    disk.entry = { ...disk.entry, state, hasDuplicates: true };
    try {
      measureCapacity(this.#all);
      await this.#save();
    } catch (error) {
      disk.entry = { ...disk.entry, state: before };
      measureCapacity(this.#all);
      throw error;
    } finally {
      this.mover.restart();
      this.#publish();
    }
  }

  /** The cluster learns of the kind only when the list that has it is durable. */
  async setKind(disk: Disk, kind: DiskKind): Promise<void> {
    const before = disk.entry.kind;
    disk.entry = { ...disk.entry, kind };
    try {
      await this.#save();
    } catch (error) {
      const { kind: _, ...entry } = disk.entry;
      disk.entry = { ...entry, ...(before && { kind: before }) };
      throw error;
    } finally {
      this.mover.restart();
      this.#publish();
    }
  }

  #adoptDetectedKinds(disks: readonly Disk[]): void {
    for (const disk of disks) {
      const kind = disk.detectedKind;
      if (kind !== undefined && disk.entry.kind === undefined) disk.entry = { ...disk.entry, kind };
    }
  }

  #yieldsThreads({ entry }: Disk): boolean {
    return entry.kind === 'hdd' && this.#all.length > 1 && this.plan.classKinds().length > 0;
  }

  /** With storage classes, the hard disks share half of the pool, so that SSDs do not queue behind them. */
  #threadsMax(disk: Disk): number {
    if (this.#all.length === 1) return Math.max(3, POOL_THREADS >> 1);
    const usual = Math.max(2, POOL_THREADS >> 2);
    if (!this.#yieldsThreads(disk)) return usual;
    return Math.min(usual, Math.max(1, Math.floor(POOL_THREADS / 2 / ofKind(this.#all, 'hdd').length)));
  }

  async #start(list: DiskList, newId: number | undefined): Promise<void> {
    this.#all = list.disks.map((entry) => this.create(entry));
    await Promise.all(this.#all.map((disk) => disk.start(disk.id === newId)));
    const [only] = this.#all;
    // A wrong key or a damaged store needs a restart or an offline command, so waiting would not help.
    if (this.#all.length === 1 && only?.openError !== undefined && !isDeviceError(only.openError)) {
      await this.store.close();
      throw errorOf(only.openError);
    }
    this.#isRunning = true;
    this.#noteConditions();
    await this.#saveOrLog();
    this.mover.restart();
    this.#publish();
  }

  #onChange(disk: Disk): void {
    if (!this.#isRunning || !this.#all.includes(disk)) return;
    this.#noteConditions();
    void this.#saveOrLog();
    const events = {
      opening: 'opened',
      ok: 'returned',
      'read-only': 'became read-only',
      hung: 'hung',
      failed: 'failed',
    };
    this.#announce(`disk ${disk.id} ${events[disk.condition]}`);
  }

  #noteConditions(): void {
    const unhealthy = this.#all.filter(({ condition }) => condition !== 'ok');
    // Their shards are about to be rebuilt or copied on other disks. A rebuilt index brings back the copies
    // that the mover has deleted, and orphan collection keeps those, because a record names their shards.
    const rebuilt = this.#all.filter(({ store }) => store?.wasRebuilt === true && this.#all.length > 1);
    for (const disk of [...unhealthy, ...rebuilt]) disk.entry = { ...disk.entry, hasDuplicates: true };
    if (unhealthy.length === 0) measureCapacity(this.#all);
    this.#adoptDetectedKinds(this.#all);
  }

  #announce(event: string): void {
    this.#cluster?.onShardsChanged(event);
    this.mover.restart();
    this.#publish();
  }

  #publish(): void {
    const active = this.#all.filter(({ entry }) => entry.state === 'active');
    const capacityBytes = sumOf(active, ({ entry }) => entry.capacityBytes);
    // A disk that has never been seen has no capacity to report.
    if (capacityBytes === 0) return;
    const diskKinds = disksByKind(active);
    this.plan.publish({ capacityBytes, disks: active.length, ...(diskKinds && { diskKinds }) });
  }

  #save(): Promise<void> {
    return this.#listWrites.run(() => this.#write(this.#fields, this.#all));
  }

  async #saveOrLog(): Promise<void> {
    try {
      await this.#save();
    } catch (error) {
      this.#runtime.logger.error('the list of disks cannot be written', { reason: messageOf(error) });
    }
  }

  async #write(fields: ListFields, disks: readonly Disk[]): Promise<void> {
    const list = { ...fields, disks: disks.map(({ entry }) => entry) };
    if (isDeepStrictEqual(list, this.#saved)) return;
    await writeDiskList(this.directory, list);
    this.#saved = list;
  }

  async #rotateMasterKey(key: Uint8Array): Promise<'rotated' | 'unchanged'> {
    const masterKey = Buffer.from(key);
    const before = this.#keys;
    if (!masterKey.equals(before.masterKey)) this.#keys = { masterKey, previousMasterKey: before.masterKey };
    const rotations = this.#all.map(async (disk) => {
      const outcome = await disk.rotateMasterKey(masterKey);
      if (outcome === 'postponed')
        this.#runtime.logger.warn('a disk keeps the previous encryption key until it returns', {
          disk: disk.id,
        });
      return outcome;
    });
    await Promise.allSettled(rotations);
    return (await Promise.all(rotations)).includes('rotated') ? 'rotated' : 'unchanged';
  }

  async #close(): Promise<void> {
    const wasRunning = this.#isRunning;
    this.#isRunning = false;
    const moverStopped = this.mover.stop();
    // A mover that waits for a slow disk is released when that disk is stopped.
    if (!this.#all.some((disk) => disk.isSlow)) await moverStopped;
    await Promise.all([moverStopped, ...this.#all.map((disk) => disk.stop())]);
    // This waits for earlier writes, and stores the marks of duplicates if one of them has failed.
    if (wasRunning) await this.#saveOrLog();
  }
}

/**
 * A disk that was alone may hold several shards of one write. The mover's next pass over it separates those
 * for which the added disk has room.
 */
function markForSeparation(disks: readonly Disk[]): void {
  for (const disk of disks.filter(({ totals }) => totals?.shards !== 0))
    disk.entry = { ...disk.entry, hasDuplicates: true };
}

/** Divides each file system among the active disks on it. An unavailable disk keeps its last figure. */
function measureCapacity(disks: readonly Disk[]): void {
  for (const disk of disks.filter(({ device }) => device !== undefined)) {
    const sharers = disks.filter(({ device, entry }) => device === disk.device && entry.state === 'active');
    const capacityBytes = Math.floor(disk.space.totalBytes / Math.max(1, sharers.length));
    disk.entry = { ...disk.entry, capacityBytes };
  }
}
