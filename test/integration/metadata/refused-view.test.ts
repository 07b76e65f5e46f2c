// The only node that can send a view has damage that none of its own reads has met.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { corruptView } from '../../support/corrupt-view.ts';
import { keysOf, MetadataPlanes } from '../../support/metadata-planes.ts';
import { someObject } from '../../support/sample-records.ts';
import { startNats } from '../../support/nats-server.ts';
import { until } from '../../support/until.ts';

const planes = new MetadataPlanes();
let nats;
beforeAll(async () => {
  nats = await startNats({ syncs: false });
});
afterAll(async () => {
  await planes.closeAll();
  await nats.stop();
});

test('a node whose view was refused finds its own damage', async () => {
  const [sender, receiver] = [await planes.open(nats.urls, 1), await planes.open(nats.urls, 2)];
  const isDamaged = async () => (await sender.plane.status()).isViewDamaged;
  const record = someObject({ meta: { colour: 'vermilion' } });
  await sender.plane.objects.put({ bucketId: 'b', key: 'k' }, record, 'any');
  for (const node of [sender, receiver]) await corruptView(node, 'vermilion');
  expect(await isDamaged()).toBe(false);
  await expect(keysOf(receiver.plane, 'b')).rejects.toMatchObject({ code: 'metadata-corrupt' });
  await until(isDamaged, 15_000);
});
