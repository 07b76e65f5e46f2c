// Builds a tarball and a .deb for this machine's architecture. Both install without a network: they hold
// Node.js, the locked production dependencies, the native core and nats-server.
//
// Usage: node dist/scripts/package/package.js [--out DIRECTORY] [--node FILE] [--revision N] [--fast]
//   --out       where the packages and SHA256SUMS go; default: dist/packages
//   --node      the Node.js to include, which must be an official build; default: the one that runs this script
//   --revision  the Debian revision, for a second package of one version; default: 1
//   --fast      compresses quickly instead of well
//
// The files are assembled in a temporary directory, so the checkout and its node_modules do not change.

import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { messageOf } from '../../src/base/core/errors.ts';
import { ensureNatsServer } from '../../src/cluster/nats-server/nats-binary.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { warningsAboutNode } from '../../src/base/platform/node-release.ts';
import { predastoreVersion } from '../../src/base/platform/version.ts';
import { buildDeb, buildTarball } from './archives.ts';
import { assemble } from './assemble.ts';
import { portabilityProblems } from './portability.ts';
import { run } from './tools.ts';

async function buildPackages(work: string): Promise<void> {
  const { values } = parseArgs({
    options: {
      out: { type: 'string', default: 'dist/packages' },
      node: { type: 'string', default: process.execPath },
      revision: { type: 'string', default: '1' },
      fast: { type: 'boolean', default: false },
    },
  });
  if (!/^\d[\w.+~]*$/.test(values.revision)) throw new Error('--revision must begin with a digit, such as 2');
  const natsServer = await ensureNatsServer({
    cacheDirectory: '.cache',
    environmentPath: process.env['NATS_SERVER_BIN'],
    logger: silentLogger,
  });
  const version = predastoreVersion();
  const tree = join(work, `predastore-${version}-linux-${process.arch}`);
  console.log(assemble(tree, { node: values.node, natsServer }));
  for (const warning of warningsAboutNode(
    run(values.node, ['-p', 'process.versions.node']).trim(),
    Date.now(),
  ))
    console.error(`Warning: ${warning}. Name the Node.js to include with --node.`);
  const problems = portabilityProblems(tree);
  if (problems.length > 0) {
    const remedy = 'Build on Debian 12 or Ubuntu 22.04, and name an official build of Node.js with --node.';
    throw new Error(['the package would not run on Ubuntu 22.04:', ...problems, remedy].join('\n  '));
  }
  const out = resolve(values.out);
  mkdirSync(out, { recursive: true });
  const plan = { tree, out, version: `${version}-${values.revision}`, isFast: values.fast };
  const files = [buildTarball(plan), buildDeb(plan)];
  const sums = files.map(
    (file) => `${createHash('sha256').update(readFileSync(file)).digest('hex')}  ${basename(file)}\n`,
  );
  writeFileSync(join(out, 'SHA256SUMS'), sums.join(''));
  for (const file of files) console.log(`${file} (${Math.round(statSync(file).size / 1e6)} MB)`);
}

// The service user must be able to read every file, whatever the umask of the builder is.
process.umask(0o022);
const work = mkdtempSync(join(tmpdir(), 'predastore-package-'));
try {
  await buildPackages(work);
} catch (error) {
  console.error(`package: ${messageOf(error)}`);
  process.exitCode = 1;
} finally {
  rmSync(work, { recursive: true, force: true });
}
