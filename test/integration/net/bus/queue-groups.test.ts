// A node that cannot serve leaves the requests of users to the other nodes, and returns when it can.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { nodeId } from '../../../../src/base/core/ids.ts';
import { singleHeader } from '../../../../src/net/bus/rpc/envelope.ts';
import { BusFixture, CONTEXT, serve } from '../../../support/bus-fixture.ts';
import { startNats } from '../../../support/nats-server.ts';
import { until } from '../../../support/until.ts';

const problems = new Map();
let server;
let fixture;
let client;

beforeAll(async () => {
  server = await startNats();
  fixture = new BusFixture(server.urls);
  problems.set(2, 'The view is being replaced.');
  for (const id of [1, 2]) {
    const answer = () => Promise.resolve({ result: { id } });
    const operations = [serve('HeadBucket', answer), serve('AdminHealth', answer)];
    await fixture.node(id, { operations, cannotServe: () => problems.get(id) });
  }
  client = await fixture.client();
});
afterAll(async () => {
  await fixture?.close();
  await server?.stop();
});

/** Which nodes answer 40 requests. Each request must succeed. */
async function answering(operation, parameters, node = undefined) {
  const ask = () => client.call(operation, parameters, { context: CONTEXT, node });
  const replies = await Promise.all(Array.from({ length: 40 }, ask));
  return [...new Set(replies.map(({ result }) => result.id))].sort().join();
}

test('user requests go only to nodes that can serve, while operators reach all', async () => {
  const bucket = { Bucket: 'photos' };
  expect(await answering('HeadBucket', bucket)).toBe('1');
  expect(await answering('HeadBucket', bucket, nodeId(2))).toBe('2');
  expect(await answering('AdminHealth', {})).toBe('1,2');
  problems.delete(2);
  await until(async () => (await answering('HeadBucket', bucket)) === '1,2');
  problems.set(1, 'The view differs from the majority.');
  await until(async () => (await answering('HeadBucket', bucket)) === '2');
  expect(await answering('AdminHealth', {})).toBe('1,2');
});

test('a node that has left says so only to callers that wait, because earlier releases would stay', async () => {
  const nats = await fixture.plain();
  const probe = async (subject, kind) =>
    (await nats.request(subject, '', { headers: singleHeader('S3-Probe', kind), timeout: 60_000 })).headers;
  const own = `s3.headbucket-${(await probe('s3.headbucket', '1')).get('S3-Node')}`;
  expect((await probe(own, 'waiting')).get('S3-Probe')).toBe('1');
  for (const id of [1, 2]) problems.set(id, 'The view is being replaced.');
  await until(async () => (await probe(own, 'waiting')).get('S3-Probe') === 'left');
  const answers = nats.subscribe('_INBOX.plain');
  nats.publish(own, '', { reply: '_INBOX.plain', headers: singleHeader('S3-Probe', '1') });
  await probe(own, 'waiting');
  expect(answers.getReceived()).toBe(0);
});
