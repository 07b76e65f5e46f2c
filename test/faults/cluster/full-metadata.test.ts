// A cluster whose metadata reaches `max_file_store_bytes`: operators hear of it long before, new objects are refused with 507, reads and
// deletions and revocations go on, and truncation makes room again once a majority of the nodes is back.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { StreamClient } from '../../../src/net/bus/jetstream/stream-client.ts';
import { TestCluster } from '../../support/cluster.ts';
import type { S3Wire, WireReply } from '../../support/faults/s3-wire.ts';
import { until } from '../../support/until.ts';

const LIMIT_BYTES = 64 * 1024 * 1024;
const RECORD_BYTES = 500_000;
const TAGS = Array.from({ length: 10 }, (_, n) => `${n}${'k'.repeat(120)}=${'v'.repeat(250)}`).join('&');
const VERSIONING = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
const PUBLIC_ACCESS_BLOCK =
  '<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>';
let cluster: TestCluster;
let wire: S3Wire;
let keys = 0;

beforeAll(async () => {
  const config = `[nats]\nmax_file_store_bytes = ${LIMIT_BYTES}\n`;
  cluster = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1, config });
  wire = cluster.wire(1, { silenceMs: 30_000 });
}, 120_000);

afterAll(() => cluster?.close(), 60_000);

async function send(...[call]: Parameters<S3Wire['send']>): Promise<WireReply> {
  keys += 1;
  return wire.send(call);
}

async function succeeds(...command: string[]): Promise<void> {
  const { code, text } = await cluster.predastore(...command);
  expect(code === 0 ? '' : text).toBe('');
}

const usedPercent = async (): Promise<number> =>
  (await cluster.ask<{ metadata_used_percent: number }>(1, 'AdminStatus')).metadata_used_percent;

/** Takes room up to `percent` with filler records, which is quicker than with objects. */
async function fill(percent: number): Promise<void> {
  const bus = await cluster.nodeBus();
  try {
    const client = new StreamClient(bus.control, 'KV_s3');
    const payload = new Uint8Array(RECORD_BYTES);
    let records = 0;
    for (let used = await usedPercent(); used < percent;) {
      // Half of the way, because what is used is seen a little later. One record alone is less than a
      // percent, so it need not change the figure.
      const missing = Math.max(2, Math.ceil(((percent - used) / 200) * (LIMIT_BYTES / RECORD_BYTES)));
      for (let n = 0; n < missing; n += 1, records += 1)
        expect(
          await client.append({ subject: `$KV.s3.zz.${percent}.${records}`, payload }, 30_000),
        ).toMatchObject({ kind: 'stored' });
      const before = used;
      await until(async () => (used = await usedPercent()) > before);
    }
  } finally {
    await bus.close();
  }
}

/** An object with a large record. */
async function put(): Promise<WireReply & { readonly key: string }> {
  const key = `key-${keys}`;
  const headers = { 'x-amz-meta-filler': 'x'.repeat(1900), 'x-amz-tagging': TAGS };
  return { ...(await send({ method: 'PUT', path: `/full/${key}`, headers, body: Buffer.from(key) })), key };
}

test('at the metadata limit new objects get 507, other requests succeed, and truncation frees space', async () => {
  expect((await send({ method: 'PUT', path: '/full' })).status).toBe(200);
  expect(await cluster.probe(1, '/-/readyz')).toBe('ready\n');
  const key = JSON.parse((await cluster.predastore('key', 'add', '--json')).text).access_key_id;
  await succeeds('user', 'add', 'ann', '--bucket', 'full');
  await succeeds('kms', 'add', '--alias', 'secret');
  // Truncation would make room. It needs a majority of the members: with an absent fourth one, two are too few.
  const bus = await cluster.nodeBus();
  const absent = { v: 1, id: 4, host: '127.0.0.1', port: 9, peerId: 'ab'.repeat(32), startedAt: 'never' };
  await bus.control.ask('$KV.s3.n.4', JSON.stringify(absent), 30_000);
  await bus.close();
  await cluster.stop(3);
  await fill(86);
  expect(await cluster.probe(1, '/-/readyz')).toMatch(/^ready, but the metadata storage is \d+% used\n$/);
  expect((await cluster.predastore('status')).text).toMatch(
    /warning +The metadata storage of node \d is \d+% full/,
  );
  expect(await cluster.log(1)).toContain('little room is left for metadata');

  await fill(96);
  const written: string[] = [];
  for (;;) {
    const replies = await Promise.all(Array.from({ length: 8 }, put));
    for (const { status, key } of replies) if (status === 200) written.push(key);
    const refused = replies.filter(({ status }) => status !== 200);
    for (const { status, body } of refused)
      expect([status, body.toString()]).toEqual([507, expect.stringContaining('InsufficientStorage')]);
    if (refused.length === replies.length) break;
  }
  expect(await usedPercent()).toBeLessThan(103);
  expect(await cluster.probe(1, '/-/readyz')).toContain('new objects are refused');
  expect((await cluster.predastore('status')).text).toMatch(
    /metadata storage is full.*\n.*max_file_store_bytes/,
  );
  expect(await cluster.probe(2, '/-/metrics')).toMatch(
    /^predastore_metadata_used_fraction\{.*limit="server"/m,
  );
  const [first = ''] = written;
  expect((await send({ method: 'GET', path: `/full/${first}` })).body.toString()).toBe(first);
  expect((await send({ method: 'GET', path: '/full', query: { 'list-type': '2' } })).status).toBe(200);

  const deleted = await Promise.all(written.map((key) => send({ method: 'DELETE', path: `/full/${key}` })));
  expect(deleted.filter(({ status }) => status !== 204)).toEqual([]);

  // This far into the reserve, only a change that withdraws access is accepted.
  await fill(117);
  const configure = async (setting: string, document: string): Promise<number> =>
    (await send({ method: 'PUT', path: '/full', query: { [setting]: '' }, body: Buffer.from(document) }))
      .status;
  expect(await configure('versioning', VERSIONING)).toBe(507);
  expect((await cluster.predastore('key', 'add')).code).not.toBe(0);
  expect(await configure('publicAccessBlock', PUBLIC_ACCESS_BLOCK)).toBe(200);
  await succeeds('key', 'limit', key, '--read-only');
  await succeeds('key', 'remove', key);
  await succeeds('user', 'remove', 'ann');
  await succeeds('kms', 'disable', 'alias/secret');

  await cluster.restart(3);
  await until(async () => (await put()).status === 200, 120_000);
  expect((await send({ method: 'GET', path: `/full/${first}` })).status).toBe(404);
}, 300_000);
