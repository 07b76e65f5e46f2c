// Unpacks the Debian packages from which the image takes its shell, tools and libraries.
//
// image-packages.lock pins them by version and checksum. They are only unpacked, never installed, so any
// machine can do this for any architecture.

import { existsSync, lstatSync, mkdirSync, readFileSync, readlinkSync, renameSync, rmSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { messageOf } from '../../src/base/core/errors.ts';
import { NAMES, type Architecture } from './architectures.ts';
import { download, run, sha256Of } from './tools.ts';

const LOCK = 'scripts/package/image-packages.lock';
/** It keeps the versions that the mirrors have replaced. */
const SNAPSHOTS = 'https://snapshot.debian.org/archive';

export interface DebianPackage {
  readonly name: string;
  readonly version: string;
  readonly architecture: string;
  /** Security advisories name the source package. */
  readonly source: string;
  readonly sha256: string;
}

export interface DebianFile {
  readonly content: Buffer;
  /** Where it is on this machine. */
  readonly path: string;
  readonly owner: DebianPackage;
}

/** Finds a file by its absolute path in the packages, and follows symbolic links. */
export type FindDebianFile = (path: string) => DebianFile | undefined;

interface Pin {
  readonly sha256: string;
  /** `debian` or `debian-security`. */
  readonly archive: string;
  readonly path: string;
  /** A time at which the archive had the file. */
  readonly time: string;
}

function pinsOf(architecture: Architecture): Pin[] {
  const lines = readFileSync(LOCK, 'utf8')
    .split('\n')
    .map((line) => line.split(' '));
  const [, time = ''] = lines.find(([key]) => key === 'snapshot') ?? [];
  return lines
    .filter(([key]) => key === NAMES[architecture].debian)
    .map(([, sha256 = '', archive = '', path = '']) => ({ sha256, archive, path, time }));
}

/** Returns the packages' files in `inputs`, and downloads those that are missing. */
export function fetchDebianPackages(architecture: Architecture, inputs: string): string[] {
  let mirrors: string[] | undefined;
  return pinsOf(architecture).map((pin) => {
    const file = resolve(inputs, 'debian', basename(pin.path));
    if (!existsSync(file)) fetchPackage(pin, file, (mirrors ??= systemMirrors()));
    if (sha256Of(file) !== pin.sha256)
      throw new Error(`${file} differs from its checksum in ${LOCK}. Delete it.`);
    return file;
  });
}

function systemMirrors(): string[] {
  // Without the option, apt lists only what `apt-get update` has fetched.
  const all = ['-o', 'APT::Get::IndexTargets::ReleaseInfo=false'];
  return run('apt-get', ['indextargets', ...all, '--format', '$(REPO_URI)']).split('\n');
}

function fetchPackage(
  { sha256, archive, path, time }: Pin,
  file: string,
  allMirrors: readonly string[],
): void {
  const mirrors = allMirrors.filter((url) => url.endsWith(`/${archive}/`));
  const partial = `${file}.${process.pid}`;
  const reasons: string[] = [];
  mkdirSync(dirname(file), { recursive: true });
  for (const mirror of new Set([...mirrors, `${SNAPSHOTS}/${archive}/${time}/`])) {
    try {
      download(mirror + path, partial);
      if (sha256Of(partial) !== sha256) throw new Error(`${mirror + path} has another checksum`);
      renameSync(partial, file);
      return;
    } catch (error) {
      reasons.push(messageOf(error));
      rmSync(partial, { force: true });
    }
  }
  const remedy = `Copy it to ${dirname(file)}, or pin newer packages with scripts/package/pin-image-packages.sh.`;
  throw new Error([`the image needs ${basename(file)}:`, ...reasons, remedy].join('\n  '));
}

export function unpackDebianPackages(files: readonly string[], root: string): FindDebianFile {
  const owners = new Map<string, DebianPackage>();
  mkdirSync(root, { recursive: true });
  for (const file of files) {
    const fields = '--showformat=${Package} ${Version} ${Architecture} ${source:Package}';
    const [name = '', version = '', architecture = '', source = ''] = run('dpkg-deb', [
      '--show',
      fields,
      file,
    ]).split(' ');
    const owner = { name, version, architecture, source, sha256: sha256Of(file) };
    for (const path of run('dpkg-deb', ['--vextract', file, root]).split('\n'))
      owners.set(resolve('/', path), owner);
  }
  const find: FindDebianFile = (wanted) => {
    const path = join(root, wanted);
    const entry = lstatSync(path, { throwIfNoEntry: false });
    if (entry === undefined) return undefined;
    // An absolute link must not lead to a file of this machine.
    if (entry.isSymbolicLink()) return find(resolve(dirname(wanted), readlinkSync(path)));
    // Without an owner, the path leads through a link to a directory, as that of some copyright files does.
    const owner =
      owners.get(wanted) ??
      owners.get(join(dirname(dirname(wanted)), readlinkSync(dirname(path)), basename(wanted)));
    return owner && { content: readFileSync(path), path, owner };
  };
  return find;
}
