// `predastore rs` on real nodes: refusals, a change of the code across a killed node, and the health verdict.

import {
  CreateBucketCommand,
  GetObjectCommand,
  HeadObjectCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';
import { verifiableBytes } from '../../support/verifiable-bytes.ts';

const Bucket = 'codes';
const OBJECTS = 60;
const LIMIT_MS = 120_000;
const SSE_C = { SSECustomerAlgorithm: 'AES256', SSECustomerKey: 'k'.repeat(32) };
const objects = Array.from({ length: OBJECTS }, (_, n) => ({
  request: { Bucket, Key: `key-${n}`, ...(n % 4 === 0 && SSE_C) },
  Body: verifiableBytes(1 + n * 20_000),
}));
let cluster: TestCluster;

beforeAll(async () => {
  const config =
    '[reclaim]\ngrace_seconds = 10\n[watermark]\nnear_full_fraction = 0.01\nfull_fraction = 0.01';
  cluster = await TestCluster.start({ nodes: 3, dataShards: 1, parityShards: 0, config });
  const client = cluster.s3(1, 6);
  await client.send(new CreateBucketCommand({ Bucket }));
  for (const { request, Body } of objects) await client.send(new PutObjectCommand({ ...request, Body }));
}, 180_000);
afterAll(() => cluster.close(), 60_000);

const health = () => cluster.ask(1, 'AdminHealth');
const erasure = () => cluster.ask(1, 'AdminErasure');
const headsOf = (node: number) =>
  Promise.all(
    objects.map(async ({ request }) => {
      const { ETag, LastModified } = await cluster.s3(node, 6).send(new HeadObjectCommand(request));
      return { ETag, LastModified };
    }),
  );

test(
  'bad input gets one line, and changes nothing',
  async () => {
    for (const [args, pattern] of [
      [['set', '4+2'], /needs 6 machines or disks, but the cluster has 3 active\. Add/],
      [['set', '2+1', '--write-floor', '1'], /must be from 2 to 3/],
      [['set', 'six'], /is not an erasure code/],
      [['pause'], /No re-encoding has been started/],
    ]) {
      const { code, text } = await cluster.predastore('rs', ...args);
      expect({ code, lines: text.trim().split('\n') }).toEqual({
        code: 2,
        lines: [expect.stringMatching(pattern)],
      });
    }
    const reply = await erasure();
    expect(reply).toMatchObject({ data_shards: 1, parity_shards: 0, codes: [{ objects: OBJECTS }] });
    expect(reply.reencoding).toBeUndefined();
  },
  LIMIT_MS,
);

test(
  'the verdict rises only after the last object, and then it is true',
  async () => {
    const heads = await headsOf(1);
    await until(async () => (await health()).failures_tolerated === 0);
    expect(await cluster.predastore('rs', 'set', '2+1', '--limit', '1')).toMatchObject({ code: 0 });
    await until(async () => (await erasure()).reencoding.remaining_objects < OBJECTS);
    await cluster.ask(1, 'AdminErasure', { action: 'pause' });
    expect(await cluster.predastore('rs', '--wait')).toMatchObject({
      code: 1,
      text: expect.stringMatching(/Re-encoding is paused: \d+ % done.*RS 1\+0 .*RS 2\+1 /s),
    });
    expect((await health()).failures_tolerated ?? 0).toBe(0);

    await cluster.ask(1, 'AdminErasure', { action: 'resume' });
    await cluster.killProcess(3);
    await until(async () => (await erasure()).reencoding.state === 'waiting');
    await cluster.restart(3);
    await cluster.ask(1, 'AdminErasure', { action: 'limit', limit_mib_per_second: 100 });
    const { code, text } = await cluster.predastore('rs', '--wait', '--json');
    expect({ code, status: JSON.parse(text.slice(text.indexOf('{'))) }).toMatchObject({
      code: 0,
      status: {
        reencoding: { state: 'done' },
        codes: [{ data_shards: 2, parity_shards: 1, objects: OBJECTS }],
      },
    });
    await until(async () => (await health()).failures_tolerated === 1);
    expect((await cluster.predastore('rs', 'set', '1+0')).text).toMatch(
      /lowers the parity from 1 to 0.*--force/,
    );

    await cluster.killProcess(1);
    expect(await headsOf(2)).toEqual(heads);
    for (const { request, Body } of objects) {
      const reply = await cluster.s3(2, 6).send(new GetObjectCommand(request));
      expect(Body.equals(await reply.Body.transformToByteArray())).toBe(true);
    }
  },
  3 * LIMIT_MS,
);
