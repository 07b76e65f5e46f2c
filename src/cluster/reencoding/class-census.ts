// Counts the stored data by the storage class that applies to it, and by its layout. Shared data counts once.
//
// The counts do not depend on the definitions, so one scan tells what any set of definitions would move.
// Changes during the scan can make them slightly wrong.

import type { BlobRecord } from '../../contracts/records.ts';
import { classLayoutOf, type StorageClassName } from '../../contracts/storage-classes.ts';
import { sumOf } from '../../base/core/amounts.ts';
import { messageOf } from '../../base/core/errors.ts';
import { CELL_BYTES } from '../../base/core/limits.ts';
import { settledWithin } from '../../base/platform/clock.ts';
import type { Logger } from '../../base/platform/log.ts';
import { runInSlices, type Steps } from '../../base/platform/steps.ts';
import type { ScannedRecord } from '../../metadata/blobs/record-scan.ts';
import { ScanThrottle } from '../../objects/maintenance/scan-throttle.ts';
import { shardBytesOf, type Amount, type Tally } from './code-census.ts';
import type { CounterParts } from './code-counter.ts';
import { codeName, targetOf, type Code } from './codes.ts';
import { moveOf, type MoveRules } from './destinations.ts';
import { SharingRule } from './sharing-rule.ts';

/** A scan that took longer than this is reused for a while. Shorter ones are repeated for each request. */
const QUICK_SCAN_MS = 1_000;
const AGE_MAX_MS = 60_000;
const AGE_FACTOR = 20;

export interface ClassAmount extends Amount {
  /** The class whose definition applies. */
  readonly storageClass: StorageClassName;
  /** The size of the shards, with parity. */
  readonly storedBytes: number;
}

type ClassTally = Tally & { readonly storageClass: string | undefined };

export class ClassCensus {
  readonly #tallies = new Map<string, ClassTally>();

  /** `share` is the part of the blob that counts for this record, which has `blobs` blobs. */
  add(storageClass: string | undefined, blob: BlobRecord, share: number, blobs: number): void {
    const { k, m, fullCopy, diskKind, size } = blob;
    const key = `${storageClass} ${codeName(blob)} ${fullCopy} ${diskKind}`;
    const layout = { k, m, ...(fullCopy && { fullCopy }), ...(diskKind && { diskKind }) };
    const tally = this.#tallies.get(key) ?? { storageClass, ...layout, objects: 0, bytes: 0, smallBytes: 0 };
    this.#tallies.set(key, tally);
    tally.objects += share / blobs;
    tally.bytes += share * size;
    if (size <= CELL_BYTES) tally.smallBytes += share * size;
  }

  /** What would move, by the class that it would move to, with the size of its new shards. */
  moves(rules: MoveRules): readonly ClassAmount[] {
    return byClass(this.#moving(rules).map(({ tally, to }) => amountOf(to.name, tally, to)));
  }

  /** The highest parity among the blobs that would move to STANDARD; -Infinity if none would. */
  replacedParity(rules: MoveRules): number {
    const { name } = classLayoutOf(rules, undefined);
    return Math.max(...this.#moving(rules).flatMap(({ tally, to }) => (to.name === name ? tally.m : [])));
  }

  /**
   * By how many bytes the moves to a class would grow the shards on its kind of disk. Blobs without a kind
   * are assumed to have `unplacedShare` of their shards there already.
   */
  growthBytes(rules: MoveRules, storageClass: string | undefined, unplacedShare = 0): number {
    const { name } = classLayoutOf(rules, storageClass);
    const moving = this.#moving(rules).filter(({ to }) => to.name === name);
    return sumOf(moving, ({ tally, to }) => {
      const isThere = to.diskKind === undefined || tally.diskKind === to.diskKind;
      const otherShare = tally.diskKind === undefined ? unplacedShare : 0;
      const freed = (isThere ? 1 : otherShare) * shardBytesOf(tally, tally);
      return amountOf(name, tally, to).storedBytes - freed;
    });
  }

  #moving(rules: MoveRules) {
    return [...this.#tallies.values()].flatMap((tally) => {
      const to = moveOf(rules, tally.storageClass, tally);
      return to === undefined ? [] : { tally, to };
    });
  }
}

export class ClassCounter {
  readonly #parts: CounterParts & { readonly logger: Logger };
  readonly #stopping = new AbortController();
  #last: { readonly census: ClassCensus; readonly endedMs: number; readonly tookMs: number } | undefined;
  #running: Promise<void> | undefined;

  constructor(parts: CounterParts & { readonly logger: Logger }) {
    this.#parts = parts;
  }

  /** Starts a scan unless one is recent. Undefined if it takes longer than `waitMs`; it then goes on. */
  async census(waitMs: number): Promise<ClassCensus | undefined> {
    const { clock, logger } = this.#parts;
    const { census, endedMs = 0, tookMs = 0 } = this.#last ?? {};
    const ageMs = clock.monotonicMs() - endedMs;
    if (tookMs > QUICK_SCAN_MS && ageMs < Math.max(AGE_MAX_MS, AGE_FACTOR * tookMs)) return census;
    this.#running ??= this.#scan()
      .catch((error: unknown) => {
        logger.warn('the storage classes could not be counted', { reason: messageOf(error) });
      })
      .finally(() => (this.#running = undefined));
    await settledWithin(clock, waitMs, this.#running);
    return this.#last?.census;
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #scan(): Promise<void> {
    const { metadata, clock } = this.#parts;
    const startedMs = clock.monotonicMs();
    this.#last = undefined;
    await metadata.blobs.catchUp();
    const census = new ClassCensus();
    const sharing = new SharingRule(metadata.blobs);
    const throttle = new ScanThrottle(this.#parts, this.#stopping.signal);
    throttle.expedite();
    throttle.beginScan();
    for (const page of metadata.blobs.records()) {
      for (const record of page) await runInSlices(this.#count(record, census, sharing));
      await throttle.rest();
      if (this.#stopping.signal.aborted) return;
    }
    this.#last = { census, endedMs: clock.monotonicMs(), tookMs: clock.monotonicMs() - startedMs };
  }

  *#count({ blobs, upload, storageClass }: ScannedRecord, census: ClassCensus, sharing: SharingRule): Steps {
    for (const blob of blobs) {
      if (this.#stopping.signal.aborted) return;
      const holders = this.#parts.metadata.blobs.holderCount(blob.write);
      const isOwn = holders === 1 && upload === undefined;
      const decider = isOwn ? { storageClass } : yield* sharing.decide(blob.write);
      if (decider !== undefined && holders > 0)
        census.add(decider.storageClass, blob, 1 / holders, blobs.length);
      yield;
    }
  }
}

function amountOf(storageClass: StorageClassName, tally: Tally, code: Code): ClassAmount {
  const { objects, bytes, fullCopy } = tally;
  return { storageClass, objects, bytes, storedBytes: shardBytesOf(tally, targetOf(code, fullCopy)) };
}

function byClass(amounts: readonly ClassAmount[]): readonly ClassAmount[] {
  return [...new Set(amounts.map(({ storageClass }) => storageClass))].map((storageClass) => {
    const own = amounts.filter((amount) => amount.storageClass === storageClass);
    const total = (field: 'objects' | 'bytes' | 'storedBytes'): number =>
      Math.max(1, Math.round(sumOf(own, (amount) => amount[field])));
    return {
      storageClass,
      objects: total('objects'),
      bytes: total('bytes'),
      storedBytes: total('storedBytes'),
    };
  });
}
