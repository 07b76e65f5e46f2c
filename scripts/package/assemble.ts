// Assembles the directory that the tarball and the .deb both hold. It runs from any location.
//
//   bin/       the launchers, which use the included Node.js
//   libexec/   node, nats-server and the script that creates the service user
//   system/    the systemd unit, kernel settings and shell completions, laid out as below /usr
//   licenses/  the licences of everything that is included

import { copyFileSync, cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { platformName } from '../../src/base/native/addon.ts';
import { NODE_PROCESS_FLAGS } from '../../src/base/platform/process-flags.ts';
import { writeLicences } from './licences.ts';
import { filesIn, run, write } from './tools.ts';

/** Only compilers and debuggers read these files. */
const DEVELOPMENT_FILE = /\.(map|[cm]?ts|tsbuildinfo|c|cc|cpp|h)$/;
const LAUNCHERS = ['s3d', 'predastore'];

export interface Programs {
  readonly node: string;
  readonly natsServer: string;
}

/** Returns a line with the versions of the included programs. */
export function assemble(tree: string, programs: Programs): string {
  copyProduct(tree);
  write(join(tree, 'libexec/node'), readFileSync(programs.node), 0o755);
  write(join(tree, 'libexec/nats-server'), readFileSync(programs.natsServer), 0o755);
  write(join(tree, 'libexec/setup-system'), readFileSync('scripts/package/setup-system.sh'), 0o755);
  installDependencies(tree);
  writeCodeCache(tree, 'predastore', []);
  writeCodeCache(tree, 's3d', NODE_PROCESS_FLAGS);
  writeLaunchers(tree);
  writeSystemFiles(tree);
  writeLicences(tree, programs.node);
  run('chmod', ['-R', 'u+w,go=rX', tree]);
  const versionOf = (name: string): string => run(join(tree, 'libexec', name), ['--version']).trim();
  const versions = `Node.js: ${versionOf('node')}, ${versionOf('nats-server')}`;
  write(join(tree, 'VERSIONS'), `${versions}\n`);
  return versions;
}

function copyProduct(tree: string): void {
  const core = `dist/native/${platformName()}.node`;
  if (!existsSync(core)) throw new Error(`there is no ${core}. Install cargo and run npm run build:native.`);
  for (const path of ['package.json', 'LICENSE', 'README.md', 'config', 'docs', 'schemas', 'dist/src', core])
    cpSync(path, join(tree, path), { recursive: true, filter: (source) => !DEVELOPMENT_FILE.test(source) });
}

function installDependencies(tree: string): void {
  copyFileSync('package-lock.json', join(tree, 'package-lock.json'));
  // The install scripts would only compile what the packages already include as binaries.
  run('npm', ['ci', '--omit=dev', '--ignore-scripts', '--no-bin-links', '--prefer-offline'], tree);
  const abi = run(join(tree, 'libexec/node'), ['-p', 'process.versions.modules']).trim();
  const modules = join(tree, 'node_modules');
  for (const name of filesIn(modules)) if (isUnused(name, abi)) rmSync(join(modules, name));
  run('find', [modules, '-type', 'd', '-empty', '-delete']);
}

function isUnused(path: string, abi: string): boolean {
  if (path.endsWith('.node')) {
    const [, builtFor = abi] = /\.abi(\d+)\./.exec(path) ?? [];
    return path.includes('musl') || builtFor !== abi;
  }
  return DEVELOPMENT_FILE.test(path) || /^(readme|changelog|history)\.md$/i.test(basename(path));
}

/** A code cache is valid only for the version and the V8 flags of the Node.js that wrote it. */
function writeCodeCache(tree: string, program: string, flags: readonly string[]): void {
  const script = `require('./dist/src/bin/${program}.cjs').writeCodeCache()`;
  run(join(tree, 'libexec/node'), [...flags, '-e', script], tree);
}

function writeLaunchers(tree: string): void {
  run('scripts/build/make-launchers.sh', [join(tree, 'bin')]);
  for (const path of LAUNCHERS.map((name) => join(tree, 'bin', name))) {
    const launcher = readFileSync(path, 'utf8').replace(/^command -v node .*\n/m, '');
    if (!/^exec node /m.test(launcher)) throw new Error(`${path} does not end with "exec node"`);
    write(path, launcher.replace(/^exec node /m, 'exec "$here/../libexec/node" '), 0o755);
  }
}

function writeSystemFiles(tree: string): void {
  const completion = (shell: string): string => run(join(tree, 'bin/predastore'), ['completion', shell]);
  const files = {
    'lib/systemd/system/predastore.service': readFileSync('config/predastore.service'),
    'lib/sysctl.d/60-predastore.conf': readFileSync('config/60-predastore.conf'),
    'share/bash-completion/completions/predastore': completion('bash'),
    'share/fish/vendor_completions.d/predastore.fish': completion('fish'),
    // Zsh loads this file at the first completion, so its last line also has to answer that one.
    'share/zsh/site-functions/_predastore': `#compdef predastore\n${completion('zsh')}\${=_comps[predastore]}\n`,
  };
  for (const [path, content] of Object.entries(files)) write(join(tree, 'system', path), content);
}
