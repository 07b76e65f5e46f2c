// Reads from the imports which tests use real processes or sockets, and which depend on the native core.

import { readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { filesBelow } from './tiers.ts';

/** For each file, the paths of the files and the names of the packages that it imports. */
export type Imports = ReadonlyMap<string, readonly string[]>;

/** Imports of values. Importing only types runs no code. */
const IMPORT = /^(?:import (?!type )(?:[^;']*? from )?|export (?!type )[^;'=(]*? from )'([^']+)';/gm;
const DYNAMIC_IMPORT = /\bawait import\('([^']+)'\)/g;
const REAL_MODULES = ['child_process', 'net', 'tls', 'http', 'https', 'http2', 'dgram', 'cluster'].flatMap(
  (name) => [name, `node:${name}`],
);
/** These start processes or open sockets through the product's own code. */
const REAL_HELPERS = [
  'test/support/transport-pair.ts',
  'src/tools/cli/local/local-cluster.ts',
  'src/cluster/nats-server/nats-supervisor.ts',
  'src/s3/gateway/listener.ts',
  'src/base/platform/port-probe.ts',
];
/** The only file that may import fast-check. */
export const SEEDED = 'test/support/fast-check.ts';
const LOADER = 'src/base/native/addon.ts';
const SLOW = /^test\/(cluster|simulation|faults\/storage\/segments)\//;
/** These import the loader only to skip the tests that need the core. */
const ONLY_SKIPPING = /\/(release-remedies|request-budgets|cluster\/node-status)\.test\.ts$/;

export function importsBelow(...directories: readonly string[]): Imports {
  const files = directories.flatMap(filesBelow).filter((file) => file.endsWith('.ts'));
  return new Map(files.map((file) => [file, importsOf(file)]));
}

function importsOf(file: string): readonly string[] {
  const text = readFileSync(file, 'utf8');
  return [...text.matchAll(IMPORT), ...text.matchAll(DYNAMIC_IMPORT)].map(([, name = '']) =>
    name.startsWith('.') ? join(dirname(file), name) : name,
  );
}

/** The files that import one of `targets` through any chain of files in `graph`, each with such a chain. */
function reaching(graph: Imports, targets: readonly string[]): ReadonlyMap<string, readonly string[]> {
  const found = new Map(targets.map((target): [string, readonly string[]] => [target, []]));
  // Iterating over a map also visits what is added meanwhile.
  for (const [imported, chain] of found)
    for (const [file, imports] of graph)
      if (!found.has(file) && imports.includes(imported)) found.set(file, [imported, ...chain]);
  return found;
}

/**
 * The files that start processes or open sockets, themselves or through helpers, each with the imports that
 * show it. `helpers` must not contain src/, because tests run most of the product on replaced parts.
 */
export function usingRealServers(helpers: Imports): ReadonlyMap<string, readonly string[]> {
  return reaching(helpers, [...REAL_MODULES, ...REAL_HELPERS]);
}

/**
 * Returns those of `files` whose behaviour depends on whether the native core is there:
 *
 *   1. Tests that import the loader of the core, directly or through test helpers. A test that expects
 *      different results with and without the core needs the loader to know which.
 *   2. Tests named after a source file that imports the loader, and so chooses between core and fallback.
 *   3. Tests of a source folder with such a file, if their imports lead to the loader. Whole clusters,
 *      simulations and disk faults are left out, because they are slow and reach the same fallbacks.
 */
export function dependingOnCore(files: readonly string[]): string[] {
  const [sources, tests] = [importsBelow('src'), importsBelow('test')];
  const choosers = [...sources].filter(([, imports]) => imports.includes(LOADER)).map(([file]) => file);
  const names = new Set(choosers.map((file) => `${basename(file, '.ts')}.test.ts`));
  const folders = choosers.map((file) => `/${file.split('/').slice(1, 3).join('/')}/`);
  const direct = reaching(tests, [LOADER]);
  const indirect = reaching(new Map([...sources, ...tests]), [LOADER]);
  return files.filter((file) => {
    if (ONLY_SKIPPING.test(file)) return false;
    if (direct.has(file) || names.has(basename(file))) return true;
    return folders.some((folder) => file.includes(folder)) && indirect.has(file) && !SLOW.test(file);
  });
}
