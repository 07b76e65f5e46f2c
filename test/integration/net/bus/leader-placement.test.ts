// The leaders of all Raft groups move to the server that leads the metadata, on three real servers.

import { jetstreamManager } from '@nats-io/jetstream';
import { afterAll, expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { connectBus } from '../../../../src/net/bus/connection.ts';
import { moveLeaders } from '../../../../src/net/bus/jetstream/leader-placement.ts';
import { ServerAdmin } from '../../../../src/net/bus/jetstream/server-admin.ts';
import { StreamAdmin } from '../../../../src/net/bus/jetstream/stream-admin.ts';
import { busOptions } from '../../../support/bus-fixture.ts';
import { startNats, SYSTEM_USER } from '../../../support/nats-server.ts';
import { until } from '../../../support/until.ts';

let nats, bus, system;
afterAll(async () => {
  await Promise.all([bus?.close(), system?.close()]);
  await nats?.stop();
});

test('the other streams and the meta group follow the leader of the main stream', async () => {
  nats = await startNats({ servers: 3 });
  bus = await connectBus(busOptions(nats.urls, 'node'));
  const auth = { kind: 'password', user: SYSTEM_USER, password: SYSTEM_USER };
  system = await connectBus({ ...busOptions(nats.urls, 'system'), auth });
  const manager = await jetstreamManager(bus.control.nats);
  const streams = ['main', 'a', 'b', 'c', 'd'];
  for (const name of streams)
    await until(async () => Boolean(await manager.streams.add({ name, num_replicas: 3 })), 60_000);
  const admin = await StreamAdmin.open(bus.control);
  const options = { connection: bus.control, system: system.control, admin, logger: silentLogger };
  let leaders;
  await until(async () => {
    for (const { name } of nats.servers)
      await moveLeaders({ ...options, server: () => name, main: 'main', streams: () => streams });
    leaders = await Promise.all(streams.map(async (name) => (await admin.state(name)).leader));
    const standingOf = await new ServerAdmin(system.control).standings();
    return new Set(leaders).size === 1 && standingOf(leaders[0]) === 'leader';
  }, 60_000);
  expect(nats.servers.map(({ name }) => name)).toContain(leaders[0]);
}, 180_000);
