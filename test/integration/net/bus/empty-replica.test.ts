// A stream that was created while one server was away, and that then loses another, on three real servers.
// `predastore node replace --force` relies on this.

import { jetstream, jetstreamManager } from '@nats-io/jetstream';
import { afterAll, expect, test } from '@jest/globals';
import { connectBus } from '../../../../src/net/bus/connection.ts';
import { ServerAdmin } from '../../../../src/net/bus/jetstream/server-admin.ts';
import { StreamAdmin } from '../../../../src/net/bus/jetstream/stream-admin.ts';
import { busOptions } from '../../../support/bus-fixture.ts';
import { startNats, SYSTEM_USER } from '../../../support/nats-server.ts';
import { until } from '../../../support/until.ts';

const WAIT_MS = 90_000;
let nats, bus, system;
afterAll(async () => {
  await Promise.all([bus?.close(), system?.close()]);
  await nats?.stop();
});

test('the stream has no leader until the lost server is removed, and then has its messages', async () => {
  nats = await startNats({ servers: 3 });
  const [lost, stays, away] = nats.servers;
  bus = await connectBus(busOptions([stays.url], 'node'));
  const auth = { kind: 'password', user: SYSTEM_USER, password: SYSTEM_USER };
  system = await connectBus({ ...busOptions([stays.url], 'system'), auth });
  const manager = await jetstreamManager(bus.control.nats);
  const [streams, servers] = [await StreamAdmin.open(bus.control), new ServerAdmin(system.control)];
  await away.kill('SIGTERM');
  await until(async () => Boolean(await manager.streams.add({ name: 'S', num_replicas: 3 })), WAIT_MS);
  await until(
    async () => Boolean(await jetstream(bus.control.nats).publish('S', '', { msgID: '1' })),
    WAIT_MS,
  );
  // The restart ends the term of a leader, which would send the log to the returning server.
  await Promise.all([lost.kill(), stays.kill('SIGTERM')]);
  stays.start();
  away.start();
  await until(async () => ['leader', 'following'].includes((await servers.standings())(away.name)), WAIT_MS);
  await until(async () => (await streams.look('S')) === 'leaderless', WAIT_MS);
  await until(async () => {
    if ((await servers.standings())(lost.name) === 'absent') return true;
    await servers.remove(lost.name);
    return false;
  }, WAIT_MS);
  await until(async () => typeof (await streams.look('S')) !== 'string', WAIT_MS);
  expect(await streams.state('S')).toMatchObject({ messages: 1 });
}, 300_000);
