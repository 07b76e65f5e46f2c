// Decides which shards the mover takes from a disk that is fuller than the other disks of its node.
//
// The load of a file system is the share of its usable space that live shards take. Dead bytes count as
// usable, because a move frees no space until compaction runs, and the mover would otherwise go too far.
//
// Invariants:
//   1. Balancing starts only when two loads differ by more than GAP_MIN, and then continues to the average.
//   2. No move takes its source below the average or its target above it, so a shard never moves back.
//   3. Directories on one file system count as one, and no shard moves between them.
//   4. No shard moves to a file system that holds another shard of its write.

import { sumOf } from '../../base/core/amounts.ts';
import type { ShardKey } from '../../base/core/shard-key.ts';
import { extentBytes } from '../segments/format/extent.ts';
import type { Disk } from './disk.ts';
import { byFileSystem, roomBytes } from './disk-space.ts';

const GAP_MIN = 0.1;
/** About what a sidecar row takes without its object record. */
const ROW_BYTES = 170;

interface FileSystem {
  readonly disks: readonly Disk[];
  readonly liveBytes: number;
  readonly usableBytes: number;
}

/** A file system below the average. */
interface Receiver {
  readonly disks: readonly Disk[];
  deficitBytes: number;
}

export class BalancePlan {
  readonly #source: Disk;
  readonly #receivers: readonly Receiver[];
  #excessBytes: number;

  private constructor(source: Disk, excessBytes: number, receivers: readonly Receiver[]) {
    this.#source = source;
    this.#excessBytes = excessBytes;
    this.#receivers = receivers;
  }

  /** Undefined if the disk keeps its shards. Drains and repairs of other disks come first. */
  static of(source: Disk, disks: readonly Disk[]): BalancePlan | undefined {
    if (disks.length === 1 || !disks.every((disk) => disk.takesShards && !disk.isHeld)) return undefined;
    const all = fileSystemsOf(disks);
    const own = all.find((one) => one.disks.includes(source));
    if (own === undefined) return undefined;
    const loads = all.map(({ liveBytes, usableBytes }) => liveBytes / usableBytes);
    if (own.liveBytes / own.usableBytes - Math.min(...loads) <= GAP_MIN) return undefined;
    const average = sumOf(all, ({ liveBytes }) => liveBytes) / sumOf(all, ({ usableBytes }) => usableBytes);
    const excessOf = ({ liveBytes, usableBytes }: FileSystem): number => liveBytes - average * usableBytes;
    if (excessOf(own) <= 0) return undefined;
    const receivers = all.map((one) => ({ disks: one.disks, deficitBytes: -excessOf(one) }));
    return new BalancePlan(source, excessOf(own), receivers);
  }

  /** Counts the shard as moved, and resolves with the disks that may take it; none if it stays. */
  async reserve(key: ShardKey): Promise<readonly Disk[]> {
    // Every other disk of a mirror has a shard of the write already.
    if (this.#receiverOf(key, ROW_BYTES) === undefined) return [];
    const stat = await this.#source.use((store) => store.stat(key));
    if (stat === undefined) return [];
    const leastBytes = extentBytes({ format: 2, lengthBytes: stat.lengthBytes }) + ROW_BYTES;
    // This spares reading the records of the shards that stay.
    if (this.#receiverOf(key, leastBytes) === undefined) return [];
    const record = await this.#source.use((store) => store.record(key));
    const bytes = leastBytes + (record?.length ?? 0);
    const receiver = this.#receiverOf(key, bytes);
    if (receiver === undefined) return [];
    receiver.deficitBytes -= bytes;
    this.#excessBytes -= bytes;
    return receiver.disks;
  }

  #receiverOf({ writeId }: ShardKey, bytes: number): Receiver | undefined {
    if (bytes > this.#excessBytes) return undefined;
    const lacksWrite = (disk: Disk): boolean =>
      disk.lookUp((store) => store.indicesOf(writeId))?.length === 0;
    return this.#receivers
      .filter(({ disks, deficitBytes }) => deficitBytes >= bytes && disks.every(lacksWrite))
      .sort((one, other) => other.deficitBytes - one.deficitBytes)[0];
  }
}

/** Leaves out file systems that report no size. */
function fileSystemsOf(all: readonly Disk[]): readonly FileSystem[] {
  return byFileSystem(all).flatMap((disks) => {
    const liveBytes = sumOf(disks, ({ totals }) => totals?.liveBytes ?? 0);
    const usableBytes = liveBytes + roomBytes(disks);
    return usableBytes > 0 && disks[0]?.space.totalBytes !== 0 ? [{ disks, liveBytes, usableBytes }] : [];
  });
}
