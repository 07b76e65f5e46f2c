// Collects the changes that one transaction makes to one table of the view, and computes the groups to write.
//
// Invariant: `totals` always describes the table with the changes so far, so the view knows its digest after
// each message.

import type { Steps } from '../../base/platform/steps.ts';
import {
  bytesOf,
  covers,
  divided,
  encodedBytes,
  encodeGroup,
  FIRST_KEY,
  rowChecksum,
  rowIn,
  rowsOf,
  spliced,
  latin1Of,
  type Group,
  type Row,
} from './row-group.ts';
import { SUM_MODULUS, type RowGroups, type Totals } from './row-groups.ts';
import { CorruptRowError } from './view-rows.ts';

/** For more changes to one group it is cheaper to take the group apart. */
const SPLICES_MAX = 8;

/** Stands for a corrupt value. Decoding it as a record throws. */
const CORRUPT = Buffer.alloc(0);

interface Slot {
  readonly key: string;
  /** The stored group that covers the key. */
  readonly group: Group;
  row: Row | undefined;
  isChanged: boolean;
}

export class RowChanges {
  readonly rows: RowGroups;
  /** Every key that was read or changed. */
  readonly #slots = new Map<string, Slot>();
  #lastGroup: Group | undefined;
  #count: number;
  #sum: number;

  constructor(rows: RowGroups) {
    this.rows = rows;
    [this.#count, this.#sum] = rows.totals;
  }

  get totals(): Totals {
    return [this.#count, this.#sum];
  }

  get count(): number {
    return this.#count;
  }

  get sum(): number {
    return this.#sum;
  }

  /** Throws a `ViewCorruptionError` for a corrupt value. */
  get(key: Buffer): Buffer | undefined {
    const { row, isChanged } = this.#slotOf(key);
    return row && (isChanged ? bytesOf(row[1]) : this.rows.verified(key, row));
  }

  /** For a record that is about to be replaced: a corrupt value must not prevent that, and is empty. */
  getReplaced(key: Buffer): Buffer | undefined {
    const { row } = this.#slotOf(key);
    try {
      return row && this.rows.verified(key, row);
    } catch (error) {
      if (error instanceof CorruptRowError) return CORRUPT;
      throw error;
    }
  }

  /** `undefined` removes the row. */
  set(key: Buffer, value: Buffer | undefined): void {
    const slot = this.#slotOf(key);
    this.#put(slot, value && [slot.key, latin1Of(value), rowChecksum(this.rows.seed, key, value)]);
  }

  /** Stores a value that is known to be corrupt, so that reading it remains an error. */
  setCorrupt(key: Buffer, value: Buffer): void {
    const slot = this.#slotOf(key);
    this.#put(slot, [slot.key, latin1Of(value), ~rowChecksum(this.rows.seed, key, value) >>> 0]);
  }

  /** The keys from `start` up to but excluding `end` that have a row. */
  *keys(start: Buffer, end: Buffer): Steps<readonly Buffer[]> {
    const found: Buffer[] = [];
    for (const { key } of this.rows.getRange({ start, end })) {
      if (this.#slots.get(latin1Of(key))?.isChanged !== true) found.push(key);
      yield;
    }
    const [from, to] = [latin1Of(start), latin1Of(end)];
    for (const { key, row, isChanged } of this.#slots.values())
      if (isChanged && row !== undefined && key >= from && key < to) found.push(bytesOf(key));
    return found;
  }

  /** The keys of the rows that were set or removed, as Latin-1 text. */
  *changedKeys(): Generator<string> {
    for (const { key, isChanged } of this.#slots.values()) if (isChanged) yield key;
  }

  /** The groups to write, by key; `undefined` removes one. */
  *writes(): Steps<ReadonlyMap<string, Buffer | undefined>> {
    const made = new Map<string, Buffer | undefined>();
    let previous: Group | undefined;
    const groupBefore = (group: Group): Group | undefined =>
      previous?.next === group.first ? previous : this.rows.groupBefore(group);
    for (const [group, changes] of yield* this.#byGroup()) {
      changes.sort((one, other) => (one.key < other.key ? -1 : 1));
      yield;
      const parts = changed(group, changes, this.rows.groupBytes, groupBefore);
      made.set(group.first, undefined);
      for (const part of parts) {
        made.set(part.first, encodeGroup(this.rows.seed, part));
        previous = part;
        yield;
      }
    }
    return made;
  }

  #put(slot: Slot, row: Row | undefined): void {
    if (row === undefined && slot.row === undefined) return;
    this.#count += Number(row !== undefined) - Number(slot.row !== undefined);
    this.#sum = (this.#sum + SUM_MODULUS + (row?.[2] ?? 0) - (slot.row?.[2] ?? 0)) % SUM_MODULUS;
    slot.row = row;
    slot.isChanged = true;
  }

  #slotOf(bytes: Buffer): Slot {
    const key = latin1Of(bytes);
    const known = this.#slots.get(key);
    if (known !== undefined) return known;
    const last = this.#lastGroup;
    const group = last !== undefined && covers(last, key) ? last : this.rows.groupOf(bytes);
    this.#lastGroup = group;
    const slot = { key, group, row: rowIn(group, key), isChanged: false };
    this.#slots.set(key, slot);
    return slot;
  }

  /** The changed groups in key order, each with its changes in any order. */
  *#byGroup(): Steps<readonly (readonly [Group, Slot[]])[]> {
    const groups = new Map<string, readonly [Group, Slot[]]>();
    for (const slot of this.#slots.values()) {
      if (!slot.isChanged) continue;
      const known = groups.get(slot.group.first);
      if (known === undefined) groups.set(slot.group.first, [slot.group, [slot]]);
      else known[1].push(slot);
      yield;
    }
    return [...groups.values()].sort(([one], [other]) => (one.first < other.first ? -1 : 1));
  }
}

/** The groups that replace `group`. The first of them may also replace the group before it. */
function changed(
  group: Group,
  changes: readonly Slot[],
  groupBytes: number,
  groupBefore: (group: Group) => Group | undefined,
): Iterable<Group> {
  if (changes.length <= SPLICES_MAX) {
    const whole = changes.reduce((result, { key, row }) => spliced(result, key, row), group);
    if (whole.index !== '' && encodedBytes(whole) <= groupBytes) return [whole];
  }
  const rows = merged(rowsOf(group), changes);
  const parts = divided(group, rows, groupBytes);
  if (group.first === FIRST_KEY || (rows.length > 0 && parts.count === 1)) return parts.groups;
  // The group before it takes over an empty range. Before a split it is filled up, because ascending keys
  // never go there.
  const before = groupBefore(group);
  if (before === undefined) return parts.groups;
  return divided({ first: before.first, next: group.next }, rowsOf(before).concat(rows), groupBytes).groups;
}

/** Both lists are in key order. */
function merged(rows: readonly Row[], changes: readonly Slot[]): Row[] {
  const all: Row[] = [];
  let at = 0;
  for (const { key, row: changedRow } of changes) {
    for (let row = rows[at]; row !== undefined && row[0] <= key; row = rows[at]) {
      if (row[0] !== key) all.push(row);
      at += 1;
    }
    if (changedRow !== undefined) all.push(changedRow);
  }
  return all.concat(rows.slice(at));
}
