// Finds a nats-server binary. The search order is $NATS_SERVER_BIN, PATH, the cache directory, and a download
// (nats-download.ts).
//
// The tarball and the .deb include a server and never download one. A server on PATH or in the cache replaces
// the included one only if it is newer, so that installing a package does not downgrade a store's server.

import { execFile } from 'node:child_process';
import { readdir } from 'node:fs/promises';
import { isAbsolute, join, resolve } from 'node:path';
import { promisify } from 'node:util';

import { compareVersions, isSuitableServer, SUPPLIED_SERVER } from '../../net/bus/server-version.ts';
import { PROJECT_DIRECTORY } from '../../base/platform/version.ts';
import { downloadNatsServer, type DownloadOptions } from './nats-download.ts';
import { unsuitable, programVersionOf } from './server-program.ts';

const INCLUDED_SERVER = join(PROJECT_DIRECTORY, 'libexec', 'nats-server');

export interface NatsBinaryOptions extends DownloadOptions {
  /** The value of $NATS_SERVER_BIN, when set: used as it is, or refused. */
  readonly environmentPath?: string | undefined;
  /** The server that was installed with Predastore. Default: `libexec/nats-server` of the package. */
  readonly includedPath?: string;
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
  const included = await suitableAt(options.includedPath ?? INCLUDED_SERVER);
  const found = (await findOnPath()) ?? (await findInCache(cacheDirectory));
  if (found === undefined)
    return included?.path ?? downloadNatsServer({ cacheDirectory, logger: options.logger });
  return included !== undefined && compareVersions(included.version, found.version) >= 0
    ? included.path
    : found.path;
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

/** Prefers the pinned version, and then any other cached version, in descending order of name. */
async function findInCache(cacheDirectory: string): Promise<Server | undefined> {
  const directory = join(cacheDirectory, 'nats-server');
  const versions = await readdir(directory).catch(() => []);
  for (const version of [SUPPLIED_SERVER, ...versions.sort().reverse()]) {
    const server = await suitableAt(join(directory, version, 'nats-server'));
    if (server !== undefined) return server;
  }
  return undefined;
}
