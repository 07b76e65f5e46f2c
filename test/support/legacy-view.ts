// Rewrites a closed view as the first release would have written it (format 4: single rows without checksums).

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { VIEW_FILE } from '../../src/metadata/view/view-file.ts';
import { decodedRow } from '../../src/metadata/rows/view-rows.ts';
import { ViewStore } from '../../src/metadata/rows/view-store.ts';
import { openRows, RECORD_TABLES, SNAPSHOT_TABLES, TABLES } from '../../src/metadata/rows/view-tables.ts';

function plainRow(row) {
  const { record, revision } = decodedRow(row, (bytes) => bytes);
  const head = Buffer.alloc(8);
  head.writeUIntBE(revision, 2, 6);
  return Buffer.concat([head, record]);
}

/** `state` overrides fields of the state, also the format (5); the tables in `without` stay empty. */
export async function downgradeView(directory, { state = {}, without = [] } = {}) {
  const store = await ViewStore.open(join(directory, VIEW_FILE));
  const old = openRows(join(directory, 'view.lmdb'), [...TABLES, 'state']);
  const { position, stream, fence } = store.state;
  const oldState = { format: 'predastore-view-4', position, stream, fence, knowsAccessKeys: true, ...state };
  await old.root.transaction(() => {
    for (const name of TABLES.filter(
      (table) => !['usage', 'notes', ...SNAPSHOT_TABLES, ...without].includes(table),
    ))
      for (const { key, value } of store.tables[name].getRange())
        old[name].putSync(key, RECORD_TABLES.includes(name) ? plainRow(value) : value);
    if (oldState.format !== 'predastore-view-4')
      for (const { key, value } of store.tables.usage.getRange())
        old.usage.putSync(key, value.subarray(0, 48));
    old.state.putSync(Buffer.from('state'), Buffer.from(JSON.stringify(oldState)));
  });
  await Promise.all([store.close(), old.root.close()]);
  await rm(join(directory, VIEW_FILE));
}
