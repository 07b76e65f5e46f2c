// Owns one LMDB file of a view and runs its write transactions, one at a time.
//
// Invariants:
//   1. Rows, their totals and the state change in one transaction, which LMDB syncs.
//   2. A transaction sees the result of the one before it.

import { appendFile, stat } from 'node:fs/promises';
import { assert } from '../../base/core/assert.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import { lmdbCommit } from '../../base/platform/lmdb-commit.ts';
import { runInSlices, type Steps } from '../../base/platform/steps.ts';
import { settled } from '../../base/platform/task.ts';
import type { SpaceAccount, SpaceClaim } from '../../base/platform/space-account.ts';
import { RowChanges } from './row-changes.ts';
import { bytesOf, encodeGroup, FIRST_KEY, groupOf, NO_NEXT } from './row-group.ts';
import { encodeState, readState, STATE_KEY, type ViewState } from './view-state.ts';
import {
  byTable,
  openTables,
  TABLES,
  VIEW_PAGE_BYTES,
  type ChangedTables,
  type TableName,
  type ViewTables,
} from './view-tables.ts';
import { missingTables } from './view-upgrade.ts';

/** Changes rows. The result, if any, is merged into the state. */
export type ViewEdit = (
  tables: ChangedTables,
) => Partial<ViewState> | undefined | Promise<Partial<ViewState> | undefined>;

type Writes = readonly (readonly [TableName, ReadonlyMap<string, Buffer | undefined>])[];

function* writesOf(changes: ChangedTables): Steps<Writes> {
  const writes: Writes[number][] = [];
  for (const name of TABLES) writes.push([name, yield* changes[name].writes()]);
  return writes;
}

/** Receives the key of every group that a transaction wrote or removed, once that transaction has ended. */
type WriteWatcher = (table: TableName, key: string) => void;

/** The size of the pages in use. */
export function usedBytesOf({ root }: ViewTables): number {
  const { lastPageNumber } = root.getStats() as { readonly lastPageNumber: number };
  return (lastPageNumber + 1) * VIEW_PAGE_BYTES;
}

/**
 * Returns a function to call after each transaction on a new view. It counts the growth of the file against
 * the claim, and rejects if there was no room for it.
 */
export function growthCounter(tables: ViewTables, claim: SpaceClaim): () => Promise<void> {
  let countedBytes = 0;
  return async () => {
    const bytes = usedBytesOf(tables) - countedBytes;
    countedBytes += bytes;
    await claim.require(bytes);
    claim.written(bytes);
  };
}

export class ViewStore {
  readonly #turns = new Limiter(1, Infinity);
  readonly #watchers = new Set<WriteWatcher>();
  #tables: ViewTables;
  #state: ViewState;

  private constructor(tables: ViewTables, state: ViewState) {
    this.#tables = tables;
    this.#state = state;
  }

  /** Creates an empty view at a path that does not exist yet. */
  static async create(path: string, state: ViewState): Promise<ViewStore> {
    const store = new ViewStore(openTables(path), state);
    try {
      await store.#createTables(TABLES);
    } catch (error) {
      await store.close();
      throw error;
    }
    return store;
  }

  /** Upgrades a view of format 9 (view-upgrade.ts). */
  static async open(path: string): Promise<ViewStore> {
    const tables = openTables(path);
    try {
      const { totals, ...state } = readState(tables.state);
      const missing = missingTables(totals);
      for (const name of TABLES) if (!missing.includes(name)) tables[name].totals = totals[name];
      const store = new ViewStore(tables, state);
      if (missing.length > 0) await store.#createTables(missing);
      return store;
    } catch (error) {
      await tables.root.close();
      throw error;
    }
  }

  #createTables(names: readonly TableName[]): Promise<void> {
    const { tables } = this;
    const empty = groupOf({ first: FIRST_KEY, next: NO_NEXT }, []);
    const writes = names.map(
      (name) => [name, new Map([[FIRST_KEY, encodeGroup(tables[name].seed, empty)]])] as const,
    );
    return this.#commit(
      writes,
      encodeState({ ...this.#state, totals: byTable((name) => tables[name].totals) }),
    );
  }

  get tables(): ViewTables {
    return this.#tables;
  }

  get state(): ViewState {
    return this.#state;
  }

  /** The size of the pages in use. */
  get usedBytes(): number {
    return usedBytesOf(this.tables);
  }

  /** Runs one transaction. Nothing changes if it fails. */
  update(edit: ViewEdit): Promise<void> {
    return this.#turns.run(async () => {
      const { tables } = this;
      tables.root.resetReadTxn();
      const changes = byTable((name) => new RowChanges(tables[name]));
      const patch = await edit(changes);
      const totals = byTable((name) => changes[name].totals);
      const writes = await runInSlices(writesOf(changes));
      await this.#commit(writes, encodeState({ ...this.#state, ...patch, totals }));
      for (const name of TABLES) tables[name].totals = totals[name];
      this.#state = { ...this.#state, ...patch };
    });
  }

  /** Changes the state in memory first, so that a fence holds even if the disk refuses the write. */
  save(patch: Partial<ViewState>): Promise<void> {
    this.#state = { ...this.#state, ...patch };
    return this.update(() => undefined);
  }

  /**
   * Extends the file at `path` with zeros to `reserveBytes` beyond the pages in use. LMDB grows into that
   * space.
   */
  reserve(path: string, reserveBytes: number, space: SpaceAccount): Promise<void> {
    return this.#turns.run(async () => {
      const missingBytes = this.usedBytes + reserveBytes - (await stat(path)).size;
      if (missingBytes <= 0) return;
      await space.withClaim(missingBytes, 'copies', async (claim) => {
        await appendFile(path, Buffer.alloc(missingBytes));
        claim.written(missingBytes);
      });
    });
  }

  /** Runs `work` while no transaction is in progress. */
  exclusively<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.run(work);
  }

  /** Returns the function that ends the watch. */
  watchWrites(watcher: WriteWatcher): () => void {
    this.#watchers.add(watcher);
    return () => void this.#watchers.delete(watcher);
  }

  /**
   * Continues in another file that has the same rows. Call it inside `exclusively`, and close the old tables.
   */
  continueIn(tables: ViewTables, patch: Pick<ViewState, 'erasedKeys'>): void {
    assert(!this.#turns.hasRoom, 'the file of a view is exchanged inside `exclusively`');
    this.#tables = tables;
    this.#state = { ...this.#state, ...patch };
  }

  close(): Promise<void> {
    return this.#turns.run(() => this.tables.root.close());
  }

  /**
   * All values are computed beforehand, because LMDB would commit the part of a batch that precedes an
   * exception.
   */
  async #commit(writes: Writes, state: Buffer): Promise<void> {
    const { root } = this.tables;
    const batch = root.batch(() => {
      for (const [name, groups] of writes) {
        const rows = this.tables[name].groups;
        for (const [key, group] of groups) {
          const write = group === undefined ? rows.remove(bytesOf(key)) : rows.put(bytesOf(key), group);
          settled(write, 'the batch reports the error');
        }
      }
      settled(this.tables.state.put(STATE_KEY, state), 'the batch reports the error');
    });
    await lmdbCommit(batch);
    root.resetReadTxn();
    for (const watcher of this.#watchers)
      for (const [name, groups] of writes) for (const key of groups.keys()) watcher(name, key);
  }
}
