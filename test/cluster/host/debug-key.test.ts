// On the embedded servers, the debug keys can watch and read reports but not interfere, and no other limited
// role can do either.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { connect, nkeyAuthenticator, type NatsConnection } from '@nats-io/transport-node';
import { TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';

let cluster: TestCluster;
const connections: NatsConnection[] = [];

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
}, 120_000);

afterAll(async () => {
  for (const connection of connections) await connection.close();
  await cluster.close();
});

async function login(role: string, suffix = ''): Promise<NatsConnection> {
  const file = join(cluster.directory, `${role}.nk`);
  const { text } = await cluster.predastore('client-key', '--role', role, file);
  const variable = (name: string) => new RegExp(`export ${name}=(.*)`).exec(text)![1]!;
  const connection = await connect({
    servers: variable('NATS_URL'),
    inboxPrefix: variable('NATS_INBOX_PREFIX'),
    authenticator: nkeyAuthenticator(Buffer.from(readFileSync(file + suffix, 'utf8').trim())),
  });
  connections.push(connection);
  return connection;
}

const ask = (connection: NatsConnection, subject: string) =>
  connection.request(subject, '{}', { timeout: 10_000 });

async function maySubscribe(connection: NatsConnection, subject: string, queue?: string): Promise<boolean> {
  const subscription = connection.subscribe(subject, { ...(queue && { queue }), callback: () => {} });
  await connection.flush();
  await connection.flush();
  const isOpen = !subscription.isClosed();
  subscription.unsubscribe();
  return isOpen;
}

test.each(['client', 'gateway', 'operator'])(
  'the %s cannot watch, or use the system account',
  async (role) => {
    const connection = await login(role);
    for (const subject of ['s3.>', 's3.*', 's3.node.>', 's3.as.>', '$SYS.>', '_INBOX.>'])
      expect([subject, await maySubscribe(connection, subject)]).toEqual([subject, false]);
    await expect(ask(connection, '$SYS.REQ.SERVER.PING.JSZ')).rejects.toThrow(/permission/i);
  },
);

test('a watcher gets copies of requests, and none of the admin requests', async () => {
  const [watcher, operator] = [await login('debug'), await login('operator')];
  const subjects: string[] = [];
  const subscription = watcher.subscribe('s3.>', {
    callback: (_, { subject }) => void subjects.push(subject),
  });
  await watcher.flush();
  await ask(operator, 's3.admin.1.status');
  await ask(operator, 's3.listbuckets');
  await until(() => subjects.length > 0);
  expect(subjects).toEqual(['s3.listbuckets']);
  subscription.unsubscribe();
});

test('a watcher cannot take a request, answer it or write metadata', async () => {
  const watcher = await login('debug');
  expect(await maySubscribe(watcher, 's3.putobject')).toBe(true);
  for (const subject of ['s3.>', 's3.putobject'])
    for (const queue of ['predastore', 'a.b'])
      expect(await maySubscribe(watcher, subject, queue)).toBe(false);
  for (const subject of ['_INBOX_client.x', '_INBOX_node.x', '_INBOX_operator.x', 's3.inbox.a.x', '$KV.s3.x'])
    await expect(ask(watcher, subject)).rejects.toThrow(/permission/i);
});

test('the key for the system account only reads reports', async () => {
  const system = await login('debug', '.system');
  const { server } = (await ask(system, '$SYS.REQ.SERVER.PING.JSZ')).json<{ server: { id: string } }>();
  const changes = ['KICK', 'LDM', 'RELOAD'].map((verb) => `$SYS.REQ.SERVER.${server.id}.${verb}`);
  for (const subject of [...changes, '$JS.API.SERVER.REMOVE', '$JS.API.META.LEADER.STEPDOWN'])
    await expect(ask(system, subject)).rejects.toThrow(/permission/i);
  for (const subject of ['$SYS.REQ.USER.AUTH', '_INBOX.>', '>'])
    expect(await maySubscribe(system, subject)).toBe(false);
});
