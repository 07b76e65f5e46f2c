// What counts as a damaged NATS store. The first tests run a real server, and the others give its messages.

import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { findStoreDamage } from '../../../../src/cluster/nats-server/store-damage.ts';
import { natsServerPath } from '../../../support/cluster.ts';

let directory: string;
const find = (clock = systemClock) => findStoreDamage(directory, clock);

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'store-damage-'));
  mkdirSync(join(directory, 'store'));
});
afterEach(() => rmSync(directory, { recursive: true }));

async function failToStart(port = -1): Promise<void> {
  const args = ['-js', '-sd', 'store', '-l', 'nats.log', '-a', '127.0.0.1', '-p', String(port)];
  expect(spawnSync(await natsServerPath(), args, { cwd: directory, timeout: 30_000 }).status).toBe(1);
}

test('a store counts as damaged until the operator changes it', async () => {
  writeFileSync(join(directory, 'store/jetstream'), '');
  await failToStart();
  expect(await find()).toEqual({ reason: expect.stringContaining('not a directory'), stopsMetadata: true });
  // File times have the resolution of the kernel's tick.
  await systemClock.sleep(20);
  rmSync(join(directory, 'store/jetstream'));
  expect(await find()).toBeUndefined();
  expect(await find({ nowMs: () => Date.now() - 60_000 })).toBeDefined();
});

test('a port in use is no damage, also after a run that found some', async () => {
  writeFileSync(join(directory, 'store/jetstream'), '');
  await failToStart();
  rmSync(join(directory, 'store/jetstream'));
  const other = createServer().listen(0, '127.0.0.1');
  await once(other, 'listening');
  await failToStart(other.address().port).finally(() => other.close());
  expect(await find()).toBeUndefined();
});

const FATAL = "[FTL] Can't start JetStream:";
const CLUSTERED = '[INF] Starting JetStream cluster';
const PANIC = 'panic: index out of range\n\ngoroutine 1:\n\tnats-server/v2/server/filestore.go:1\n';
const skipped = (stream: string) =>
  `[WRN]   Stream metafile "streams/${stream}/meta.inf": checksums do not match`;

test.each([
  ['an unknown failure of JetStream', [`${FATAL} unexpected EOF`], '', true],
  ['a panic in the store', [], PANIC, true],
  ['a skipped metadata stream', [skipped('KV_s3')], '', true],
  ['another skipped stream', [skipped('KV_s3_events')], '', false],
  ['a consumer without its group', [CLUSTERED, '[WRN] RAFT [a - C-R3F-b] Snapshot corrupt'], '', false],
  ['a skipped stream that the cluster creates again', [skipped('KV_s3'), CLUSTERED], '', undefined],
  ['a full disk', [`${FATAL} write peers.idx: no space left on device`], '', undefined],
  ['a panic on a full disk', ['[ERR] write 1.blk: no space left on device'], PANIC, undefined],
  ['a read-only disk', [`${FATAL} storage directory is not writable`], '', undefined],
  ['a failing disk', [`${FATAL} read snap.1.2: input/output error`], '', undefined],
  ['files of another user', ['[WRN]   Error reading metafile "KV_s3": permission denied'], '', undefined],
  ['a lowered limit', ['[WRN]   Error recreating stream "KV_s3": insufficient storage'], '', undefined],
  ['a lack of memory', [], 'fatal error: runtime: out of memory\nserver/filestore.go:1', undefined],
  ['a panic during the shutdown', ['[INF] Initiating Shutdown...'], PANIC, undefined],
  ['an earlier run', [`${FATAL} raft: snapshot corrupt`, '[INF] Starting nats-server'], '', undefined],
  ['the name of a client', [`[ERR] cid:5 - authentication error - User "${FATAL} x"`], '', undefined],
])('%s', async (_name, lines, output, stopsMetadata) => {
  const log = ['[INF] Starting nats-server', ...lines].map((line) => `[1] 2026/12/01 10:00:00.0 ${line}\n`);
  writeFileSync(join(directory, 'nats.log'), log.join(''));
  writeFileSync(join(directory, 'nats.out'), output);
  expect((await find())?.stopsMetadata).toBe(stopsMetadata);
});
