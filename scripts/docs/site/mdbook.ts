// Finds or installs mdBook, which renders the site. It is no npm dependency, so that only those who build the
// site need it. It reads the Markdown of code hosts, gives headings the same anchors, and bundles its search.

import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join, resolve } from 'node:path';

const VERSION = '0.5.2';
const PREFIX = resolve('.cache/mdbook');
const INSTALLED = join(PREFIX, 'bin/mdbook');
const DOWNLOAD_TIMEOUT_MS = 120_000;
const COMPILE_TIMEOUT_MS = 1_800_000;

export const MDBOOK_MISSING =
  `mdBook ${VERSION} is not installed, and could not be fetched. Put that version on PATH, or run ` +
  '`make docs` with a network and either micromamba or cargo.';

/** The path of the program, or undefined if it cannot be had. Compiling it takes some minutes. */
export function findMdbook({ mayCompile }: { readonly mayCompile: boolean }): string | undefined {
  const present = [INSTALLED, 'mdbook'].find(isPinnedVersion);
  if (present !== undefined) return present;
  const download = ['create', '-y', '-q', '-p', PREFIX, '-c', 'conda-forge', `mdbook=${VERSION}`];
  if (install('micromamba', download, DOWNLOAD_TIMEOUT_MS)) return INSTALLED;
  // The features that are left out serve and watch a book.
  const features = ['--no-default-features', '--features', 'search'];
  const compile = ['install', 'mdbook', '--version', VERSION, '--locked', '--root', PREFIX, ...features];
  return mayCompile && install('cargo', compile, COMPILE_TIMEOUT_MS) ? INSTALLED : undefined;
}

function isPinnedVersion(program: string): boolean {
  const { status, stdout } = spawnSync(program, ['--version'], { encoding: 'utf8' });
  return status === 0 && stdout.trim() === `mdbook v${VERSION}`;
}

/** The installer prints its own errors. */
function install(installer: string, words: readonly string[], timeoutMs: number): boolean {
  rmSync(PREFIX, { recursive: true, force: true });
  spawnSync(installer, words, { stdio: ['ignore', 'ignore', 'inherit'], timeout: timeoutMs });
  return isPinnedVersion(INSTALLED);
}
