// Access keys in the metadata: the same on every node, also on one that once ran a version without them.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { jetstreamManager } from '@nats-io/jetstream';
import { downgradeView } from '../../support/legacy-view.ts';
import { MetadataPlanes } from '../../support/metadata-planes.ts';
import { until } from '../../support/until.ts';
import { startNats } from '../../support/nats-server.ts';

let nats;
const planes = new MetadataPlanes();

beforeAll(async () => {
  nats = await startNats();
});
afterAll(async () => {
  await planes.closeAll();
  await nats.stop();
});

const keyRecord = (id, fields = {}) => ({
  v: 1,
  id,
  account: '111122223333',
  name: 'backup',
  secret: 'c2VhbGVk',
  created: '2026-12-21T05:00:00.000Z',
  ...fields,
});

test('a key created on one node is known to another, and a revoked key to none', async () => {
  const [{ plane: first }, { plane: second }] = [
    await planes.open(nats.urls, 1),
    await planes.open(nats.urls, 2),
  ];
  const record = keyRecord('PDSKAAAA');
  expect(await first.accessKeys.add(record)).toBe(true);
  expect(await first.accessKeys.add(record)).toBe(false);
  expect(first.accessKeys.get('PDSKAAAA')).toEqual(record);
  expect(await second.accessKeys.current('PDSKAAAA')).toEqual(record);
  await until(async () => second.accessKeys.get('PDSKAAAA') !== undefined);
  expect(second.accessKeys.get('PDSKAAAA')).toEqual(record);
  expect(second.accessKeys.hasAccount('111122223333')).toBe(true);

  const limited = await second.accessKeys.change('PDSKAAAA', (before) => ({ ...before, policy: '{}' }));
  expect(limited).toEqual({ ...record, policy: '{}' });
  await until(async () => first.accessKeys.get('PDSKAAAA').policy === '{}');

  expect(await first.accessKeys.change('PDSKAAAA', () => undefined)).toEqual(limited);
  expect(await first.accessKeys.change('PDSKAAAA', () => undefined)).toBeUndefined();
  expect(await second.accessKeys.current('PDSKAAAA')).toBeUndefined();
  await until(async () => second.accessKeys.list().length === 0);
  expect(second.accessKeys.hasAccount('111122223333')).toBe(false);
});

test('two concurrent changes both take effect', async () => {
  const { plane } = await planes.open(nats.urls, 3);
  await plane.accessKeys.add(keyRecord('PDSKBBBB'));
  const append = (letter) =>
    plane.accessKeys.change('PDSKBBBB', (key) => ({ ...key, name: key.name + letter }));
  await Promise.all([append('x'), append('y')]);
  expect(plane.accessKeys.get('PDSKBBBB').name).toMatch(/^backup(xy|yx)$/);
});

test('the previous value of an encryption key can be purged from the stream, and its record stays', async () => {
  const { plane, bus } = await planes.open(nats.urls, 5);
  const made = { v: 1, id: 'k', account: '111122223333', alias: '', description: '', created: '2026-12-21' };
  await plane.kmsKeys.add({ ...made, state: 'enabled', secrets: ['sealed-secret'] });
  const gone = await plane.kmsKeys.change('k', (before) => ({ ...before, state: 'deleted', secrets: [] }));
  const { streams } = await jetstreamManager(bus.control.nats);
  const count = async () => {
    const { state } = await streams.info('KV_s3', { subjects_filter: '$KV.s3.k.kms.>' });
    return Object.values(state.subjects);
  };
  expect(await count()).toEqual([2]);
  await plane.kmsKeys.purgeHistory('k');
  expect(await count()).toEqual([1]);
  expect(plane.kmsKeys.get('k')).toEqual(gone);
});

test('keys survive a restart, and reach a view that was filled by a version without them', async () => {
  const opened = await planes.open(nats.urls, 4);
  await opened.plane.accessKeys.add(keyRecord('PDSKCCCC'));
  await planes.close(opened);
  const again = await planes.open(nats.urls, 4, opened.directory);
  expect(again.plane.accessKeys.get('PDSKCCCC')).toEqual(keyRecord('PDSKCCCC'));
  await planes.close(again);

  await downgradeView(opened.directory, { state: { knowsAccessKeys: undefined }, without: ['accessKeys'] });
  const updated = await planes.open(nats.urls, 4, opened.directory);
  await until(async () => updated.plane.accessKeys.get('PDSKCCCC') !== undefined);
});
