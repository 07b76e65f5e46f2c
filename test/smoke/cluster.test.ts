// The one test of `make test` with real processes: three nodes store and return objects over HTTPS and over
// the subjects `s3.*`, also while one of them is stopped.

import { GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { deriveNkey } from '../../src/net/bus/nkey.ts';
import { CLIENT_INBOX_PREFIX } from '../../src/net/client/environment.ts';
import { connectStore } from '../../src/net/client/index.ts';
import { NO_READ_CACHE, PORTS, TEST_CREDENTIALS, TestCluster } from '../support/cluster.ts';
import { untilValue } from '../support/until.ts';
import { verifiableBytes } from '../support/verifiable-bytes.ts';

const Bucket = 'smoke';
/** A small object, and a chunk of Viperblock, which is longer than a NATS message. */
const SIZES = [100, 4 * 2 ** 20];
const stored = new Map();
let cluster, store, sdk;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1, s3: NO_READ_CACHE });
  sdk = cluster.s3(1);
  store = await connectStore({
    servers: [`nats://${new URL(cluster.endpoint(2)).hostname}:${PORTS.nats}`],
    auth: { kind: 'nkey', seed: deriveNkey(await cluster.masterKey(), 'client').seed },
    inboxPrefix: CLIENT_INBOX_PREFIX,
    accountId: TEST_CREDENTIALS.accountId,
  });
  await store.createBucket({ Bucket });
});

afterAll(async () => {
  await store?.close();
  await cluster?.close();
});

const ROUTES = {
  https: {
    put: (Key, Body) => sdk.send(new PutObjectCommand({ Bucket, Key, Body })),
    get: async (Key) => (await sdk.send(new GetObjectCommand({ Bucket, Key }))).Body.transformToByteArray(),
  },
  nats: {
    put: (Key, Body) => store.putObject({ Bucket, Key, Body }),
    get: async (Key) => (await store.getObject({ Bucket, Key })).Body.bytes(),
  },
};

async function storeOnEachRoute(prefix) {
  for (const [name, { put }] of Object.entries(ROUTES))
    for (const size of SIZES) {
      const [key, body] = [`${prefix}/${name}/${size}`, verifiableBytes(size)];
      await put(key, body);
      stored.set(key, body);
    }
}

async function expectAllOnEachRoute() {
  for (const [route, { get }] of Object.entries(ROUTES))
    for (const [key, body] of stored)
      expect({ route, key, isEqual: body.equals(await get(key)) }).toEqual({ route, key, isEqual: true });
  const { Contents } = await store.listObjectsV2({ Bucket });
  expect(Contents.map(({ Key }) => Key)).toEqual([...stored.keys()].sort());
}

test('each route returns what either route has stored', async () => {
  await storeOnEachRoute('three');
  await expectAllOnEachRoute();
});

test('two nodes return those objects, and store new ones', async () => {
  await cluster.stop(3);
  // The stopped node may have led the metadata. The others are ready when they have elected a leader.
  for (const node of [1, 2]) await untilValue(() => cluster.probe(node, '/-/readyz'), Boolean);
  await expectAllOnEachRoute();
  await storeOnEachRoute('two');
  await expectAllOnEachRoute();
});
