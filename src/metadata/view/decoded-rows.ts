// Keeps the records of a small table of the view decoded in memory, because every request reads them.

import type { Versioned } from '../records/commits.ts';
import type { RecordKind } from '../records/record-kind.ts';
import { decodedRow } from '../rows/view-rows.ts';

export interface DecodedRowsOptions<Kept> {
  readonly onDamage: (id: string, error: unknown) => void;
  readonly decode: (record: Buffer) => Kept;
  /** Called after a record was added, replaced or removed, except by `clear`. */
  readonly onChange?: (before: Kept | undefined, after: Kept | undefined) => void;
  /** Returns a secondary name by which the record can be found, if it has one. */
  readonly nameOf?: (record: Kept) => string | undefined;
  /** If a record is unreadable, the previous one stays in force. By default it counts as absent. */
  readonly keepsLastOnDamage?: boolean;
}

export function rowsOfKind<Kept>(
  kind: RecordKind<Kept>,
  onDamage: DecodedRowsOptions<Kept>['onDamage'],
): DecodedRows<Kept> {
  return new DecodedRows({ onDamage, decode: kind.decode, keepsLastOnDamage: kind.onDamage === 'keep-last' });
}

export class DecodedRows<Kept> {
  readonly #options: DecodedRowsOptions<Kept>;
  readonly #byId = new Map<string, Versioned<Kept>>();
  /** The ids under each name, in the order in which they took the name. */
  readonly #ids = new Map<string, Set<string>>();

  constructor(options: DecodedRowsOptions<Kept>) {
    this.#options = options;
  }

  get(id: string): Versioned<Kept> | undefined {
    return this.#byId.get(id);
  }

  hasNamed(name: string): boolean {
    return this.#ids.has(name);
  }

  named(name: string): Versioned<Kept> | undefined {
    const id = [...(this.#ids.get(name) ?? [])].at(-1);
    return id === undefined ? undefined : this.#byId.get(id);
  }

  allNamed(name: string): readonly Versioned<Kept>[] {
    return [...(this.#ids.get(name) ?? [])].flatMap((id) => this.#byId.get(id) ?? []);
  }

  get size(): number {
    return this.#byId.size;
  }

  /** In any order. */
  values(): Iterable<Versioned<Kept>> {
    return this.#byId.values();
  }

  /** In the order of their ids. */
  list(): readonly Versioned<Kept>[] {
    return this.#sorted().map(([, kept]) => kept);
  }

  /** The records by id, in the order of their ids. */
  records(): ReadonlyMap<string, Kept> {
    return new Map(this.#sorted().map(([id, { record }]) => [id, record]));
  }

  /** `row` is undefined if the record was removed. */
  take(id: string, row: Buffer | undefined): void {
    const { decode, onDamage, onChange, keepsLastOnDamage = false } = this.#options;
    const before = this.#byId.get(id)?.record;
    try {
      this.#set(id, row && decodedRow(row, decode));
    } catch (error) {
      onDamage(id, error);
      if (!keepsLastOnDamage) this.#set(id, undefined);
    }
    onChange?.(before, this.#byId.get(id)?.record);
  }

  clear(): void {
    this.#byId.clear();
    this.#ids.clear();
  }

  #sorted(): readonly (readonly [string, Versioned<Kept>])[] {
    return [...this.#byId].sort(([a], [b]) => (a < b ? -1 : 1));
  }

  #set(id: string, kept: Versioned<Kept> | undefined): void {
    const { nameOf = () => undefined } = this.#options;
    const before = this.#byId.get(id);
    const nameBefore = before && nameOf(before.record);
    if (nameBefore !== undefined) {
      const ids = this.#ids.get(nameBefore);
      ids?.delete(id);
      if (ids?.size === 0) this.#ids.delete(nameBefore);
    }
    if (kept === undefined) {
      this.#byId.delete(id);
      return;
    }
    this.#byId.set(id, kept);
    const name = nameOf(kept.record);
    if (name !== undefined) this.#ids.set(name, (this.#ids.get(name) ?? new Set()).add(id));
  }
}
