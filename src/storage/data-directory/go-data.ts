// Detects data of the Go Predastore, which this version cannot read.
//
// A node that started empty next to such data would look as if everything were lost, and would accept new
// writes that make a rollback harder.

import { readdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { invalidConfig } from '../../base/core/errors.ts';
import { isUsed, NODE_DIRECTORY, type DataDirectory } from './data-directory.ts';
import { ifExists } from '../../base/platform/if-exists.ts';

/** Where versions before the `[[host]]` entries kept their nodes. */
const EARLIER_ROOTS = ['distributed/nodes', 'distributed/db'];
const MOVING = 'docs/guide/from-go-predastore.md';

/** Refuses to start a new node next to such data. A node that has run here before is not checked again. */
export async function rejectGoData(
  basePath: string,
  directory: DataDirectory,
  roleDirectories: readonly string[] = [],
): Promise<void> {
  if (isUsed(directory)) return;
  const found = [...(await findGoData(basePath))];
  // A `[[host.node]]` with a data_dir of its own.
  for (const path of roleDirectories) {
    if (isOfGo(await namesIn(path)) || (await findGoData(path)).length > 0) found.push(path);
  }
  if (found.length === 0) return;
  const what = `${resolve(basePath)} holds data of the Go Predastore (${found.join(', ')}), which cannot be used here`;
  throw invalidConfig(`${what}. ${MOVING} says how to move it; --beside-go-data starts empty next to it.`);
}

/** Directories of its nodes, relative to `basePath`. */
export async function findGoData(basePath: string): Promise<readonly string[]> {
  const found: string[] = [];
  for (const root of ['', ...EARLIER_ROOTS]) {
    for (const name of await namesIn(join(basePath, root))) {
      if (!NODE_DIRECTORY.test(name)) continue;
      const isEarlier = root !== '';
      if (isEarlier || isOfGo(await namesIn(join(basePath, root, name)))) found.push(join(root, name));
    }
  }
  return found.sort();
}

/**
 * A Go blob node has its state next to its segments and their index, and a Go meta node has a Raft log. This
 * version has neither at this level.
 */
function isOfGo(names: readonly string[]): boolean {
  const hasShards = names.includes('db') || names.some((name) => name.endsWith('.seg'));
  return names.includes('raft.db') || (names.includes('state.json') && hasShards);
}

async function namesIn(directory: string): Promise<readonly string[]> {
  return (await ifExists(readdir(directory), ['ENOTDIR'])) ?? [];
}
