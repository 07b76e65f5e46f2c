// A pause of replication outlasts a loss of the metadata and of the KV bucket that also holds it.

import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { jetstreamManager } from '@nats-io/jetstream';
import { Kvm } from '@nats-io/kv';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { Controls } from '../../../../src/features/replication/controls.ts';
import { isOperatorNote } from '../../../../src/metadata/subjects.ts';
import { MetadataPlanes } from '../../../support/metadata-planes.ts';
import { startNats } from '../../../support/nats-server.ts';
import { memoryValues } from '../../../support/replication-bench.ts';

const KEY = '_m.replication-pause';
const planes = new MetadataPlanes();
let nats;
let node;

beforeEach(async () => {
  nats = await startNats();
  node = await planes.open(nats.urls, 1);
});
afterEach(async () => {
  await planes.closeAll();
  await nats.stop();
});

/** Without `values`, the KV bucket is empty, as it is after a loss. */
const controls = (values = memoryValues()) => new Controls(values, systemClock, {}, node.plane);
const isPaused = async (values) => {
  await node.plane.buckets.list();
  return controls(values).isPaused();
};
const stored = async () => (await (await new Kvm(node.bus.control.nats).open('s3')).get(KEY))?.json();

test('a pause persists in restored metadata until it is lifted', async () => {
  await controls().request({ action: 'pause' });
  expect(isOperatorNote(`$KV.s3.${KEY}`)).toBe(true);
  await (await jetstreamManager(node.bus.control.nats)).streams.delete('KV_s3');
  await planes.close(node);
  node = await planes.open(nats.urls, 1, node.directory, { restores: true });
  expect(await isPaused()).toBe(true);
  await controls().request({ action: 'resume' });
  expect(await isPaused()).toBe(false);
});

test('a pause from below cluster version 4 holds, and becomes a record', async () => {
  const values = memoryValues();
  await controls(values).request({ action: 'pause' });
  await (await new Kvm(node.bus.control.nats).open('s3')).delete(KEY);
  expect(await isPaused()).toBe(false);
  const golden = JSON.parse(readFileSync('test/golden/replication-pause/pause-v1.json', 'utf8'));
  expect([await isPaused(values), await stored(), await isPaused()]).toEqual([true, golden, true]);
  await controls(values).request({ action: 'resume' });
  expect(await isPaused(values)).toBe(false);
});

test('a pause that a slow node records after the resume does not hold', async () => {
  const values = memoryValues();
  await controls(values).request({ action: 'resume' });
  // The slow node sees its own key, and the resume completes before it writes the record.
  const read = async (key) => {
    const kept = await values.read(key);
    if (kept?.payload.length > 0) await controls(values).request({ action: 'resume' });
    return kept;
  };
  await controls({ ...values, read }).request({ action: 'pause' });
  expect([await isPaused(values), await stored()]).toEqual([false, { v: 1, paused: false }]);
});

test('a pause whose node crashed before it wrote the record is recorded later', async () => {
  const values = memoryValues();
  await controls(values).request({ action: 'resume' });
  await values.write({ key: 'replication-paused', value: Buffer.from('paused') });
  expect([await isPaused(values), await stored()]).toEqual([true, { v: 1, paused: true }]);
});
