// Bundles the compiled programs `predastore` and `s3d`, and writes a V8 code cache for each bundle. The
// launchers run them through dist/src/bin/NAME.cjs, a copy of run-bundle.cjs.
//
// Node.js 20 spends about 2 ms of CPU time on resolving, reading and linking each module. A command that
// talks to a cluster has some 200 of them, and a node over 1,000. In a bundle, a module is still evaluated
// only when the program imports it. The format is CommonJS, because Node.js 20 has no code cache for ES
// modules.
//
// Invariant: a bundle behaves like dist/src/bin/NAME.js. In particular, `import.meta.url` remains the URL of
// each original module, so paths relative to a module keep their meaning.

import { execFile } from 'node:child_process';
import { copyFile, readFile, rm } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { promisify } from 'node:util';
import { build, type Plugin } from 'esbuild';
import { PROJECT_DIRECTORY } from '../../src/base/platform/version.ts';
import { NODE_PROCESS_FLAGS } from '../../src/base/platform/process-flags.ts';
import { recordBundledPackages } from './bundled-packages.ts';

const COMPILED = join(PROJECT_DIRECTORY, 'dist/src');
const BIN = join(COMPILED, 'bin');

interface Program {
  readonly name: string;
  /** The V8 flags of the launcher. A code cache is valid only for the flags that it was made with. */
  readonly flags: readonly string[];
  /** Matches the packages that stay in node_modules, from where the program loads them on demand. */
  readonly externalPackages: RegExp;
  /** The body of a function that loads the modules for the code cache. A larger cache slows every start. */
  readonly loadCommonModules: string;
}

const PROGRAMS: readonly Program[] = [
  {
    name: 'predastore',
    flags: [],
    // All but the packages that most commands load.
    externalPackages: /^(?![./]|@nats-io\/|@noble\/|tweetnacl$|smol-toml$|lru-cache$)/,
    loadCommonModules: `
      const { COMMANDS } = require('./tools/cli/command-table.js');
      require('./tools/cli/run-command.js');
      require('./net/pki/nats-certificates.js');
      return Promise.all(['status', 'key', 'du', 'ls'].map((name) => COMMANDS[name].load()));`,
  },
  {
    name: 's3d',
    flags: NODE_PROCESS_FLAGS,
    // The packages with native code, and those that only some nodes load.
    externalPackages: /^(lmdb|@node-rs\/crc32|hash-wasm|jose|openid-client)$/,
    loadCommonModules: `
      require('./tools/cli/s3d-settings.js');
      require('./tools/cli/run-node.js');
      require('./node/node-components.js');
      return require('./net/pki/load-x509.js').loadX509();`,
  },
];

function keepExternal(packages: RegExp): Plugin {
  return {
    name: 'keep-external',
    setup(bundler) {
      bundler.onResolve({ filter: /^[^./]/ }, ({ path }) =>
        packages.test(path) ? { external: true } : undefined,
      );
      // This module is a bundle already (see bundle-opentelemetry.ts).
      bundler.onResolve({ filter: /^\.\/opentelemetry\.js$/ }, ({ path, resolveDir }) => ({
        path: relative(BIN, join(resolveDir, path)),
        external: true,
      }));
    },
  };
}

const originalModuleUrls: Plugin = {
  name: 'original-module-urls',
  setup: (bundler) =>
    bundler.onLoad({ filter: /\.js$/ }, async ({ path }) => {
      if (!path.startsWith(COMPILED)) return undefined;
      const file = `require('node:path').join(__dirname, ${JSON.stringify(relative(BIN, path))})`;
      const url = `require('node:url').pathToFileURL(${file}).href`;
      // The first line of the entry point would not be first in the bundle.
      const source = (await readFile(path, 'utf8')).replace(/^#!.*/, '');
      return { contents: source.replaceAll('import.meta.url', url) };
    }),
};

async function bundle({ name, flags, externalPackages, loadCommonModules }: Program): Promise<void> {
  const entry = join(BIN, `${name}.cjs`);
  const contents = `
    program.run = () => require('./bin/${name}.js');
    program.loadCommonModules = () => {${loadCommonModules}};`;
  // V8 would accept the old cache for a new bundle of the same length.
  await rm(join(BIN, `${name}.bundle.cache`), { force: true });
  const { warnings, metafile } = await build({
    stdin: { contents, resolveDir: COMPILED },
    outfile: join(BIN, `${name}.bundle.cjs`),
    bundle: true,
    platform: 'node',
    format: 'cjs',
    target: 'node20.19',
    supported: { 'dynamic-import': false },
    banner: { js: "(function (program, require, __dirname) { 'use strict';" },
    footer: { js: '})' },
    metafile: true,
    // Names stay, so that a stack trace is readable.
    minifyWhitespace: true,
    minifySyntax: true,
    lineLimit: 200,
    plugins: [keepExternal(externalPackages), originalModuleUrls],
  });
  // esbuild only warns of code that it cannot translate, such as another use of `import.meta`.
  if (warnings.length > 0) process.exitCode = 1;
  recordBundledPackages(join(BIN, `${name}.bundle`), metafile);
  await copyFile(join(PROJECT_DIRECTORY, 'scripts/build/run-bundle.cjs'), entry);
  const script = 'require(process.argv[1]).writeCodeCache()';
  await promisify(execFile)(process.execPath, [...flags, '-e', script, entry]);
}

await Promise.all(PROGRAMS.map(bundle));
