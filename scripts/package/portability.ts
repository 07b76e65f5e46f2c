// Checks that every binary of a package needs only libraries and symbol versions that Ubuntu 22.04 has.
//
// A binary takes its requirements from the system that built it. Without this check, a package built on a newer
// system would install on an older one and then fail to start.

import { closeSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { compareVersions } from '../../src/net/bus/server-version.ts';
import { filesIn, run } from './tools.ts';

/** The Debian packages that provide the libraries and versions below. */
export const LIBRARY_PACKAGES = ['libc6 (>= 2.35)', 'libstdc++6 (>= 12)', 'libgcc-s1 (>= 12)'];
const LIBRARY = /^(lib(c|m|dl|rt|util|resolv|pthread|gcc_s|stdc\+\+)|ld-linux-(x86-64|aarch64))\.so\.\d$/;
const NEWEST_VERSIONS: Readonly<Record<string, string>> = {
  GLIBC: '2.35',
  GLIBCXX: '3.4.30',
  CXXABI: '1.3.13',
  GCC: '12.0.0',
};

/** One line for each requirement of a binary below `directory` that Ubuntu 22.04 does not meet. */
export function portabilityProblems(directory: string): string[] {
  return filesIn(directory)
    .filter((name) => isElf(join(directory, name)))
    .flatMap((name) => {
      const dump = run('readelf', ['--wide', '--dynamic', '--version-info', join(directory, name)]);
      return unmetRequirements(dump).map((requirement) => `${name} needs ${requirement}`);
    });
}

/** Takes the output of `readelf --dynamic --version-info`. */
export function unmetRequirements(dump: string): string[] {
  const matches = (pattern: RegExp): string[] => [...dump.matchAll(pattern)].map(([, name = '']) => name);
  const libraries = matches(/\(NEEDED\).*\[(.+)\]/g).filter((name) => !LIBRARY.test(name));
  const versions = matches(/Name: (\S+)\s+Flags:/g).filter((name) => !isAvailable(name));
  return [...new Set([...libraries, ...versions])];
}

/** A name without a number, such as GLIBC_ABI_DT_RELR, counts as missing. */
function isAvailable(symbolVersion: string): boolean {
  const [, family = '', version = ''] = /^([A-Z]+)_([\d.]+)$/.exec(symbolVersion) ?? [];
  const newest = NEWEST_VERSIONS[family];
  return newest !== undefined && compareVersions(version, newest) <= 0;
}

function isElf(path: string): boolean {
  const magic = Buffer.alloc(4);
  const descriptor = openSync(path, 'r');
  try {
    readSync(descriptor, magic);
  } finally {
    closeSync(descriptor);
  }
  return magic.toString('latin1') === '\x7fELF';
}
