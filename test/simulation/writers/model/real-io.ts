// Between simulated time and the real disk: LMDB and the files of the views are real, and take real time, in which nothing else happens.
//
// Import this before anything that imports LMDB. It takes the place of the library's `open`, and counts what is under way.

import { jest } from '@jest/globals';
import * as lmdb from 'lmdb';
import * as limits from '../../../../src/base/core/limits.ts';

/** What LMDB does in a thread of its own. */
const SLOW = ['put', 'remove', 'batch', 'clearAsync', 'backup', 'close'] as const;
const FILE_WORK = /^(FS|FileHandle|CloseReq)/;

/** Ten minutes would mostly be heartbeats. It is still longer than any operation goes on. */
export const GIVEN_UP_MS = 12_000;
jest.unstable_mockModule('../../../../src/base/core/limits.ts', () => ({
  ...limits,
  VIEW_ABSENCE_TIMEOUT_MS: GIVEN_UP_MS,
}));

type Table = Record<(typeof SLOW)[number], (...parameters: unknown[]) => unknown>;

let running = 0;
const endOne = (): void => void (running -= 1);
let last: Promise<void> = Promise.resolve();
let isComposing = false;
const opened = new Set<lmdb.RootDatabase>();

function tracked<T extends object>(table: T): T {
  const methods = table as unknown as Table;
  for (const name of SLOW) {
    const honest = methods[name].bind(table);
    methods[name] = (...parameters) => {
      // What a batch puts is part of it.
      if (isComposing) return honest(...parameters);
      isComposing = true;
      running += 1;
      try {
        const work = honest(...parameters) as Promise<unknown>;
        const ended = Promise.resolve(work).then(endOne, endOne);
        last = ended;
        return work;
      } finally {
        isComposing = false;
      }
    };
  }
  return table;
}

jest.unstable_mockModule('lmdb', () => ({
  ...lmdb,
  open: (options: lmdb.RootDatabaseOptionsWithPath) => {
    const root = lmdb.open(options);
    const openDB = root.openDB.bind(root) as (...parameters: unknown[]) => object;
    Object.assign(root, { openDB: (...parameters: unknown[]) => tracked(openDB(...parameters)) });
    opened.add(root);
    return tracked(root);
  },
}));

const endTurn = globalThis.setImmediate;
let deferred = 0;
globalThis.setImmediate = ((action: () => void) => {
  deferred += 1;
  return endTurn(() => {
    deferred -= 1;
    action();
  });
}) as typeof setImmediate;

/** Resolves when nothing is under way on the disk, and nothing goes on. */
export async function settled(): Promise<void> {
  for (;;) {
    // Comes after every promise that can go on, and costs no turn of the loop.
    await new Promise<void>((resolve) => process.nextTick(resolve));
    if (running > 0) await last;
    else if (deferred === 0 && !process.getActiveResourcesInfo().some((name) => FILE_WORK.test(name))) return;
    // What was begun last is not always what ends last: threads tell of their work between turns only.
    await new Promise((resolve) => endTurn(resolve));
  }
}

/** Closes what killed processes left open. */
export async function closeAll(): Promise<void> {
  for (const root of opened) await root.close();
  opened.clear();
  await settled();
}
