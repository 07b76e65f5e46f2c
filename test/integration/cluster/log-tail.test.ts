import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { tailOf } from '../../../src/cluster/nats-server/log-tail.ts';

const directory = mkdtempSync(join(tmpdir(), 'predastore-log-tail-'));
afterAll(() => rmSync(directory, { recursive: true }));

test('a log is not read through a link, and a FIFO does not block the reader', async () => {
  const [file, link, fifo] = ['file', 'link', 'fifo'].map((name) => join(directory, name));
  writeFileSync(file, 'content');
  symlinkSync(file, link);
  execFileSync('mkfifo', [fifo]);
  expect(await tailOf(file)).toBe('content');
  expect(await tailOf(link)).toContain('ELOOP');
  expect(await tailOf(fifo)).toBe('');
});
