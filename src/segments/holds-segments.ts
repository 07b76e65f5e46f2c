// Checks whether a data directory contains segment files, without opening the store.

import { join } from 'node:path';
import { ifExists, type Files } from '../platform/files.ts';
import { parseSegmentFileName } from './write/segment.ts';
import { SEGMENTS_DIRECTORY } from './store-directory.ts';

export async function holdsSegments(files: Files, directory: string): Promise<boolean> {
  const names = (await ifExists(files.readdir(join(directory, SEGMENTS_DIRECTORY)))) ?? [];
  return names.some((name) => parseSegmentFileName(name) !== undefined);
}
