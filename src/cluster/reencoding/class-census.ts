// Counts the stored data by storage class and layout. Data that records of one class share counts once.
//
// The counts do not depend on the definitions, so one scan tells what any set of definitions would move.
// Changes during the scan can make them slightly wrong.

import type { BlobRecord } from '../../contracts/records.ts';
import { sumOf } from '../../base/core/amounts.ts';
import { CELL_BYTES } from '../../base/core/limits.ts';
import { runInSlices, type Steps } from '../../base/platform/steps.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { ScannedRecord } from '../../metadata/blobs/record-scan.ts';
import { shardBytesOf, type Amount, type Tally } from './code-census.ts';
import type { CounterParts } from './code-counter.ts';
import { withFullCopies, layoutOf, layoutKey } from '../../storage/placement/blob-layout.ts';
import { wantedLayout, moveOf, type PlacementRules } from '../../storage/placement/wanted-layout.ts';

type ClassTally = Tally & { readonly storageClass: string | undefined };

export interface ClassMoves extends Amount {
  /** The highest parity that would be replaced; -Infinity if nothing moves. */
  readonly parity: number;
  /**
   * By how many bytes the shards on the class's kind of disk would grow. Blobs without a kind are assumed to
   * have `unplacedShare` of their shards there already.
   */
  readonly growthBytes: (unplacedShare: number) => number;
}

export class ClassCensus {
  readonly #tallies = new Map<string, ClassTally>();

  /** The record of the blob has `blobs` blobs. */
  add(storageClass: string | undefined, blob: BlobRecord, blobs: number): void {
    const { size } = blob;
    const key = `${storageClass} ${layoutKey(blob)}`;
    const tally = this.#tallies.get(key) ?? {
      storageClass,
      ...layoutOf(blob),
      objects: 0,
      bytes: 0,
      smallBytes: 0,
    };
    this.#tallies.set(key, tally);
    tally.objects += 1 / blobs;
    tally.bytes += size;
    if (size <= CELL_BYTES) tally.smallBytes += size;
  }

  /** What would move to the layout that `rules` give this class. */
  movesTo(rules: PlacementRules, storageClass: string | undefined): ClassMoves {
    const { name } = wantedLayout(rules, storageClass);
    const moving = [...this.#tallies.values()].flatMap((from) => {
      const to = moveOf(rules, from.storageClass, from);
      return to?.name === name ? { from, to } : [];
    });
    const total = (field: keyof Amount): number =>
      Math.max(Math.sign(moving.length), Math.round(sumOf(moving, ({ from }) => from[field])));
    return {
      objects: total('objects'),
      bytes: total('bytes'),
      parity: Math.max(...moving.map(({ from }) => from.m)),
      growthBytes: (unplacedShare) =>
        sumOf(moving, ({ from, to }) => {
          const isThere = to.diskKind === undefined || from.diskKind === to.diskKind;
          const otherShare = from.diskKind === undefined ? unplacedShare : 0;
          const freed = (isThere ? 1 : otherShare) * shardBytesOf(from, from);
          return shardBytesOf(from, withFullCopies(to, from.fullCopy)) - freed;
        }),
    };
  }
}

/**
 * Those of the blobs that count for the record. A shared blob counts for its first holder, and for every
 * holder of another class than that one. The result may thus be too high, but needs no list of all holders.
 */
export function* countedBlobs(
  ledger: MetadataPlane['blobs'],
  { subject, storageClass }: ScannedRecord,
  blobs: readonly BlobRecord[],
): Steps<readonly BlobRecord[]> {
  const counts = new Map([[subject, true]]);
  const counted: BlobRecord[] = [];
  for (const blob of blobs) {
    const [first = subject] = ledger.holders(blob.write);
    if (!counts.has(first)) counts.set(first, ledger.recordAt(first)?.storageClass !== storageClass);
    if (counts.get(first) === true) counted.push(blob);
    yield;
  }
  return counted;
}

/** Scans the view at the pace for a caller that waits. */
export async function countClasses(parts: CounterParts, stopping: AbortSignal): Promise<ClassCensus> {
  const ledger = parts.metadata.blobs;
  const census = new ClassCensus();
  await ledger.catchUp();
  const throttle = parts.scheduler.beginFastScan(stopping);
  for (const page of ledger.records()) {
    for (const record of page)
      for (const blob of await runInSlices(countedBlobs(ledger, record, record.blobs)))
        census.add(record.storageClass, blob, record.blobs.length);
    await throttle.rest();
    stopping.throwIfAborted();
  }
  return census;
}
