// Counts, for each disk of the node, the bytes of the shards that wait in the reclaim queue.
//
// The queue grows at its end and shrinks at its beginning, so the count keeps one sum for each page of it. A
// step reads only the new entries and what is left of the first page.
//
// The result serves only reports. A shard that moves to another disk, or whose blob is referenced again,
// counts as before until the reclaimer reaches its page.

import { sumOf } from '../../base/core/amounts.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { nextTurn } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { runInSlices, type Steps } from '../../base/platform/steps.ts';
import { Task } from '../../base/platform/task.ts';
import type { ReclaimEntry } from '../../metadata/blobs/reclaim-queue.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { Disk } from '../../storage/disks/disk.ts';
import { ofKind } from '../../storage/disks/disk-kinds.ts';
import type { NodeDisks, WaitingShards } from '../../storage/disks/node-disks.ts';
import { allowsDeletion, holds } from '../../storage/disks/disk-set.ts';
import { shapeOf, shardBytes } from '../../storage/placement/stripes.ts';
import { extentBytes } from '../../storage/segments/format/extent.ts';

const INTERVAL_MS = 1_000;
const PAGE_ENTRIES = 256;
/** About four million entries. Later ones are counted when earlier ones have left. */
const PAGES_MAX = 16_384;
/** If the first entry has been due for this long, the reclaimer cannot work, and no time is predicted. */
const OVERDUE_MS = 60_000;
/** About the least that the headers of a shard and its copy of the object's record take. */
const ROW_BYTES = 400;

interface WaitingParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly self: NodeId;
  readonly metadata: Pick<MetadataPlane, 'queuedForReclaim' | 'graceLeftMs'>;
  readonly disks: Pick<NodeDisks, 'all' | 'waiting'>;
  readonly graceMs: () => number;
  readonly isPaused: () => boolean;
}

interface Page {
  entries: number;
  lastId: string;
  lastQueuedMs: number;
  readonly bytes: Map<Disk, number>;
}

export class WaitingBytes {
  readonly #parts: WaitingParts;
  #pages: Page[] = [];
  #firstId: string | undefined;
  /** When the first entry last changed, or was last seen within its grace. */
  #onTimeMs = 0;

  constructor(parts: WaitingParts) {
    this.#parts = parts;
  }

  start(): Pick<Task, 'stop'> {
    const { clock, logger } = this.#parts;
    return new Task({
      name: 'measuring the reclaim queue',
      clock,
      everyMs: INTERVAL_MS,
      sharedTickMs: INTERVAL_MS,
      step: (task: Task) => this.update(task.interrupted),
      onFailure: (reason) => logger.debug('the reclaim queue cannot be measured', { reason }),
    }).start(logger);
  }

  /** Renews `waiting` of the node's disks. */
  async update(signal?: AbortSignal): Promise<void> {
    const { metadata, disks } = this.#parts;
    await this.#dropReclaimed();
    while (this.#pages.length < PAGES_MAX && signal?.aborted !== true) {
      const entries = metadata.queuedForReclaim(this.#pages.at(-1)?.lastId, PAGE_ENTRIES);
      await runInSlices(this.#count(entries, this.#pages));
      if (entries.length < PAGE_ENTRIES) break;
      await nextTurn();
    }
    for (const disk of disks.all) disks.waiting.set(disk, this.#waitingOn(disk));
  }

  async #dropReclaimed(): Promise<void> {
    const { metadata, clock, graceMs } = this.#parts;
    const [first] = metadata.queuedForReclaim(undefined, 1);
    const earlierId = this.#firstId;
    this.#firstId = first?.id;
    if (first === undefined || first.id !== earlierId || metadata.graceLeftMs(first.queuedMs, graceMs()) > 0)
      this.#onTimeMs = clock.monotonicMs();
    // After the clock went back or a recovery has ended, new entries are not at the end.
    const isAhead = (this.#pages.at(-1)?.lastQueuedMs ?? 0) > clock.nowMs();
    if (first === undefined || first.id < (earlierId ?? '') || isAhead) this.#pages = [];
    else if (first.id !== earlierId) await this.#recountFrom(first.id);
  }

  async #recountFrom(firstId: string): Promise<void> {
    const [partial, ...whole] = this.#pages.filter(({ lastId }) => lastId >= firstId);
    const entries = this.#parts.metadata.queuedForReclaim(undefined, partial?.entries ?? 0);
    const left = entries.filter(({ id }) => id <= (partial?.lastId ?? ''));
    const recounted: Page[] = [];
    await runInSlices(this.#count(left, recounted));
    this.#pages = [...recounted, ...whole];
  }

  *#count(entries: readonly ReclaimEntry[], pages: Page[]): Steps {
    const { self, disks } = this.#parts;
    for (const { id, queuedMs, blob } of entries) {
      let page = pages.at(-1);
      if (page === undefined || page.entries >= PAGE_ENTRIES) {
        page = { entries: 0, lastId: id, lastQueuedMs: queuedMs, bytes: new Map() };
        pages.push(page);
      }
      page.entries += 1;
      page.lastId = id;
      page.lastQueuedMs = queuedMs;
      for (const [index, node] of blob.nodes.entries()) {
        if (node !== self) continue;
        const key = { writeId: blob.write, index };
        const disk = ofKind(disks.all, blob.diskKind).find((one) => !one.isStalled && holds(one, key));
        const bytes = extentBytes({ format: 2, lengthBytes: shardBytes(shapeOf(blob), index) }) + ROW_BYTES;
        if (disk !== undefined) page.bytes.set(disk, (page.bytes.get(disk) ?? 0) + bytes);
      }
      yield;
    }
  }

  #waitingOn(disk: Disk): WaitingShards | undefined {
    const { metadata, clock, graceMs, isPaused } = this.#parts;
    const last = this.#pages.findLast(({ bytes }) => bytes.has(disk));
    if (last === undefined) return undefined;
    const isHeld = isPaused() || !allowsDeletion(disk) || clock.monotonicMs() - this.#onTimeMs > OVERDUE_MS;
    return {
      bytes: sumOf(this.#pages, ({ bytes }) => bytes.get(disk) ?? 0),
      leftMs: isHeld ? undefined : metadata.graceLeftMs(last.lastQueuedMs, graceMs()),
    };
  }
}
