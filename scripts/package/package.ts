// Builds a tarball and a .deb for this machine's architecture, from the checkout as it is and with this
// machine's nats-server. `make release` builds the same files from a commit.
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
import { present } from '../../src/base/core/assert.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { ensureNatsServer } from '../../src/cluster/nats-server/nats-binary.ts';
import { programVersionOf } from '../../src/cluster/nats-server/server-program.ts';
import { nodeFromArchiveOrNpm, pinnedNode } from '../release/inputs.ts';
import { hostArchitecture } from './architectures.ts';
import type { Programs } from './assemble.ts';
import { buildPackages } from './build-packages.ts';
import { INPUTS_DIRECTORY, run, runScript, writeChecksums } from './tools.ts';

async function programsOfThisMachine(node: string): Promise<Programs> {
  const natsServer = await ensureNatsServer({
    cacheDirectory: '.cache',
    environmentPath: process.env['NATS_SERVER_BIN'],
    logger: silentLogger,
  });
  const versionOf = (part: string): string => run(node, ['-p', `process.versions.${part}`]).trim();
  return {
    architecture: hostArchitecture(),
    node: { path: node, version: versionOf('node'), abi: versionOf('modules') },
    natsServer: { path: natsServer, version: present(await programVersionOf(natsServer), 'its version') },
  };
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
  const node = values.node ?? pinnedNode(hostArchitecture(), INPUTS_DIRECTORY, nodeFromArchiveOrNpm);
  const programs = await programsOfThisMachine(node);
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
