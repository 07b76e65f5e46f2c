// Counts the commits that a real nats-server refuses although no other writer conflicts with them.

import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { StreamClient } from '../../../src/net/bus/jetstream/stream-client.ts';
import { METADATA_STREAM, objectSubject } from '../../../src/metadata/subjects.ts';
import { MetadataPlanes } from '../../support/metadata-planes.ts';
import { someObject } from '../../support/sample-records.ts';
import { startNats } from '../../support/nats-server.ts';

const TIMEOUT_MS = 30_000;
const planes = new MetadataPlanes();
let nats, one, two, client;

beforeAll(async () => {
  nats = await startNats();
  const { plane, bus } = await planes.open(nats.urls, 1);
  one = plane.objects;
  two = (await planes.open(nats.urls, 2)).plane.objects;
  client = new StreamClient(bus.control, METADATA_STREAM);
});
afterEach(() => void jest.restoreAllMocks());
afterAll(async () => {
  await planes.closeAll();
  await nats.stop();
});

test('more batches than a stream keeps open can be sent at once', async () => {
  const sending = Array.from({ length: 60 }, (_, at) => {
    const messages = ['a', 'b'].map((key) => ({
      subject: objectSubject('b', key + at),
      payload: Buffer.of(),
    }));
    return client.appendBatch({ messages, batchId: `b${at}`, messageId: `m${at}` }, TIMEOUT_MS);
  });
  expect((await Promise.all(sending)).filter(({ kind }) => kind !== 'stored')).toEqual([]);
});

describe.each([
  ['with a guard', { expected: 'absent', condition: () => true }],
  ['without a guard', 'absent'],
])('creating a key that another node has deleted, %s,', (name, expectation) => {
  let address;
  let keys = 0;
  const create = async (node) => (await node.put(address, someObject(), expectation)).kind;
  const purge = () => client.thin(objectSubject('b', address.key), TIMEOUT_MS, 0);

  beforeEach(async () => {
    address = { bucketId: 'b', key: `${name} ${(keys += 1)}` };
    await create(two);
    await two.remove(address, 'request', 'any');
    await Promise.all([one.get(address), two.get(address)]);
  });

  test('is not refused', async () => {
    const spies = ['append', 'appendBatch'].map((method) => jest.spyOn(StreamClient.prototype, method));
    expect(await create(one)).toBe('committed');
    const answers = await Promise.all(spies.flatMap(({ mock }) => mock.results.map(({ value }) => value)));
    expect(answers.map(({ kind }) => kind)).not.toContain('conflict');
  });

  test('succeeds after the tombstone was purged', async () => {
    await purge();
    expect(await create(one)).toBe('committed');
  });

  test('succeeds on only one of two nodes that know the tombstone', async () => {
    expect((await Promise.all([create(one), create(two)])).sort()).toEqual(['committed', 'conflict']);
  });

  test('conflicts with a newer record that has left the stream', async () => {
    await create(two);
    await Promise.all([one.get(address), two.get(address)]);
    await purge();
    expect(await create(one)).toBe('conflict');
  });
});
