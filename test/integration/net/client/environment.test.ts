// A program that says nothing reaches the store by the variables of `predastore client-key`, and hears which one is wrong.

import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { connectStore, optionsFrom } from '../../../../src/net/client/index.ts';
import { operationNames } from '../../../../src/contracts/operations.ts';
import { BusFixture, serve } from '../../../support/bus-fixture.ts';
import { startNats, type TestNats } from '../../../support/nats-server.ts';
import { ACCOUNT, benchWithBucket } from '../../../support/service-bench.ts';

/** Without a login everything is allowed, as for a node; `program` may read its own replies only. */
const USERS = `authorization { users: [
  { user: node, password: n },
  { user: program, password: p, permissions: { publish: ["s3.*"], subscribe: ["_INBOX_client.>"] } }
] }
no_auth_user: node`;

let nats: TestNats;
let fixture: BusFixture;
const before = { ...process.env };

beforeAll(async () => {
  nats = await startNats({ config: USERS });
  fixture = new BusFixture(nats.urls);
  const bench = await benchWithBucket();
  await fixture.node(1, { operations: operationNames.map((name) => serve(name, bench.table[name])) });
});
afterEach(() => {
  process.env = { ...before };
});
afterAll(async () => {
  await fixture.close();
  await nats.stop();
});

const login = (): Record<string, string> => ({
  NATS_URL: nats.urls.join(','),
  NATS_USER: 'program',
  NATS_PASSWORD: 'p',
  PREDASTORE_ACCOUNT: ACCOUNT,
});

test('without options the variables are read', async () => {
  Object.assign(process.env, login(), { NATS_INBOX_PREFIX: '_INBOX_client' });
  const store = await connectStore();
  const { Buckets } = await store.listBuckets({});
  expect(Buckets?.map(({ Name }) => Name)).toEqual(['photos']);
  await store.close();
});

test('a login that may not read its replies fails at once with the refused prefix', async () => {
  await expect(connectStore(optionsFrom(login()))).rejects.toThrow(
    /replies below _INBOX\. Set inboxPrefix \(NATS_INBOX_PREFIX\)/,
  );
});

test('without a server, the error names the command that prints the variables', async () => {
  await expect(connectStore()).rejects.toThrow('predastore client-key');
});
