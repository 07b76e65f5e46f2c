// Fetching a view over a link on which every chunk takes its time.

import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { expect, test } from '@jest/globals';
import { VIEW_CHUNK_BYTES } from '../../../src/base/core/limits.ts';
import { fetchOnce } from '../../../src/metadata/recovery/view-transfer.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { inTemporaryDirectory } from '../../support/segment-stores.ts';

const VIEW = randomBytes(10 * VIEW_CHUNK_BYTES + 5);

/** The node closes after `requests` for chunks. */
function fetchInto(path, { chunkMs, requests, directChunks }) {
  const closing = new AbortController();
  let [nowMs, asked] = [0, 0];
  const ask = async (_subject, text, timeoutMs) => {
    const { offset } = JSON.parse(text);
    if (offset === undefined)
      return Buffer.from(JSON.stringify({ node: 1, applied: 9, bytes: VIEW.length, door: {} }));
    asked += 1;
    if (asked === requests) closing.abort();
    nowMs += Math.min(chunkMs, timeoutMs);
    if (timeoutMs < chunkMs) throw new Error('timeout');
    const answer = Buffer.concat([Buffer.alloc(4), VIEW.subarray(offset, offset + VIEW_CHUNK_BYTES)]);
    answer.writeUInt32BE(crc32(answer.subarray(4)));
    return answer;
  };
  const clock = { monotonicMs: () => nowMs, sleep: async () => undefined };
  const askDirectly = async (_endpoint, text) => (asked < directChunks ? ask('', text, Infinity) : undefined);
  return fetchOnce({
    ...(directChunks && {
      transport: { createClient: () => ({ ask: askDirectly, close: async () => undefined }) },
    }),
    connection: { ask },
    stream: 's',
    upTo: 9,
    path,
    clock,
    logger: silentLogger,
    signal: closing.signal,
  });
}

test('a view arrives over a link of one megabit', () =>
  inTemporaryDirectory(async (directory) => {
    await fetchInto(join(directory, 'view'), { chunkMs: 8_400, requests: 30 });
    expect((await readFile(join(directory, 'view'))).equals(VIEW)).toBe(true);
  }));

test('if the connection breaks, the rest arrives over NATS without duplicates', () =>
  inTemporaryDirectory(async (directory) => {
    await fetchInto(join(directory, 'view'), { chunkMs: 1, requests: 12, directChunks: 5 });
    expect((await readFile(join(directory, 'view'))).equals(VIEW)).toBe(true);
  }));

test('a node that closes does not wait for the rest', () =>
  inTemporaryDirectory(async (directory) => {
    const fetching = fetchInto(join(directory, 'view'), { chunkMs: 1, requests: 3 });
    await expect(fetching).rejects.toMatchObject({ name: 'AbortError' });
  }));
