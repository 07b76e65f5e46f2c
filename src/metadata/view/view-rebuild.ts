// Writes a new view from the records of an existing one, deriving references, usage and indexes again.
//
// This repairs corruption outside the record tables on a node that has no other node to fetch a view from.
// The reclaim queue cannot be derived; the shards that waited in it are collected as orphans.

import type { Transaction } from 'lmdb';
import { PredastoreError } from '../../base/core/errors.ts';
import { runInSlices, type Steps } from '../../base/platform/steps.ts';
import type { SpaceClaim } from '../../base/platform/space-account.ts';
import { allRecordsOf, type ViewRecord } from '../rows/stored-row.ts';
import { ViewBatch } from './view-batch.ts';
import { digestOf } from './view-digests.ts';
import { spaceOf, type ViewDirectoryOptions } from './view-directory.ts';
import { readState } from '../rows/view-state.ts';
import { growthCounter, usedBytesOf, ViewStore } from '../rows/view-store.ts';
import type { ViewTables } from '../rows/view-tables.ts';

const RECORDS_PER_TRANSACTION = 500;

interface Source {
  readonly tables: ViewTables;
  readonly transaction: Transaction;
}

/** Rejects with `metadata-corrupt` if a record is corrupt or missing. */
export async function rebuildView(
  source: Source,
  path: string,
  place: ViewDirectoryOptions,
  signal: AbortSignal,
): Promise<void> {
  const space = await spaceOf(place);
  await space.withClaim(usedBytesOf(source.tables), 'view', (claim) =>
    writeView(source, path, { ...place, claim }, signal),
  );
}

async function writeView(
  { tables, transaction }: Source,
  path: string,
  { clock, logger, claim }: ViewDirectoryOptions & { readonly claim: SpaceClaim },
  signal: AbortSignal,
): Promise<void> {
  const { totals, ...state } = readState(tables.state, transaction);
  const store = await ViewStore.create(path, state);
  const countGrowth = growthCounter(store.tables, claim);
  const records = allRecordsOf(tables, transaction);
  const progress = { isDone: false };
  try {
    while (!progress.isDone) {
      await store.update(async (changes) => {
        signal.throwIfAborted();
        const batch = new ViewBatch({ tables: changes, logger, nowMs: clock.nowMs() });
        progress.isDone = await runInSlices(gatherSome(batch, records));
        return undefined;
      });
      await countGrowth();
    }
    if (digestOf((name) => store.tables[name].totals[1]) !== digestOf((name) => totals[name][1]))
      throw new PredastoreError('metadata-corrupt', 'the records of the view do not match its digest');
  } finally {
    records.return(undefined);
    await store.close();
  }
}

/** Returns true when there are no more records. */
function* gatherSome(batch: ViewBatch, records: Iterator<ViewRecord>): Steps<boolean> {
  for (let count = 0; count < RECORDS_PER_TRANSACTION && !batch.isFull; count += 1) {
    const next = records.next();
    if (next.done === true) return true;
    yield* batch.steps(next.value);
  }
  return false;
}
