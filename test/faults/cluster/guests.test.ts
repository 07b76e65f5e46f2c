// A client with one address waits while its node starts or restarts, and is served by the other nodes while its
// own cannot serve. `make test-guests` does the same under systemd. gate-failover.test.ts has several gates.

import { randomBytes } from 'node:crypto';
import { open, readFile, writeFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, afterEach, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { acceptsConnections } from '../../../src/cluster/nats-server/port-probes.ts';
import { VIEW_FILE } from '../../../src/metadata/view/view-file.ts';
import { PORTS, TestCluster } from '../../support/cluster.ts';
import { chunkKeyOf, Volume } from '../../support/faults/volume.ts';
import { until, untilValue } from '../../support/until.ts';

const CHUNK_BYTES = 4 * 1024 * 1024;
const READERS = 8;
const READ_KEY_END = chunkKeyOf(0).slice(-12);
/** The larger bodies fill the buffers, so that the node does not read to the end of the connection. */
const ABANDONED_BYTES = [100, 600_000, 1_500_000];
const LARGE = randomBytes(32 * 1024 * 1024);

jest.setTimeout(240_000);
let cluster, wire, volume;

async function startCluster(options) {
  cluster = await TestCluster.start(options);
  wire = cluster.wire(1, { silenceMs: 60_000 });
  volume = new Volume([wire], 'volume', CHUNK_BYTES);
  await volume.prepare();
}

async function closeCluster() {
  wire?.close();
  await cluster?.close();
}

async function untilServed() {
  const wanted = volume.served + 5 * READERS;
  await until(() => volume.served >= wanted || volume.failures.length > 0);
}

/** MinIO's health checks have no signature. */
const probe = (path) =>
  new Promise<string>((resolve, reject) => {
    get(cluster.endpoint(1) + path, { rejectUnauthorized: false }, (reply) => {
      resolve(text(reply).then((body) => `${reply.statusCode} ${body.trim()}`));
    }).once('error', reject);
  });

const untilProbed = (answer) =>
  untilValue(
    () => probe('/-/readyz'),
    (found) => found.startsWith(answer),
  );

async function restart() {
  expect(await cluster.predastore('restart', '--node', '1')).toMatchObject({ code: 0 });
}

afterEach(() => volume.stop());

describe.each([0, 1])('one node with %i gateway workers', (workers) => {
  beforeAll(() => startCluster({ nodes: 1, dataShards: 1, parityShards: 0, s3: `workers = ${workers}` }));
  afterAll(closeCluster);

  test('a restart fails no call, and serves others until a long download has ended', async () => {
    expect((await wire.send({ method: 'PUT', path: '/volume/large', body: LARGE })).status).toBe(200);
    let download;
    const paused = await new Promise<IncomingMessage>((resolve) => {
      download = wire.send({ method: 'GET', path: '/volume/large', onHead: (head) => resolve(head.pause()) });
    });
    volume.start(READERS);

    const restarted = restart();
    await untilProbed('503 this node is restarting');
    expect(await probe('/minio/health/ready')).toMatch(/^503/);
    await untilServed();
    paused.resume();

    expect((await download).body.equals(LARGE)).toBe(true);
    await restarted;
    await untilServed();
    expect(volume.failures).toEqual([]);
    // A request may meet a connection that a worker is closing.
    if (workers === 0) expect(volume.failedAttempts).toBe(0);
  });

  test('a restart opens and closes the ports whose settings have changed, and keeps the others', async () => {
    const [file, host] = [join(cluster.directory, 'cluster.toml'), new URL(cluster.endpoint(1)).hostname];
    const before = await readFile(file, 'utf8');
    volume.start(READERS);

    await writeFile(file, before.replace('[s3]', `[s3]\nhttp_host = "${host}"\nhttp_port = 8080`));
    await restart();
    expect(await acceptsConnections(host, 8080)).toBe(true);
    await writeFile(file, before);
    await restart();
    expect(await acceptsConnections(host, 8080)).toBe(false);

    await untilServed();
    expect(volume.failures).toEqual([]);
  });
});

describe('three nodes', () => {
  beforeAll(() => startCluster({ nodes: 3, later: 1, dataShards: 2, parityShards: 1 }));
  afterAll(closeCluster);

  test('a node that waits for its cluster fails its readiness, and holds requests until their clients leave', async () => {
    await Promise.all([1, 2, 3].map((node) => cluster.stop(node)));
    await cluster.launch(1);
    await until(() => acceptsConnections(new URL(cluster.endpoint(1)).hostname, PORTS.s3));

    const held = wire.send({ method: 'GET', path: `/volume/${chunkKeyOf(0)}` });
    const impatient = cluster.wire(1, { silenceMs: 500 });
    for (const bytes of ABANDONED_BYTES) {
      const put = impatient.send({ method: 'PUT', path: `/volume/${bytes}`, body: Buffer.alloc(bytes) });
      await expect(put).rejects.toThrow('silence');
    }
    expect(await probe('/-/readyz')).toMatch(/^503/);
    expect(await probe('/minio/health/ready')).toMatch(/^503/);
    expect(await probe('/-/healthz')).toBe('200 ok');
    await Promise.all([cluster.restart(2), cluster.restart(3)]);

    expect((await held).status).toBe(200);
    expect((await wire.send({ method: 'PUT', path: '/volume/later', body: LARGE })).status).toBe(200);
    for (const bytes of ABANDONED_BYTES)
      expect([bytes, (await wire.send({ method: 'HEAD', path: `/volume/${bytes}` })).status]).toEqual([
        bytes,
        404,
      ]);
  });

  test('the other nodes serve what a damaged view cannot', async () => {
    // The request that finds the damage may get a 500, which clients repeat. The log cannot show that it was
    // found, because it omits a warning that repeats.
    await until(async () => {
      const file = await open(join(cluster.directory, 'node-1/view', VIEW_FILE), 'r+');
      const bytes = await file.readFile();
      for (let at = bytes.indexOf(READ_KEY_END); at >= 0; at = bytes.indexOf(READ_KEY_END, at + 1))
        await file.write('c', at);
      await file.close();
      await wire.send({ method: 'PUT', path: '/volume/chunk', body: Buffer.alloc(1) });
      return untilValue(
        () => probe('/-/readyz'),
        (answer) => /^503 .*view/.test(answer),
        2_000,
      );
    });
    volume.start(READERS);

    await untilProbed('200');
    await until(async () => (await cluster.log(1)).includes('Replaced the damaged metadata view'));

    await untilServed();
    expect(volume.failedAttempts).toBe(0);
  });

  test('the other nodes serve the clients of a retired node', async () => {
    await cluster.restart(4);
    expect(await cluster.predastore('node', 'add', '4')).toMatchObject({ code: 0 });
    volume.start(READERS);

    expect(await cluster.predastore('node', 'retire', '1')).toMatchObject({ code: 0 });

    await untilProbed('503 this node was removed');
    await untilServed();
    expect(volume.failures).toEqual([]);
  });
});
