// Upgrades a view of format 9, which differs from format 10 only in that it lacks the snapshot tables.
//
// The upgrade adds the empty tables in one transaction, so it takes no time and cannot be half done.

import type { Totals } from './row-groups.ts';
import { readState, type StoredState } from './view-state.ts';
import { openRows, SNAPSHOT_TABLES, type TableName } from './view-tables.ts';

export const FORMAT_9 = 'predastore-view-9';
export const FORMAT_9_FILE = 'view-9.lmdb';

/** Reads the state without changing the file. Throws a `ViewCorruptionError`. */
export async function format9StateOf(path: string): Promise<StoredState> {
  const { root, state } = openRows(path, ['state']);
  try {
    return readState(state);
  } finally {
    await root.close();
  }
}

/** The tables that a view with these totals does not have yet. */
export function missingTables(totals: Partial<Record<TableName, Totals>>): readonly TableName[] {
  return SNAPSHOT_TABLES.filter((name) => totals[name] === undefined);
}
