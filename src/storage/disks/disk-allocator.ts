// Chooses the disk for a shard and opens a writer there. The choice is random, weighted by free space, so
// disks of different sizes fill up at the same time. A disk that is too large for that gets a shard of every
// write, because its room is of no use once the others are full.
//
// Invariants:
//   1. Two shards of one write never share a disk. Checking the disks and claiming one is one synchronous
//      step, and a claim lasts until the shard is in the index, so concurrent appends cannot collide.
//   2. The exceptions are a node with one disk, and a shard whose neighbors are leftovers of a move.
//   3. A shard that names a kind of disk goes only to such a disk, and does not wait for any other.
//   4. The shards of a write are spread evenly over the working file systems, even if one of them is full.

import { assert } from '../../base/core/assert.ts';
import { sumOf } from '../../base/core/amounts.ts';
import { PredastoreError, errorCodeOf, errorOf } from '../../base/core/errors.ts';
import type { WriteId } from '../../base/core/ids.ts';
import type { MaybePromise } from '../../base/core/maybe-promise.ts';
import { shardKeyText, type ShardKey } from '../../base/core/shard-key.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { AppendRequest, CommitReceipt, SmallShard } from '../../base/core/shard-requests.ts';
import { TransientMap } from '../../base/core/transient.ts';
import type { Disk } from './disk.ts';
import { ofKind } from './disk-kinds.ts';
import { byFileSystem, freeableBytes, roomBytes } from './disk-space.ts';
import { GuardedWriter } from './guarded-transfers.ts';

/** Disks whose room differs by less count as equal, so that their reads stay spread. */
const EQUAL_ROOM_FRACTION = 0.98;
const SEGMENTS_PER_CHOICE = 8;

export interface AllocatorParts extends Pick<Runtime, 'logger' | 'random'> {
  readonly disks: () => readonly Disk[];
  /** Whether this shard belongs to another node now, and only waits for the orphan collector. */
  readonly isLeftover: (key: ShardKey) => Promise<boolean>;
}

interface Claim {
  readonly disk: Disk;
  readonly index: number;
}

function isSuitable({ entry }: Disk, { diskKind }: AppendRequest): boolean {
  return diskKind === undefined || diskKind === entry.kind;
}

export class DiskAllocator {
  readonly #parts: AllocatorParts;
  /** The shards that are being written. */
  readonly #claims = new TransientMap<WriteId, Claim[]>();
  /** The most shards of one write that were placed here, by the kind of disk that they named. */
  readonly #widths = new Map<AppendRequest['diskKind'], number>();
  readonly #dead = new WeakMap<Disk, { readonly bytes: number; usesLeft: number }>();

  constructor(parts: AllocatorParts) {
    this.#parts = parts;
  }

  /** Rejects with `store-full` if the suitable disks are full, and with `store-failed` if there is none. */
  open(request: AppendRequest): Promise<GuardedWriter> {
    const disks = this.#parts.disks();
    const [only] = disks;
    if (only === undefined || disks.length > 1 || !isSuitable(only, request))
      return this.onAnyDisk(request, (writer) => writer);
    return only.takesShards ? this.#openOn(only, request) : Promise.reject(only.unavailable());
  }

  /** Stores a shard on the only disk of the node. */
  putOn(disk: Disk, shard: SmallShard): Promise<CommitReceipt> {
    if (!isSuitable(disk, shard)) return Promise.reject(errorOf(this.#refusal(shard, new Map())));
    if (!disk.takesShards) return Promise.reject(disk.unavailable());
    const release = this.#claim(disk, shard.key);
    const storing = disk.use((store) => store.putSmall(shard));
    storing.then(release, release);
    return storing;
  }

  /** Opens a writer on one of these disks, and never beside another shard of the write. */
  async openAmong(disks: readonly Disk[], request: AppendRequest): Promise<GuardedWriter> {
    const disk = this.#choose(
      ofKind(disks, request.diskKind).filter(({ takesShards }) => takesShards),
      request,
      [],
    );
    if (disk === undefined) throw this.#refusal(request, new Map());
    return this.#openOn(disk, request);
  }

  /**
   * Opens a writer and passes it to `use`. If the disk refuses or fails meanwhile, the next suitable one is
   * tried, so `use` must abort its writer before it rejects. Rejects as `open` does.
   */
  async onAnyDisk<T>(request: AppendRequest, use: (writer: GuardedWriter) => MaybePromise<T>): Promise<T> {
    const refusals = new Map<Disk, unknown>();
    let leftovers: readonly number[] | undefined;
    for (;;) {
      const suitable = ofKind(this.#parts.disks(), request.diskKind);
      const untried = suitable.filter((disk) => disk.takesShards && !refusals.has(disk));
      const full = suitable.filter((disk) => errorCodeOf(refusals.get(disk)) === 'store-full');
      const disk = this.#choose(untried, request, leftovers ?? [], full);
      if (disk === undefined) {
        const stalled = untried.find(({ isStalled }) => isStalled);
        if (stalled !== undefined) {
          await stalled.whileStalled();
          continue;
        }
        if (leftovers !== undefined) throw this.#refusal(request, refusals);
        leftovers = await this.#leftoversOn(untried, request);
        continue;
      }
      try {
        return await use(await this.#openOn(disk, request));
      } catch (error) {
        if (!['store-full', 'store-failed', 'store-closed'].includes(errorCodeOf(error))) throw error;
        refusals.set(disk, error);
      }
    }
  }

  /** `full` are further disks that have refused the shard for lack of room. */
  #choose(
    disks: readonly Disk[],
    { key, replaces, diskKind }: AppendRequest,
    ignored: readonly number[],
    full: readonly Disk[] = [],
  ): Disk | undefined {
    const all = ofKind(this.#parts.disks(), diskKind);
    const isNeighbor = (index: number): boolean => index !== key.index && !ignored.includes(index);
    const neighbors = new Map(
      all.map((disk) => [disk, this.#indicesOn(disk, key.writeId)?.filter(isNeighbor).length]),
    );
    const separate = disks.filter((disk) => neighbors.get(disk) === 0);
    // A replacement on the same disk takes the place of the old shard in one transaction.
    const holder = replaces && separate.find((disk) => disk.lookUp((store) => store.holds(key)));
    if (holder) return holder;
    const taken = all.filter((disk) => (neighbors.get(disk) ?? 0) > 0).map(({ device }) => device);
    // The disks of one file system fail together.
    const loadOf = ({ device }: Disk): number => taken.filter((other) => other === device).length;
    const lowest = Math.min(...[...separate, ...full].map(loadOf));
    const width = Math.max(this.#widths.get(diskKind) ?? 0, taken.length + 1);
    this.#widths.set(diskKind, width);
    return this.#byRoom(
      separate.filter((disk) => loadOf(disk) === lowest),
      all,
      width,
    );
  }

  #byRoom(candidates: readonly Disk[], all: readonly Disk[], width: number): Disk | undefined {
    const { random } = this.#parts;
    const rooms = byFileSystem(all.filter(({ takesShards }) => takesShards)).map((disks) => ({
      disks: disks.filter((disk) => candidates.includes(disk)),
      bytes: roomBytes(disks, (disk) => this.#deadBytesOf(disk)),
    }));
    const open = rooms.filter(({ disks }) => disks.length > 0);
    const most = Math.max(...open.map(({ bytes }) => bytes));
    const depth = EQUAL_ROOM_FRACTION * most;
    const isTooLarge = sumOf(rooms, ({ bytes }) => Math.min(1, bytes / depth)) < width;
    const weighted = open
      .filter(({ bytes }) => !isTooLarge || bytes >= depth)
      .flatMap(({ disks, bytes }) => disks.map((disk) => ({ disk, weight: bytes / disks.length })));
    let point = random.fraction() * sumOf(weighted, ({ weight }) => weight);
    // If all seem full, the store decides, because the figures here are some seconds old.
    return weighted.find(({ weight }) => (point -= weight) < 0)?.disk ?? candidates[0];
  }

  /** The more segments a disk has, the longer a count takes, and the longer it is used. */
  #deadBytesOf(disk: Disk): number {
    const known = this.#dead.get(disk);
    if (known !== undefined && (known.usesLeft -= 1) > 0) return known.bytes;
    const { totals, space } = disk;
    const bytes = freeableBytes({ totals, space });
    this.#dead.set(disk, { bytes, usesLeft: (totals?.segments ?? 0) / SEGMENTS_PER_CHOICE });
    return bytes;
  }

  /** Committed and claimed shards of a write; undefined if the disk cannot tell. */
  #indicesOn(disk: Disk, writeId: WriteId): readonly number[] | undefined {
    if (disk.isStalled) return undefined;
    const committed = disk.lookUp((store) => store.indicesOf(writeId));
    const claims = this.#claims.get(writeId) ?? [];
    return committed?.concat(claims.filter((claim) => claim.disk === disk).map(({ index }) => index));
  }

  /** Only a repair or a move can meet leftovers, because every other append belongs to a new write. */
  async #leftoversOn(disks: readonly Disk[], { key, replaces }: AppendRequest): Promise<readonly number[]> {
    if (replaces !== true) return [];
    const { writeId } = key;
    const leftovers: number[] = [];
    for (const index of new Set(disks.flatMap((disk) => this.#indicesOn(disk, writeId) ?? []))) {
      const isClaimed = this.#claims.get(writeId)?.some((claim) => claim.index === index) === true;
      if (!isClaimed && (await this.#parts.isLeftover({ writeId, index }))) leftovers.push(index);
    }
    return leftovers;
  }

  #refusal({ key, diskKind }: AppendRequest, refusals: ReadonlyMap<Disk, unknown>): unknown {
    const [first] = refusals.values();
    const name = diskKind === undefined ? 'disk' : `${diskKind} disk`;
    if (diskKind !== undefined && errorCodeOf(first) === 'store-full')
      return new PredastoreError('store-full', `no ${name} of the node has room for the shard`, first);
    if (first !== undefined) return first;
    const reason = ofKind(this.#parts.disks(), diskKind).some((disk) => disk.takesShards)
      ? `every working ${name} holds another shard of the same object`
      : `no ${name} of the node takes shards`;
    return new PredastoreError('store-failed', `there is no disk for shard ${shardKeyText(key)}: ${reason}`);
  }

  async #openOn(disk: Disk, request: AppendRequest): Promise<GuardedWriter> {
    const { logger } = this.#parts;
    assert(isSuitable(disk, request), 'a shard goes to the kind of disk that it names');
    const release = this.#claim(disk, request.key);
    let isAbandoned = false;
    try {
      const writer = await disk.use(async (store) => {
        const opened = await store.append(request);
        // The disk hung, and the caller has been told so.
        if (isAbandoned) await opened.abort();
        return opened;
      });
      return new GuardedWriter(disk, writer, logger, release);
    } catch (error) {
      isAbandoned = true;
      release();
      throw error;
    }
  }

  #claim(disk: Disk, { writeId, index }: ShardKey): () => void {
    const claim = { disk, index };
    const claims = this.#claims.get(writeId) ?? [];
    claims.push(claim);
    this.#claims.set(writeId, claims);
    disk.writers += 1;
    return () => {
      assert(claims.includes(claim), 'a claim on a disk is released once');
      disk.writers -= 1;
      claims.splice(claims.indexOf(claim), 1);
      if (claims.length === 0) this.#claims.delete(writeId);
    };
  }
}
