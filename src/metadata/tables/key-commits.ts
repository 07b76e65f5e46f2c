// Searches the records that were committed under one key, including those that were replaced since.

import { PredastoreError } from '../../base/core/errors.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import { decodeObject } from '../records/record-codec.ts';
import { objectSubject } from '../subjects.ts';
import type { TableParts } from './table-parts.ts';

/** The leader is asked for each record. */
const RECORDS_MAX = 1_000;

type IsWanted = (record: ObjectRecord) => boolean;

/**
 * The function resolves with a record that was committed after the revision `since` and that `isWanted`
 * accepts. It throws `metadata-unavailable` unless it is certain that there is none.
 */
export function recordFinder({ log, view, read }: TableParts) {
  return async (
    { bucketId, key }: { readonly bucketId: string; readonly key: string },
    since: number,
    isWanted: IsWanted,
  ): Promise<ObjectRecord | undefined> => {
    const subject = objectSubject(bucketId, key);
    const current = await read(subject);
    if (current !== undefined && current.revision <= since) return undefined;
    const head = current && wantedIn(current.record, isWanted);
    if (head !== undefined) return head;
    const found = await search(log, subject, since, isWanted);
    if (typeof found !== 'number') return found;
    // Truncation commits its note before it removes a message.
    await read(subject);
    if (found < (current?.revision ?? 0) || (view.truncatedTo ?? 0) > since) throw incomplete();
    return undefined;
  };
}

/** Resolves with the record, or else with the last revision that it has read. */
async function search(
  log: TableParts['log'],
  subject: string,
  since: number,
  isWanted: IsWanted,
): Promise<ObjectRecord | number> {
  let readTo = since;
  for (let count = 0; count < RECORDS_MAX; count += 1) {
    const message = await log.next(subject, readTo);
    if (message === undefined) return readTo;
    const record = wantedIn(Buffer.from(message.payload), isWanted);
    if (record !== undefined) return record;
    readTo = message.sequence;
  }
  throw incomplete();
}

function wantedIn(payload: Buffer, isWanted: IsWanted): ObjectRecord | undefined {
  const record = payload.length === 0 ? undefined : decodeObject(payload);
  return record !== undefined && isWanted(record) ? record : undefined;
}

function incomplete(): PredastoreError {
  return new PredastoreError('metadata-unavailable', 'the history of the key is incomplete or too long');
}
