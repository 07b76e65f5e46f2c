// Stores the join tokens of the cluster in one note. Nodes of earlier releases keep the note without reading
// it. Metadata backups leave it out, so that a restored backup cannot make a used token valid again.

import { joinTokensFields, type JoinTokensRecord } from '../../contracts/join-tokens.ts';
import { checked, fields, is } from '../../contracts/stored-fields.ts';
import { PredastoreError, wrapError } from '../../base/core/errors.ts';
import type { Versioned } from '../log/commits.ts';
import { JOIN_TOKENS_SUBJECT } from '../subjects.ts';
import { commitAndAwaitView, type TableParts } from './table-parts.ts';

/** Each round has a winner, so this many machines can join at the same moment. */
const CHANGE_TRIES_MAX = 64;
const EMPTY: JoinTokensRecord = { v: 1, lastNodeId: 0, tokens: [] };
const versionFields = fields({ v: is((value) => value === 1) }, {});

export interface JoinTokenTable {
  /** The record in the local view, without asking the cluster. */
  peek(): JoinTokensRecord;
  /** The record with every change that was acknowledged before the call. */
  read(): Promise<JoinTokensRecord>;
  /** Changes the record by compare-and-set. `edit` may run several times, and may throw to refuse. */
  change(edit: (record: JoinTokensRecord) => JoinTokensRecord): Promise<JoinTokensRecord>;
}

export function joinTokenTable(parts: TableParts): JoinTokenTable {
  let seen: Versioned<JoinTokensRecord> | undefined;
  return {
    // Unauthenticated requests cause this call, so each revision is decoded only once.
    peek: () => {
      const stored = parts.peek(JOIN_TOKENS_SUBJECT);
      if (stored?.revision !== seen?.revision) seen = stored && { ...stored, record: recordOf(stored) };
      return seen?.record ?? EMPTY;
    },
    read: async () => recordOf(await parts.read(JOIN_TOKENS_SUBJECT)),
    change: async (edit) => {
      for (let tries = 0; tries < CHANGE_TRIES_MAX; tries += 1) {
        const stored = await parts.read(JOIN_TOKENS_SUBJECT);
        const before = recordOf(stored);
        const after = edit(before);
        if (after === before) return before;
        const outcome = await commitAndAwaitView(parts, {
          subject: JOIN_TOKENS_SUBJECT,
          record: Buffer.from(JSON.stringify(after)),
          expected: stored === undefined ? 'absent' : { revision: stored.revision },
        });
        if (outcome.kind === 'committed') return after;
      }
      throw new PredastoreError('metadata-unavailable', 'the record of the join tokens keeps changing');
    },
  };
}

function recordOf(stored: Versioned<Buffer> | undefined): JoinTokensRecord {
  if (stored === undefined) return EMPTY;
  try {
    const value: unknown = JSON.parse(stored.record.toString('utf8'));
    checked(versionFields, value, 'join tokens');
    return { v: 1, ...checked(joinTokensFields, value, 'join tokens') };
  } catch (error) {
    throw wrapError('metadata-corrupt', 'malformed join tokens', error);
  }
}
