// Names the views that are moved aside, and finds one that was never replaced.
//
// Releases up to 0.8.0 moved a view aside as soon as it could not be opened, and began an empty one. If no
// other node had a view to send, the empty one stayed empty, and the other file still has the records.
// `predastore recover --apply` goes on without a view that it cannot read, although that error may pass.
//
// Invariant: once the node has had a complete view again, no such file returns. It would bring back revoked
// keys and deleted objects.

import { readdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { systemFiles } from '../../base/platform/files.ts';
import { ViewStore } from '../rows/view-store.ts';
import { VIEW_FILE, type FileCheck } from './view-file.ts';
import { tryToOpen } from './view-opening.ts';

const SET_ASIDE = /^(?<kind>damaged|unreadable)-(?<ms>[0-9]+)-(?<name>.+)$/;

export function setAsideName(name: string, nowMs: number): string {
  return `damaged-${Math.floor(nowMs)}-${name}`;
}

/** The name of a view that a recovery could not read. A start tries that file, but does not wait for it. */
export function skippedName(nowMs: number): string {
  return `unreadable-${Math.floor(nowMs)}-${VIEW_FILE}`;
}

const partsOf = (name: string): Partial<Record<string, string>> => SET_ASIDE.exec(name)?.groups ?? {};
const timeOf = (name: string): number => Number(partsOf(name)['ms']);
const isSkipped = (name: string): boolean => partsOf(name)['kind'] === 'unreadable';

/** Whether the name is that of a view of the current format that was moved aside, and may return. */
export function isSetAside(name: string): boolean {
  return partsOf(name)['name'] === VIEW_FILE;
}

export interface ViewExtent {
  /** Empty if the view follows no stream. */
  readonly stream: string;
  readonly applied: number;
}

/** Whether the file with this name may have more than the `current` view. */
export function mayReturn(name: string, current: ViewExtent): boolean {
  return isSetAside(name) && (current.applied === 0 || isSkipped(name));
}

/**
 * The path of the view that should take the place of the `current` one. That is the one that goes furthest
 * in the newest stream. If the disk cannot read a file that was moved aside after all usable ones, it is that
 * file, because it may go further still.
 */
export async function returnableView(
  { directory, isInspection = false }: { readonly directory: string; readonly isInspection?: boolean },
  current: ViewExtent,
  check: FileCheck,
): Promise<string | undefined> {
  const names = (await readdir(directory)).filter((name) => mayReturn(name, current));
  let best: ViewExtent & { readonly path?: string } = current;
  for (const name of names.sort((a, b) => timeOf(b) - timeOf(a))) {
    const path = join(directory, name);
    const opening = await tryToOpen(path, check);
    if (opening instanceof ViewStore) {
      await opening.close();
      const found = { path, stream: opening.state.stream, applied: opening.state.position.applied };
      if (['', found.stream].includes(best.stream) && found.applied > best.applied) best = found;
    } else if (opening?.readError !== undefined && best.applied === 0 && (isInspection || !isSkipped(name)))
      return path;
  }
  return best.path;
}

/** Renames the views that could still return. Call it when the view of the node has every record. */
export async function markAsReplaced(directory: string): Promise<void> {
  const names = (await readdir(directory)).filter(isSetAside);
  for (const name of names)
    await rename(join(directory, name), join(directory, setAsideName(`replaced-${VIEW_FILE}`, timeOf(name))));
  if (names.length > 0) await systemFiles.syncDirectory(directory);
}
