// A disk gives other bytes of a view than were written, and the records have left the stream.

import { readdir } from 'node:fs/promises';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { StreamAdmin } from '../../../../src/net/bus/jetstream/stream-admin.ts';
import { nodeId } from '../../../../src/base/core/ids.ts';
import { METADATA_RETRY_TIMEOUT_MS } from '../../../../src/base/core/limits.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { encodeObject } from '../../../../src/metadata/records/record-codec.ts';
import { METADATA_STREAM, objectSubject } from '../../../../src/metadata/subjects.ts';
import { View } from '../../../../src/metadata/view/view.ts';
import { VIEW_FILE } from '../../../../src/metadata/view/view-file.ts';
import { corruptView } from '../../../support/corrupt-view.ts';
import { keysOf, MetadataPlanes } from '../../../support/metadata-planes.ts';
import { someObject } from '../../../support/sample-records.ts';
import { startNats } from '../../../support/nats-server.ts';
import { until } from '../../../support/until.ts';

const planes = new MetadataPlanes();
const record = someObject({ meta: { colour: 'vermilion' } });
const corrupt = { code: 'metadata-corrupt' };
let nats;
let one;
let two;

const at = (key, bucketId = 'old') => ({ bucketId, key });
const isDamaged = async ({ plane }) => (await plane.status()).isViewDamaged;
const healed = (node) => until(async () => !(await isDamaged(node)));

async function open(id, directory) {
  const opened = await planes.open(nats.urls, id, directory, { streamMessages: 100 });
  const node = { v: 1, id: nodeId(id), host: '127.0.0.1', port: id, peerId: `p${id}`, startedAt: 'now' };
  await opened.plane.members.register(node);
  return opened;
}

beforeAll(async () => {
  nats = await startNats({ servers: 1, syncs: false });
  one = await open(1);
  two = await open(2);
  await one.plane.objects.put(at('a rare key'), record, 'any');
  for (const bucketId of ['before', 'old', 'past'])
    await Promise.all(
      Array.from({ length: 200 }, (_, n) =>
        one.plane.objects.put(at(`n${n}`, bucketId), someObject(), 'any'),
      ),
    );
  const admin = await StreamAdmin.open(one.bus.control);
  await until(async () => {
    await one.plane.truncate();
    return (await admin.state(METADATA_STREAM)).firstSequence > 100;
  });
});
afterAll(async () => {
  await planes.closeAll();
  await nats.stop();
});

test.each([
  ['key', 'rare key', () => two.plane.objects.get(at('a rare key'))],
  ['record', 'vermilion', () => keysOf(two.plane, 'old', { prefix: 'a' })],
  ['record in a count', 'vermilion', () => two.plane.kmsKeys.use('any', '')],
])(
  'a corrupt %s is an error until the view is whole again, and no other read fails or is old',
  async (what, text, read) => {
    await corruptView(two, text);
    await expect(read()).rejects.toMatchObject(corrupt);
    expect(two.plane.blobs.complete).toBe(false);
    let count = 0;
    const write = async () => {
      while (await isDamaged(two)) {
        const address = at(`${what} ${(count += 1)}`, `z${what.length}`);
        const { revision } = await one.plane.objects.put(address, someObject(), 'any');
        expect(await two.plane.objects.get(address)).toMatchObject({ revision });
      }
    };
    await Promise.all([write(), write(), write()]);
    expect((await two.plane.objects.get(at('a rare key'))).record).toEqual(record);
    expect(await keysOf(two.plane, `z${what.length}`, { limit: 100_000 })).toHaveLength(count);
    await until(async () => (await readdir(two.directory)).every((name) => name.startsWith(VIEW_FILE)));
  },
);

test('a view that is too corrupt to write is replaced, however large the backlog is', async () => {
  await corruptView(two, 'rare key');
  await one.plane.objects.put(at('a rare kez'), someObject(), 'any');
  for (let n = 0; n < 6_000; n += 1)
    one.bus.control.publish(objectSubject('many', `${n}`), encodeObject(someObject()));
  await until(() => isDamaged(two));
  await healed(two);
  await one.plane.objects.put(at('last', 'many'), someObject(), 'any');
  expect(await keysOf(two.plane, 'old', { prefix: 'a' })).toEqual(['a rare key', 'a rare kez']);
  expect(await keysOf(two.plane, 'many', { limit: 100_000 })).toHaveLength(6_001);
});

test.each(['backlog', 'remainder'])('a fetched view that writes its %s slowly is kept', async (slowPart) => {
  const write = async (key) => {
    await one.plane.objects.put(at(key, slowPart), someObject(), 'any');
    await two.plane.blobs.catchUp();
  };
  const { openFetched, apply } = View.prototype;
  const opening = jest.spyOn(View.prototype, 'openFetched').mockImplementation(async function (...args) {
    const fetched = await openFetched.apply(this, args);
    for (const part of ['backlog', 'remainder'])
      jest.spyOn(fetched, 'apply').mockImplementationOnce(async (batch) => {
        if (part === 'backlog') await write('remainder');
        if (part === slowPart) await systemClock.sleep(METADATA_RETRY_TIMEOUT_MS + 2_000);
        return apply.call(fetched, batch);
      });
    await write('backlog');
    return fetched;
  });
  try {
    await corruptView(two, 'vermilion');
    await expect(keysOf(two.plane, 'old', { prefix: 'a' })).rejects.toMatchObject(corrupt);
    await healed(two);
    expect(opening).toHaveBeenCalledTimes(1);
  } finally {
    opening.mockRestore();
  }
  expect(await keysOf(two.plane, slowPart)).toEqual(['backlog', 'remainder']);
});

test('a node whose truncation note is corrupt replaces its view before it serves', async () => {
  const { directory } = two;
  await planes.close(two);
  await corruptView({ directory }, 'upTo');
  two = await open(2, directory);
  const { revision } = await two.plane.objects.get(at('n0'));
  expect(await two.plane.objects.put(at('n0'), someObject(), { revision })).toMatchObject({
    kind: 'committed',
  });
  expect(await isDamaged(two)).toBe(false);
});

test('a corrupt view is not replaced by one that is corrupt in another place', async () => {
  await one.plane.objects.put(at('other', 'zz'), someObject({ meta: { colour: 'ultramarine' } }), 'any');
  const three = await open(3);
  await planes.close(three);
  await corruptView(one, 'vermilion');
  await corruptView(two, 'ultramarine');
  let questions = 0;
  one.bus.control.subscribe('s3.view.any', { onMessage: () => (questions += 1) });
  await expect(keysOf(two.plane, 'zz')).rejects.toMatchObject(corrupt);
  await until(async () => questions >= 2);
  expect(await keysOf(two.plane, 'old', { prefix: 'a rare key' })).toHaveLength(1);
  await open(3, three.directory);
  await healed(two);
  expect(await keysOf(two.plane, 'zz')).toEqual(['other']);
  expect(await keysOf(two.plane, 'old', { prefix: 'a rare key' })).toHaveLength(1);
});
