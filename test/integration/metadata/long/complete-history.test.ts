// The metadata stream keeps every message once every member supports that. Over real nats-servers.

import { afterEach, expect, test } from '@jest/globals';
import { jetstreamManager } from '@nats-io/jetstream';
import { Kvm } from '@nats-io/kv';
import { VERSION_3_CAPABILITIES } from '../../../../src/contracts/cluster-version.ts';
import { nodeId } from '../../../../src/base/core/ids.ts';
import { METADATA_STREAM, objectSubject } from '../../../../src/metadata/subjects.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { MetadataPlanes, removeClusterVersion } from '../../../support/metadata-planes.ts';
import { someObject } from '../../../support/sample-records.ts';
import { startNats } from '../../../support/nats-server.ts';
import { until } from '../../../support/until.ts';

const OVERWRITES = 20;
const EARLIER_RELEASE = { max_msgs_per_subject: 8, max_msgs: -1, metadata: {} };
const planes = new MetadataPlanes();
let nats;

afterEach(async () => {
  await planes.closeAll();
  await nats.stop();
});

async function open(id, overrides = {}, directory = undefined) {
  const opened = await planes.open(nats.urls, id, directory, overrides);
  const { streams } = await jetstreamManager(opened.bus.control.nats);
  const count = async (subject) =>
    (await streams.info(METADATA_STREAM, { subjects_filter: subject })).state.subjects[subject];
  return {
    ...opened,
    opened,
    streams,
    register: (member, capabilities) =>
      opened.plane.members.register({
        ...{ v: 1, id: nodeId(member), host: '127.0.0.1', port: member, peerId: `p${member}` },
        ...{ startedAt: 'now', capabilities },
      }),
    /** Returns how many of the overwrites the stream has afterwards. */
    overwrite: async (key, record = someObject(), times = OVERWRITES) => {
      for (let n = 0; n < times; n += 1)
        await opened.plane.objects.put({ bucketId: 'b', key }, record, 'any');
      return count(objectSubject('b', key));
    },
  };
}

/** Shortens the pauses of the background tasks. */
function hurriedClock(onSleep = (_ms) => undefined) {
  return {
    nowMs: () => systemClock.nowMs(),
    monotonicMs: () => systemClock.monotonicMs(),
    after: (ms, callback) => systemClock.after(ms, callback),
    sleep: (ms, signal) => {
      onSleep(ms);
      return systemClock.sleep(ms < 1_000 ? ms : 100, signal);
    },
  };
}

test('a new stream keeps every overwrite, also in an account with limits, and KV clients can open it', async () => {
  const limits = 'jetstream: { max_file: 1GB, max_mem: 0, max_streams: 10 }';
  const config = `accounts { S3: { ${limits}, users: [{ user: s3, password: s3 }] } }\nno_auth_user: s3`;
  nats = await startNats({ config, syncs: false });
  const { plane, bus, overwrite } = await open(1);
  expect([plane.completeness.completeFrom(), plane.completeness.problem()]).toEqual([1, undefined]);
  expect(await overwrite('key')).toBe(OVERWRITES);
  const bucket = await new Kvm(bus.control.nats).open('s3');
  expect((await bucket.get('o.b.key')).json().size).toBe(5);
  let entries = 0;
  for await (const _entry of await bucket.history({ key: 'o.b.key' })) entries += 1;
  expect(entries).toBe(OVERWRITES);
});

test('the stream of an earlier release keeps its limit until the cluster version is raised', async () => {
  nats = await startNats({ servers: 3 });
  const first = await open(1);
  await first.register(2, undefined);
  await removeClusterVersion(first);
  await first.streams.update(METADATA_STREAM, EARLIER_RELEASE);
  await planes.close(first.opened);
  let looks = 0;
  // Counts the pauses of the task that lifts the limit.
  const clock = hurriedClock((ms) => (looks += Number(ms === 1_000)));
  const { plane, streams, register, overwrite } = await open(1, { clock }, first.directory);
  await register(1, VERSION_3_CAPABILITIES);
  const looksBefore = looks;
  await until(async () => looks > looksBefore + 3);
  expect(await overwrite('before')).toBe(8);
  expect(plane.completeness.completeFrom()).toBeUndefined();
  expect(plane.completeness.problem()).toMatch(/does not keep every change yet/);
  expect((await streams.info(METADATA_STREAM)).config.max_msgs).toBe(-1);

  const limitedTo = plane.localSequence;
  await plane.version.raise();
  await until(async () => plane.completeness.problem() === undefined);
  const completeFrom = plane.completeness.completeFrom();
  expect(completeFrom).toBeGreaterThan(limitedTo);
  expect(await overwrite('after')).toBe(OVERWRITES);
  // Both earlier releases refuse a stream with this setting.
  expect((await streams.info(METADATA_STREAM)).config.max_msgs).toBeGreaterThan(0);
  expect((await open(2)).plane.completeness.completeFrom()).toBe(completeFrom);

  const { lastRevision: loweredAt } = await plane.status();
  await streams.update(METADATA_STREAM, { max_msgs_per_subject: 7 });
  await until(async () => plane.completeness.completeFrom() > loweredAt);
  expect(await overwrite('again')).toBe(OVERWRITES);
});

test('nodes that join after the limit was lowered by hand do not outvote the contents of a snapshot', async () => {
  nats = await startNats({ syncs: false });
  const { plane, streams, register, overwrite } = await open(1, { clock: hurriedClock() });
  await register(1, VERSION_3_CAPABILITIES);
  await overwrite('key', someObject({ etag: 'kept' }), 1);
  const [account, created] = ['1', new Date(0).toISOString()];
  const buckets = [{ id: 'b', name: 'b', account }];
  await plane.snapshots.create((number) => ({ v: 1, number, account, created, buckets }));
  await overwrite('key');
  // The server removes the older messages at once, among them the record that the snapshot holds.
  await streams.update(METADATA_STREAM, { max_msgs_per_subject: 7 });
  await until(async () => plane.completeness.completeFrom() > 1);
  await until(async () => plane.messages.truncatedTo > 0);

  for (const id of [2, 3]) await register(id, VERSION_3_CAPABILITIES);
  for (const joined of [await open(2), await open(3)]) {
    const found = await joined.plane.snapshots.object({ snapshot: 1, bucketId: 'b', key: 'key' });
    expect(found?.record.etag).toBe('kept');
  }
}, 60_000);

test('truncation bounds the bytes of a key that is overwritten with large records, and keeps the history complete', async () => {
  nats = await startNats({ syncs: false });
  const { plane, streams, register, overwrite } = await open(1, { streamMessages: 1_000 });
  await register(1, VERSION_3_CAPABILITIES);
  await overwrite('large', someObject({ meta: { filler: 'x'.repeat(700_000) } }), 115);
  await until(async () => {
    await plane.truncate();
    return (await streams.info(METADATA_STREAM)).state.bytes < 71 * 2 ** 20;
  });
  expect((await streams.info(METADATA_STREAM)).state.messages).toBeGreaterThan(50);
  expect(await overwrite('small')).toBe(OVERWRITES);
  expect(plane.completeness.completeFrom()).toBe(1);
});
