// Assembles the directory that the tarball and the .deb both hold. It runs from any location.
//
//   bin/       the launchers, which use the included Node.js
//   libexec/   node, nats-server and the script that creates the service user
//   system/    the systemd unit, kernel settings and shell completions, laid out as below /usr
//   licenses/  the licences of everything that is included

import { copyFileSync, cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { NODE_PROCESS_FLAGS } from '../../src/base/platform/process-flags.ts';
import type { Architecture } from './architectures.ts';
import { writeLicences } from './licences.ts';
import { filesIn, run, write } from './tools.ts';

/** Only compilers and debuggers read these files. */
const DEVELOPMENT_FILE = /\.(map|[cm]?ts|tsbuildinfo|c|cc|cpp|h)$/;
const LAUNCHERS = ['s3d', 'predastore'];

/** The programs to include. Their versions are given, because this machine may be unable to run them. */
export interface Programs {
  readonly architecture: Architecture;
  readonly node: { readonly path: string; readonly version: string; readonly abi: string };
  readonly natsServer: { readonly path: string; readonly version: string };
}

/** Returns a line with the versions of the included programs. */
export function assemble(tree: string, programs: Programs): string {
  const { architecture, node, natsServer } = programs;
  copyProduct(tree, architecture);
  write(join(tree, 'libexec/node'), readFileSync(node.path), 0o755);
  write(join(tree, 'libexec/nats-server'), readFileSync(natsServer.path), 0o755);
  write(join(tree, 'libexec/setup-system'), readFileSync('scripts/package/setup-system.sh'), 0o755);
  installDependencies(tree, programs);
  // A code cache is not portable between architectures. Without one, a program starts about 0.1 s later.
  if (architecture === process.arch) {
    writeCodeCache(tree, 'predastore', []);
    writeCodeCache(tree, 's3d', NODE_PROCESS_FLAGS);
  }
  writeLaunchers(tree);
  writeSystemFiles(tree);
  writeLicences(tree, node.path, architecture);
  run('chmod', ['-R', 'u+w,go=rX', tree]);
  const versions = `Node.js: v${node.version}, nats-server: v${natsServer.version}`;
  write(join(tree, 'VERSIONS'), `${versions}\n`);
  return versions;
}

function copyProduct(tree: string, architecture: Architecture): void {
  const core = `dist/native/linux-${architecture}-gnu.node`;
  if (!existsSync(core)) throw new Error(`there is no ${core}. Install cargo and run npm run build:native.`);
  const filter = (source: string): boolean =>
    !DEVELOPMENT_FILE.test(source) && !source.endsWith('.bundle.cache');
  for (const path of [
    'package.json',
    'LICENSE',
    'README.md',
    'config',
    'docs',
    'schemas',
    'subjects',
    'dist/src',
    core,
  ])
    cpSync(path, join(tree, path), { recursive: true, filter });
}

function installDependencies(tree: string, { architecture, node }: Programs): void {
  copyFileSync('package-lock.json', join(tree, 'package-lock.json'));
  // The install scripts would only compile what the packages already include as binaries.
  const options = ['--omit=dev', '--include=optional', '--ignore-scripts', '--no-bin-links', '--no-audit'];
  run('npm', ['ci', ...options, '--prefer-offline', '--os=linux', `--cpu=${architecture}`], tree);
  const modules = join(tree, 'node_modules');
  // It may name the builder's registry.
  rmSync(join(modules, '.package-lock.json'), { force: true });
  for (const name of filesIn(modules)) if (isUnused(name, node.abi)) rmSync(join(modules, name));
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
  // The cache holds hashes of strings. A fixed seed makes its bytes repeatable, and a process that loads the
  // cache hashes them again with its own seed.
  run(join(tree, 'libexec/node'), [...flags, '--random-seed=1', '-e', script], tree);
  if (readFileSync(join(tree, `dist/src/bin/${program}.bundle.cache`)).includes(tree))
    throw new Error(`the code cache of ${program} holds the path of the build, so two builds would differ`);
}

function writeLaunchers(tree: string): void {
  run('scripts/build/make-launchers.sh', [join(tree, 'bin')]);
  for (const path of LAUNCHERS.map((name) => join(tree, 'bin', name))) {
    const launcher = readFileSync(path, 'utf8').replace(/^command -v node .*\n/m, '');
    if (!/^exec node /m.test(launcher)) throw new Error(`${path} does not end with "exec node"`);
    // The included Node.js needs no check. The file stays, because a running node of an earlier release
    // names it when it restarts.
    const unchecked = launcher.replace(/^.*require-node\.cjs.*\n/m, '');
    write(path, unchecked.replace(/^exec node /m, 'exec "$here/../libexec/node" '), 0o755);
  }
}

function writeSystemFiles(tree: string): void {
  const completion = (shell: string): string =>
    run(process.execPath, ['dist/src/bin/predastore.cjs', 'completion', shell]);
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
