// Exchanges the disk usage and the size of the memory between the nodes that run an embedded NATS server.
// The host supplies the measurements.
//
// When its disk is full, nats-server disables JetStream until it is restarted. The cluster tolerates the loss
// of a server but not of its quorum, so the reading that counts is that of the fullest disk among the
// emptiest majority of the servers.

import type { BusConnection } from '../../net/bus/connection.ts';
import { json, PeerNotice, type Subscription } from '../../net/bus/peer-endpoint.ts';
import { fields, is, type Check } from '../../contracts/stored-fields.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { MIB } from '../../base/core/limits.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { SpaceStat } from '../../base/platform/files.ts';
import { metadataRoomOf } from '../../base/platform/space-account.ts';
import type { CapacityReading } from '../log/metadata-capacity.ts';

const size: Check<number> = is((value) => typeof value === 'number');
const DISK_USAGE = new PeerNotice(
  's3.room',
  json(fields({ usedBytes: size, limitBytes: size }, { totalBytes: size, memoryBytes: size })),
);
/** Three checks of metadata-capacity.ts. If a node is silent for longer, its server may be gone too. */
const REPORT_TTL_MS = 30_000;
const ALLOWANCE_BYTES_MAX = 10 * 1024 * MIB;

interface ServerSet {
  readonly servers: number;
  /** Whether this node runs one. */
  readonly hasOwn: boolean;
  /** The nodes that run one, if they are known. */
  readonly nodes?: readonly NodeId[];
}

export interface ServerDisksOptions {
  readonly connection: BusConnection;
  readonly self: NodeId;
  /** How many servers there are. */
  readonly servers: number;
  /** If the set of servers can change: returns the current one. */
  readonly members?: (() => ServerSet) | undefined;
  /** The disk under the server of this node, if it has one. */
  readonly ownDisk: (() => Promise<SpaceStat>) | undefined;
  /** The memory of this node, which it shares with its server. */
  readonly memoryBytes?: number;
  /** The size limit of the metadata. Free disk space beyond it is ignored. */
  readonly limitBytes: number;
  readonly clock: Clock;
}

type Disk = Pick<CapacityReading, 'usedBytes' | 'limitBytes'> & {
  readonly totalBytes?: number;
  readonly memoryBytes?: number;
};

export class ServerDisks {
  readonly #options: ServerDisksOptions;
  readonly #subscription: Subscription;
  readonly #disks = new Map<NodeId, Disk & { readonly seenMs: number }>();

  constructor(options: ServerDisksOptions) {
    this.#options = options;
    this.#subscription = DISK_USAGE.listen(options.connection, (node, disk) => {
      if (disk.limitBytes > 0) this.#disks.set(node, { ...disk, seenMs: options.clock.monotonicMs() });
    });
  }

  /** The size of the smallest disk, or Infinity. A silent server counts, because it will fetch the stream. */
  get smallestBytes(): number {
    return Math.min(...[...this.#disks.values()].map(({ totalBytes = Infinity }) => totalBytes));
  }

  /** Like `smallestBytes`, for the memory of the machines. */
  get smallestMemoryBytes(): number {
    return Math.min(...[...this.#disks.values()].map(({ memoryBytes = Infinity }) => memoryBytes));
  }

  /**
   * Measures this node's disk and publishes the result. Returns the deciding reading, if enough servers have
   * reported.
   */
  async read(): Promise<CapacityReading | undefined> {
    const { connection, self, limitBytes, memoryBytes, clock, members } = this.#options;
    const { servers, hasOwn, nodes }: ServerSet = members?.() ?? {
      servers: this.#options.servers,
      hasOwn: true,
    };
    for (const node of this.#disks.keys()) if (nodes?.includes(node) === false) this.#disks.delete(node);
    const ownDisk = hasOwn ? this.#options.ownDisk : undefined;
    if (ownDisk !== undefined) {
      const disk = {
        ...diskOf(await ownDisk(), limitBytes),
        ...(memoryBytes !== undefined && { memoryBytes }),
      };
      DISK_USAGE.announce(connection, self, disk);
      this.#disks.set(self, { ...disk, seenMs: clock.monotonicMs() });
    }
    const oldestMs = clock.monotonicMs() - REPORT_TTL_MS;
    const known = [...this.#disks.values()].filter(({ seenMs }) => seenMs >= oldestMs);
    known.sort((one, other) => one.usedBytes / one.limitBytes - other.usedBytes / other.limitBytes);
    const deciding = known[Math.floor(servers / 2)];
    if (deciding === undefined) return undefined;
    const { usedBytes, limitBytes: limit } = deciding;
    // Deletions free disk space too, so only new objects and edits are refused near the limit.
    return { of: 'disk', usedBytes, limitBytes: limit, reserveBytes: Infinity };
  }

  close(): void {
    this.#subscription.unsubscribe();
  }
}

/**
 * Models a disk that holds only metadata. Space that other files take from the metadata's allowance counts as
 * used. New objects are refused only within the metadata's room. The allowance is limited, so that the
 * hysteresis of that refusal, which is a hundredth of it, ends below every full watermark. Compaction
 * therefore runs for as long as this reading refuses objects.
 */
function diskOf({ totalBytes, availableBytes }: SpaceStat, metadataBytes: number): Disk {
  const limitBytes = Math.min(metadataBytes, totalBytes, ALLOWANCE_BYTES_MAX);
  const reserveBytes = metadataRoomOf(totalBytes, 0);
  return { totalBytes, limitBytes, usedBytes: Math.max(0, limitBytes + reserveBytes - availableBytes) };
}
