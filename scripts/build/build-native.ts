// Builds the native core (src/base/native/core) into dist/native, where src/base/native/addon.ts loads it.
//
// Usage: node dist/scripts/build/build-native.js [--beside | --required | --all | --release | --cached]
//   (nothing)  builds for this machine if the sources changed; without cargo, the TypeScript fallbacks run
//   --beside   the same, in the background
//   --required builds for this machine's package, and fails with cargo's whole message if it cannot
//   --all      builds for Linux on x64 and arm64, with glibc and musl, for `npm pack`; needs rustup and
//              `pip install ziglang cargo-zigbuild`
//   --release  builds for the packages of x64 and arm64, with gcc's cross compiler and without a path of this
//              machine in the binaries
//   --cached   builds nothing, and uses an earlier build of these sources

import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { checksumOf, platformName } from '../../src/base/native/addon.ts';
import { ARCHITECTURES, NAMES } from '../package/architectures.ts';

const SOURCES = 'src/base/native/core';
const CACHE = '.cache/native';
const TARGET = 'dist/native';
const LIBRARY = 'libpredastore_core.so';
/** Old enough for Debian 11, Ubuntu 20.04 and Red Hat 8. */
const GLIBC = '2.28';
/** The name that Node.js gives a platform, and Rust's. */
const PLATFORMS: Readonly<Record<string, string>> = {
  'linux-x64-gnu': 'x86_64-unknown-linux-gnu',
  'linux-arm64-gnu': 'aarch64-unknown-linux-gnu',
  'linux-x64-musl': 'x86_64-unknown-linux-musl',
  'linux-arm64-musl': 'aarch64-unknown-linux-musl',
};

function hashOfSources(): string {
  const names = readdirSync(SOURCES, { recursive: true, encoding: 'utf8' });
  const hash = createHash('sha256');
  for (const name of names.filter((one) => /\.(rs|toml|lock)$/.test(one)).sort())
    hash.update(`${name}\0`).update(readFileSync(join(SOURCES, name)));
  return hash.digest('hex').slice(0, 16);
}

const built = join(CACHE, hashOfSources());
/** The binaries that also run on other machines. */
const portable = join(built, 'portable');

/** The binary for a platform, if it was built from the current sources. */
function madeFor(platform: string): string | undefined {
  return [portable, built].map((folder) => join(folder, `${platform}.node`)).find((path) => existsSync(path));
}

/** Installs the file atomically, even if another build installs it at the same time. */
function place(content: Buffer, directory: string, name: string): void {
  mkdirSync(directory, { recursive: true });
  const temporary = join(directory, `.${name}.${process.pid}`);
  writeFileSync(temporary, content, { mode: 0o755 });
  renameSync(temporary, join(directory, name));
}

/** The library that cargo left in `directory`, with the checksum that the loader verifies. */
function withChecksum(directory: string): Buffer {
  const binary = readFileSync(join(directory, LIBRARY));
  return Buffer.concat([binary, checksumOf(binary)]);
}

/** Runs cargo, and returns what it printed if it fails. */
function cargo(command: string, target?: string, variables: NodeJS.ProcessEnv = {}): string | undefined {
  const where = ['--manifest-path', join(SOURCES, 'Cargo.toml'), '--target-dir', join(CACHE, 'target')];
  const options = [
    '--release',
    '--locked',
    '--quiet',
    ...where,
    ...(target === undefined ? [] : ['--target', target]),
  ];
  const run = spawnSync('cargo', [command, ...options], {
    encoding: 'utf8',
    env: { ...process.env, ...variables },
  });
  if (run.error !== undefined) return 'there is no cargo';
  return run.status === 0 ? undefined : run.stderr.trim() || 'cargo failed';
}

/** The first error in cargo's message, without its causes. */
function summaryOf(failure: string): string {
  return /^error.*/m.exec(failure)?.[0] ?? failure;
}

function buildHere(isRequired = false): void {
  const platform = platformName();
  if (madeFor(platform) !== undefined) return;
  console.log('building the native core, once for these sources …');
  const failure = platform in PLATFORMS ? cargo('build') : `it is not made for ${platform}`;
  if (failure === undefined) {
    place(withChecksum(join(CACHE, 'target/release')), built, `${platform}.node`);
    console.log('the native core is built');
  } else if (isRequired) {
    console.error(`${failure}\nThe native core could not be built, and a package needs it.`);
    process.exitCode = 1;
  } else console.log(`no native core, TypeScript does its work, slower: ${summaryOf(failure)}`);
}

/** Until it is done, programs start with the TypeScript fallbacks. */
function buildBeside(): void {
  if (madeFor(platformName()) !== undefined || spawnSync('cargo', ['--version']).error !== undefined) {
    buildHere();
    return;
  }
  spawn(process.execPath, process.argv.slice(1, 2), { detached: true, stdio: 'ignore' }).unref();
  console.log('the native core is being built beside; what starts after that is faster');
}

function buildAll(): void {
  for (const [platform, target] of Object.entries(PLATFORMS)) {
    if (existsSync(join(portable, `${platform}.node`))) continue;
    spawnSync('rustup', ['target', 'add', target], { stdio: 'ignore' });
    // Without the flag a library for musl would hold a C library of its own.
    const failure = target.endsWith('musl')
      ? cargo('zigbuild', target, { RUSTFLAGS: '-C target-feature=-crt-static' })
      : cargo('zigbuild', `${target}.${GLIBC}`);
    if (failure === undefined)
      place(withChecksum(join(CACHE, 'target', target, 'release')), portable, `${platform}.node`);
    else process.exitCode = 1;
    console.log(`${platform}: ${summaryOf(failure ?? 'built')}`);
  }
}

function buildForRelease(): void {
  const places = { [process.env['CARGO_HOME'] ?? join(homedir(), '.cargo')]: '/cargo', '.': '/predastore' };
  const flags = Object.entries(places).map(([from, to]) => `--remap-path-prefix=${resolve(from)}=${to}`);
  for (const architecture of ARCHITECTURES) {
    const { rust, gnu } = NAMES[architecture];
    const failure = cargo('build', rust, {
      // This variable also overrides the builder's own flags, such as those for the builder's processor.
      CARGO_ENCODED_RUSTFLAGS: flags.join('\u001f'),
      [`CARGO_TARGET_${rust.toUpperCase().replaceAll('-', '_')}_LINKER`]: `${gnu}-gcc`,
    });
    const platform = `linux-${architecture}-gnu`;
    if (failure !== undefined) {
      console.error(
        `${platform}: ${summaryOf(failure)}. It needs ${gnu}-gcc and \`rustup target add ${rust}\`.`,
      );
      process.exitCode = 1;
      return;
    }
    place(withChecksum(join(CACHE, 'target', rust, 'release')), built, `${platform}.node`);
    console.log(`${platform}: built`);
  }
}

const [mode] = process.argv.slice(2);
if (mode === '--all') buildAll();
else if (mode === '--release') buildForRelease();
else if (mode === '--beside') buildBeside();
else if (mode !== '--cached') buildHere(mode === '--required');
// A binary that was built from other sources must not be loaded.
for (const platform of Object.keys(PLATFORMS)) {
  const name = `${platform}.node`;
  const path = madeFor(platform);
  if (path === undefined) rmSync(join(TARGET, name), { force: true });
  else place(readFileSync(path), TARGET, name);
}
