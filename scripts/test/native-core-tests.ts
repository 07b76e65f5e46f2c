// Prints the test files whose behaviour depends on whether the native core is there, one per line.
// CI runs them both with the core and with its TypeScript fallbacks. The list follows from the imports:
//
//   1. Tests that import the loader of the core, directly or through test helpers. A test that expects
//      different results with and without the core needs the loader to know which.
//   2. Tests named after a source file that imports the loader, and so chooses between core and fallback.
//   3. Tests of a source folder with such a file, if their imports lead to the loader. Whole clusters,
//      simulations and disk faults are left out, because they are slow and reach the same fallbacks.

import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

type Imports = ReadonlyMap<string, readonly string[]>;

const LOADER = 'src/base/native/addon.ts';
/** Relative imports of values. Importing only types runs no code. */
const IMPORT = /^(?:import|export) (?!type )[^;]*?'(\.[^']+\.ts)';/gm;
const SLOW = /^test\/(cluster|simulation|faults\/storage\/segments)\//;
/** These import the loader only to skip the tests that need the core. */
const ONLY_SKIPPING = /\/(release-remedies|request-budgets|cluster\/node-status)\.test\.ts$/;

function importsBelow(directory: string): Imports {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  const files = names.filter((name) => name.endsWith('.ts')).map((name) => join(directory, name));
  return new Map(files.map((file) => [file, importsOf(file)]));
}

function importsOf(file: string): readonly string[] {
  const matches = readFileSync(file, 'utf8').matchAll(IMPORT);
  return Array.from(matches, ([, path = '']) => join(dirname(file), path));
}

/** The files that import the loader through any chain of files in `graph`. */
function reachingLoader(graph: Imports): ReadonlySet<string> {
  const found = new Set([LOADER]);
  // Iterating over a set also visits what is added meanwhile.
  for (const imported of found)
    for (const [file, imports] of graph) if (imports.includes(imported)) found.add(file);
  return found;
}

const sources = importsBelow('src');
const tests = importsBelow('test');
const choosers = [...sources].filter(([, imports]) => imports.includes(LOADER)).map(([file]) => file);
const names = new Set(choosers.map((file) => `${basename(file, '.ts')}.test.ts`));
const folders = choosers.map((file) => `/${file.split('/').slice(1, 3).join('/')}/`);
const direct = reachingLoader(tests);
const indirect = reachingLoader(new Map([...sources, ...tests]));

function isListed(file: string): boolean {
  if (ONLY_SKIPPING.test(file)) return false;
  if (direct.has(file) || names.has(basename(file))) return true;
  return folders.some((folder) => file.includes(folder)) && indirect.has(file) && !SLOW.test(file);
}

const listed = [...tests.keys()].filter((file) => file.endsWith('.test.ts') && isListed(file));
process.stdout.write(`${listed.sort().join('\n')}\n`);
