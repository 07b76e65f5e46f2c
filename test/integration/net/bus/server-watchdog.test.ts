import { connect, createServer, type AddressInfo } from 'node:net';
import { afterEach, expect, test } from '@jest/globals';
import { connectBus } from '../../../../src/net/bus/connection.ts';
import { busOptions } from '../../../support/bus-fixture.ts';
import { startNats } from '../../../support/nats-server.ts';
import { until } from '../../../support/until.ts';

const cleanUps: (() => unknown)[] = [];

afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
});

/** A server behind a proxy that can stop forwarding, and a bus that has the server itself as second choice. */
async function busBehindProxy() {
  const nats = await startNats();
  cleanUps.push(() => nats.stop());
  const state = { sockets: [], isFrozen: false, losses: 0 };
  const proxy = createServer((client) => {
    const server = connect(Number(new URL(nats.server.url).port), '127.0.0.1');
    for (const [from, to] of [
      [client, server],
      [server, client],
    ]) {
      from.on('error', () => to.destroy());
      state.sockets.push(from);
      if (!state.isFrozen) from.pipe(to);
    }
  });
  await new Promise((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  cleanUps.push(() => [proxy.close(), state.sockets.map((socket) => socket.destroy())]);
  const front = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const bus = await connectBus({ ...busOptions([`nats://${front}`, nats.server.url]), inOrder: true });
  cleanUps.push(() => bus.close());
  bus.control.onLost(() => (state.losses += 1));
  return { bus, state, front };
}

test('a connection leaves a server that answers nothing, and does not try it again first', async () => {
  const { bus, state, front } = await busBehindProxy();
  state.isFrozen = true;
  for (const socket of state.sockets) socket.unpipe();

  await until(() => state.losses > 0 && bus.control.connected);

  expect(bus.control.nats.getServer()).not.toBe(front);
  // The first connection, and the one that asked for a greeting.
  expect(state.sockets).toHaveLength(4);
});

test('a connection whose answers are only delayed stays with a server that greets a new one', async () => {
  const { bus, state, front } = await busBehindProxy();
  const [client, server] = state.sockets;
  client.unpipe();

  await until(() => state.sockets.length === 4);
  await new Promise((resolve) => setTimeout(resolve, 2_000));
  client.pipe(server);
  await bus.control.nats.flush();

  expect([bus.control.nats.getServer(), state.losses]).toEqual([front, 0]);
});
