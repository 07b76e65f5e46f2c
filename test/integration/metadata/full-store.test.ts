// A store of metadata that runs full: new objects are refused while there is still room for deletions and reads, and truncation
// makes room. Past the limit reads go on as long as the stream has a leader.

import { afterEach, expect, jest, test } from '@jest/globals';

import { connectBus, type BusConnection } from '../../../src/net/bus/connection.ts';
import { KvBucket } from '../../../src/net/bus/jetstream/kv-bucket.ts';
import { StreamAdmin } from '../../../src/net/bus/jetstream/stream-admin.ts';
import { StreamClient } from '../../../src/net/bus/jetstream/stream-client.ts';
import { Attempt } from '../../../src/metadata/log/attempt.ts';
import { reserveOf } from '../../../src/metadata/log/metadata-capacity.ts';
import { systemClock, type Clock } from '../../../src/base/platform/clock.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { busOptions } from '../../support/bus-fixture.ts';
import { keysOf, MetadataPlanes } from '../../support/metadata-planes.ts';
import { someObject } from '../../support/sample-records.ts';
import { startNats, type TestNats } from '../../support/nats-server.ts';

const LIMIT_BYTES = 16 * 1024 * 1024;
const SETTINGS = {
  replicas: 3,
  purpose: 'key-value',
  history: 1,
  messageBytesMax: 1024 * 1024,
  duplicateWindowMs: 1_000,
  consumersMax: 10,
  bytesMax: -1,
} as const;
const RECORD = someObject({ meta: { large: 'x'.repeat(200_000) } });
let nats: TestNats;
const planes = new MetadataPlanes();

afterEach(async () => {
  await planes.closeAll();
  await nats.stop();
});

const address = (n: number) => ({ bucketId: 'full', key: `key-${n}` });

test('new objects stop at the limit, reads and deletions go on, and truncation makes room for new ones', async () => {
  nats = await startNats({ fileStoreBytes: LIMIT_BYTES + reserveOf(LIMIT_BYTES) });
  const { plane } = await planes.open(nats.urls, 1, undefined, { fileStoreBytes: LIMIT_BYTES });
  const isRefused = (): boolean => {
    try {
      plane.room.require('object');
      return false;
    } catch (error) {
      expect(error).toMatchObject({ code: 'metadata-full' });
      return true;
    }
  };
  let written = 0;
  for (; !isRefused(); written += 1) {
    expect((await plane.objects.put(address(written), RECORD, 'any')).kind).toBe('committed');
    // `keysOf` puts what was written into the view, which brings the next look forward.
    if (written % 4 === 0) await keysOf(plane, 'full', { limit: 1 });
    expect(written).toBeLessThan(100);
  }
  expect(written * 200_000).toBeGreaterThan(LIMIT_BYTES * 0.9);
  expect((await plane.status()).room).toMatchObject({ of: 'server', isFull: true });
  expect((await plane.objects.get(address(0)))?.record.meta).toEqual(RECORD.meta);
  expect(await keysOf(plane, 'full')).toHaveLength(written);

  for (let n = 0; n < 10; n += 1)
    expect((await plane.objects.remove(address(n), 'r', 'any')).kind).toBe('committed');
  await keysOf(plane, 'full');
  while (await plane.truncate());
  await plane.room.look();
  expect(isRefused()).toBe(false);
  expect((await plane.objects.put(address(0), RECORD, 'absent')).kind).toBe('committed');
  expect(await keysOf(plane, 'full')).toHaveLength(written - 9);
});

/** Fills what is left with foreign messages, until JetStream refuses the next one. */
async function fill(connection: BusConnection, subject: string): Promise<void> {
  for (const bytes of [500_000, 10_000, 100, 0]) {
    const client = new StreamClient(connection, 'KV_s3');
    const payload = new Uint8Array(bytes);
    for (let n = 0; ; n += 1) {
      const outcome = await client.append({ subject: `${subject}.${bytes}.${n}`, payload }, 5_000);
      if (outcome.kind === 'full') break;
      if (outcome.kind !== 'stored') throw new Error(outcome.kind);
    }
  }
}

test('the limit of an account is seen; past it reads go on, and writes are refused at once', async () => {
  const account = `accounts { APP { jetstream: { max_file: ${LIMIT_BYTES} }, users: [{ user: app, password: app }] } }`;
  nats = await startNats({ config: `${account}\nno_auth_user: app` });
  const { plane, bus } = await planes.open(nats.urls, 1);
  expect((await plane.objects.put(address(1), someObject(), 'any')).kind).toBe('committed');
  await fill(bus.control, '$KV.s3.zz');
  const retries = jest.spyOn(Attempt.prototype, 'again');
  expect(await keysOf(plane, 'full')).toEqual(['key-1']);
  expect(await plane.objects.get(address(1))).toBeDefined();
  expect(await plane.objects.get(address(2))).toBeUndefined();
  await expect(plane.objects.put(address(3), someObject(), 'any')).rejects.toMatchObject({
    code: 'metadata-full',
  });
  // Only a late answer is a reason to try again.
  expect(retries.mock.calls.flat().filter((reason) => !/timeout/i.test(reason))).toEqual([]);
  retries.mockRestore();
  expect((await plane.status()).room).toMatchObject({ of: 'account', isFull: true });
});

test('a full cluster has no leader, and the stream state that its servers report is not trusted', async () => {
  nats = await startNats({ servers: 3, fileStoreBytes: LIMIT_BYTES });
  const bus = await connectBus(busOptions(nats.urls, 'full cluster'));
  try {
    const admin = await StreamAdmin.open(bus.control);
    expect((await admin.ensure({ ...SETTINGS, name: 'KV_s3', subjects: ['$KV.s3.>'] })).leader).toMatch(/^n/);
    await fill(bus.control, '$KV.s3.zz').catch(() => undefined); // the last one may get no reply
    const answer = await bus.control.nats.request('$JS.API.STREAM.INFO.KV_s3', '', { timeout: 20_000 });
    expect(answer.json()).toMatchObject({ state: {}, cluster: { replicas: [{}, {}, {}] } });
    await expect(admin.state('KV_s3')).rejects.toMatchObject({ code: 'metadata-unavailable' });
    expect(await admin.look('KV_s3')).toBe('leaderless');
  } finally {
    await bus.close();
  }
});

test('a value in a full stream can still be overwritten, such as a claim by its reply', async () => {
  nats = await startNats();
  const bus = await connectBus(busOptions(nats.urls, 'kept values'));
  try {
    let nowMs = 0;
    const clock = Object.assign(Object.create(systemClock) as Clock, { monotonicMs: () => (nowMs += 1_000) });
    const settings = { bucket: 'small', replicas: 1, messageBytesMax: 4096, bytesMax: 200_000 };
    const connection = bus.control;
    const values = new KvBucket({
      connection,
      settings,
      clock,
      random: systemRandom,
    });
    const sequences: number[] = [];
    const take = async (): Promise<void> => {
      const key = `key-${sequences.length}`;
      const outcome = await values.write({ key, value: new Uint8Array(1_000), expectedSequence: 0 });
      if (outcome.kind === 'written') sequences.push(outcome.sequence);
    };
    const takeAll = async (): Promise<void> => {
      for (;;) await take();
    };
    await expect(takeAll()).rejects.toMatchObject({ code: 'overloaded' });
    const [expectedSequence = 0] = sequences;
    const answer = { key: 'key-0', value: new Uint8Array(4_000), expectedSequence };
    expect((await values.write(answer)).kind).toBe('written');
    await expect(take()).rejects.toMatchObject({ code: 'overloaded' });
  } finally {
    await bus.close();
  }
});
