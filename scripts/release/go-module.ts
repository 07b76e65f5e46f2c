// Writes the Go client as a module proxy in a directory, which Go reads with GOPROXY=file://DIRECTORY.
//
// The archive holds the files that Go would take from the repository at the same commit. The hash that a user's
// go.sum records from this proxy therefore stays valid when the user later fetches the module from the repository.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { write } from '../package/tools.ts';
import { GO_MODULE_DIRECTORY, projectAddress } from './address.ts';
import { zipOf } from './zip.ts';

/** The git tag under which Go looks for a version, such as 0.5.0, of a module in a subdirectory. */
export function goModuleTag(version: string): string {
  return `${GO_MODULE_DIRECTORY}/${goVersion(version)}`;
}

/** Takes the files from the checkout's HEAD. Returns the paths that it wrote, relative to `outDirectory`. */
export function writeGoModule(outDirectory: string, version: string, checkout = '.'): string[] {
  const git = (...args: string[]): Buffer => execFileSync('git', args, { cwd: checkout, stdio: 'pipe' });
  const { goModule } = projectAddress(checkout);
  const goMod = git('show', `HEAD:${GO_MODULE_DIRECTORY}/go.mod`);
  if (!goMod.toString().split('\n').includes(`module ${goModule}`))
    throw new Error(`the committed go.mod does not name ${goModule}. Run \`npm run generate\`, and commit.`);

  const names = git('ls-tree', '-r', '-z', '--name-only', `HEAD:${GO_MODULE_DIRECTORY}`)
    .toString()
    .split('\0');
  const sources = new Map(
    names.filter((name) => name !== '').map((name) => [name, `${GO_MODULE_DIRECTORY}/${name}`]),
  );
  // Go adds the repository's licence to a module that has none of its own.
  if (!sources.has('LICENSE')) sources.set('LICENSE', 'LICENSE');
  const release = goVersion(version);
  const archive = zipOf(
    [...sources].map(([name, path]) => [`${goModule}@${release}/${name}`, git('show', `HEAD:${path}`)]),
  );

  const committed = new Date(
    Number(git('log', '-1', '--no-show-signature', '--format=%ct').toString()) * 1000,
  );
  const files = {
    list: `${release}\n`,
    [`${release}.info`]: `${JSON.stringify({ Version: release, Time: committed })}\n`,
    [`${release}.mod`]: goMod,
    [`${release}.zip`]: archive,
  };
  return Object.entries(files).map(([name, content]) => {
    const path = escapeCapitals(`${goModule}/@v/${name}`);
    write(join(outDirectory, path), content);
    return path;
  });
}

function goVersion(version: string): string {
  if (!/^[01](\.(0|[1-9]\d*)){2}(-[0-9A-Za-z.-]+)?$/.test(version))
    throw new Error(
      `the Go module cannot have the version "${version}". It takes one like 0.5.0, ` +
        'and from 2.0.0 on its path must end with the major version.',
    );
  return `v${version}`;
}

/** The proxy protocol writes "A" as "!a", because some file systems ignore case. */
function escapeCapitals(path: string): string {
  return path.replace(/[A-Z]/g, (capital) => `!${capital.toLowerCase()}`);
}
