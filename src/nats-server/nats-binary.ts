// Finds a nats-server binary, or downloads the pinned version. The search order is $NATS_SERVER_BIN, PATH,
// the cache directory, and Debian's package archive.
//
// The download installs nothing and does not change the system: apt runs as the current user with private
// lists, caches and sources.
//
// Invariants:
//   B1. A downloaded package is unpacked only if its SHA-256 matches the pinned one or, for a version without
//       a pinned checksum, if apt verified it against the signed index of the archive.
//   B2. A binary enters the cache by an atomic rename, so concurrent processes never see a partial file.

import { execFile } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import {
  access,
  constants,
  mkdir,
  mkdtemp,
  readFile,
  readdir,
  rename,
  rm,
  writeFile,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { isAbsolute, join, resolve } from 'node:path';
import { promisify } from 'node:util';

import { isSuitableServer, OLDEST_SERVER, serverVersionIn } from '../bus/server-version.ts';
import { PredastoreError, messageOf } from '../core/errors.ts';
import type { Logger } from '../platform/log.ts';

const run = promisify(execFile);

/** What we test against. */
const NATS_SERVER_VERSION = '2.15.1';
const PACKAGE_VERSION = `${NATS_SERVER_VERSION}-1`;
/** SHA-256 of nats-server_2.15.1-1_<architecture>.deb. */
const PACKAGE_SHA256: Readonly<Record<string, string>> = {
  amd64: '31ef4ceaa84e8248d449e508472e3770c17c3695cb5cb0ee96e03912724ea884',
  arm64: '68923b614b6b5594bbd63ffdce7258c2155ec448fb4cb7efd099bf9273eca128',
};
/** Suites of Debian that carry a new enough server, the calmer one first. */
const SUITES = ['forky', 'sid'] as const;
const DEBIAN_KEYRING = '/usr/share/keyrings/debian-archive-keyring.gpg';
/**
 * What apt says of a package or a version that an archive does not have; anything else is trouble on the way.
 */
const NOT_OFFERED =
  /E: (Unable to locate package|Version '[^']*' for '[^']*' was not found|No packages found)/;
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;
const APT_TIMEOUT_MS = 300_000;

export interface NatsBinaryOptions {
  /** A directory of the project's own, e.g. `.cache`; binaries land in `<it>/nats-server/<version>/`. */
  readonly cacheDirectory: string;
  /** The value of $NATS_SERVER_BIN, when set: used as it is, or refused. */
  readonly environmentPath?: string | undefined;
  readonly log: Logger;
}

/** The path of a nats-server that is new enough; fetches one when the machine has none. */
export async function ensureNatsServer(options: NatsBinaryOptions): Promise<string> {
  const named = options.environmentPath;
  if (named !== undefined && named !== '') {
    const version = await versionOf(named);
    if (isNewEnough(version)) return named;
    // Not even started: an older server cannot be trusted with the store of a newer one.
    const problem =
      version === undefined ? 'cannot be run as a nats-server' : `is nats-server ${version}, too old`;
    throw unsuitable(`NATS_SERVER_BIN names ${named}, which ${problem}`);
  }
  const cacheDirectory = resolve(options.cacheDirectory);
  const found = (await findOnPath()) ?? (await findInCache(cacheDirectory));
  return found ?? (await fetchFromDebian(cacheDirectory, options.log));
}

function unsuitable(reason: string, cause?: unknown): PredastoreError {
  const advice = `install nats-server ${OLDEST_SERVER} or newer and put it on PATH or name it in NATS_SERVER_BIN`;
  return new PredastoreError('server-unsuitable', `${reason}; ${advice}`, cause);
}

async function versionOf(binary: string): Promise<string | undefined> {
  try {
    return serverVersionIn((await run(binary, ['--version'])).stdout);
  } catch {
    return undefined; // not there, or not runnable here: the next source is tried
  }
}

function isNewEnough(version: string | undefined): boolean {
  return version !== undefined && isSuitableServer(version);
}

async function findOnPath(): Promise<string | undefined> {
  if (!isNewEnough(await versionOf('nats-server'))) return undefined;
  const { stdout } = await run('/bin/sh', ['-c', 'command -v nats-server']);
  const path = stdout.trim();
  return isAbsolute(path) ? path : undefined;
}

/** The pinned version first, then any other that a fallback left here, newest name first. */
async function findInCache(cacheDirectory: string): Promise<string | undefined> {
  const directory = join(cacheDirectory, 'nats-server');
  const versions = await readdir(directory).catch(() => []);
  const order = [NATS_SERVER_VERSION, ...versions.sort().reverse()];
  for (const version of order) {
    const binary = join(directory, version, 'nats-server');
    if (isNewEnough(await versionOf(binary))) return binary;
  }
  return undefined;
}

async function fetchFromDebian(cacheDirectory: string, log: Logger): Promise<string> {
  await requireTools();
  log.info('fetching nats-server from Debian, which may take minutes', { to: cacheDirectory });
  const work = await mkdtemp(join(tmpdir(), 'predastore-nats-'));
  try {
    const mirror = await archiveMirror();
    const reasons = new Set<string>();
    // Twice: a network that fails for a moment must not look like an archive without the package.
    for (const [attempt, suite] of [...SUITES, ...SUITES].entries()) {
      const home = join(work, String(attempt));
      try {
        return await fetchFromSuite({ mirror, suite, home, cacheDirectory, log });
      } catch (error) {
        reasons.add(`${suite}: ${messageOf(error)}`);
        log.warn('no nats-server from this suite', { suite, reason: messageOf(error) });
      }
    }
    throw unsuitable(`Debian's archive gave no usable nats-server (${[...reasons].join('; ')})`);
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}

async function requireTools(): Promise<void> {
  for (const tool of ['apt-get', 'dpkg-deb']) {
    await run(tool, ['--version']).catch((error: unknown) => {
      throw unsuitable(`no nats-server here, and this system has no ${tool} to fetch one with`, error);
    });
  }
}

/** The mirror that the system itself is configured to use for its main Debian suite. */
async function archiveMirror(): Promise<string> {
  const format = ['--format', '$(REPO_URI) $(RELEASE) $(COMPONENT)', 'Created-By: Packages'];
  // Without the option, apt lists only what `apt-get update` fetched: in a new container that is nothing.
  const all = ['-o', 'APT::Get::IndexTargets::ReleaseInfo=false'];
  const { stdout } = await run('apt-get', ['indextargets', ...all, ...format]);
  for (const line of stdout.split('\n')) {
    const [uri, release, component] = line.split(' ');
    const isMainSuite = release !== undefined && !release.includes('-') && !release.includes('/');
    if (uri !== undefined && /\/debian\/?$/.test(uri) && isMainSuite && component === 'main') return uri;
  }
  throw unsuitable('the apt sources of this system name no Debian archive');
}

interface FetchJob {
  readonly mirror: string;
  readonly suite: string;
  /** A directory for this try alone; it does not exist yet. */
  readonly home: string;
  readonly cacheDirectory: string;
  readonly log: Logger;
}

async function fetchFromSuite(job: FetchJob): Promise<string> {
  const { home } = job;
  const apt = await privateApt(job, home);
  await apt(['update', '-qq']);
  const architecture = (await run('dpkg', ['--print-architecture'])).stdout.trim();
  const pinned = PACKAGE_SHA256[architecture];
  const exact = pinned === undefined ? undefined : await download(apt, home, PACKAGE_VERSION);
  if (exact !== undefined) {
    await checkSum(exact, pinned);
    return unpackIntoCache(exact, job);
  }
  const offered = await download(apt, home, undefined);
  if (offered === undefined) throw new PredastoreError('server-unsuitable', 'it offers no nats-server');
  job.log.warn(
    'the pinned nats-server package is not offered; apt verified another against the signed index',
    {
      suite: job.suite,
      pinned: PACKAGE_VERSION,
      architecture,
      package: offered,
    },
  );
  return unpackIntoCache(offered, job);
}

type Apt = (args: readonly string[]) => Promise<void>;

/** apt-get with lists, caches and sources of its own, so that the system's stay as they are. */
async function privateApt(job: FetchJob, home: string): Promise<Apt> {
  await mkdir(join(home, 'lists', 'partial'), { recursive: true });
  await mkdir(join(home, 'cache', 'archives', 'partial'), { recursive: true });
  await mkdir(join(home, 'sources.d'));
  const hasKeyring = await access(DEBIAN_KEYRING).then(
    () => true,
    () => false,
  );
  const signedBy = hasKeyring ? `[signed-by=${DEBIAN_KEYRING}] ` : '';
  const sources = join(home, 'sources.list');
  await writeFile(sources, `deb ${signedBy}${job.mirror} ${job.suite} main\n`);
  const settings = [
    `Dir::Etc::sourcelist=${sources}`,
    `Dir::Etc::sourceparts=${join(home, 'sources.d')}`,
    'Dir::Etc::preferences=/dev/null',
    'Dir::Etc::preferencesparts=/dev/null',
    `Dir::State=${home}`,
    `Dir::State::lists=${join(home, 'lists')}`,
    'Dir::State::status=/dev/null',
    `Dir::Cache=${join(home, 'cache')}`,
    'APT::Sandbox::User=',
    'APT::Get::AllowUnauthenticated=false',
    'Acquire::AllowInsecureRepositories=false',
    'Acquire::Languages=none',
    'Acquire::IndexTargets::deb::DEP-11::DefaultEnabled=false',
    'Acquire::Retries=2',
  ].flatMap((setting) => ['-o', setting]);
  const options = { cwd: home, timeout: APT_TIMEOUT_MS, maxBuffer: OUTPUT_BYTES_MAX };
  return async (args) => {
    await run('apt-get', [...settings, ...args], options);
  };
}

/** The path of the downloaded package, or undefined when the archive does not offer it. */
async function download(apt: Apt, home: string, version: string | undefined): Promise<string | undefined> {
  try {
    await apt(['download', '-qq', version === undefined ? 'nats-server' : `nats-server=${version}`]);
  } catch (error) {
    if (NOT_OFFERED.test(messageOf(error))) return undefined;
    throw error;
  }
  const file = (await readdir(home)).find((name) => name.endsWith('.deb'));
  return file === undefined ? undefined : join(home, file);
}

async function checkSum(file: string, expected: string | undefined): Promise<void> {
  const actual = createHash('sha256')
    .update(await readFile(file))
    .digest('hex');
  if (actual !== expected) throw unsuitable(`${file} has SHA-256 ${actual}, expected ${String(expected)}`);
}

async function unpackIntoCache(packageFile: string, job: FetchJob): Promise<string> {
  const unpacked = join(job.home, 'unpacked');
  await run('dpkg-deb', ['-x', packageFile, unpacked]);
  const binary = await firstExisting([
    join(unpacked, 'usr', 'bin', 'nats-server'),
    join(unpacked, 'usr', 'sbin', 'nats-server'),
  ]);
  const version = await versionOf(binary);
  if (version === undefined || !isSuitableServer(version))
    throw unsuitable(`the package holds nats-server ${String(version)}`);
  const directory = join(job.cacheDirectory, 'nats-server', version);
  await mkdir(directory, { recursive: true });
  const target = join(directory, 'nats-server');
  // The work directory may be on another file system: copy next to the target, then rename.
  const temporary = join(directory, `.nats-server-${randomUUID()}`);
  await run('cp', [binary, temporary]);
  await rename(temporary, target);
  job.log.info('fetched nats-server', { version, from: `${job.mirror} ${job.suite}`, to: target });
  return target;
}

async function firstExisting(paths: readonly string[]): Promise<string> {
  for (const path of paths) {
    const isThere = await access(path, constants.X_OK).then(
      () => true,
      () => false,
    );
    if (isThere) return path;
  }
  throw unsuitable('the package holds no nats-server binary');
}
