// Lists the npm packages and the crates that a build includes, for the licences and the bill of materials.

import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { NAMES, type Architecture } from './architectures.ts';
import { filesIn, run } from './tools.ts';

export const CRATE_DIRECTORY = 'src/base/native/core';

export interface Component {
  readonly name: string;
  readonly version: string;
  readonly license?: string | null;
  /** Only crates have them. */
  readonly authors?: readonly string[];
  /** Where its files are. That of an npm package is relative to the checkout. */
  readonly directory: string;
}

export interface NpmPackage extends Component {
  readonly integrity?: string;
  readonly dev?: boolean;
  readonly optional?: boolean;
}

interface Lockfile {
  readonly packages: Readonly<Record<string, Omit<NpmPackage, 'name' | 'directory'>>>;
}

function lockedPackages(): NpmPackage[] {
  const { packages } = JSON.parse(readFileSync('package-lock.json', 'utf8')) as Lockfile;
  return Object.entries(packages)
    .filter(([directory]) => directory !== '')
    .map(([directory, entry]) => ({ name: directory.replace(/^.*node_modules\//, ''), ...entry, directory }));
}

/** The production dependencies: those that are installed in `tree`, or without it those of all platforms. */
export function productionPackages(tree?: string): NpmPackage[] {
  return lockedPackages().filter(
    ({ dev, directory }) => dev !== true && (tree === undefined || existsSync(join(tree, directory))),
  );
}

/** The packages whose code is in the bundles of dist/src. Some of them are development dependencies. */
export function bundledPackages(): NpmPackage[] {
  const directories = filesIn('dist/src')
    .filter((name) => name.endsWith('.packages.json'))
    .flatMap((name) => JSON.parse(readFileSync(join('dist/src', name), 'utf8')) as string[]);
  if (directories.length === 0) throw new Error('dist/src lists no bundled packages. Run npm run build.');
  return lockedPackages().filter(({ directory }) => directories.includes(directory));
}

/** The crates that the native core depends on, without those that only build scripts and macros use. */
export function crates(architecture: Architecture): Component[] {
  const { rust } = NAMES[architecture];
  const cargo = (...args: string[]): string => run('cargo', [...args, '--locked'], CRATE_DIRECTORY);
  const tree = cargo(
    'tree',
    '--edges=normal,no-proc-macro',
    '--prefix=none',
    '--color=never',
    `--target=${rust}`,
  );
  const used = new Set(tree.match(/^\S+ v\S+/gm));
  const { packages } = JSON.parse(cargo('metadata', '--format-version=1', `--filter-platform=${rust}`)) as {
    readonly packages: readonly (Omit<Component, 'directory'> & {
      readonly source: string | null;
      readonly manifest_path: string;
    })[];
  };
  return packages
    .filter(({ name, version, source }) => source !== null && used.has(`${name} v${version}`))
    .map((crate) => ({ ...crate, directory: dirname(crate.manifest_path) }));
}
