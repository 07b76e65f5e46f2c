// Both programs deliver all of their output before they exit. Every command ends in `exitProcess`, which a
// lint rule enforces, so the rows here are the ways to end and not the commands.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { ENTRY, PREDASTORE } from '../../../support/cluster.ts';

const PROGRAMS = { predastore: PREDASTORE, s3d: ENTRY };
/** More than a pipe or a socket holds. */
const BACKLOG_BYTES = 4_000_000;
/** Longer than a node waits for the reader of its log. */
const LATE_MS = 2_500;
/** Stands for the earlier lines of a long list. Descriptor 3 says that the program has written its own. */
const BACKLOG = `import { writeSync } from 'node:fs';
for (const stream of [process.stdout, process.stderr]) {
  stream.write('.'.repeat(${BACKLOG_BYTES}));
  const write = stream.write.bind(stream);
  stream.write = (...args) => (writeSync(3, '!'), write(...args));
}`;

let directory = '';
beforeAll(async () => void (directory = await mkdtemp(join(tmpdir(), 'predastore-output-'))));
afterAll(() => rm(directory, { recursive: true }));

function wordsOf(line) {
  const [program, ...args] = line.split(' ');
  return [PROGRAMS[program], ...args];
}

/** Resolves once the program has printed or ended. Nothing reads its output yet. */
async function behindBacklog(line, more = '') {
  const preload = `data:text/javascript,${encodeURIComponent(BACKLOG + more)}`;
  const child = spawn(process.execPath, ['--import', preload, ...wordsOf(line)], {
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
    env: { ...process.env, PREDA_DIR: directory },
  });
  // Without a listener, Node.js discards the output of a child that has exited.
  for (const stream of [child.stdout, child.stderr]) stream.on('readable', () => undefined);
  const ended = once(child, 'exit');
  await Promise.race([once(child.stdio[3], 'data'), ended]);
  return { child, ended };
}

test.concurrent.each([
  ['predastore version', 0, /^predastore \d.*\n$/s, /^$/],
  ['predastore frobnicate', 2, /^$/, /^predastore: there is no command.*\n$/],
  ['predastore check --frobnicate', 3, /^PREDASTORE UNKNOWN.*\n$/, /^$/],
  ['s3d --version', 0, /^s3d \d.*\n$/, /^$/],
  ['s3d segscan --help', 0, /^Usage: s3d segscan.*\n$/s, /^$/],
  ['s3d segscan --frobnicate', 2, /^$/, /^s3d: .*--frobnicate.*\n$/],
])(
  '%s waits for a late reader of both streams',
  async (line, code, result, message) => {
    const { child, ended } = await behindBacklog(line);
    await sleep(LATE_MS);
    const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr)]);
    expect(Math.min(stdout.length, stderr.length)).toBeGreaterThanOrEqual(BACKLOG_BYTES);
    expect(stdout.slice(BACKLOG_BYTES)).toMatch(result);
    expect(stderr.slice(BACKLOG_BYTES)).toMatch(message);
    expect(await ended).toEqual([code, null]);
  },
  60_000,
);

test.each(['predastore version', 's3d segscan --help'])(
  '%s exits with 141 if its reader goes away, and still delivers its messages',
  async (line) => {
    const { child, ended } = await behindBacklog(line);
    child.stdout.destroy();
    expect(await text(child.stderr)).toHaveLength(BACKLOG_BYTES);
    expect(await ended).toEqual([141, null]);
  },
  60_000,
);

test.concurrent.each([
  ['predastore version', 'setImmediate(() => { throw new Error("a bug"); })'],
  ['s3d --version', 'Promise.reject(new Error("a bug"))'],
])(
  '%s delivers its output after an error that nothing catches',
  async (line, bug) => {
    const { child, ended } = await behindBacklog(
      line,
      `const { write } = process.stdout;
      process.stdout.write = (...args) => { process.stdout.write = write; ${bug}; return write(...args); };`,
    );
    await sleep(LATE_MS);
    const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr)]);
    expect(stdout.slice(BACKLOG_BYTES)).toMatch(/^\w+ \d.*\n$/s);
    expect(stderr.slice(BACKLOG_BYTES)).toMatch(/internal error: Error: a bug\n +at /);
    expect(await ended).toEqual([1, null]);
  },
  60_000,
);

test('a signal ends the wait for a reader', async () => {
  const { child, ended } = await behindBacklog('predastore version');
  child.kill('SIGTERM');
  expect(await ended).toEqual([null, 'SIGTERM']);
}, 60_000);

test('a node that cannot start does not wait for ever for the reader of its log', async () => {
  const { ended } = await behindBacklog('s3d --frobnicate');
  expect(await ended).toEqual([2, null]);
}, 60_000);

test.each([
  ['predastore help --all', 'exec "$@" >/dev/full'],
  ['predastore help --all', 'ulimit -f 1; exec "$@" >output'],
  ['s3d --help', 'ulimit -f 1; exec "$@" >output'],
])(
  '%s fails if its output does not fit: %s',
  (line, script) => {
    const args = ['-c', script, 'sh', process.execPath, ...wordsOf(line)];
    const env = { PATH: process.env.PATH };
    const { status, stderr } = spawnSync('sh', args, { cwd: directory, env, encoding: 'utf8' });
    expect([status, stderr]).toEqual([1, expect.stringContaining('cannot write to standard output')]);
  },
  60_000,
);
