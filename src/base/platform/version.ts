// Locates the package directory and reads the version and the commit of Predastore.

import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { present } from '../core/assert.ts';

/** The directory of package.json: three levels up in the source tree, four in the build. */
export const PROJECT_DIRECTORY = present(
  ['../../..', '../../../..']
    .map((up) => join(dirname(fileURLToPath(import.meta.url)), up))
    .find((directory) => existsSync(join(directory, 'package.json'))),
  'package.json above this file',
);

interface Release {
  readonly version: string;
  /** Absent if the build did not know it (scripts/build/record-commit.sh). */
  readonly commit?: string;
}

/** Read once, because an upgrade replaces the files while the previous release still runs. */
export const RUNNING_RELEASE = installedRelease();

export function predastoreVersion(): string {
  return RUNNING_RELEASE.version;
}

/** The release that a process would have if it started now. */
export function installedRelease(): Release {
  const text = readFileSync(join(PROJECT_DIRECTORY, 'package.json'), 'utf8');
  const { version } = JSON.parse(text) as Release;
  const file = join(PROJECT_DIRECTORY, 'dist/src/commit.txt');
  const commit = existsSync(file) ? readFileSync(file, 'utf8').trim() : '';
  return commit === '' ? { version } : { version, commit };
}

/** Also for the status of a node, which may lack either field. */
export function releaseText({ version = 'unknown', commit = 'unknown' }: Partial<Release>): string {
  return `${version} (commit ${commit})`;
}
