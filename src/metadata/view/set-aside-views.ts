// Names the views that are moved aside, and finds one that was never replaced.
//
// Releases up to 0.8.0 moved a view aside as soon as it could not be opened, and began an empty one. If no
// other node had a view to send, the empty one stayed empty, and the other file still has the records.

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { ViewStore } from '../rows/view-store.ts';
import { VIEW_FILE } from './view-file.ts';
import { tryToOpen } from './view-opening.ts';

const SET_ASIDE = /^damaged-([0-9]+)-(.+)$/;

export function setAsideName(name: string, nowMs: number): string {
  return `damaged-${Math.floor(nowMs)}-${name}`;
}

/** Whether the name is that of a view of the current format that was moved aside. */
export function isSetAside(name: string): boolean {
  return SET_ASIDE.exec(name)?.[2] === VIEW_FILE;
}

const timeOf = (name: string): number => Number(SET_ASIDE.exec(name)?.[1]);

/**
 * The path of the view that should take the place of an empty one, which follows `stream` or none. That is
 * the one that goes furthest in the newest stream. If the disk cannot read a file that was moved aside after
 * all usable ones, it is that file, because it may go further still.
 */
export async function returnableView(directory: string, stream: string): Promise<string | undefined> {
  const newestFirst = (await readdir(directory)).filter(isSetAside).sort((a, b) => timeOf(b) - timeOf(a));
  let best: { readonly path?: string; readonly stream: string; readonly applied: number } = {
    stream,
    applied: 0,
  };
  for (const path of newestFirst.map((name) => join(directory, name))) {
    const opening = await tryToOpen(path);
    if (opening instanceof ViewStore) {
      await opening.close();
      const found = { path, stream: opening.state.stream, applied: opening.state.position.applied };
      if (['', found.stream].includes(best.stream) && found.applied > best.applied) best = found;
    } else if (opening?.isReadError === true && best.path === undefined) return path;
  }
  return best.path;
}
