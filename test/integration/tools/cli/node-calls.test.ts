// The NATS server of a command can stop under it, for example that of the node that the command removes.

import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { expect, test } from '@jest/globals';
import { NodeCalls } from '../../../../src/tools/cli/commands/node-calls.ts';
import { BusFixture, serve } from '../../../support/bus-fixture.ts';
import { startNats } from '../../../support/nats-server.ts';

test('the call after a lost connection waits for the next connection', async () => {
  const nats = await startNats();
  const fixture = new BusFixture(nats.urls);
  const sockets = [];
  const relay = createServer((socket) => {
    const { hostname, port } = new URL(nats.urls[0]);
    const server = connect(Number(port), hostname);
    for (const end of [socket, server]) sockets.push(end.on('error', () => end.destroy()));
    socket.pipe(server).pipe(socket);
  }).listen(0, '127.0.0.1');
  const cut = () => sockets.splice(0).forEach((socket) => socket.destroy());
  let calls;
  try {
    await once(relay, 'listening');
    const answer = async () => ({ result: { epoch: 1 } });
    await fixture.node(1, { operations: [serve('AdminMembership', () => (cut(), answer()))] });
    await fixture.node(2, { operations: [serve('AdminMembership', answer)] });
    const urls = [`nats://127.0.0.1:${relay.address().port}`];
    calls = await NodeCalls.connect({ natsUrls: urls, config: { nats: { urls, login: { kind: 'none' } } } });
    expect(await calls.ask(1, 'AdminMembership', {})).toMatchObject({ kind: 'silent' });
    expect(await calls.ask(2, 'AdminMembership', {})).toMatchObject({ kind: 'answer' });
  } finally {
    await calls?.close();
    cut();
    relay.close();
    await fixture.close();
    await nats.stop();
  }
});
