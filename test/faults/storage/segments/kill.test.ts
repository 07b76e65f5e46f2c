// kill -9 under load, again and again on one directory: what was acknowledged is there to the byte, what was not committed is not,
// and no fragment number was used twice.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdir, readFile, rm, symlink } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { env } from 'node:process';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { FRAGMENT_BODY_BYTES } from '../../../../src/base/core/limits.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import type { ShardStore } from '../../../../src/storage/segments/shard-store.ts';
import {
  bytesOf,
  hashOf,
  keyOf,
  load,
  openStore,
  recordOf,
  temporaryDirectory,
} from '../../../support/segment-stores.ts';
import { transpileSources } from '../../../support/transpiled-sources.ts';

/** The child's source; it runs from its translation. */
const LOAD = new URL('../../../support/segment-load.ts', import.meta.url);
/** `make test-kills` sets 250: a life is up to 200 ms of load. */
const KILLS = Number(env['KILLS'] ?? 20);
const NUMBERS_PER_RUN = 100_000;
const HEADER = 4096;

let scratch: string;

beforeAll(async () => {
  scratch = await temporaryDirectory();
  await transpileSources(join(scratch, 'program'), [
    'src/base/core',
    'src/base/native',
    'src/base/platform',
    'src/storage/segments',
    'test/support/portions.ts',
    'test/support/segment-stores.ts',
    `test/support/${basename(LOAD.pathname)}`,
  ]);
  // With the native core, where it was built.
  await symlink(resolve(import.meta.dirname, '../../../../dist'), join(scratch, 'program/dist'));
});

afterAll(async () => {
  await rm(scratch, { recursive: true, force: true });
});

interface Said {
  readonly stored: Map<number, number>;
  readonly deleting: Set<number>;
  readonly deleted: Set<number>;
}

/** Runs the load and kills it `runMs` after its first line of kind `from`; adds what it said to `said`. */
async function runAndKill(
  directory: string,
  first: number,
  { from, runMs }: { from: string; runMs: number },
  said: Said,
): Promise<void> {
  const program = join(scratch, 'program/test/support', basename(LOAD.pathname, '.ts') + '.js');
  const child = spawn(process.execPath, [program, directory, String(first)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const gone = once(child, 'exit');
  const killer = new AbortController();
  let killing: Promise<unknown> | undefined;
  for await (const line of createInterface({ input: child.stdout })) {
    const [word, number = '', length = ''] = line.split(' ');
    if (word === from) killing ??= systemClock.sleep(runMs, killer.signal).then(() => child.kill('SIGKILL'));
    if (word === '+') said.stored.set(Number(number), Number(length));
    if (word === '-') said.deleting.add(Number(number));
    if (word === 'x') said.deleted.add(Number(number));
  }
  killer.abort();
  const [, signal] = (await gone) as [number | null, string | null];
  expect(signal).toBe('SIGKILL');
}

async function verify(shards: ShardStore, said: Said, from: number): Promise<void> {
  const listed = new Map<number, number>();
  let after = from === 0 ? undefined : keyOf(from - 1);
  for (;;) {
    const page = await shards.list(after, 1000);
    for (const { key, lengthBytes } of page) listed.set(parseInt(key.writeId, 16), lengthBytes);
    after = page.at(-1)?.key;
    if (after === undefined) break;
  }
  for (const [number, length] of said.stored) {
    if (number < from || said.deleting.has(number)) continue;
    expect(listed.get(number)).toBe(length);
  }
  for (const number of said.deleted) expect(listed.has(number)).toBe(false);
  for (const [number, length] of listed) {
    const key = keyOf(number);
    expect(number % 11).not.toBe(10);
    expect((await load(shards, key))?.equals(bytesOf(key, length))).toBe(true);
    expect(await shards.stat(key)).toEqual({ key, lengthBytes: length, objectHash: hashOf(key) });
    expect(Buffer.from((await shards.record(key))!)).toEqual(recordOf(key));
  }
}

/** No nonce occurs twice in the fragment headers of all segments and sidecars. */
async function expectDistinctNonces(directory: string): Promise<void> {
  const seen = new Set<string>();
  // Flags, version and key epoch end a header. Extents begin at no fixed places.
  const marks = ['000000020001', '000100020001'].map((hex) => Buffer.from(hex, 'hex'));
  for (const name of await readdir(join(directory, 'segments'))) {
    const bytes = await readFile(join(directory, 'segments', name));
    for (const mark of marks)
      for (let at = bytes.indexOf(mark, HEADER); at >= 0; at = bytes.indexOf(mark, at + 1)) {
        // A shard number may look like a mark, too. No size of a fragment stands before that one.
        const size = bytes.readUInt16BE(at - 2);
        if (size === 0 || size > FRAGMENT_BODY_BYTES) continue;
        const nonce = bytes.toString('hex', at - 26, at - 14);
        expect(seen.has(nonce)).toBe(false);
        seen.add(nonce);
      }
  }
  expect(seen.size).toBeGreaterThan(0);
}

test(
  'every acknowledged shard survives repeated kill -9',
  async () => {
    const directory = join(scratch, 'data');
    const said: Said = { stored: new Map(), deleting: new Set(), deleted: new Set() };
    for (let kill = 0; kill < KILLS; kill += 1) {
      const first = kill * NUMBERS_PER_RUN;
      // Every other life lasts until its first delete, so that a busy machine still tests something.
      const from = kill % 2 === 0 ? 'ready' : 'x';
      await runAndKill(directory, first, { from, runMs: 20 + ((kill * 37) % 180) }, said);
      const shards = await openStore(directory);
      await verify(shards, said, first);
      await shards.close();
    }
    const shards = await openStore(directory);
    await verify(shards, said, 0);
    await shards.close();
    await expectDistinctNonces(directory);
    expect(said.stored.size).toBeGreaterThan(KILLS);
    expect(said.deleted.size).toBeGreaterThan(0);
    if (env['KILLS'] !== undefined)
      console.info(`${KILLS} kills, ${said.stored.size} shards acknowledged, ${said.deleted.size} deleted`);
  },
  60_000 + KILLS * 5000,
);
