// Peer endpoints and notices on a real NATS server: their bytes, and what each kind of failure causes.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { count, fields } from '../../../../src/contracts/stored-fields.ts';
import { connectBus } from '../../../../src/net/bus/connection.ts';
import { json, jsonOrNull, PeerEndpoint, PeerNotice } from '../../../../src/net/bus/peer-endpoint.ts';
import { busOptions } from '../../../support/bus-fixture.ts';
import { startNats } from '../../../support/nats-server.ts';
import { until } from '../../../support/until.ts';

const TIMEOUT_MS = 20_000;
const number = fields({ n: count }, {});
const endpointOn = (subject) =>
  new PeerEndpoint({ subject, request: json(number), reply: jsonOrNull(number), timeoutMs: TIMEOUT_MS });

const dropped = [];
const reasonsOn = (subject) =>
  dropped.filter((one) => one.subject === subject).map((one) => one.error.message);
let nats, bus, connection;

beforeAll(async () => {
  nats = await startNats();
  const logger = { ...silentLogger, warn: (_message, entry = {}) => dropped.push(entry) };
  bus = await connectBus({ ...busOptions(nats.urls, 'peer'), logger });
  connection = bus.control;
});

afterAll(async () => {
  await bus?.close();
  await nats?.stop();
});

test('a node answers on its own subject, with the declared encoding and nothing around it', async () => {
  const double = endpointOn('double').at(2);
  double.serve(connection, async ({ n }) => (n === 0 ? null : { n: 2 * n }));
  expect(String(await connection.ask('double.2', '{"n":4}', TIMEOUT_MS))).toBe('{"n":8}');
  expect(await double.ask(connection, { n: 1 })).toEqual({ n: 2 });
  expect(await double.askIfReachable(connection, { n: 0 })).toBeNull();
});

test('a missing or silent node is unreachable, but one with a malformed reply is not', async () => {
  const endpoint = endpointOn('peer');
  endpoint.at(2).serve(connection, () => undefined);
  endpoint.at(3).serve(connection, () => ({ n: 'three' }));
  await expect(endpoint.at(1).ask(connection, { n: 1 })).rejects.toThrow(/no responders/i);
  await expect(endpoint.at(2).ask(connection, { n: 1 }, 20)).rejects.toThrow(/timeout/);
  expect(await endpoint.at(1).askIfReachable(connection, { n: 1 })).toBeUndefined();
  expect(await endpoint.at(2).askIfReachable(connection, { n: 1 }, 20)).toBeUndefined();
  await expect(endpoint.at(3).askIfReachable(connection, { n: 1 })).rejects.toThrow(
    'malformed reply on peer.3',
  );
});

test('malformed requests and failing handlers are logged, get no reply and do not end the service', async () => {
  const endpoint = endpointOn('failing');
  endpoint.serve(connection, ({ n }) => {
    if (n === 1) throw new Error('thrown');
    return n === 2 ? Promise.reject(new Error('rejected')) : { n };
  });
  const replies = [];
  connection.subscribe('replies', { onMessage: (message) => replies.push(message.string()) });
  for (const request of ['{}', '{"n":1}', '{"n":2}'])
    connection.publish('failing', request, { reply: 'replies' });
  await until(() => reasonsOn('failing').length === 3);
  expect(reasonsOn('failing')).toEqual(['malformed request on failing.n', 'thrown', 'rejected']);
  expect([await endpoint.ask(connection, { n: 3 }), replies]).toEqual([{ n: 3 }, []]);
});

test('a request reaches one server of a queue, and every other server', async () => {
  const endpoint = endpointOn('queued');
  const heard = [];
  for (const name of ['queued', 'queued']) endpoint.serveInQueue(connection, () => void heard.push(name));
  endpoint.serve(connection, (request) => (heard.push('plain'), request));
  await endpoint.ask(connection, { n: 1 });
  expect(heard.sort()).toEqual(['plain', 'queued']);
});

test('a listener gets the well-formed notices of other nodes, with their sender', async () => {
  const notice = new PeerNotice('news', json(number));
  const heard = [];
  notice.listen(connection, (sender, { n }) => heard.push([sender, n]), 1);
  notice.announce(connection, 1, { n: 10 });
  connection.publish('news.2', '{}');
  notice.announce(connection, 3, { n: 30 });
  await until(() => heard.length > 0);
  expect([heard, reasonsOn('news.*')]).toEqual([[[3, 30]], ['malformed notice on news.2.n']]);
});
