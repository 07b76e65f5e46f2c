// What the clients know of one snapshot, and the events that it adds to the histories of its keys.
//
// Invariants:
//   1. Every read of a key in the snapshot, or in a fork of it, shows the same content, tags and metadata.
//   2. There is one moment during the creation at which all keys had those contents.

import { Setting, type Bucket } from './bucket.ts';
import type { KeyGroup, Span } from './key-group.ts';
import { ABSENT, type KeyEvent, type Sight } from './key-model.ts';

/** A bucket that shows the objects that `bucket` has in a snapshot: its read-only alias, or a fork. */
export interface View {
  readonly name: string;
  readonly bucket: Bucket;
  readonly snapshot: Snapshot;
  readonly isFork: boolean;
  /** When a reply first showed that it is complete. */
  readonly readyAt: number;
}

const FROZEN = ['size', 'tags', 'label', 'etag'] as const;
type Frozen = Pick<Sight, 'key' | (typeof FROZEN)[number]>;

export class Snapshot {
  /** Its name, or its number if a schedule took it. */
  readonly reference: string;
  readonly buckets: readonly Bucket[];
  readonly beganAt: number;
  /** When a reply first showed it. Until then it may not exist. */
  seenAt = Infinity;
  readonly isDeleted = new Setting(false);
  readonly isLocked = new Setting(false);
  /** A schedule or a recovery may have deleted it. */
  mayVanish = false;
  /** The true time at which the hold of the first restore ends, and the moment of that restore's reply. */
  hold: { readonly untilMs: number; readonly takenAt: number } | undefined;
  readonly #sights = new Map<KeyGroup, Map<string, Frozen>>();

  constructor(reference: string, buckets: readonly Bucket[], beganAt: number) {
    this.reference = reference;
    this.buckets = buckets;
    this.beganAt = beganAt;
  }

  get account(): string {
    return this.buckets[0].account;
  }

  mayBeGone(span: Omit<Span, 'by'>): boolean {
    return this.mayVanish || this.isDeleted.during(span).includes(true);
  }

  sightOf(group: KeyGroup, key: string): Frozen | undefined {
    return this.#sights.get(group)?.get(key);
  }

  see(group: KeyGroup, sight: Sight, by: string): void {
    const { key } = sight;
    const known = this.sightOf(group, key) ?? { key };
    this.#sights.set(group, (this.#sights.get(group) ?? new Map()).set(key, known));
    for (const name of FROZEN.filter((one) => sight[one] !== undefined)) {
      if (known[name] === undefined) Object.assign(known, { [name]: sight[name] });
      else if (known[name] !== sight[name])
        group.problems.push(
          `${key} in snapshot ${this.reference} changed its ${name} from ${known[name]} to ${sight[name]} (${by})`,
        );
    }
  }

  /** For each group, a read that lies after the start of every write that the snapshot contains. */
  events(): Map<KeyGroup, KeyEvent> {
    const starts = [...this.#sights].flatMap(([group, sights]) =>
      [...sights.values()].flatMap(({ size = ABSENT }) =>
        size === ABSENT ? [] : [group.spanOfWrites(size).beganAt],
      ),
    );
    // A write that began after the reply fails the check of its own group.
    const beganAt = Math.max(this.beganAt, ...starts.filter((start) => start <= this.seenAt));
    const span = { beganAt, endedAt: this.seenAt, by: `snapshot ${this.reference}` };
    return new Map(
      [...this.#sights].map(([group, sights]) => [
        group,
        { action: { kind: 'see', sights: [...sights.values()] }, ...span },
      ]),
    );
  }
}
