// Publishes the capacity and the number of disks of this node, in all and by kind, in its member record, and
// updates the weights of the ring from it (weights.ts). A failed attempt is repeated until the node stops.

import { isDeepStrictEqual } from 'node:util';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { NodeRecord } from '../../contracts/records.ts';
import { DISK_KINDS } from '../../base/core/disk-kind.ts';
import type { MemberTable } from '../../metadata/tables/member-table.ts';
import type { Capacity } from '../../storage/disks/node-disks.ts';
import { messageOf } from '../../base/core/errors.ts';
import type { Timer } from '../../base/platform/clock.ts';
import type { ClusterLayout } from './cluster-layout.ts';
import { updateRing } from './update-ring.ts';
import { byCapacity, reweighed } from './weights.ts';

const RETRY_MS = 2_000;
/** Some file systems report a size that varies with their content. That must not move shards. */
const IGNORED_CHANGE = 0.05;

export class CapacityPublisher {
  readonly #layout: ClusterLayout;
  readonly #runtime: Pick<Runtime, 'clock' | 'logger'>;
  #members: MemberTable | undefined;
  #capacity: Capacity | undefined;
  #publishing: Promise<void> = Promise.resolve();
  #published: Capacity | undefined;
  #retry: Timer | undefined;

  constructor(layout: ClusterLayout, runtime: Pick<Runtime, 'clock' | 'logger'>) {
    this.#layout = layout;
    this.#runtime = runtime;
  }

  /** Whether the member record and the ring have the last capacity that the node reported. */
  get isPublished(): boolean {
    return isDeepStrictEqual(this.#published, this.#capacity);
  }

  /** Resolves after one attempt, or at once before `start`. It never rejects. */
  publishCapacity({ capacityBytes, disks, ...kinds }: Capacity): Promise<void> {
    this.#capacity = { capacityBytes: Math.floor(capacityBytes), disks: Math.max(1, disks), ...kinds };
    return this.#enqueue();
  }

  /** Call it once the node has registered. */
  start(members: MemberTable): Promise<void> {
    this.#members = members;
    return this.#enqueue();
  }

  stop(): Promise<void> {
    this.#members = undefined;
    this.#retry?.cancel();
    return this.#publishing;
  }

  #enqueue(): Promise<void> {
    const { clock, logger } = this.#runtime;
    this.#retry?.cancel();
    this.#publishing = this.#publishing
      .then(() => this.#publish())
      .catch((error: unknown) => {
        if (this.#members === undefined) return;
        logger.warn('cannot publish the capacity of this node yet', { reason: messageOf(error) });
        this.#retry?.cancel();
        this.#retry = clock.after(RETRY_MS, () => void this.#enqueue());
      });
    return this.#publishing;
  }

  async #publish(): Promise<void> {
    const [members, capacity, layout] = [this.#members, this.#capacity, this.#layout];
    if (members === undefined || capacity === undefined) return;
    await members.update(layout.self, (own) => withCapacity(own, capacity));
    await updateRing({ config: layout.config, members, clock: this.#runtime.clock }, (ring) =>
      reweighed(layout.record?.capacityWeights === true ? byCapacity(ring) : ring, members.list()),
    );
    this.#published = capacity;
  }
}

/** Returns `own` itself if nothing has changed enough. */
function withCapacity(own: NodeRecord, now: Capacity): NodeRecord {
  const { diskKinds } = own;
  const kinds = (now.diskKinds ?? diskKinds) && { diskKinds: now.diskKinds ?? {} };
  const hasSameKinds = DISK_KINDS.every((kind) => isAbout(diskKinds?.[kind], now.diskKinds?.[kind]));
  if (!isAbout(own, now)) return { ...own, ...now, ...kinds };
  return hasSameKinds ? own : { ...own, ...kinds };
}

function isAbout({ capacityBytes = 0, disks }: Partial<Capacity> = {}, now: Partial<Capacity> = {}): boolean {
  const change = Math.abs((now.capacityBytes ?? 0) - capacityBytes);
  return disks === now.disks && change <= IGNORED_CHANGE * capacityBytes;
}
