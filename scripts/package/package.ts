// Builds a tarball and a .deb for this machine's architecture, from the checkout as it is. `make release`
// builds the same files from a commit.
//
// The nats-server is the pinned one, unless NATS_SERVER_BIN names one that is at least as new. The server of
// `make dev` is never taken, because Debian's can delete the metadata after a passing disk error.
//
// The Node.js that runs this script is not included: it may have reached its end of life, and a distribution's
// build needs that distribution's libraries.
//
// Usage: node dist/scripts/package/package.js [--out DIRECTORY] [--node FILE] [--revision N] [--fast]
//   --out       where the packages and SHA256SUMS go; default: dist/packages
//   --node      the Node.js to include, which must be an official build; default: the pinned one
//   --revision  the Debian revision, for a second package of one version; default: 1
//   --fast      compresses quickly instead of well

import { statSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { programVersionOf } from '../../src/cluster/nats-server/server-program.ts';
import { compareVersions, SUPPLIED_SERVER } from '../../src/net/bus/server-version.ts';
import { nodeFromArchiveOrNpm, pinnedNatsServer, pinnedNode } from '../release/inputs.ts';
import { hostArchitecture } from './architectures.ts';
import type { Programs } from './assemble.ts';
import { buildPackages } from './build-packages.ts';
import { INPUTS_DIRECTORY, run, runScript, writeChecksums } from './tools.ts';

async function natsServerToInclude(): Promise<Programs['natsServer']> {
  const named = process.env['NATS_SERVER_BIN'] ?? '';
  if (named === '')
    return { path: pinnedNatsServer(hostArchitecture(), INPUTS_DIRECTORY), version: SUPPLIED_SERVER };
  const version = await programVersionOf(named);
  if (version !== undefined && compareVersions(version, SUPPLIED_SERVER) >= 0)
    return { path: named, version };
  const problem = version === undefined ? 'cannot be run as a nats-server' : `is nats-server ${version}`;
  throw new Error(
    `NATS_SERVER_BIN names ${named}, which ${problem}. A package needs ${SUPPLIED_SERVER} or newer. ` +
      'Without that variable, the build compiles it with Go.',
  );
}

function describeNode(node: string): Programs['node'] {
  const versionOf = (part: string): string => run(node, ['-p', `process.versions.${part}`]).trim();
  return { path: node, version: versionOf('node'), abi: versionOf('modules') };
}

await runScript('package', async (work) => {
  const { values } = parseArgs({
    options: {
      out: { type: 'string', default: 'dist/packages' },
      node: { type: 'string' },
      revision: { type: 'string', default: '1' },
      fast: { type: 'boolean', default: false },
    },
  });
  if (!/^\d[\w.+~]*$/.test(values.revision)) throw new Error('--revision must begin with a digit, such as 2');
  const natsServer = await natsServerToInclude();
  const node = values.node ?? pinnedNode(hostArchitecture(), INPUTS_DIRECTORY, nodeFromArchiveOrNpm);
  const programs = { architecture: hostArchitecture(), node: describeNode(node), natsServer };
  const out = resolve(values.out);
  const { tarball, deb } = buildPackages({
    programs,
    revision: values.revision,
    isFast: values.fast,
    work,
    out,
  });
  writeChecksums(out, [basename(tarball), basename(deb)]);
  for (const file of [tarball, deb]) console.log(`${file} (${Math.round(statSync(file).size / 1e6)} MB)`);
});
