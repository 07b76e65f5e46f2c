// Finds the `catch` blocks of the code that writes, reads, moves, deletes, recovers or judges data.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../os/node/bundle.ts';

const DATA_FOLDERS = [
  ...['objects', 'storage', 'metadata'],
  ...['disks', 'health', 'members', 'node-recovery', 'reencoding'].map((name) => `cluster/${name}`),
  ...['append', 'recovery', 'snapshots'].map((name) => `features/${name}`),
  ...['objects', 'multipart'].map((name) => `s3/service/${name}`),
];

const CATCH = /^ *\} catch (?:\(\w+\) )?\{$/;
const FUNCTION = /^(?:export )?(?:(?:async )?function\*?|const) (\w+)/;
const METHOD = /^ {2}(?:(?:static|async|get|readonly) )*\*?(#?\w+)(?:\(|[<(].*[({]| = .*=> \{)$/;

export interface CatchBlock {
  /** The file below src/ and the function, with a number from the function's second block on. */
  readonly name: string;
  readonly line: number;
}

/** The paths are relative to the repository. */
export function dataSources(): string[] {
  return DATA_FOLDERS.flatMap((folder) =>
    readdirSync(join(ROOT, 'src', folder), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.ts'))
      .map((name) => `src/${folder}/${name}`),
  ).sort();
}

export function catchBlocksIn(path: string, source: string): CatchBlock[] {
  const counts = new Map<string, number>();
  let enclosing = '';
  return source.split('\n').flatMap((text, at) => {
    enclosing = (FUNCTION.exec(text) ?? METHOD.exec(text))?.[1] ?? enclosing;
    if (!CATCH.test(text)) return [];
    const count = (counts.get(enclosing) ?? 0) + 1;
    counts.set(enclosing, count);
    return { name: `${path.slice('src/'.length)} ${enclosing}${count > 1 ? ` ${count}` : ''}`, line: at + 1 };
  });
}

export function allCatchBlocks(): CatchBlock[] {
  return dataSources().flatMap((path) => catchBlocksIn(path, readFileSync(join(ROOT, path), 'utf8')));
}
