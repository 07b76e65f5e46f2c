// Finds a nats-server binary: the one in $NATS_SERVER_BIN, or else the newest of the one that the package
// includes, the one on PATH and those in the cache directory, or else a download (nats-download.ts).
//
// The newest one wins so that installing a package does not downgrade a store's server, and an old server of
// the system does not replace the supplied one.

import { execFile } from 'node:child_process';
import { readdir } from 'node:fs/promises';
import { isAbsolute, join, resolve } from 'node:path';
import { promisify } from 'node:util';

import { compareVersions, isSuitableServer } from '../../net/bus/server-version.ts';
import { PROJECT_DIRECTORY } from '../../base/platform/version.ts';
import { downloadNatsServer, type DownloadOptions } from './nats-download.ts';
import { unsuitable, programVersionOf } from './server-program.ts';

/** The npm package serves several architectures, and has a server with the name of each in this directory. */
export const NPM_SERVERS_DIRECTORY = 'dist/nats-server';
const INCLUDED_SERVERS = [
  join(PROJECT_DIRECTORY, 'libexec', 'nats-server'),
  join(PROJECT_DIRECTORY, NPM_SERVERS_DIRECTORY, process.arch),
];

export interface NatsBinaryOptions extends DownloadOptions {
  /** The value of $NATS_SERVER_BIN, when set: used as it is, or refused. */
  readonly environmentPath?: string | undefined;
  /** The servers that were installed with Predastore. Default: those of the tarball and the npm package. */
  readonly includedPaths?: readonly string[];
}

interface Server {
  readonly path: string;
  readonly version: string;
}

/** The path of a nats-server that is new enough; downloads one when the machine has none. */
export async function ensureNatsServer(options: NatsBinaryOptions): Promise<string> {
  const named = options.environmentPath;
  if (named !== undefined && named !== '') return requireSuitable(named);
  const cacheDirectory = resolve(options.cacheDirectory);
  const found = await newestServer(cacheDirectory, options.includedPaths);
  return found?.path ?? downloadNatsServer({ cacheDirectory, logger: options.logger });
}

/** Of equal versions, it prefers an included server, and then the one on PATH. */
export async function newestServer(
  cacheDirectory: string,
  includedPaths: readonly string[] = INCLUDED_SERVERS,
): Promise<Server | undefined> {
  const found = await Promise.all([
    ...includedPaths.map(suitableAt),
    findOnPath(),
    findInCache(cacheDirectory),
  ]);
  return found
    .filter((server) => server !== undefined)
    .sort((a, b) => compareVersions(b.version, a.version))[0];
}

/** An old server is not even started, because it cannot be trusted with the store of a newer one. */
async function requireSuitable(named: string): Promise<string> {
  const version = await programVersionOf(named);
  if (version !== undefined && isSuitableServer(version)) return named;
  const problem =
    version === undefined ? 'cannot be run as a nats-server' : `is nats-server ${version}, too old`;
  throw unsuitable(`NATS_SERVER_BIN names ${named}, which ${problem}`);
}

async function suitableAt(path: string): Promise<Server | undefined> {
  const version = await programVersionOf(path);
  return version !== undefined && isSuitableServer(version) ? { path, version } : undefined;
}

async function findOnPath(): Promise<Server | undefined> {
  const server = await suitableAt('nats-server');
  if (server === undefined) return undefined;
  const { stdout } = await promisify(execFile)('/bin/sh', ['-c', 'command -v nats-server']);
  const path = stdout.trim();
  return isAbsolute(path) ? { path, version: server.version } : undefined;
}

async function findInCache(cacheDirectory: string): Promise<Server | undefined> {
  const directory = join(cacheDirectory, 'nats-server');
  const versions = await readdir(directory).catch(() => []);
  for (const version of versions.sort(compareVersions).reverse()) {
    const server = await suitableAt(join(directory, version, 'nats-server'));
    if (server !== undefined) return server;
  }
  return undefined;
}
