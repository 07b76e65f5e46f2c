// What package.json names is there, and an s3d is the same process however it is started.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { NODE_PROCESS_FLAGS, processFlagsFor } from '../../../../src/base/platform/process-flags.ts';
import { NODE_POOL_THREADS } from '../../../../src/tools/cli/local/local-cluster.ts';

interface Package {
  readonly files: readonly string[];
  readonly bin: Readonly<Record<string, string>>;
  readonly exports: Readonly<Record<string, string | Readonly<Record<string, string>>>>;
}

const root = new URL('../../../../', import.meta.url);
const entries = JSON.parse(readFileSync(new URL('package.json', root), 'utf8')) as Package;
let launchers: string;

beforeAll(() => {
  launchers = join(mkdtempSync(join(tmpdir(), 'predastore-launchers-')), 'bin');
  execFileSync(new URL('scripts/build/make-launchers.sh', root).pathname, [launchers]);
});
afterAll(() => rmSync(join(launchers, '..'), { recursive: true }));

/** The source of what the build puts under `dist`. */
function hasSource(built: string): boolean {
  const source = built.replace(/^(\.\/)?dist\//, '').replace(/(\.d\.ts|\.c?js)$/, '.ts');
  return existsSync(new URL(source, root));
}

test.each(Object.entries(entries.bin))('the command %s runs a built file', (name, path) => {
  expect(path).toBe(`bin/${name}`);
  const built = /dist\/\S+\.c?js/.exec(readFileSync(join(launchers, basename(path)), 'utf8'));
  expect(hasSource(String(built?.[0]))).toBe(true);
});

test.each(Object.entries(entries.exports))('the export %s is built', (_name, targets) => {
  const built = typeof targets === 'string' ? [targets] : Object.values(targets);
  expect(built.filter((file) => !hasSource(file))).toEqual([]);
});

test('the package carries the native core, where it was built', () => {
  expect(entries.files).toContain('dist/native');
  expect(readFileSync(new URL('scripts/build/prepare-package.sh', root), 'utf8')).toContain(
    'build-native.js --cached',
  );
});

/** Runs `bin/s3d` with a `node` that prints its arguments. */
function flagsOfLauncher(NODE_OPTIONS: string): readonly string[] {
  writeFileSync(join(launchers, 'node'), '#!/bin/sh\nprintf "%s\\n" "$@"\n', { mode: 0o755 });
  const env = { PATH: `${launchers}:${process.env['PATH']}`, NODE_OPTIONS };
  const args = execFileSync(join(launchers, 's3d'), { env, encoding: 'utf8' }).split('\n');
  return args.slice(0, args.indexOf('--require'));
}

test.each([
  ['--max-semi-space-size=64', false],
  ['--no-warnings --max_semi_space_size=2', false],
  ['--max-heap-size=600 --max-old-space-size=500', false],
  ['--max-old-space-size=500', true],
])('with NODE_OPTIONS=%s, s3d sizes the young generation: %s', (NODE_OPTIONS, isSized) => {
  const flags = flagsOfLauncher(NODE_OPTIONS);
  expect(flags.some((flag) => flag.startsWith('--max-semi-space-size'))).toBe(isSized);
  expect(flags).toEqual(processFlagsFor({ NODE_OPTIONS }));
});

test('an s3d started by hand is the same process as one that `predastore dev up` starts', () => {
  const launcher = readFileSync(join(launchers, 's3d'), 'utf8');
  expect(flagsOfLauncher('')).toEqual(NODE_PROCESS_FLAGS);
  expect(launcher).toContain(`export UV_THREADPOOL_SIZE="\${UV_THREADPOOL_SIZE:-${NODE_POOL_THREADS}}"`);
});

test('a Node.js that is too old is told the required version, by a file that it can parse', () => {
  const file = join(launchers, 'require-node.cjs');
  // What came after 2009 would be a syntax error there, and the message never seen.
  expect(readFileSync(file, 'utf8').replaceAll(/^\/\/.*/gm, '')).not.toMatch(
    /=>|`|\b(const|let|class|async)\b|,\s*\)/,
  );
  writeFileSync(join(launchers, '../package.json'), readFileSync(new URL('package.json', root)));
  const run = (version: string) => {
    const pretend = `Object.defineProperty(process.versions, 'node', { value: '${version}' })`;
    return spawnSync(process.execPath, ['-e', `${pretend}; require('${file}')`], { encoding: 'utf8' });
  };
  expect(run('18.20.8')).toMatchObject({
    status: 2,
    stderr: expect.stringMatching(/needs Node\.js 20\.19 or newer/),
  });
  expect(run('20.18.3').status).toBe(2);
  for (const version of ['20.19.0', '22.1.0', '100.0.0'])
    expect(run(version)).toMatchObject({ status: 0, stderr: '' });
  expect(readFileSync(join(launchers, 's3d'), 'utf8')).toContain('--require "$here/require-node.cjs"');
});

// Reading the start of /proc/self/mem fails with EIO.
test.each([
  ['/nonexistent', 'ENOENT', 2],
  ['/proc/self/mem', 'EIO', 1],
])('with the configuration %s, which gives %s, s3d exits with %d', (file, cause, code) => {
  const s3d = new URL('dist/src/bin/s3d.js', root).pathname;
  const { status, stderr } = spawnSync(process.execPath, [s3d, '--config', file, '--node', '1']);
  expect([status, String(stderr)]).toEqual([code, expect.stringContaining(cause)]);
});

test.each([
  ['/nonexistent', 1],
  ['/dev/null', 2],
])('under systemd, with the configuration %s, s3d exits with %d', (file, code) => {
  const s3d = [process.execPath, new URL('dist/src/bin/s3d.cjs', root).pathname, '--config', file];
  expect(spawnSync('sh', ['-c', 'SYSTEMD_EXEC_PID=$$ exec "$@"', '-', ...s3d]).status).toBe(code);
});

test.each(['s3d', 'predastore'])('%s runs in a directory that its user cannot enter', (name) => {
  const cwd = mkdtempSync(join(launchers, '../closed-'));
  const programs = join(launchers, '../dist/src/bin');
  mkdirSync(programs, { recursive: true });
  writeFileSync(join(programs, `${name}.cjs`), 'console.log(process.argv[2])');
  const asUser = process.getuid() === 0 ? 'setpriv --bounding-set=-all --inh-caps=-all' : '';
  const env = { PATH: `${dirname(process.execPath)}:${process.env['PATH']}` };
  const script = `chmod 0 . && ${asUser} "$0" 'a b'; chmod 700 "$PWD"`;
  const ran = spawnSync('sh', ['-c', script, join(launchers, name)], { cwd, env, encoding: 'utf8' });
  expect(ran).toMatchObject({ stdout: 'a b\n', stderr: '' });
});
