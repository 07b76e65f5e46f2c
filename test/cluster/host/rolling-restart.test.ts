// One machine after the other is stopped and started, as docs/guide/deploy.md has it.

import { randomBytes } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { StreamClient } from '../../../src/net/bus/jetstream/stream-client.ts';
import { decodeBucket, decodeObject, encodeObject } from '../../../src/metadata/records/record-codec.ts';
import { bucketSubject, METADATA_STREAM, objectSubject } from '../../../src/metadata/subjects.ts';
import { NO_READ_CACHE, TestCluster } from '../../support/cluster.ts';
import { followRemedy, terminalOf } from '../../support/remedies.ts';
import { until } from '../../support/until.ts';

const body = randomBytes(200_000);
let cluster;
let wire;

beforeAll(async () => {
  // Nodes that count as nearly full take no narrowed write, so a write beside a stopped node lacks a shard.
  const config = '[watermark]\nnear_full_fraction = 0.9';
  cluster = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1, config, s3: NO_READ_CACHE });
  wire = cluster.wire(1, { silenceMs: 30_000 });
  await wire.send({ method: 'PUT', path: '/kept' });
}, 120_000);

afterAll(async () => {
  wire?.close();
  await cluster?.close();
}, 60_000);

test('the other nodes learn that a node stops without contacting it', async () => {
  await cluster.stop(2);
  await until(async () => (await cluster.log(1)).includes('node is down'));
  await cluster.restart(2);
  await until(async () => (await cluster.ask(1, 'AdminHealth')).state === 'healthy', 60_000);
}, 120_000);

test('a node reports its repair debt while it cannot rebuild the shards', async () => {
  await cluster.pause(2);
  const { headers } = await wire.send({ method: 'PUT', path: '/kept/meanwhile', body });
  expect(headers['x-spx-degraded-write']).toBe('1');
  await cluster.powerOff(2);
  const bus = await cluster.nodeBus();
  const journal = new StreamClient(bus.control, 'S3_REPAIR');
  await until(async () => (await journal.info(2_000)).info?.state.messages === 1, 30_000).finally(() =>
    bus.close(),
  );
  await cluster.killProcess(3);
  await cluster.restart(2);
  await until(
    async () => /node 2 .* repairs pending: 1/.test((await cluster.predastore('status')).text),
    30_000,
  );
  expect(await cluster.ask(2, 'AdminStatus')).toMatchObject({ caught_up: false });
}, 180_000);

test('status --wait ends at its timeout, with the state and the reason', async () => {
  const { code, text } = await cluster.predastore('status', '--wait', '--timeout', '1s');
  expect(code).toBe(1);
  expect(text).toMatch(/^node 3 +down/m);
  expect(text).toMatch(/timed out\. Waiting for the cluster to catch up\. .*\d/);
  for (const flags of [['--timeout', '1s'], ['--wait', '--timeout', 'soon'], ['--allow-unprotected']])
    expect(await cluster.predastore('status', ...flags)).toMatchObject({ code: 2 });
}, 60_000);

test('the next node may restart once all have caught up', async () => {
  const waiting = cluster.predastore('status', '--wait');
  await followRemedy(
    terminalOf(cluster),
    'status',
    'Start the nodes and mount the disks',
    async ({ run }) => {
      expect((await cluster.predastore('status')).text).toContain(
        'unreadable until a node or a disk returns',
      );
      expect(await run('predastore lost list')).toMatch(/^unavailable +kept .*meanwhile/m);
      await cluster.restart(3);
    },
  );
  expect(await waiting).toMatchObject({ code: 0, text: expect.stringMatching(/^Healthy: /m) });
  expect((await cluster.ask(2, 'AdminMaintenance')).repair).toMatchObject({ journal_paid: 1 });
  await cluster.stop(3);
  expect((await wire.send({ method: 'GET', path: '/kept/meanwhile' })).body.equals(body)).toBe(true);
}, 120_000);

test('a node with an empty disk has not caught up until it has rebuilt its shards', async () => {
  await rm(join(cluster.directory, 'node-3', 'segments'), { recursive: true });
  await cluster.restart(3);
  await until(async () => (await cluster.ask(3, 'AdminStatus')).caught_up, 90_000);
  expect((await cluster.ask(3, 'AdminMaintenance')).repair).toMatchObject({ rebuilt_shards: 1 });
}, 120_000);

test('status and the metrics show the same verdict', async () => {
  await until(async () => (await cluster.ask(1, 'AdminHealth')).caught_up, 90_000);
  expect(await cluster.probe(1, '/-/metrics')).toMatch(/^predastore_cluster_failures_tolerated\S* 1$/m);
  expect(await cluster.predastore('status', '--caught-up', '--verbose')).toEqual({
    code: 0,
    text: expect.stringMatching(
      /^Healthy: the cluster tolerates 1 node failure[^]*replicas are on nodes 1, 2, 3\./,
    ),
  });
}, 120_000);

test('a degraded write that never reached the journal is reported, and repaired without waiting for the periodic sweep', async () => {
  const bus = await cluster.nodeBus();
  try {
    const stream = new StreamClient(bus.control, METADATA_STREAM);
    const payloadAt = async (subject) => (await stream.last(subject, 5_000)).message.payload;
    const subject = objectSubject(decodeBucket(await payloadAt(bucketSubject('kept'))).id, 'meanwhile');
    const record = decodeObject(await payloadAt(subject));
    const blobs = record.blobs.map((blob) => ({ ...blob, missing: [blob.nodes.indexOf(3)] }));
    await stream.append({ subject, payload: encodeObject({ ...record, blobs }), messageId: 'late' }, 5_000);
    await until(async () => (await cluster.ask(1, 'AdminHealth')).state !== 'healthy', 30_000);
    await until(async () => (await cluster.ask(1, 'AdminHealth')).state === 'healthy', 60_000);
    expect(decodeObject(await payloadAt(subject))).toEqual(record);
  } finally {
    await bus.close();
  }
}, 120_000);
