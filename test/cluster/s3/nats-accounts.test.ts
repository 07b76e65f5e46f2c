// A caller in another account of a shared NATS system, whose server replaces every reply subject.

import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { connectStore } from '../../../src/net/client/index.ts';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { startNats, twoAccounts } from '../../support/nats-server.ts';
import { untilValue } from '../../support/until.ts';

const LIMIT_MS = 120_000;
const MIB = 1024 * 1024;
const Bucket = 'data';
let shared, cluster, store;

beforeAll(async () => {
  shared = await startNats({ config: twoAccounts() });
  process.env['PREDASTORE_SHARED_NATS'] = shared.server.url;
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
  const auth = { kind: 'password', user: 'app', password: 'secret' };
  store = await connectStore({ servers: shared.urls, auth, accountId: TEST_CREDENTIALS.accountId });
  // A node is ready before it has connected to the shared system.
  await untilValue(() => store.listBuckets({}));
  await store.createBucket({ Bucket });
}, LIMIT_MS);

afterAll(async () => {
  await store?.close();
  await Promise.all([cluster?.close(), shared?.stop()]);
}, LIMIT_MS);

test.each([600_000, 13 * MIB])(
  'a body of %d bytes is stored and read',
  async (length) => {
    const data = randomBytes(length);
    await store.putObject({ Bucket, Key: 'large', Body: data });
    const { Body } = await store.getObject({ Bucket, Key: 'large' });
    expect((await Body.bytes()).equals(data)).toBe(true);
  },
  LIMIT_MS,
);

test('a refusal after the body reaches the caller', async () => {
  const ContentMD5 = Buffer.alloc(16).toString('base64');
  const putting = store.putObject({ Bucket, Key: 'refused', Body: randomBytes(MIB), ContentMD5 });
  await expect(putting).rejects.toMatchObject({ code: 'BadDigest' });
  await expect(store.headObject({ Bucket, Key: 'refused' })).rejects.toMatchObject({ status: 404 });
});

test(
  'a slow source and a slow reader keep their streams',
  async () => {
    const data = randomBytes(6 * MIB);
    const pause = () => new Promise((resolve) => setTimeout(resolve, 1_500));
    async function* slowly() {
      yield data.subarray(0, MIB);
      await pause();
      yield data.subarray(MIB);
    }
    await store.putObject({ Bucket, Key: 'slow', Body: slowly, ContentLength: data.length });
    const pieces: Buffer[] = [];
    for await (const piece of (await store.getObject({ Bucket, Key: 'slow' })).Body)
      if (pieces.push(Buffer.from(piece)) === 1) await pause();
    expect(Buffer.concat(pieces).equals(data)).toBe(true);
  },
  LIMIT_MS,
);

test('a poll that waits gets its reply', async () => {
  expect(await store.watch({ Bucket, WaitMs: 1_200 })).toMatchObject({ Changes: [] });
});
