// Opens one file of a view, and tells the failures that count against the file from all others.

import { messageOf } from '../../base/core/errors.ts';
import { pathExists } from '../../base/platform/if-exists.ts';
import { isViewCorruption, ViewCorruptionError } from '../rows/view-rows.ts';
import { ViewStore } from '../rows/view-store.ts';
import { canBeOpened, UnreadableViewError, type FileCheck } from './view-file.ts';

/** Why the file of a view cannot be opened. */
export interface OpeningFailure {
  readonly problem: string;
  /** Present if the disk has reported an error. Otherwise the bytes that it returned are corrupt. */
  readonly readError?: UnreadableViewError;
}

/** The open view, why it cannot be opened, or undefined if there is no file. */
export type Opening = ViewStore | OpeningFailure | undefined;

export async function tryToOpen(path: string, check: FileCheck = {}): Promise<Opening> {
  if (!pathExists(path)) return undefined;
  try {
    if (!(await canBeOpened(path, check))) throw new ViewCorruptionError('The file');
    return await ViewStore.open(path);
  } catch (error) {
    if (error instanceof UnreadableViewError) return { problem: error.problem, readError: error };
    // A full disk or a lack of file descriptors says nothing against the file.
    if (!isViewCorruption(error)) throw error;
    return { problem: `${path} cannot be opened (${messageOf(error)})` };
  }
}
