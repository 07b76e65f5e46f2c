// Packs the compiled tree for npm, with the native cores, nats-server and the locked versions of all dependencies.

import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { NPM_SERVERS_DIRECTORY } from '../../src/cluster/nats-server/nats-binary.ts';
import { productionPackages } from '../package/components.ts';
import { natsServerLicences } from '../package/licences.ts';
import { run, write, writeJson } from '../package/tools.ts';

interface Manifest {
  readonly files: readonly string[];
}

/** The path of a nats-server for each architecture, as Node.js names it. */
type Servers = Readonly<Record<string, string>>;

export function includeNatsServers(root: string, servers: Servers): void {
  const directory = join(root, NPM_SERVERS_DIRECTORY);
  for (const [architecture, path] of Object.entries(servers))
    write(join(directory, architecture), readFileSync(path), 0o755);
  write(join(directory, 'LICENSE'), natsServerLicences());
}

/** Works in the directory `stage`, and returns the package's path. */
export function buildNpmPackage(stage: string, out: string, servers?: Servers): string {
  const manifest = JSON.parse(readFileSync('package.json', 'utf8')) as Manifest;
  const tops = manifest.files
    .filter((path) => !path.startsWith('!') && path !== 'bin' && path !== NPM_SERVERS_DIRECTORY)
    .map((path) => path.replace(/\/\*.*/, ''));
  // A code cache would fit only the builder's Node.js.
  const filter = (path: string): boolean => !path.endsWith('.bundle.cache');
  for (const path of [...tops, 'README.md', 'LICENSE'])
    cpSync(path, join(stage, path), { recursive: true, filter });
  if (servers !== undefined) includeNatsServers(stage, servers);
  run('scripts/build/make-launchers.sh', [join(stage, 'bin')]);
  writeJson(join(stage, 'package.json'), {
    ...manifest,
    // The package is compiled, and has neither the scripts nor their tools.
    scripts: undefined,
    devDependencies: undefined,
    dependencies: lockedVersions(false),
    optionalDependencies: lockedVersions(true),
  });
  return join(out, run('npm', ['pack', '--silent', '--pack-destination', out], stage).trim());
}

/**
 * npm ignores the npm-shrinkwrap.json of a package that it installs from a file. Every indirect dependency
 * therefore becomes a direct one with its exact version, which npm then shares with the packages that need
 * it. That cannot pin a second version of the same package.
 */
function lockedVersions(isOptional: boolean): Record<string, string> {
  const packages = productionPackages().filter(
    ({ name, directory, optional = false }) =>
      directory === `node_modules/${name}` && optional === isOptional,
  );
  return Object.fromEntries(packages.map(({ name, version }) => [name, version]));
}
