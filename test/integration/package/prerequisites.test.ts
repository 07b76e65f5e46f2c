// `make package` and `make image` name everything that a machine lacks, before they install or compile anything.
// Outside Linux, every target that needs it points to the container instead.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { write } from '../../../scripts/package/tools.ts';
import { SUPPLIED_SERVER } from '../../../src/net/bus/server-version.ts';

const directory = mkdtempSync(join(tmpdir(), 'predastore-prerequisites-'));
afterAll(() => rmSync(directory, { recursive: true }));

/** The programs of a machine, each with what it prints. No cached input has the architecture "Linux". */
const BARE = { uname: 'Linux', id: '1000', node: 'v20.19.0', npm: 'npm ran', 'apt-get': '', 'dpkg-deb': '' };
const COMPLETE = { ...BARE, cargo: 'cargo 1.200.0', rustc: 'rustc 1.200.0', cc: '', readelf: '', go: '' };
const OLD_RUST = { ...COMPLETE, cargo: 'cargo 1.65.0', rustc: 'rustc 1.63.0' };
const MAC = { ...COMPLETE, uname: 'Darwin' };
const SCRIPT = 'scripts/package/check-prerequisites.sh';
const APT = 'sudo apt-get update && sudo apt-get install';

function runWith(programs: Record<string, string>, program: string, ...args: string[]) {
  const PATH = mkdtempSync(join(directory, 'bin-'));
  for (const name of ['make', 'dirname', 'sed', 'sort', 'grep', 'find', 'tar', 'gzip'])
    symlinkSync(
      execFileSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).trim(),
      join(PATH, name),
    );
  for (const [name, text] of Object.entries(programs))
    write(join(PATH, name), `#!/bin/sh\necho '${text}'\n`, 0o755);
  return spawnSync(program, args, { env: { PATH }, encoding: 'utf8' });
}

function check(programs: Record<string, string>, codename = 'bookworm') {
  const osRelease = join(directory, 'os-release');
  write(osRelease, `VERSION_CODENAME=${codename}\n`);
  return runWith(programs, SCRIPT, 'package', osRelease);
}

test('a complete machine passes silently', () => {
  expect(check(COMPLETE)).toMatchObject({ status: 0, stdout: '', stderr: '' });
});

test.each([
  [
    'bookworm',
    `${APT} ca-certificates cargo-web rustc-web rust-web-llvm- gcc libc6-dev binutils golang-go`,
    BARE,
  ],
  [
    'bookworm',
    'apt-get update && apt-get install ca-certificates cargo-web rustc-web rust-web-llvm-',
    { ...OLD_RUST, id: '0' },
  ],
  ['noble', `${APT} ca-certificates rustup && rustup default stable`, OLD_RUST],
  ['bookworm', 'rustup update stable && rustup default stable', { ...OLD_RUST, rustup: '' }],
])('on %s it prints: %s', (codename, line, programs) => {
  const { status, stderr } = check(programs, codename);
  expect(status).toBe(1);
  expect(stderr.split('\n').at(-2)).toBe(`  ${line}`);
});

test('it refuses an old Node.js', () => {
  expect(check({ ...COMPLETE, node: 'v20.9.0' }).stderr).toContain('Node.js 20.19 or newer');
});

test('without Go, it needs a server in NATS_SERVER_BIN that is as new as the supplied one', () => {
  const { go: _, ...withoutGo } = COMPLETE;
  const machineWith = (version) => ({ ...withoutGo, 'nats-server': `nats-server: v${version}` });
  const checkNamed = (version) =>
    runWith(machineWith(version), '/usr/bin/env', 'NATS_SERVER_BIN=nats-server', SCRIPT, 'package');
  expect(check(machineWith('2.15.1')).stderr).toContain(`${APT} ca-certificates golang-go\n`);
  expect(checkNamed('2.15.3').stderr).toContain(`nats-server ${SUPPLIED_SERVER} or newer in NATS_SERVER_BIN`);
  expect(checkNamed(SUPPLIED_SERVER)).toMatchObject({ status: 0, stderr: '' });
});

test.each(['package', 'image'])('make %s checks before it runs npm', (target) => {
  const args = ['--always-make', '--jobs=2', target, 'CONTAINER_ENGINE=docker'];
  const { status, stdout, stderr } = runWith(BARE, 'make', ...args);
  expect({ status, stdout }).toEqual({ status: 2, stdout: '' });
  expect(stderr).toContain(`make ${target} needs:`);
  expect(stderr.includes(' docker.io')).toBe(target === 'image');
});

test.each(['dev', 'test', 'package', 'image'])(
  'outside Linux, make %s names the container route at once',
  (target) => {
    const { status, stdout, stderr } = runWith(MAC, 'make', '--dry-run', target);
    expect({ status, stdout }).toEqual({ status: 2, stdout: '' });
    expect(stderr).toContain(`"make ${target}" needs Linux. Use a container: "make docker"`);
  },
);

test.each([[[]], [['help']], [['clean']], [['docker', 'docker-up', 'docker-down']]])(
  'outside Linux, make accepts the targets %j',
  (targets) => {
    expect(runWith(MAC, 'make', '--dry-run', ...targets)).toMatchObject({ status: 0, stderr: '' });
  },
);

test('make package stops with the whole message of a cargo that fails', () => {
  const plan = execFileSync('make', ['--dry-run', 'package'], { encoding: 'utf8' });
  const [, script = '', ...args] = /^node \S+build-native.*/m.exec(plan)?.[0].split(' ') ?? [];
  const cwd = mkdtempSync(join(directory, 'clone-'));
  const message = 'error: failed to get bytes\n\nCaused by:\n  the certificate is unknown\n';
  write(join(cwd, 'src/base/native/core/Cargo.toml'), '');
  write(join(cwd, 'cargo'), `#!/bin/sh\nprintf '${message}' >&2\nexit 101\n`, 0o755);
  const options = { cwd, env: { PATH: cwd }, encoding: 'utf8' } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, [resolve(script), ...args], options);
  expect(status).toBe(1);
  expect(stderr).toContain(message);
  expect(stdout).not.toContain('TypeScript');
});
