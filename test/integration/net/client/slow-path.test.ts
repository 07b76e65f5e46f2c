// Bodies that fit one message, on a path whose rate is still unknown.

import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { headers as natsHeaders } from '@nats-io/transport-node';
import { bodyOf, collect } from '../../../../src/base/core/body.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { BusFixture, CONTEXT, serve } from '../../../support/bus-fixture.ts';
import { startNats } from '../../../support/nats-server.ts';
import { until } from '../../../support/until.ts';

const BODY = Buffer.alloc(200_000, 'body');
let server, fixture;

beforeAll(async () => {
  server = await startNats();
});
afterEach(() => fixture.close());
afterAll(() => server.stop());

test.each([
  ['predastore-1', ['stream', 'stream']],
  ['shared', ['inline', 'inline']],
])('on the server %s, a slow download and an upload beside it are %j', async (server_name, expected) => {
  fixture = new BusFixture(server.urls);
  const [nodeBus, clientBus] = [await fixture.bus('node'), await fixture.bus('client')];
  const put = async ({ body }) => ({
    result: { isEqual: BODY.equals(await collect(body.bytes, BODY.length)) },
  });
  const get = async () => {
    await Promise.all([writing, systemClock.sleep(120)]);
    return { result: {}, body: bodyOf(BODY) };
  };
  await fixture.node(1, { bus: nodeBus, operations: [serve('PutObject', put), serve('GetObject', get)] });
  const [client, observer] = [await fixture.client({ bus: clientBus }), await fixture.plain()];
  const kinds: string[] = [];
  observer.subscribe('>', {
    callback: (_, { data, headers }) => {
      if (data.length === BODY.length) kinds.push('inline');
      if (headers?.get('S3-Stream') === 'end') kinds.push('stream');
    },
  });
  await observer.flush();
  for (const { control } of [nodeBus, clientBus]) {
    const value = { ...control.nats.info, server_name, auth_required: true };
    Object.defineProperty(control.nats, 'info', { value });
  }

  const object = { Bucket: 'photos', Key: 'cat' };
  const reading = client.call('GetObject', object, { context: CONTEXT });
  const writing = client.call('PutObject', object, { context: CONTEXT, body: bodyOf(BODY) });
  expect((await writing).result).toEqual({ isEqual: true });
  expect(BODY.equals(await collect((await reading).body.bytes, BODY.length))).toBe(true);
  await until(() => kinds.length === 2);
  expect(kinds).toEqual(expected);
});

test('a small download is repeated if its node goes silent after it has offered a stream', async () => {
  fixture = new BusFixture(server.urls);
  const [client, silent] = [await fixture.client(), await fixture.plain()];
  const offer = natsHeaders();
  offer.set('S3-Node', 'f'.repeat(24));
  offer.set('S3-Body', JSON.stringify({ v: 1, kind: 'stream', length: BODY.length, ack: '_INBOX.silent' }));
  const requests = silent.subscribe('s3.getobject', { max: 1 });
  silent.subscribe('_INBOX.silent.*');
  await silent.flush();

  const reading = client.call('GetObject', { Bucket: 'photos', Key: 'cat' }, { context: CONTEXT });
  for await (const request of requests) request.respond('{}', { headers: offer });
  await fixture.node(1, {
    operations: [serve('GetObject', async () => ({ result: {}, body: bodyOf(BODY) }))],
  });
  expect(BODY.equals(await collect((await reading).body.bytes, BODY.length))).toBe(true);
});
