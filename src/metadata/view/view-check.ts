// Reads a whole view from disk and compares it with its checksums and totals.
//
// Lookups detect corrupt groups and rows by themselves. They cannot detect an intact but outdated page, which
// a lost write or a corrupt page number can expose. Recomputing the totals of each table does.

import type { Transaction } from 'lmdb';
import { nextTurn } from '../../base/platform/clock.ts';
import { instanceOf, undefinedOn } from '../../base/core/errors.ts';
import {
  bytesOf,
  decodeGroup,
  FIRST_KEY,
  NO_NEXT,
  rowChecksum,
  rowsOf,
  latin1Of,
  type Group,
} from '../rows/row-group.ts';
import { SUM_MODULUS, type RowGroups, type Totals } from '../rows/row-groups.ts';
import { ViewCorruptionError } from '../rows/view-rows.ts';
import { readState } from '../rows/view-state.ts';
import { TABLES, type ViewTables } from '../rows/view-tables.ts';

/** About half a millisecond of work between two turns of the event loop. */
const BYTES_PER_TURN = 32 * 1024;

export interface ViewDamage {
  readonly reason: string;
  /** True if lookups detect all of the damage, so that the rest of the view can still be served. */
  readonly isContained: boolean;
}

/** Returns the worst damage, or undefined if the view is intact. */
export async function checkView(
  tables: ViewTables,
  transaction: Transaction,
  signal: AbortSignal,
): Promise<ViewDamage | undefined> {
  const { totals } = readState(tables.state, transaction);
  let contained: ViewDamage | undefined;
  for (const name of TABLES) {
    const found = await checkTable(tables[name], totals[name], transaction, signal);
    if (!found.isConsistent)
      return { reason: `The table "${name}" does not match its digest`, isContained: false };
    if (found.corruptKey === undefined) continue;
    const key = JSON.stringify(bytesOf(found.corruptKey).toString('utf8'));
    const what = found.corruptGroups > 0 ? 'range of keys that begins at' : 'record at the key';
    contained ??= { reason: `The table "${name}" has a corrupt ${what} ${key}`, isContained: true };
  }
  return contained;
}

interface Found {
  rows: number;
  sum: number;
  corruptGroups: number;
  /** A group with a wrong checksum, or else the first such row. */
  corruptKey?: string;
}

async function checkTable(
  table: RowGroups,
  totals: Totals,
  transaction: Transaction,
  signal: AbortSignal,
): Promise<Found & { readonly isConsistent: boolean }> {
  const found: Found = { rows: 0, sum: 0, corruptGroups: 0 };
  /** Undefined after a corrupt group. */
  let expected: string | undefined = FIRST_KEY;
  let bytes = 0;
  for (const { key, value } of table.groups.getRange({ transaction })) {
    const group = intactGroup(table, key, value);
    if (group === undefined) {
      found.corruptGroups += 1;
      found.corruptKey = latin1Of(key);
    } else if (group.first === (expected ?? group.first)) addRows(found, table, group);
    else return { ...found, isConsistent: false };
    expected = group?.next;
    bytes += value.length;
    if (bytes < BYTES_PER_TURN) continue;
    bytes = 0;
    await nextTurn();
    signal.throwIfAborted();
  }
  return { ...found, isConsistent: (expected ?? NO_NEXT) === NO_NEXT && explains(found, totals) };
}

/**
 * One corrupt group explains wrong totals. Several suggest that a whole page is not the one that was written.
 */
function explains({ rows, sum, corruptGroups }: Found, totals: Totals): boolean {
  return corruptGroups === 1 || (corruptGroups === 0 && rows === totals[0] && sum === totals[1]);
}

function addRows(found: Found, { seed }: RowGroups, group: Group): void {
  for (const [key, value, checksum] of rowsOf(group)) {
    found.rows += 1;
    found.sum = (found.sum + checksum) % SUM_MODULUS;
    if (rowChecksum(seed, bytesOf(key), bytesOf(value)) !== checksum) found.corruptKey ??= key;
  }
}

function intactGroup({ seed }: RowGroups, key: Buffer, value: Buffer): Group | undefined {
  return undefinedOn(instanceOf(ViewCorruptionError), () => decodeGroup(seed, latin1Of(key), value));
}
