// Copies the rows of a view into a new LMDB file.
//
// LMDB leaves old versions of rows in free pages and in the unused parts of live pages. The new file has none
// of them, because it only ever held current rows. That is how the secrets of deleted KMS keys leave a view.
//
// Invariants:
//   1. The source is only read. It is replaced by one rename, after the copy has been verified from disk.
//   2. A running view is replaced by a copy with exactly its rows and position, so it never goes back.

import { renameSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { PredastoreError } from '../../base/core/errors.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { lmdbCommit } from '../../base/platform/lmdb-commit.ts';
import { runInSlices } from '../../base/platform/steps.ts';
import { settled } from '../../base/platform/task.ts';
import type { SpaceAccount, SpaceClaim } from '../../base/platform/space-account.ts';
import { legacyStateOf } from './legacy-view.ts';
import { RowChanges } from '../rows/row-changes.ts';
import { bytesOf, latin1Of } from '../rows/row-group.ts';
import { checkView } from './view-check.ts';
import { removeView } from './view-directory.ts';
import { canBeOpened } from './view-file.ts';
import { decodedRow, stored } from '../rows/view-rows.ts';
import { encodeState, STATE_KEY, type StoredState } from '../rows/view-state.ts';
import { growthCounter, ViewStore } from '../rows/view-store.ts';
import {
  byTable,
  openTables,
  TABLES,
  type Rows,
  type TableName,
  type ViewTables,
} from '../rows/view-tables.ts';

const BYTES_PER_TRANSACTION = 1024 * 1024;
const ZERO = Buffer.from([0]);

/** `undefined` removes the group. */
type GroupWrite = readonly [key: Buffer, group: Buffer | undefined];

export interface Compaction {
  /** Where the copy is written. The next start removes a file that is left there. */
  readonly temporaryPath: string;
  /** See `ViewState.erasedKeys`. */
  readonly erasedKeys: string;
  /** Of the file system of `temporaryPath`. */
  readonly space: SpaceAccount;
  readonly signal: AbortSignal;
}

export interface RunningCompaction extends Compaction {
  /** False once the view has another store. */
  readonly isCurrent: () => boolean;
  /**
   * Moves the copy into place and makes `tables` those of the store. No transaction is in progress meanwhile.
   */
  readonly install: (tables: ViewTables) => Promise<void>;
}

/** Compacts a view that is being written. Transactions wait only while the last changes are copied. */
export function compactRunningView(store: ViewStore, plan: RunningCompaction): Promise<void> {
  return plan.space.withClaim(store.usedBytes, 'copies', (claim) => copyRunningView(store, plan, claim));
}

async function copyRunningView(store: ViewStore, plan: RunningCompaction, claim: SpaceClaim): Promise<void> {
  const { temporaryPath, erasedKeys, signal } = plan;
  const source = (): ViewTables => {
    signal.throwIfAborted();
    if (!plan.isCurrent())
      throw new PredastoreError('metadata-unavailable', 'the view was replaced meanwhile');
    return store.tables;
  };
  const copy = openTables(temporaryPath);
  const target = { copy, countGrowth: growthCounter(copy, claim) };
  const changed = byTable(() => new Set<string>());
  const stopWatching = store.watchWrites((name, key) => changed[name].add(key));
  const copyChanges = async (): Promise<void> => {
    for (const name of TABLES) {
      const keys = [...changed[name]];
      changed[name].clear();
      await writeGroups(target, name, groupsAt(source, name, keys));
    }
  };
  const synchronize = async (): Promise<void> => {
    await copyChanges();
    await writeState(copy, { ...store.state, erasedKeys, totals: byTable((name) => source()[name].totals) });
  };
  try {
    for (const name of TABLES) await writeGroups(target, name, allGroups(source, name));
    await copyChanges();
    await store.exclusively(synchronize);
    await verify(copy, signal);
    await copyChanges();
    await store.exclusively(async () => {
      await synchronize();
      source();
      await plan.install(copy);
    });
  } finally {
    stopWatching();
    if (store.tables !== copy) await copy.root.close();
    await removeView(temporaryPath);
  }
}

export interface KeptCompaction extends Compaction {
  /** By row of the table `accessKeys`: returns the record to store in place of the one that is there. */
  readonly replacements: ReadonlyMap<string, (record: Buffer) => Uint8Array>;
}

/**
 * Compacts a view that no process uses, and replaces some of its keys. Leaves a damaged view unchanged and
 * rejects.
 */
export async function compactKeptView(path: string, plan: KeptCompaction): Promise<void> {
  const { ino } = statSync(path);
  try {
    if (!(await canBeOpened(path)) || (await legacyStateOf(path)) !== undefined)
      throw new PredastoreError('metadata-corrupt', 'it is damaged or has an earlier format');
    const store = await ViewStore.open(path);
    const isErased = store.state.erasedKeys === plan.erasedKeys;
    try {
      if (!isErased)
        await plan.space.withClaim(store.usedBytes, 'copies', (claim) => copyKeptView(store, plan, claim));
    } finally {
      await store.close();
    }
    if (isErased) return;
    if (statSync(path).ino !== ino)
      throw new PredastoreError('metadata-unavailable', 'it was replaced meanwhile');
    renameSync(plan.temporaryPath, path);
    await systemFiles.syncDirectory(dirname(path));
  } finally {
    await removeView(plan.temporaryPath);
  }
}

async function copyKeptView(store: ViewStore, plan: KeptCompaction, claim: SpaceClaim): Promise<void> {
  const { temporaryPath, erasedKeys, replacements, signal } = plan;
  const source = (): ViewTables => {
    signal.throwIfAborted();
    return store.tables;
  };
  const keys = new RowChanges(store.tables.accessKeys);
  for (const [rowKey, replace] of replacements) {
    const row = keys.get(Buffer.from(rowKey));
    if (row === undefined) continue;
    const { record, revision } = decodedRow(row, replace);
    keys.set(Buffer.from(rowKey), stored(revision, record));
  }
  const replaced = await runInSlices(keys.writes());
  const copy = openTables(temporaryPath);
  const target = { copy, countGrowth: growthCounter(copy, claim) };
  try {
    for (const name of TABLES) {
      const groups = allGroups(source, name);
      await writeGroups(target, name, name === 'accessKeys' ? withReplacements(groups, replaced) : groups);
    }
    const totals = { ...byTable((name) => store.tables[name].totals), accessKeys: keys.totals };
    await writeState(copy, { ...store.state, erasedKeys, totals });
    await verify(copy, signal);
  } finally {
    await copy.root.close();
  }
}

function* withReplacements(
  groups: Iterable<GroupWrite>,
  replaced: ReadonlyMap<string, Buffer | undefined>,
): Generator<GroupWrite> {
  for (const write of groups) if (!replaced.has(latin1Of(write[0]))) yield write;
  for (const [key, group] of replaced) yield [bytesOf(key), group];
}

/** Holds no LMDB cursor while it is suspended, so the source may be written or closed meanwhile. */
function* allGroups(source: () => ViewTables, name: TableName): Generator<GroupWrite> {
  let start: Buffer | undefined;
  for (;;) {
    const page = pageOf(source()[name].groups, start);
    const last = page.at(-1);
    if (last === undefined) return;
    start = Buffer.concat([last[0], ZERO]);
    yield* page;
  }
}

function pageOf(rows: Rows, start: Buffer | undefined): readonly GroupWrite[] {
  const page: GroupWrite[] = [];
  let bytes = 0;
  for (const { key, value } of rows.getRange(start && { start })) {
    page.push([key, value]);
    bytes += value.length;
    if (bytes >= BYTES_PER_TRANSACTION) break;
  }
  return page;
}

function* groupsAt(
  source: () => ViewTables,
  name: TableName,
  keys: readonly string[],
): Generator<GroupWrite> {
  for (const key of keys.map(bytesOf)) yield [key, source()[name].groups.getBinary(key)];
}

async function writeGroups(
  { copy, countGrowth }: { readonly copy: ViewTables; readonly countGrowth: () => Promise<void> },
  name: TableName,
  groups: Iterable<GroupWrite>,
): Promise<void> {
  let waiting: GroupWrite[] = [];
  let bytes = 0;
  for (const write of groups) {
    waiting.push(write);
    bytes += write[0].length + (write[1]?.length ?? 0);
    if (bytes < BYTES_PER_TRANSACTION) continue;
    await commit(copy, copy[name].groups, waiting);
    await countGrowth();
    [waiting, bytes] = [[], 0];
  }
  if (waiting.length > 0) await commit(copy, copy[name].groups, waiting);
}

async function writeState(copy: ViewTables, state: StoredState): Promise<void> {
  await commit(copy, copy.state, [[STATE_KEY, encodeState(state)]]);
  for (const name of TABLES) copy[name].totals = state.totals[name];
}

async function commit({ root }: ViewTables, rows: Rows, writes: readonly GroupWrite[]): Promise<void> {
  const batch = root.batch(() => {
    for (const [key, value] of writes)
      settled(value === undefined ? rows.remove(key) : rows.put(key, value), 'the batch reports the error');
  });
  await lmdbCommit(batch);
  root.resetReadTxn();
}

async function verify(copy: ViewTables, signal: AbortSignal): Promise<void> {
  const transaction = copy.root.useReadTransaction();
  const damage = await checkView(copy, transaction, signal).finally(() => transaction.done());
  if (damage !== undefined) throw new PredastoreError('metadata-corrupt', damage.reason);
}
