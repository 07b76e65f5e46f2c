// Remembers the layouts that each storage class has had. They say what the owners and the operator have asked
// for, and how many shards a write was promised.

import type { BlobRecord } from '../../../src/contracts/records.ts';
import { STORAGE_CLASSES, type ClassSettings } from '../../../src/contracts/storage-classes.ts';
import { wantedLayout, type WantedLayout } from '../../../src/storage/placement/wanted-layout.ts';

/** A node may go on using a definition for this long after it was replaced. */
const APPLIED_WITHIN_MS = 60_000;

interface Period {
  readonly layout: WantedLayout;
  untilMs: number;
}

export class ClassHistory {
  readonly #periods = new Map<string, Period[]>();
  #settings: ClassSettings | undefined;

  note(settings: ClassSettings | undefined, nowMs: number): void {
    if (settings === undefined || settings === this.#settings) return;
    this.#settings = settings;
    for (const name of STORAGE_CLASSES) {
      const periods = this.#periods.get(name) ?? [];
      const [layout, last] = [wantedLayout(settings, name), periods.at(-1)];
      if (JSON.stringify(last?.layout) === JSON.stringify(layout)) continue;
      if (last !== undefined) last.untilMs = nowMs;
      this.#periods.set(name, [...periods, { layout, untilMs: Infinity }]);
    }
  }

  current(storageClass: string | undefined): WantedLayout | undefined {
    return this.#of(storageClass).at(-1)?.layout;
  }

  /** Whether the class has asked for the layout of this blob at any time since `sinceMs`. */
  asksFor(storageClass: string | undefined, blob: BlobRecord, sinceMs: number): boolean {
    return this.#of(storageClass).some(
      ({ layout, untilMs }) => untilMs >= sinceMs - APPLIED_WITHIN_MS && hasLayout(blob, layout),
    );
  }

  /** The lowest parity that the class has asked for since `sinceMs`, but not before `firstMs`. */
  leastParity(storageClass: string | undefined, sinceMs: number, firstMs: number): number {
    const fromMs = Math.max(firstMs, sinceMs - APPLIED_WITHIN_MS);
    const periods = this.#of(storageClass).filter(({ untilMs }) => untilMs >= fromMs);
    return periods.length === 0 ? 0 : Math.min(...periods.map(({ layout }) => layout.m));
  }

  /** The shards beyond K that a write must have stored. An upload may have begun under an earlier layout. */
  spareShardsPromised(storageClass: string | undefined, blob: BlobRecord): number {
    const own = this.#of(storageClass).map(({ layout }) => layout);
    const overflows = own.flatMap(({ overflow }) => (overflow === undefined ? [] : this.#of(overflow)));
    const all = [...own, ...overflows.map(({ layout }) => layout)];
    const matching = all.filter((layout) => hasLayout(blob, layout));
    const spares = (matching.length > 0 ? matching : all).map(({ k, floor }) => floor - k);
    return Math.min(blob.m, ...(spares.length > 0 ? spares : [0]));
  }

  #of(storageClass: string | undefined): readonly Period[] {
    return this.#periods.get(storageClass ?? '') ?? this.#periods.get('STANDARD') ?? [];
  }
}

function hasLayout(blob: BlobRecord, { k, m, diskKind }: WantedLayout): boolean {
  return blob.k === (blob.fullCopy === true ? 1 : k) && blob.m === m && blob.diskKind === diskKind;
}
