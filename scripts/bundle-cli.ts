// Bundles the compiled `predastore` command, and writes a V8 code cache for the bundle. The launcher runs
// them through dist/src/bin/predastore.cjs, a copy of run-bundle.cjs.
//
// Node.js 20 spends about 2 ms of CPU time on resolving, reading and linking each module, and a command that
// talks to a cluster has some 200 of them. In the bundle, a module is still evaluated only when a command
// imports it. The format is CommonJS, because Node.js 20 has no code cache for ES modules.
//
// Invariant: the bundle behaves like dist/src/bin/predastore.js. In particular, `import.meta.url` remains the
// URL of each original module, so paths relative to a module keep their meaning.

import { copyFile, readFile, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { dirname, join, relative } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { PROJECT_DIRECTORY } from '../src/base/platform/version.ts';
import { bundledLicences } from './bundled-licences.ts';

const COMPILED = join(PROJECT_DIRECTORY, 'dist/src');
const ENTRY = join(COMPILED, 'bin/predastore.cjs');
const BUNDLE = join(COMPILED, 'bin/predastore.bundle.cjs');
/** The packages that most commands load. The others stay in node_modules and are loaded on demand. */
const BUNDLED_PACKAGES = /^(@nats-io\/|@noble\/|tweetnacl$|smol-toml$|lru-cache$)/;

/** The code cache holds the modules of these commands. A larger cache would slow down every start. */
const CACHED_COMMANDS = ['status', 'key', 'du', 'ls'];
const ENTRY_POINTS = `
  program.run = () => require('./bin/predastore.js');
  program.loadCommonModules = () => {
    const { COMMANDS } = require('./tools/cli/command-table.js');
    require('./tools/cli/run-command.js');
    require('./net/pki/nats-certificates.js');
    return Promise.all(${JSON.stringify(CACHED_COMMANDS)}.map((name) => COMMANDS[name].load()));
  };`;

const externalPackages: Plugin = {
  name: 'external-packages',
  setup: (bundler) =>
    bundler.onResolve({ filter: /^[^./]/ }, ({ path }) =>
      BUNDLED_PACKAGES.test(path) ? undefined : { external: true },
    ),
};

const originalModuleUrls: Plugin = {
  name: 'original-module-urls',
  setup: (bundler) =>
    bundler.onLoad({ filter: /\.js$/ }, async ({ path }) => {
      if (!path.startsWith(COMPILED)) return undefined;
      const file = `require('node:path').join(__dirname, ${JSON.stringify(relative(dirname(BUNDLE), path))})`;
      const url = `require('node:url').pathToFileURL(${file}).href`;
      // The first line of the entry point would not be first in the bundle.
      const source = (await readFile(path, 'utf8')).replace(/^#!.*/, '');
      return { contents: source.replaceAll('import.meta.url', url) };
    }),
};

// V8 would accept the old cache for a new bundle of the same length.
await rm(join(COMPILED, 'bin/predastore.bundle.cache'), { force: true });
const { warnings, metafile } = await build({
  stdin: { contents: ENTRY_POINTS, resolveDir: COMPILED },
  outfile: BUNDLE,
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
  plugins: [externalPackages, originalModuleUrls],
});
// esbuild only warns of code that it cannot translate, such as another use of `import.meta`.
if (warnings.length > 0) process.exitCode = 1;
await writeFile(join(COMPILED, 'bin/predastore.bundle.LICENSE'), bundledLicences(metafile));
await copyFile(join(PROJECT_DIRECTORY, 'scripts/run-bundle.cjs'), ENTRY);
await (createRequire(import.meta.url)(ENTRY) as { writeCodeCache(): Promise<void> }).writeCodeCache();
