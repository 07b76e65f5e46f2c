// Downloads Debian's build of nats-server into the cache directory.
//
// A system with a Debian mirror in its apt sources asks that mirror and no other host. Any other system with
// apt, such as Ubuntu, has no key for Debian's index, so it downloads the pinned package file directly. Both
// ways use apt, and therefore the system's proxy settings. The download installs nothing and does not change
// the system: apt runs as the current user with private lists, caches and sources.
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

import { isSuitableServer, SUPPLIED_SERVER } from '../bus/server-version.ts';
import { PredastoreError, messageOf } from '../core/errors.ts';
import type { Logger } from '../platform/log.ts';
import { unsuitable, versionOf } from './server-program.ts';

const run = promisify(execFile);

const PACKAGE_VERSION = `${SUPPLIED_SERVER}-1`;
/** The checksums of each architecture's package. Debian's snapshot service names a file by its SHA-1. */
const CHECKSUMS: Readonly<Record<string, { readonly sha256: string; readonly sha1: string }>> = {
  amd64: {
    sha256: '31ef4ceaa84e8248d449e508472e3770c17c3695cb5cb0ee96e03912724ea884',
    sha1: 'b17ee438c3d363b8b4d3ffcfe0ea5d1299597b2a',
  },
  arm64: {
    sha256: '68923b614b6b5594bbd63ffdce7258c2155ec448fb4cb7efd099bf9273eca128',
    sha1: '7fdf233bf76a40fb54cca21bd68470dd9a3a4d95',
  },
};
/** The suites of Debian that have a recent server: testing, then unstable. */
const SUITES = ['forky', 'sid'] as const;
const DEBIAN_KEYRING = '/usr/share/keyrings/debian-archive-keyring.gpg';
const APT_HELPER = '/usr/lib/apt/apt-helper';
/** What apt prints for a package or version that the archive lacks. Any other error is a failed transfer. */
const NOT_OFFERED = /Unable to locate package|Version '[^']*' for '[^']*' was not found|No packages found/;
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;
const APT_TIMEOUT_MS = 300_000;

export interface PinnedPackage {
  readonly sha256: string;
  /** Tried in order. Plain HTTP is sufficient, because the checksum authenticates the file. */
  readonly urls: readonly string[];
}

export interface DownloadOptions {
  readonly cacheDirectory: string;
  readonly log: Logger;
  /** Default: the package of this release for the architecture of this system. */
  readonly pinned?: PinnedPackage;
}

/** One attempt, which downloads a verified package into the empty directory `home` and returns its path. */
interface Source {
  readonly name: string;
  readonly download: (home: string) => Promise<string>;
}

/** Resolves with the path of the binary. Throws `server-unsuitable` with the reason of every source. */
export async function downloadNatsServer(options: DownloadOptions): Promise<string> {
  const { cacheDirectory, log } = options;
  await requireTools();
  const sources = await sourcesOf(options);
  log.info('downloading nats-server from Debian, which may take minutes', { to: cacheDirectory });
  const reasons = new Set<string>();
  for (const { name, download } of sources) {
    const home = await mkdtemp(join(tmpdir(), 'predastore-nats-'));
    try {
      const binary = await unpackIntoCache(await download(home), home, cacheDirectory);
      log.info('downloaded nats-server', { from: name, to: binary });
      return binary;
    } catch (error) {
      reasons.add(`${name}: ${messageOf(error)}`);
      log.warn('this source gave no nats-server', { source: name, reason: messageOf(error) });
    } finally {
      await rm(home, { recursive: true, force: true });
    }
  }
  throw unsuitable(`Debian's archive gave no usable nats-server (${[...reasons].join('; ')})`);
}

async function sourcesOf({ pinned: given, log }: DownloadOptions): Promise<readonly Source[]> {
  const architecture = (await run('dpkg', ['--print-architecture'])).stdout.trim();
  const pinned = given ?? pinnedPackageFor(architecture);
  const mirror = await archiveMirror();
  if (mirror !== undefined) {
    // Each suite is tried twice, because a network may fail for a moment.
    return [...SUITES, ...SUITES].map((suite) => ({
      name: suite,
      download: async (home) => downloadFromSuite(await privateApt(mirror, suite, home), home, pinned, log),
    }));
  }
  if (pinned === undefined) throw unsuitable(`no download of nats-server is known for ${architecture}`);
  return pinned.urls.map((url) => ({ name: url, download: (home) => downloadFile(url, pinned, home) }));
}

function pinnedPackageFor(architecture: string): PinnedPackage | undefined {
  const checksums = CHECKSUMS[architecture];
  if (checksums === undefined) return undefined;
  const urls = [
    `http://archive.invalid/debian/pool/main/n/nats-server/nats-server_${PACKAGE_VERSION}_${architecture}.deb`,
    // The archive drops a file when a newer version replaces it. The snapshot service keeps it.
    `http://snapshot.invalid/file/${checksums.sha1}`,
  ];
  return { sha256: checksums.sha256, urls };
}

async function requireTools(): Promise<void> {
  for (const tool of ['apt-get', 'dpkg-deb']) {
    await run(tool, ['--version']).catch((error: unknown) => {
      throw unsuitable(`no nats-server here, and this system has no ${tool} to fetch one with`, error);
    });
  }
}

/** The mirror that the system itself is configured to use for its main Debian suite. */
async function archiveMirror(): Promise<string | undefined> {
  const format = ['--format', '$(REPO_URI) $(RELEASE) $(COMPONENT)', 'Created-By: Packages'];
  // Without the option, apt lists only what `apt-get update` fetched: in a new container that is nothing.
  const all = ['-o', 'APT::Get::IndexTargets::ReleaseInfo=false'];
  const { stdout } = await run('apt-get', ['indextargets', ...all, ...format]);
  for (const line of stdout.split('\n')) {
    const [uri, release, component] = line.split(' ');
    const isMainSuite = release !== undefined && !release.includes('-') && !release.includes('/');
    if (uri !== undefined && /\/debian\/?$/.test(uri) && isMainSuite && component === 'main') return uri;
  }
  return undefined;
}

async function downloadFile(url: string, pinned: PinnedPackage, home: string): Promise<string> {
  const file = join(home, 'nats-server.deb');
  const settings = ['-o', 'APT::Sandbox::User=', '-o', 'Acquire::Retries=2'];
  await runApt(APT_HELPER, [...settings, 'download-file', url, file], home);
  await requireChecksum(file, pinned);
  return file;
}

async function downloadFromSuite(
  apt: Apt,
  home: string,
  pinned: PinnedPackage | undefined,
  log: Logger,
): Promise<string> {
  await apt(['update', '-qq']);
  const exact = pinned && (await downloadVersion(apt, home, PACKAGE_VERSION));
  if (pinned !== undefined && exact !== undefined) {
    await requireChecksum(exact, pinned);
    return exact;
  }
  const offered = await downloadVersion(apt, home, undefined);
  if (offered === undefined) throw failure('it offers no nats-server');
  log.warn('the pinned nats-server package is not offered; apt verified another against the signed index', {
    pinned: PACKAGE_VERSION,
    package: offered,
  });
  return offered;
}

type Apt = (args: readonly string[]) => Promise<void>;

/** apt-get with lists, caches and sources of its own, so that the system's stay as they are. */
async function privateApt(mirror: string, suite: string, home: string): Promise<Apt> {
  await mkdir(join(home, 'lists', 'partial'), { recursive: true });
  await mkdir(join(home, 'cache', 'archives', 'partial'), { recursive: true });
  await mkdir(join(home, 'sources.d'));
  const signedBy = existsSync(DEBIAN_KEYRING) ? `[signed-by=${DEBIAN_KEYRING}] ` : '';
  const sources = join(home, 'sources.list');
  await writeFile(sources, `deb ${signedBy}${mirror} ${suite} main\n`);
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
  return (args) => runApt('apt-get', [...settings, ...args], home);
}

/** Throws the first error line of apt, which names the cause, instead of the whole command and its output. */
async function runApt(program: string, args: readonly string[], cwd: string): Promise<void> {
  // The messages are matched, so they must not be translated.
  const command = ['LC_ALL=C', program, ...args];
  try {
    await run('/usr/bin/env', command, { cwd, timeout: APT_TIMEOUT_MS, maxBuffer: OUTPUT_BYTES_MAX });
  } catch (error) {
    const [, line = `${program} failed or did not end in time`] = /^E: (.*)$/m.exec(messageOf(error)) ?? [];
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

async function requireChecksum(file: string, { sha256 }: PinnedPackage): Promise<void> {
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
  const version = await versionOf(binary);
  if (version === undefined)
    throw failure("the server does not run on this system (Debian's build needs glibc 2.34 or newer)");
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
