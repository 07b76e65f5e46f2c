// Remembers across inspections since when each record has been unchanged, since when and why each shard has
// been absent, and which bytes each shard first had.

import type { ClassHistory } from './class-history.ts';
import type { DeclaredDamage, DeclaredFaults } from './declared-faults.ts';
import type { Inspection } from './inspection.ts';
import { SAMPLE_BYTES, samplesAgree } from './parity-check.ts';
import type { Holder } from './stored-records.ts';
import { placeOf } from './stored-shards.ts';
import { blobText, holderText, type Blob, type Shard } from './survival.ts';

export interface Absence {
  readonly sinceMs: number;
  /** Undefined if the shard was never stored, or if nothing explains its loss. */
  readonly cause: DeclaredDamage | undefined;
}

interface HolderHistory {
  readonly revision: number;
  readonly sinceMs: number;
  readonly classes: readonly (string | undefined)[];
}

export class ShardHistory {
  /** When an inspection last found an object with too few shards. */
  unreadableMs = -Infinity;
  /** When an inspection last found no object. */
  emptyMs = -Infinity;
  readonly #faults: DeclaredFaults;
  readonly #classes: ClassHistory;
  #holders = new Map<string, HolderHistory>();
  #absences = new Map<string, Absence>();
  readonly #repaired = new Set<string>();
  readonly #contents = new Map<string, number>();
  readonly #compared = new WeakSet<Blob>();
  /** Each holder with every write and every class that it has had. */
  readonly #past = new Set<string>();
  /** Null if objects of that size have had several names. */
  readonly #namesBySize = new Map<number, string | null>();
  #last: Inspection | undefined;
  #hasUnreadable = false;

  constructor(faults: DeclaredFaults, classes: ClassHistory) {
    this.#faults = faults;
    this.#classes = classes;
  }

  /** Returns a problem for each shard that was encoded, rebuilt or moved wrongly. */
  note(inspection: Inspection, nowMs: number): readonly string[] {
    const { records, objects } = inspection;
    const isChanged = objects !== this.#last?.objects;
    if (records !== this.#last?.records) this.#noteHolders(records.holders, nowMs);
    if (objects.length === 0) this.emptyMs = nowMs;
    if (isChanged) this.#noteAbsences(inspection, nowMs);
    if (this.#hasUnreadable) this.unreadableMs = nowMs;
    this.#hasUnreadable = objects.some(({ blobs }) => blobs.some(({ survives }) => survives.shards < 0));
    if (this.#hasUnreadable) this.unreadableMs = nowMs;
    this.#last = inspection;
    if (!isChanged) return [];
    return objects.flatMap(({ holder, blobs }) => blobs.flatMap((blob) => this.#wrongShards(holder, blob)));
  }

  unchangedSinceMs({ id }: Holder): number {
    return this.#holders.get(id)!.sinceMs;
  }

  hasHadWrite({ id }: Holder, { write }: Blob['record']): boolean {
    return this.#past.has(`${id} ${write}`);
  }

  hasHadClass({ id, storageClass = 'STANDARD' }: Holder): boolean {
    return this.#past.has(`${id} ${storageClass}`);
  }

  /** Whether no object of this size has ever been stored under another name. */
  isOnlyOfItsSize({ bucket, key, record }: Holder): boolean {
    return this.#namesBySize.get(record.size) === `${bucket}/${key}`;
  }

  absenceOf({ record }: Blob, shard: Shard): Absence | undefined {
    return this.#absences.get(placeOf(record.write, shard));
  }

  /** Whether the shard has appeared after it had been absent. */
  wasRepaired(write: string, shard: Shard): boolean {
    return this.#repaired.has(placeOf(write, shard));
  }

  /**
   * The classes whose layouts the holder may have. A move that began under its last class may commit late.
   * A snapshot follows the class of its object only to one with at least as much parity.
   */
  classesOf({ id, heldBy, storageClass }: Holder): HolderHistory['classes'] {
    const known = this.#holders.get(id)?.classes ?? [storageClass];
    if (known.at(-1) === storageClass) return known;
    const parityOf = (name: string | undefined): number => this.#classes.current(name)?.m ?? 0;
    const isWeaker = parityOf(storageClass) < parityOf(known.at(-1));
    return heldBy === 'snapshot' && isWeaker ? known : [known.at(-1), storageClass];
  }

  #noteHolders(holders: readonly Holder[], nowMs: number): void {
    const histories = new Map<string, HolderHistory>();
    for (const holder of holders) {
      const { id, revision } = holder;
      const known = this.#holders.get(id);
      if (known?.revision !== revision) this.#remember(holder);
      histories.set(
        id,
        known?.revision === revision ? known : { revision, sinceMs: nowMs, classes: this.classesOf(holder) },
      );
    }
    this.#holders = histories;
  }

  #remember({ id, bucket, key, storageClass = 'STANDARD', record: { blobs, size } }: Holder): void {
    for (const had of [storageClass, ...blobs.map(({ write }) => write)]) this.#past.add(`${id} ${had}`);
    const name = `${bucket}/${key}`;
    const isFirst = !this.#namesBySize.has(size) || this.#namesBySize.get(size) === name;
    this.#namesBySize.set(size, isFirst ? name : null);
  }

  #noteAbsences({ objects }: Inspection, nowMs: number): void {
    const absences = new Map<string, Absence>();
    for (const blob of objects.flatMap(({ blobs }) =>
      blobs.filter((one) => one.survives.shards < one.record.m),
    )) {
      for (const shard of blob.shards.filter(({ copy }) => copy === undefined)) {
        const place = placeOf(blob.record.write, shard);
        absences.set(
          place,
          this.#absences.get(place) ?? { sinceMs: nowMs, cause: this.#causeOf(blob, shard) },
        );
      }
    }
    for (const place of this.#absences.keys()) if (!absences.has(place)) this.#repaired.add(place);
    this.#absences = absences;
  }

  #causeOf({ record }: Blob, { index, node }: Shard): DeclaredDamage | undefined {
    if (record.missing?.includes(index) === true) return undefined;
    return this.#faults.causeOf(record.write, { index, node });
  }

  #wrongShards(holder: Holder, blob: Blob): readonly string[] {
    if (this.#compared.has(blob)) return [];
    this.#compared.add(blob);
    const samples = blob.record.nodes.map((): Uint8Array | undefined => new Uint8Array(SAMPLE_BYTES));
    for (const { index, copy } of blob.shards) samples[index] = copy?.content?.sample;
    if (!samplesAgree(blob.record.k, samples))
      return [`${holderText(holder)}: the parity does not fit the data: ${blobText(blob)}`];
    return blob.shards.flatMap(({ index, copy }) => {
      if (copy?.content === undefined) return [];
      const key = `${copy.write} ${index}`;
      const first = this.#contents.get(key) ?? copy.content.crc;
      this.#contents.set(key, first);
      if (first === copy.content.crc) return [];
      return `${holderText(holder)}: shard ${index} has other bytes than it first had: ${blobText(blob)}`;
    });
  }
}
