// A stream that lost its records must not decide anything.

import { cp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { jetstreamManager } from '@nats-io/jetstream';
import { connect } from '@nats-io/transport-node';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';

import { composeVersionId, nodeId } from '../../../src/base/core/ids.ts';
import { barrierSubject, SUCCESSION_SUBJECT } from '../../../src/metadata/subjects.ts';
import { VIEW_FILE } from '../../../src/metadata/view/view-file.ts';
import { View } from '../../../src/metadata/view/view.ts';
import { SKIPPED_NUMBERS } from '../../../src/metadata/snapshots/snapshot-numbers.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { keysOf, MetadataPlanes, type TestPlane } from '../../support/metadata-planes.ts';
import { someBlob, someBucket, someObject, somePart, someUpload } from '../../support/sample-records.ts';
import { startNats, type TestNats } from '../../support/nats-server.ts';
import { until } from '../../support/until.ts';

let nats: TestNats;
const planes = new MetadataPlanes();
const address = { bucketId: 'b', key: 'k' };

beforeEach(async () => {
  nats = await startNats();
});
afterEach(async () => {
  await planes.closeAll();
  await nats.stop();
});

const untilFenced = ({ plane }: TestPlane) => until(async () => (await plane.status()).fenced, 20_000);

async function remakeStream({ bus }: TestPlane): Promise<void> {
  const manager = await jetstreamManager(bus.control.nats);
  const { config } = await manager.streams.info('KV_s3');
  await manager.streams.delete('KV_s3');
  await manager.streams.add(config);
}

async function refusesEverything({ plane }: TestPlane): Promise<void> {
  const fenced = { code: 'metadata-fenced' };
  await expect(plane.objects.get(address)).rejects.toMatchObject(fenced);
  await expect(plane.objects.put(address, someObject(), 'any')).rejects.toMatchObject(fenced);
  await expect(plane.objects.remove(address, 'r', 'any')).rejects.toMatchObject(fenced);
  await expect(plane.buckets.get('b')).rejects.toMatchObject(fenced);
  await expect(keysOf(plane, 'b')).rejects.toMatchObject(fenced);
  expect(await plane.reclaimable(0, 10)).toEqual([]);
}

describe('a fence', () => {
  test('rises when the stream was re-created, survives a restart, and stops reclaiming', async () => {
    const one = await planes.open(nats.urls, 1);
    await one.plane.objects.put(address, someObject({ blobs: [someBlob()] }), 'any');
    await one.plane.objects.put(address, someObject(), 'any');
    await keysOf(one.plane, 'b');
    expect(await one.plane.reclaimable(0, 10)).toHaveLength(1);
    await remakeStream(one);
    await untilFenced(one);
    await refusesEverything(one);
    await planes.close(one);
    const again = await planes.open(nats.urls, 1, one.directory);
    expect((await again.plane.status()).fenceReason).toContain('recreated');
    await refusesEverything(again);
  });

  test('rises when the stream was re-created while the node was down', async () => {
    const one = await planes.open(nats.urls, 1);
    await one.plane.objects.put(address, someObject(), 'any');
    await keysOf(one.plane, 'b');
    await planes.close(one);
    const admin = await planes.open(nats.urls, 2);
    await remakeStream(admin);
    const again = await planes.open(nats.urls, 1, one.directory);
    await untilFenced(again);
    await refusesEverything(again);
  });

  test('rises before a put that only the new stream has seen is acknowledged', async () => {
    // The tail needs a moment to notice; the sequence of the acknowledgement gives the new stream away at once.
    const one = await planes.open(nats.urls, 1);
    for (let at = 0; at < 20; at += 1) await one.plane.objects.put(address, someObject(), 'any');
    await keysOf(one.plane, 'b');
    await remakeStream(one);
    const outcome = await one.plane.objects
      .put(address, someObject(), 'any')
      .catch((error: unknown) => error);
    expect(outcome).toMatchObject({ code: 'metadata-fenced' });
  });
});

test('a restored older copy of the stream fences the node before it acknowledges or denies anything', async () => {
  const one = await planes.open(nats.urls, 1);
  const kept = await one.plane.objects.put(address, someObject(), 'any');
  expect(kept.kind).toBe('committed');
  const { server } = nats;
  await server.kill('SIGTERM');
  const [files, copy] = [join(server.directory, server.name), join(server.directory, 'copy')];
  await cp(files, copy, { recursive: true });
  await server.restart();
  const later = { ...address, key: 'written after the copy' };
  for (let at = 0; at < 5; at += 1) await one.plane.objects.put(later, someObject(), 'any');
  await keysOf(one.plane, 'b');
  await server.kill('SIGTERM');
  await rm(files, { recursive: true });
  await rename(copy, files);
  await server.restart();
  // Absence is never told: not at once, not later.
  const looked: unknown = await one.plane.objects.get(later).catch((error: unknown) => error);
  expect(looked).toMatchObject({ code: expect.stringMatching(/^metadata-(fenced|unavailable)$/) });
  const put: unknown = await one.plane.objects
    .put(address, someObject(), 'any')
    .catch((error: unknown) => error);
  expect(put).toMatchObject({ code: 'metadata-fenced' });
  expect((await one.plane.status()).fenceReason).toMatch(/went backwards|recreated/);
  await refusesEverything(one);
  // The fence is permanent, and also applies to a new process.
  await planes.close(one);
  const again = await planes.open(nats.urls, 1, one.directory);
  await refusesEverything(again);
});

test('a missing stream is not re-created by a node that has followed it', async () => {
  const one = await planes.open(nats.urls, 1);
  await one.plane.objects.put(address, someObject(), 'any');
  await keysOf(one.plane, 'b');
  await planes.close(one);
  const fresh = await planes.open(nats.urls, 3);
  const freshManager = await jetstreamManager(fresh.bus.control.nats);
  await freshManager.streams.delete('KV_s3');
  await expect(planes.open(nats.urls, 1, one.directory, { startTimeoutMs: 300 })).rejects.toMatchObject({
    code: 'metadata-unavailable',
  });
  await expect(freshManager.streams.info('KV_s3')).rejects.toThrow('stream not found');
});

test('an existing stream that any replica may answer for is refused, with the reason', async () => {
  const one = await planes.open(nats.urls, 1);
  const manager = await jetstreamManager(one.bus.control.nats);
  await manager.streams.update('KV_s3', { allow_direct: true });
  await planes.close(one);
  await expect(planes.open(nats.urls, 1, one.directory)).rejects.toMatchObject({
    code: 'server-unsuitable',
    message: expect.stringContaining('allow_direct'),
  });
});

test('records that the leader has lost are still found', async () => {
  const one = await planes.open(nats.urls, 1);
  const record = someObject();
  const done = await one.plane.objects.put(address, record, 'any');
  if (done.kind !== 'committed') throw new Error('not committed');
  await keysOf(one.plane, 'b');
  const manager = await jetstreamManager(one.bus.control.nats);
  await manager.streams.deleteMessage('KV_s3', done.revision);
  expect((await one.plane.objects.get(address))?.record).toEqual(record);
});

describe('a stream that was lost as a whole', () => {
  const bucket = someBucket('b', { id: 'b' });
  const upload = someUpload({ key: 'k' });

  /** A bucket, objects, an archived version, a marker of a deletion, an upload with a part, and something that was deleted. */
  async function fill({ plane }: TestPlane): Promise<void> {
    await plane.buckets.put(bucket, 'absent');
    await plane.objects.put(address, someObject({ etag: 'plain' }), 'any');
    await plane.objects.put({ bucketId: 'b', key: 'gone' }, someObject({ etag: 'retained' }), 'any');
    const { account, created } = bucket;
    const buckets = [{ id: 'b', name: 'b', account }];
    await plane.snapshots.create((number) => ({ v: 1, number, account, created, buckets }));
    await plane.objects.remove({ bucketId: 'b', key: 'gone' }, 'r', 'any');
    const versioned = { bucketId: 'b', key: 'a/versioned \u0000 ü' };
    const first = await plane.objects.put(versioned, someObject({ etag: 'first' }), 'absent');
    if (first.kind !== 'committed') throw new Error('not committed');
    const archived = await plane.objects.get(versioned);
    const versionId = composeVersionId(Date.now(), systemRandom.bytes(16), undefined);
    const head = someObject({
      etag: 'second',
      versionId,
    });
    const expected = { revision: first.revision };
    await plane.objects.change(versioned, { head, expected, archived: archived!.record });
    await plane.usage.setQuota(bucket.account, { objects: 7 });
    await plane.uploads.create('b', upload);
    await plane.uploads.putPart({ bucketId: 'b', key: 'k', uploadId: upload.id }, somePart({ etag: 'part' }));
  }

  async function expectFilled({ plane }: TestPlane): Promise<void> {
    expect(await keysOf(plane, 'b')).toEqual(['a/versioned \u0000 ü', 'k']);
    expect((await plane.objects.get(address))?.record.etag).toBe('plain');
    expect(await plane.objects.get({ bucketId: 'b', key: 'gone' })).toBeUndefined();
    const retained = await plane.snapshots.object({ snapshot: 1, bucketId: 'b', key: 'gone' });
    expect(retained).toMatchObject({ record: { etag: 'retained' } });
    const versioned = { bucketId: 'b', key: 'a/versioned \u0000 ü' };
    expect((await plane.objects.get(versioned))?.record.etag).toBe('second');
    expect((await plane.versions.get({ ...versioned, version: 'null' }))?.record.etag).toBe('first');
    expect((await plane.buckets.get('b'))?.record).toEqual(bucket);
    expect(plane.usage.quotaOf(bucket.account)).toEqual({ objects: 7 });
    const { parts } = await plane.uploads.parts({ bucketId: 'b', key: 'k', uploadId: upload.id }, 0, 10);
    expect(parts.map(({ record }) => record.etag)).toEqual(['part']);
  }

  test('is re-created from a view; the other nodes wait for it and follow it', async () => {
    const [one, two] = [await planes.open(nats.urls, 1), await planes.open(nats.urls, 2)];
    await fill(one);
    for (const plane of [one, two]) await expectFilled(plane);
    for (const plane of [one, two]) await planes.close(plane);
    await removeStream();
    const waiting = planes.open(nats.urls, 2, two.directory);
    const restored = await planes.open(nats.urls, 1, one.directory, { restores: true });
    await expectFilled(restored);
    const followed = await waiting;
    await expectFilled(followed);
    const { config, state } = await (
      await jetstreamManager(restored.bus.control.nats)
    ).streams.info('KV_s3', {
      subjects_filter: '>',
    });
    expect(Object.keys(state.subjects!).filter((subject) => !subject.startsWith('$KV.s3._'))).toEqual([]);
    expect(restored.plane.completeness.completeFrom()).toBe(config.first_seq);
    // Everything works again, at once and after another start.
    await restored.plane.objects.put(
      { bucketId: 'b', key: 'later' },
      someObject({ etag: 'later' }),
      'absent',
    );
    const later = { snapshot: 1, bucketId: 'b', key: 'later' };
    expect(await followed.plane.snapshots.object(later)).toBeUndefined();
    const next = await followed.plane.snapshots.create((number, [first]) => ({ ...first!, number }));
    // The view may lack snapshots that the lost stream had, so their numbers are skipped.
    expect(next.record.number).toBeGreaterThan(SKIPPED_NUMBERS);
    await planes.close(followed);
    const again = await planes.open(nats.urls, 2, two.directory);
    expect((await again.plane.objects.get({ bucketId: 'b', key: 'later' }))?.record.etag).toBe('later');
    expect((await again.plane.status()).fenced).toBe(false);
  });

  test('lifts the fence of nodes that saw it being re-created, empty', async () => {
    const one = await planes.open(nats.urls, 1);
    await fill(one);
    await expectFilled(one);
    await remakeStream(one);
    await untilFenced(one);
    await planes.close(one);
    const restored = await planes.open(nats.urls, 1, one.directory, { restores: true });
    await expectFilled(restored);
    expect((await restored.plane.status()).fenced).toBe(false);
  });

  test('is not restored over foreign records, nor followed by a view that is ahead of it', async () => {
    const [one, two] = [await planes.open(nats.urls, 1), await planes.open(nats.urls, 2)];
    await fill(one);
    for (const plane of [one, two]) await expectFilled(plane);
    await planes.close(two);
    await one.plane.objects.put({ bucketId: 'b', key: 'more' }, someObject(), 'any');
    await keysOf(one.plane, 'b');
    await planes.close(one);
    await removeStream();
    const emptyNode = await planes.open(nats.urls, 3);
    await emptyNode.plane.buckets.put(someBucket('theirs'), 'absent');
    const restoring = { restores: true };
    await expect(planes.open(nats.urls, 2, two.directory, restoring)).rejects.toThrow(
      /holds records already/,
    );
    await planes.close(emptyNode);
    await removeStream();
    await planes.open(nats.urls, 2, two.directory, restoring);
    await expect(planes.open(nats.urls, 1, one.directory)).rejects.toThrow(/the view of this node goes to/);
  });

  test('a view that is behind fetches the restored one, and conditions on old records still hold', async () => {
    const [one, two] = [await planes.open(nats.urls, 1), await planes.open(nats.urls, 2)];
    await planes.close(two);
    await fill(one);
    await expectFilled(one);
    await planes.close(one);
    await removeStream();
    await planes.open(nats.urls, 1, one.directory, { restores: true });
    const followed = await planes.open(nats.urls, 2, two.directory);
    await expectFilled(followed);
    const { objects } = followed.plane;
    const { revision } = (await objects.get(address))!;
    expect((await objects.put(address, someObject(), 'absent')).kind).toBe('conflict');
    expect((await objects.put(address, someObject(), { revision })).kind).toBe('committed');
  });

  test('an interrupted restore makes the other nodes wait, and is finished by the next start', async () => {
    const one = await lostUnder();
    const dying = {
      restores: true,
      startTimeoutMs: 0,
      onRestore: () => Promise.reject(new Error('power cut')),
    };
    await expect(planes.open(nats.urls, 1, one, dying)).rejects.toThrow();
    const { logger, hasSaid } = recordingLogger();
    const empty = planes.open(nats.urls, 2, undefined, { logger });
    await until(() => hasSaid('is being restored'));
    await expectFilled(await planes.open(nats.urls, 1, one, { restores: true }));
    await expectFilled(await empty);
  });

  test('a running node that appends to an unfinished restore neither fences the others nor ends it', async () => {
    const [one, two] = [await planes.open(nats.urls, 1), await planes.open(nats.urls, 2)];
    await fill(one);
    for (const plane of [one, two]) await expectFilled(plane);
    await Promise.all([planes.close(one), planes.close(two)]);
    await removeStream();
    const onRestore = async () => {
      const client = await connect({ servers: [...nats.urls] });
      await client.request(barrierSubject(nodeId(3)));
      await client.close();
      throw new Error('power cut');
    };
    const dying = { restores: true, startTimeoutMs: 0, onRestore };
    await expect(planes.open(nats.urls, 1, one.directory, dying)).rejects.toThrow(/power cut/);
    const { logger, hasSaid } = recordingLogger();
    const waiting = planes.open(nats.urls, 2, two.directory, { logger });
    await until(() => hasSaid('is being restored'), 10_000);
    await expectFilled(await planes.open(nats.urls, 1, one.directory, { restores: true }));
    await expectFilled(await waiting);
  });

  test.each([true, false])('a restore by an earlier version (finished: %s) is taken over', async (done) => {
    const directory = await lostUnder();
    const view = await View.open({ directory, clock: systemClock, logger: silentLogger });
    const succession = { v: 1, from: view.stream, applied: view.position.applied, done };
    const records = [...view.records()];
    await view.close();
    const maker = await planes.open(nats.urls, 9);
    const publisher = maker.bus.control.nats;
    await publisher.request(SUCCESSION_SUBJECT, JSON.stringify(succession), { timeout: 20_000 });
    for (const { subject, payload } of done ? records : records.slice(0, 2))
      await publisher.request(subject, payload, { timeout: 20_000 });
    // That version restored no quotas; an operator set them again.
    if (done) await maker.plane.usage.setQuota(bucket.account, { objects: 7 });
    await planes.close(maker);
    await expectFilled(await planes.open(nats.urls, 1, directory, { restores: !done }));
  });

  test('a node without data creates no stream next to a node that has data, or has not answered', async () => {
    const one = await lostUnder();
    const { logger, hasSaid } = recordingLogger();
    const newcomer = { logger, peers: [{ id: nodeId(1), isRequired: true }], startTimeoutMs: 300 };
    const refused = planes.open(nats.urls, 2, undefined, newcomer).catch((error: unknown) => error);
    await until(() => hasSaid('start node 1'));
    const holder = { peers: [], startTimeoutMs: 2_000 };
    await expect(planes.open(nats.urls, 1, one, holder)).rejects.toThrow(/is missing/);
    expect(await refused).toMatchObject({ message: expect.stringContaining('node 1 has data') });
  });

  test('a marked node leaves the restore to a node whose view goes further', async () => {
    const behind = await planes.open(nats.urls, 2);
    await planes.close(behind);
    const one = await lostUnder();
    const { logger, hasSaid } = recordingLogger();
    const unmarked = { peers: [], logger };
    const ahead = planes.open(nats.urls, 1, one, unmarked);
    await until(() => hasSaid('is missing'));
    const marked = { restores: true, logger, peers: [{ id: nodeId(1), isRequired: true }] };
    const waiting = planes.open(nats.urls, 2, behind.directory, marked);
    await until(() => hasSaid('the view of node 1 goes to'));
    // Stands in for marking node 1 and starting it again.
    const copy = await planes.directory();
    await cp(one, copy, { recursive: true, filter: (name) => !name.endsWith('-lock') });
    await planes.open(nats.urls, 3, copy, { restores: true });
    for (const opening of [ahead, waiting]) await expectFilled(await opening);
  });

  test('is not restored from a view that may answer wrongly, and the message names the intact one', async () => {
    const intact = await planes.open(nats.urls, 2);
    await planes.close(intact);
    const damaged = await lostUnder();
    const copy = await planes.directory();
    await cp(damaged, copy, { recursive: true, filter: (name) => !name.endsWith('-lock') });
    const bytes = await readFile(join(damaged, VIEW_FILE), 'latin1');
    expect(bytes).toContain(bucket.account);
    await writeFile(
      join(damaged, VIEW_FILE),
      bytes.replaceAll(bucket.account, 'x'.repeat(bucket.account.length)),
      'latin1',
    );
    const alone = planes.open(nats.urls, 1, damaged, { restores: true, startTimeoutMs: 300 });
    await expect(alone).rejects.toThrow('cannot be restored from the view');
    const { logger, hasSaid } = recordingLogger();
    const marked = (peer) => ({ restores: true, logger, peers: [{ id: nodeId(peer), isRequired: true }] });
    const waiting = [planes.open(nats.urls, 1, damaged, marked(2))];
    // Node 2 would restore from its own view if node 1 did not answer yet.
    await until(() => hasSaid('node 2 may have an intact one'));
    waiting.push(planes.open(nats.urls, 2, intact.directory, marked(1)));
    await until(() => hasSaid('that of node 2 is intact'));
    await until(() => hasSaid('That view is damaged and cannot be handed over'));
    await planes.open(nats.urls, 3, copy, { restores: true });
    for (const opening of waiting) await expectFilled(await opening);
  });

  /** Fills a stream through node 1 and loses it. Returns the directory of the view. */
  async function lostUnder(): Promise<string> {
    const one = await planes.open(nats.urls, 1);
    await fill(one);
    await expectFilled(one);
    await planes.close(one);
    await removeStream();
    return one.directory;
  }

  async function removeStream(): Promise<void> {
    const connection = await connect({ servers: [...nats.urls] });
    await (await jetstreamManager(connection)).streams.delete('KV_s3');
    await connection.close();
  }
});

function recordingLogger() {
  const lines: string[] = [];
  const warn = (...words: unknown[]): void => void lines.push(JSON.stringify(words));
  return {
    logger: { ...silentLogger, warn },
    hasSaid: (text: string) => Promise.resolve(lines.some((line) => line.includes(text))),
  };
}
