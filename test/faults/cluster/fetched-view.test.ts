// A node that has lost its view, when most records have left the stream.

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { ShardViewTransport } from '../../../src/cluster/members/view-transport.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { encodeRequest } from '../../../src/storage/shards/wire-format.ts';
import { truncateStream } from '../../support/metadata-stream.ts';
import { PipeNetwork } from '../../support/pipe-transport.ts';
import { TestCluster } from '../../support/cluster.ts';
import { newTransport } from '../../support/transport-pair.ts';
import { readAll } from '../../support/read-all.ts';

let cluster;
let bus;

beforeAll(async () => {
  const config = '[nats]\nstream_messages = 1000\n';
  cluster = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1, config });
  bus = await cluster.nodeBus();
}, 120_000);

afterAll(async () => {
  await bus?.close();
  await cluster?.close();
}, 60_000);

test('a node without a view fetches one over the shard transport, and serves truncated records', async () => {
  const [first, third] = [1, 3].map((node) => cluster.wire(node, { silenceMs: 30_000 }));
  expect((await first.send({ method: 'PUT', path: '/kept' })).status).toBe(200);
  expect((await first.send({ method: 'PUT', path: '/kept/old', body: Buffer.from('old') })).status).toBe(200);
  await truncateStream(bus, 1_500, 120_000);
  // The connection may use the server of the node that stops.
  await bus.close();
  await cluster.stop(3);
  bus = await cluster.nodeBus();
  await rm(join(cluster.directory, 'node-3', 'view'), { recursive: true });
  const asked = new Set();
  bus.control.subscribe('s3.view.*', { onMessage: (message) => asked.add(message.json().ask) });
  await bus.control.nats.flush();
  await cluster.restart(3);
  expect((await third.send({ method: 'GET', path: '/kept/old' })).body.toString()).toBe('old');
  expect([asked.has('write'), asked.has('read')]).toEqual([true, false]);
}, 300_000);

test('the other nodes lose no connection, because each uses the NATS server of its own machine', async () => {
  for (const node of [1, 2]) expect(await cluster.log(node)).not.toContain('NATS disconnect');
});

test('the announced client key can read the view but no shard, and no other key can read anything', async () => {
  const [client, unknownPeer] = [0, 1].map(() => newTransport('quic', () => true, new PipeNetwork()));
  try {
    const question = JSON.stringify({ ask: 'write', upTo: 1, guest: client.self });
    const { door: endpoint, applied } = JSON.parse(await bus.control.ask('s3.view.1', question, 10_000));
    const connection = await client.connect(endpoint, endpoint.peerId);
    const ask = async (bytes) => {
      const stream = await connection.openStream();
      await stream.end(Buffer.from(bytes));
      return readAll(stream);
    };
    expect((await ask(JSON.stringify({ offset: 0, applied }))).length).toBeGreaterThan(8_192);
    const wrong = [
      encodeRequest({ kind: 'ping' }),
      JSON.stringify({ offset: -1, applied }),
      Buffer.alloc(5_000),
    ];
    for (const bytes of wrong) await expect(ask(bytes)).rejects.toMatchObject({ code: 'stream-aborted' });
    await expect(unknownPeer.connect(endpoint, endpoint.peerId)).rejects.toMatchObject({
      code: 'peer-rejected',
    });
  } finally {
    await Promise.all([client.close(), unknownPeer.close()]);
  }
}, 60_000);

test('the key of a removed member can read only the view', () => {
  const transport = new ShardViewTransport(cluster.config, { clock: systemClock });
  const served = [];
  const handle = transport.routeStreams((_, peer) => served.push(peer));
  for (const peer of ['member', 'removed']) transport.admits(peer, true);
  transport.authorize('removed', () => Promise.resolve(Buffer.alloc(0)));
  expect(transport.admits('removed', false)).toBe(true);
  for (const peer of ['member', 'removed'])
    handle({ read: async () => null, end: async () => undefined }, peer);
  expect(served).toEqual(['member']);
});
