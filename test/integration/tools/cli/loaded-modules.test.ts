// A command costs what it needs itself: the modules that it loads, not the time that a busy machine takes, say whether it does.

import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { pathToFileURL } from 'node:url';
import { expect, test } from '@jest/globals';
import { NODE_PROCESS_FLAGS } from '../../../../src/base/platform/process-flags.ts';
import { ENTRY, PREDASTORE as BUNDLED } from '../../../support/cluster.ts';
import { freePort } from '../../../support/nats-server.ts';

/** The same programs with a file for each module. The bundles evaluate the same modules. */
const PREDASTORE = BUNDLED.replace(/\.cjs$/, '.js');
const S3D = ENTRY.replace(/\.cjs$/, '.js');

/** Prints the address of every module that is imported. */
const REPORT = `export async function load(url, context, next) {
  process._rawDebug('LOADED ' + url);
  return next(url, context);
}`;
const HOOKS = `import { register } from 'node:module';
register('data:text/javascript,' + encodeURIComponent(${JSON.stringify(REPORT)}));`;

const PART = /\/node_modules\/((?:@[^/]+\/)?[^/]+)|\/dist\/src\/(?:\w+\/(?=\w+\/)(?<!metadata\/))?(\w+)/;

/** The modules and packages that a command loads, as `segments` and `lmdb`. */
async function loadedBy(
  args: readonly string[],
  program = PREDASTORE,
): Promise<ReadonlySet<string | undefined>> {
  const preload = `data:text/javascript,${encodeURIComponent(HOOKS)}`;
  // No server listens there: how the command ends does not matter.
  const env = { ...process.env, NATS_URL: `nats://127.0.0.1:${await freePort()}` };
  const said = await new Promise((resolve) => {
    const command = ['--no-warnings', '--import', preload, program, ...args];
    execFile(process.execPath, command, { env }, (_error, _stdout, stderr) => resolve(stderr));
  });
  const urls = [...String(said).matchAll(/^LOADED (.*)$/gm)].map(([, url]) => String(url));
  expect(urls).toContainEqual(expect.stringContaining('dist/src/bin/'));
  return new Set(urls.map((url) => PART.exec(url)?.slice(1).find(Boolean)));
}

const SERVER = ['ajv', 'express', 'lmdb', 'prom-client', 'gateway', 'metadata', 'segments'];

test.each([
  [['--version'], [...SERVER, '@nats-io/transport-node', 'smol-toml']],
  [
    ['ls', '--help'],
    [...SERVER, '@nats-io/transport-node', 'smol-toml'],
  ],
  [['--help'], [...SERVER, '@peculiar/x509']],
  [
    ['ls', 'photos'],
    [...SERVER, 'hash-wasm', 'pino', '@peculiar/x509', 'smol-toml'],
  ],
  [['env'], [...SERVER, '@nats-io/transport-node', '@peculiar/x509']],
  [
    ['status', '--help'],
    [...SERVER, 'hash-wasm', 'pino', '@peculiar/x509'],
  ],
])(
  'predastore %j loads nothing of the server',
  async (args, unneeded) => {
    const loaded = await loadedBy(args);
    expect(unneeded.filter((name) => loaded.has(name))).toEqual([]);
  },
  60_000,
);

test.each([
  [PREDASTORE, ['--help']],
  [PREDASTORE, ['help', 'kms']],
  [PREDASTORE, ['completion', 'bash']],
  [S3D, ['--help']],
  [S3D, ['-version']],
  [S3D, ['segscan', '--help']],
])(
  '%s %j loads no package and no handler',
  async (program, args) => {
    const loaded = [...(await loadedBy(args, program))].filter(Boolean);
    expect(loaded.sort()).toEqual(['bin', 'cli', 'core', 'platform']);
  },
  60_000,
);

test('the modules of `status` include neither the native core nor a library for certificates or curves', () => {
  const modules = [
    'tools/cli/commands/status.js',
    'net/pki/nats-certificates.js',
    'net/pki/s3-trust-anchor.js',
  ];
  const imports = modules.map(
    (path) => `await import('${new URL(`../${path}`, pathToFileURL(PREDASTORE))}')`,
  );
  const preload = `data:text/javascript,${encodeURIComponent(HOOKS)}`;
  const command = ['--no-warnings', '--import', preload, '--input-type=module', '-e', imports.join(';')];
  const { stderr } = spawnSync(process.execPath, command, { encoding: 'utf8' });
  expect(stderr).toContain('s3-trust-anchor.js');
  expect(stderr).not.toContain('native/addon.js');
  expect(stderr).not.toMatch(/node_modules\/(@peculiar|@noble|reflect-metadata|ajv|lmdb|express|pino)/);
});

test.each([
  ['predastore', BUNDLED, ['--use-openssl-ca']],
  ['s3d', ENTRY, NODE_PROCESS_FLAGS],
])(
  'V8 accepts the code cache of %s, with the flags of the launcher',
  (_name, program, flags) => {
    const script = `require(${JSON.stringify(program)}).load().cachedDataRejected`;
    expect(execFileSync(process.execPath, [...flags, '-p', script]).toString()).toBe('false\n');
  },
  60_000,
);

test.each(['--require', '--import'])(
  'the bundle of s3d runs after a module of %s',
  (flag) => {
    const printed = execFileSync(process.execPath, [flag, 'node:os', ENTRY, '--version']);
    expect(printed.toString()).toMatch(/^s3d \d/);
  },
  60_000,
);

test('the bundle also runs on a V8 that rejects its code cache', () => {
  // The cache is valid only for the flags that it was made with.
  const printed = execFileSync(process.execPath, ['--no-flush-bytecode', BUNDLED, '--version']);
  expect(printed.toString()).toMatch(/^predastore \d/);
});
