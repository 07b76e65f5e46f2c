// The size limits of streams follow the smallest disk, on a real NATS server.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { jetstreamManager } from '@nats-io/jetstream';
import { MIB } from '../../../../src/base/core/limits.ts';
import { silentLogger as logger } from '../../../../src/base/platform/log.ts';
import { connectBus } from '../../../../src/net/bus/connection.ts';
import { fitStreams } from '../../../../src/net/bus/jetstream/stream-sizes.ts';
import { busOptions } from '../../../support/bus-fixture.ts';
import { startNats } from '../../../support/nats-server.ts';

let nats, bus, manager;

beforeAll(async () => {
  nats = await startNats({ syncs: false });
  bus = await connectBus(busOptions(nats.urls, 'peer'));
  manager = await jetstreamManager(bus.control.nats, { timeout: 60_000 });
});

afterAll(async () => {
  await bus?.close();
  await nats?.stop();
});

/** Creates a stream with 10 MB in 20 messages. The result fits it to a disk, and reports it. */
async function streamWith(name, config) {
  await manager.streams.add({ name, subjects: [name], max_bytes: 256 * MIB, ...config });
  for (let sent = 0; sent < 20; sent += 1) await manager.jetstream().publish(name, Buffer.alloc(500_000));
  return async (self, diskGib, servers = [1, 2]) => {
    const diskBytes = async () => diskGib * 1024 * MIB;
    await fitStreams({
      connection: bus.control,
      logger,
      streams: [name],
      self,
      servers: () => servers,
      diskBytes,
    });
    const info = await manager.streams.info(name);
    return { mib: Math.floor(info.config.max_bytes / MIB), messages: info.state.messages };
  };
}

test('the smallest disk limits a stream, until it grows or its server leaves', async () => {
  const fit = await streamWith('events', { discard: 'old' });
  expect(await fit(3, 1)).toEqual({ mib: 256, messages: 20 });
  expect(await fit(1, 1)).toEqual({ mib: 8, messages: 16 });
  const { metadata } = (await manager.streams.info('events')).config;
  expect(metadata).toMatchObject({ 'predastore.full_bytes': '268435456', 'predastore.sized_by': '1' });
  expect(await fit(2, 20_000)).toMatchObject({ mib: 8 });
  expect(await fit(1, 10)).toMatchObject({ mib: 80 });
  expect(await fit(2, 20_000, [2])).toMatchObject({ mib: 256 });
});

test('a stream that must keep its messages loses none', async () => {
  const fit = await streamWith('answers', { discard: 'new' });
  expect(await fit(1, 1)).toEqual({ mib: 38, messages: 20 });
  await manager.streams.purge('answers');
  expect(await fit(1, 1)).toMatchObject({ mib: 8 });
  const unlimited = await streamWith('records', { discard: 'new', max_bytes: -1 });
  expect(await unlimited(1, 1)).toEqual({ mib: -1, messages: 20 });
});
