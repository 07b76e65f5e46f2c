// Downloads the distribution's build of nats-server into the cache directory.
//
// The stable releases of Debian and Ubuntu have a server that is too old, so it comes from a newer suite of
// the mirror in the system's apt sources. No other host is asked. The download installs nothing and does not
// change the system: apt runs as the current user with private lists, caches and sources.
//
// Invariants:
//   B1. A downloaded package is unpacked only if its SHA-256 matches the pinned one or, for a version without
//       a pinned checksum, if apt verified it against the signed index of the archive.
//   B2. A binary enters the cache by an atomic rename, so concurrent processes never see a partial file.

import { execFile } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { copyFile, mkdir, mkdtemp, readFile, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { isSuitableServer } from '../../net/bus/server-version.ts';
import { PredastoreError, messageOf } from '../../base/core/errors.ts';
import type { Logger } from '../../base/platform/log.ts';
import { unsuitable, programVersionOf } from './server-program.ts';

const run = promisify(execFile);

/** Debian has nothing newer. A node warns of this version, and no package includes it. */
const PACKAGE_VERSION = '2.15.1-1';
/** The SHA-256 of Debian's package, by architecture. */
const CHECKSUMS: Readonly<Record<string, string>> = {
  amd64: '31ef4ceaa84e8248d449e508472e3770c17c3695cb5cb0ee96e03912724ea884',
  arm64: '68923b614b6b5594bbd63ffdce7258c2155ec448fb4cb7efd099bf9273eca128',
};
const DEBIAN_KEYRING = '/usr/share/keyrings/debian-archive-keyring.gpg';
/** What apt prints for a package or version that the archive lacks. Any other error is a failed transfer. */
const NOT_OFFERED = /Unable to locate package|Version '[^']*' for '[^']*' was not found|No packages found/;
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;
const APT_TIMEOUT_MS = 300_000;

export interface DownloadOptions {
  /** The project's cache directory, such as `.cache`. Binaries are stored in its `nats-server/<version>/`. */
  readonly cacheDirectory: string;
  readonly logger: Logger;
}

/** A distribution's package archive that has a recent nats-server. */
interface Archive {
  readonly name: string;
  readonly mirror: string;
  /** In the order in which they are tried. */
  readonly suites: readonly string[];
  readonly component: string;
  /** Absent: apt uses the keys that the system trusts. */
  readonly keyring?: string;
  /** The SHA-256 of PACKAGE_VERSION. Absent: the newest version is taken. */
  readonly pinned?: string | undefined;
}

/** Resolves with the path of the binary. Throws `server-unsuitable` with the reason of every suite. */
export async function downloadNatsServer({ cacheDirectory, logger }: DownloadOptions): Promise<string> {
  await requireTools();
  const archive = await systemArchive();
  logger.info(`downloading nats-server from ${archive.name}, which may take minutes`, { to: cacheDirectory });
  const reasons = new Set<string>();
  // Each suite is tried twice, because a network may fail for a moment.
  for (const suite of [...archive.suites, ...archive.suites]) {
    const home = await mkdtemp(join(tmpdir(), 'predastore-nats-'));
    try {
      const file = await downloadFromSuite(
        await privateApt(archive, suite, home),
        home,
        archive.pinned,
        logger,
      );
      const binary = await unpackIntoCache(file, home, cacheDirectory);
      logger.info('downloaded nats-server', { from: suite, to: binary });
      return binary;
    } catch (error) {
      reasons.add(`${suite}: ${messageOf(error)}`);
      logger.warn('this suite gave no nats-server', { suite, reason: messageOf(error) });
    } finally {
      await rm(home, { recursive: true, force: true });
    }
  }
  throw unsuitable(`${archive.name}'s archive gave no usable nats-server (${[...reasons].join('; ')})`);
}

async function requireTools(): Promise<void> {
  for (const tool of ['apt-get', 'dpkg-deb']) {
    await run(tool, ['--version']).catch((error: unknown) => {
      throw unsuitable(`no nats-server here, and this system has no ${tool} to fetch one with`, error);
    });
  }
}

/** The archive at the mirror that the system itself uses for its main suite. */
async function systemArchive(): Promise<Archive> {
  const format = ['--format', '$(REPO_URI) $(RELEASE) $(COMPONENT)', 'Created-By: Packages'];
  // Without the option, apt lists only what `apt-get update` fetched: in a new container that is nothing.
  const all = ['-o', 'APT::Get::IndexTargets::ReleaseInfo=false'];
  const { stdout } = await run('apt-get', ['indextargets', ...all, ...format]);
  for (const line of stdout.split('\n')) {
    const [mirror = '', release = '', component] = line.split(' ');
    if (component !== 'main' || /[-/]/.test(release)) continue;
    if (/\/debian\/?$/.test(mirror)) return debianArchive(mirror);
    // `devel` always names the next release of Ubuntu.
    if (/\/ubuntu(-ports)?\/?$/.test(mirror))
      return { name: 'Ubuntu', mirror, suites: ['devel'], component: 'universe' };
  }
  throw unsuitable('no nats-server here, and the apt sources name no Debian or Ubuntu archive');
}

async function debianArchive(mirror: string): Promise<Archive> {
  const architecture = (await run('dpkg', ['--print-architecture'])).stdout.trim();
  return {
    name: 'Debian',
    mirror,
    // Testing, then unstable.
    suites: ['forky', 'sid'],
    component: 'main',
    ...(existsSync(DEBIAN_KEYRING) && { keyring: DEBIAN_KEYRING }),
    pinned: CHECKSUMS[architecture],
  };
}

async function downloadFromSuite(
  apt: Apt,
  home: string,
  pinned: string | undefined,
  logger: Logger,
): Promise<string> {
  await apt(['update', '-qq']);
  const exact = pinned === undefined ? undefined : await downloadVersion(apt, home, PACKAGE_VERSION);
  if (pinned !== undefined && exact !== undefined) {
    await requireChecksum(exact, pinned);
    return exact;
  }
  const offered = await downloadVersion(apt, home, undefined);
  if (offered === undefined) throw failure('it offers no nats-server');
  if (pinned === undefined) return offered;
  logger.warn(
    'the pinned nats-server package is not offered; apt verified another against the signed index',
    {
      pinned: PACKAGE_VERSION,
      package: offered,
    },
  );
  return offered;
}

type Apt = (args: readonly string[]) => Promise<void>;

/** apt-get with lists, caches and sources of its own, so that the system's stay as they are. */
async function privateApt(
  { mirror, component, keyring }: Archive,
  suite: string,
  home: string,
): Promise<Apt> {
  await mkdir(join(home, 'lists', 'partial'), { recursive: true });
  await mkdir(join(home, 'cache', 'archives', 'partial'), { recursive: true });
  await mkdir(join(home, 'sources.d'));
  const signedBy = keyring === undefined ? '' : `[signed-by=${keyring}] `;
  const sources = join(home, 'sources.list');
  await writeFile(sources, `deb ${signedBy}${mirror} ${suite} ${component}\n`);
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
    // Otherwise an archive that cannot be reached is only a warning, and then seems to lack the package.
    'APT::Update::Error-Mode=any',
  ].flatMap((setting) => ['-o', setting]);
  return (args) => runApt([...settings, ...args], home);
}

/** Throws the first error line of apt, which names the cause, instead of the whole command and its output. */
async function runApt(args: readonly string[], cwd: string): Promise<void> {
  // The messages are matched, so they must not be translated.
  const command = ['LC_ALL=C', 'apt-get', ...args];
  try {
    await run('/usr/bin/env', command, { cwd, timeout: APT_TIMEOUT_MS, maxBuffer: OUTPUT_BYTES_MAX });
  } catch (error) {
    const [, line = 'apt-get failed or did not end in time'] = /^E: (.*)$/m.exec(messageOf(error)) ?? [];
    const cause = line.replace(/\s+/g, ' ');
    const isUnreachable = /resolv|connect|timed out|unreachable/i.test(cause);
    throw failure(isUnreachable ? `the archive was not reached (${cause})` : cause, error);
  }
}

/** The path of the downloaded package, or undefined when the archive does not offer it. */
async function downloadVersion(
  apt: Apt,
  home: string,
  version: string | undefined,
): Promise<string | undefined> {
  try {
    await apt(['download', '-qq', version === undefined ? 'nats-server' : `nats-server=${version}`]);
  } catch (error) {
    if (NOT_OFFERED.test(messageOf(error))) return undefined;
    throw error;
  }
  const file = (await readdir(home)).find((name) => name.endsWith('.deb'));
  return file === undefined ? undefined : join(home, file);
}

async function requireChecksum(file: string, sha256: string): Promise<void> {
  const actual = createHash('sha256')
    .update(await readFile(file))
    .digest('hex');
  if (actual !== sha256) throw failure(`the package has SHA-256 ${actual}, expected ${sha256}`);
}

async function unpackIntoCache(packageFile: string, home: string, cacheDirectory: string): Promise<string> {
  const unpacked = join(home, 'unpacked');
  await run('dpkg-deb', ['-x', packageFile, unpacked]);
  const binary = ['bin', 'sbin'].map((name) => join(unpacked, 'usr', name, 'nats-server')).find(existsSync);
  if (binary === undefined) throw failure('the package holds no nats-server binary');
  const version = await programVersionOf(binary);
  if (version === undefined)
    throw failure('the server does not run on this system (the build needs glibc 2.34 or newer)');
  if (!isSuitableServer(version)) throw failure(`the package holds nats-server ${version}, which is too old`);
  const directory = join(cacheDirectory, 'nats-server', version);
  await mkdir(directory, { recursive: true });
  const target = join(directory, 'nats-server');
  // The work directory may be on another file system: copy next to the target, then rename.
  const temporary = join(directory, `.nats-server-${randomUUID()}`);
  await copyFile(binary, temporary);
  await rename(temporary, target);
  return target;
}

function failure(reason: string, cause?: unknown): PredastoreError {
  return new PredastoreError('server-unsuitable', reason, cause);
}
