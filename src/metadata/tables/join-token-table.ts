// Stores the join tokens of the cluster in one note. Nodes of earlier releases keep the note without reading
// it. Metadata backups leave it out, so that a restored backup cannot make a used token valid again.

import { joinTokensFields, type JoinTokensRecord } from '../../contracts/join-tokens.ts';
import { recordKind, SINGLE } from '../records/record-kind.ts';
import { recordTable } from './record-table.ts';
import type { TableParts } from './table-parts.ts';

const JOIN_TOKENS = recordKind({
  what: 'join tokens',
  prefix: 'join',
  fields: joinTokensFields,
  inBackups: false,
  onDamage: 'drop',
  // Each round has a winner, so this many machines can join at the same moment.
  triesMax: 64,
});
const EMPTY: JoinTokensRecord = { v: 1, lastNodeId: 0, tokens: [] };

export interface JoinTokenTable {
  /** The record in the local view, without asking the cluster. */
  peek(): JoinTokensRecord;
  /** The record with every change that was acknowledged before the call. */
  read(): Promise<JoinTokensRecord>;
  /** Changes the record by compare-and-set. `edit` may run several times, and may throw to refuse. */
  change(edit: (record: JoinTokensRecord) => JoinTokensRecord): Promise<JoinTokensRecord>;
}

export function joinTokenTable(parts: TableParts): JoinTokenTable {
  const table = recordTable(parts, JOIN_TOKENS);
  return {
    peek: () => table.get(SINGLE) ?? EMPTY,
    read: async () => (await table.read(SINGLE)) ?? EMPTY,
    change: async (edit) => {
      let after = EMPTY;
      await table.change(SINGLE, (before) => {
        after = edit(before ?? EMPTY);
        return after === EMPTY ? before : after;
      });
      return after;
    },
  };
}
