// Chooses the disk for a shard and opens a writer there. The choice is random, weighted by free space, so
// disks of different sizes fill up at the same time.
//
// Invariants:
//   1. Two shards of one write never share a disk. Checking the disks and claiming one is one synchronous
//      step, and a claim lasts until the shard is in the index, so concurrent appends cannot collide.
//   2. The exceptions are a node with one disk, and a shard whose neighbors are leftovers of a move.
//   3. A shard that names a kind of disk goes only to such a disk, and does not wait for any other.

import { sumOf } from '../../base/core/amounts.ts';
import { PredastoreError, errorCodeOf, errorOf } from '../../base/core/errors.ts';
import type { WriteId } from '../../base/core/ids.ts';
import { shardKeyText, type ShardKey } from '../../base/core/shard-key.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { AppendRequest, CommitReceipt, SmallShard } from '../../base/core/shard-requests.ts';
import type { Disk } from './disk.ts';
import { ofKind } from './disk-kinds.ts';
import { roomBytes } from './disk-space.ts';
import { GuardedWriter } from './guarded-transfers.ts';

export interface AllocatorParts extends Pick<Runtime, 'logger' | 'random'> {
  readonly disks: () => readonly Disk[];
  readonly fullFraction: number;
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
  readonly #claims = new Map<WriteId, Claim[]>();

  constructor(parts: AllocatorParts) {
    this.#parts = parts;
  }

  /** Rejects with `store-full` if the suitable disks are full, and with `store-failed` if there is none. */
  open(request: AppendRequest): Promise<GuardedWriter> {
    const disks = this.#parts.disks();
    const [only] = disks;
    if (only === undefined || disks.length > 1 || !isSuitable(only, request)) return this.#openOnAny(request);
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

  async #openOnAny(request: AppendRequest): Promise<GuardedWriter> {
    const refusals = new Map<Disk, unknown>();
    let leftovers: readonly number[] | undefined;
    for (;;) {
      const suitable = ofKind(this.#parts.disks(), request.diskKind);
      const untried = suitable.filter((disk) => disk.takesShards && !refusals.has(disk));
      const disk = this.#choose(untried, request, leftovers ?? []);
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
        return await this.#openOn(disk, request);
      } catch (error) {
        if (!['store-full', 'store-failed', 'store-closed'].includes(errorCodeOf(error))) throw error;
        refusals.set(disk, error);
      }
    }
  }

  #choose(disks: readonly Disk[], request: AppendRequest, ignored: readonly number[]): Disk | undefined {
    const { key, replaces } = request;
    const separate = disks.filter((disk) =>
      this.#indicesOn(disk, key.writeId)?.every((index) => index === key.index || ignored.includes(index)),
    );
    // A replacement on the same disk takes the place of the old shard in one transaction.
    const holder = replaces && separate.find((disk) => disk.lookUp((store) => store.holds(key)));
    const apart = separate.filter((disk) => !this.#sharesFileSystem(disk, request));
    return holder ?? this.#byFreeSpace(apart.length > 0 ? apart : separate);
  }

  /** Whether another shard of the write is on another disk of the same file system. They fail together. */
  #sharesFileSystem(disk: Disk, { key, diskKind }: AppendRequest): boolean {
    const { device } = disk;
    const sharers = ofKind(this.#parts.disks(), diskKind).filter(
      (other) => other !== disk && other.device === device,
    );
    return sharers.some((other) => this.#indicesOn(other, key.writeId)?.some((index) => index !== key.index));
  }

  #byFreeSpace(disks: readonly Disk[]): Disk | undefined {
    const { fullFraction, random } = this.#parts;
    const weighted = disks.map((disk) => {
      const { device } = disk;
      const sharers = disks.filter((other) => other.device === device).length;
      return { disk, weight: roomBytes([disk], fullFraction) / sharers };
    });
    let point = random.fraction() * sumOf(weighted, ({ weight }) => weight);
    // If all seem full, the store decides, because the figures here are some seconds old.
    return weighted.find(({ weight }) => (point -= weight) < 0)?.disk ?? disks[0];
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
      disk.writers -= 1;
      claims.splice(claims.indexOf(claim), 1);
      if (claims.length === 0) this.#claims.delete(writeId);
    };
  }
}
