// A pass of re-encoding changes where the bytes are stored and nothing else, and loses no race with a client,
// the reclaimer or the orphan collector.

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { decodeNote } from '../../../../../src/metadata/records/event-note.ts';
import { StreamAdmin } from '../../../../../src/net/bus/jetstream/stream-admin.ts';
import { StreamTail } from '../../../../../src/net/bus/jetstream/stream-tail.ts';
import { bodyOf } from '../../../../../src/base/core/body.ts';
import { shardKeyText } from '../../../../../src/base/core/shard-key.ts';
import { MetadataLog } from '../../../../../src/metadata/log/metadata-log.ts';
import { METADATA_STREAM, METADATA_SUBJECTS, parseSubject } from '../../../../../src/metadata/subjects.ts';
import { decodeEmbeddedRecord } from '../../../../../src/objects/write/embedded-record.ts';
import { systemClock } from '../../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../../src/base/platform/log.ts';
import { systemRandom } from '../../../../../src/base/platform/random.ts';
import { NARROW, NEVER, ReencodingBench, WIDE } from '../../../../support/reencoding-bench.ts';
import { until } from '../../../../support/until.ts';
import { verifiableBytes } from '../../../../support/verifiable-bytes.ts';
import { ringWith } from '../../../../support/placement.ts';

const PART_BYTES = 5 * 2 ** 20;
const customerKey = { bytes: Buffer.alloc(32, 7) };
const kms = { algorithm: 'aws:kms', key: 'arn:aws:kms:r:111122223333:key/one', generation: 1 };
const permitKms = () => Promise.resolve();
let bench: ReencodingBench;

beforeEach(async () => {
  bench = await ReencodingBench.start();
});
afterEach(() => bench.close());

const withoutBlobs = ({ blobs: _blobs, ...rest }) => rest;
const expectBytes = async (key, bytes, more = {}) =>
  expect({ key, same: (await bench.read(key, more)).equals(bytes) }).toEqual({ key, same: true });

/** A pass that runs `action` when its first blob is copied and verified, but not committed. */
function passWith(action: (write: string) => Promise<unknown>) {
  let acted: Promise<unknown> | undefined;
  return bench.pass(WIDE, {
    shards: bench.intercept('stat', (_node, [key]) => (acted ??= action(key.writeId))),
  });
}

/** The messages of the metadata stream after a revision. */
async function messagesAfter(revision: number) {
  const connection = bench.nodes[0].bus.control;
  const { lastRevision } = await bench.plane.status();
  const messages = [];
  const tail = new StreamTail({
    ...{ connection, admin: await StreamAdmin.open(connection), name: 'test' },
    ...{ stream: METADATA_STREAM, filter: METADATA_SUBJECTS, start: { applied: revision, safe: revision } },
    ...{ clock: systemClock, random: systemRandom, logger: silentLogger },
    follower: {
      accept: (_state, position) => Promise.resolve(position),
      apply: (batch) => Promise.resolve(void messages.push(...batch.messages)),
    },
  });
  const running = tail.run();
  await until(async () => messages.at(-1)?.sequence >= lastRevision);
  await Promise.all([tail.stop(), running]);
  return messages;
}

test('objects of every size get the code, survive its failures, and leave no old shard', async () => {
  const bodies = [0, 1, 65_536, 65_537, 262_144, 1_000_003].map((size) => verifiableBytes(size));
  for (const body of bodies) await bench.put(`${body.length}`, body);
  for (const code of [WIDE, { k: 1, m: 2 }, WIDE]) {
    expect(await bench.pass(code)).toEqual([]);
    await bench.reclaim();
    expect(await bench.codes()).toEqual([`${code.k}+${code.m}`]);
    expect(bench.storedWrites()).toEqual((await bench.blobs()).map(({ write }) => write).sort());
  }
  for (const node of [2, 5]) bench.shards.fault(node, { down: true });
  for (const body of bodies) await expectBytes(`${body.length}`, body);
  expect(bench.shards.openDownloads).toBe(0);
});

test('versions keep everything but their blobs, usage stays, and every commit is marked as no event', async () => {
  const bucket = bench.versioned;
  const properties = {
    tags: { a: 'b' },
    retention: { mode: 'COMPLIANCE', until: '2999-01-01T00:00:00.000Z' },
    legalHold: 'ON',
    replication: 'COMPLETED',
    copies: { 'arn:aws:s3:::far': { state: 'COMPLETED' } },
  };
  for (let n = 0; n < 3; n += 1) await bench.put('key', verifiableBytes(100_000), { bucket, properties });
  await bench.objects.remove(bench.request('key', { bucket }));
  await bench.put('key', verifiableBytes(5), { bucket, properties, meta: { m: '1' } });
  const state = async () => {
    const query = { bucket, prefix: '', delimiter: '', keyMarker: '', versionMarker: '', limit: 10 };
    const { page } = await bench.objects.listVersions(query);
    const versions = page.entries.map(({ version }) => withoutBlobs(version.record));
    return { versions, usage: bench.plane.usage.of(bucket.id) };
  };
  const before = await state();
  const { lastRevision } = await bench.plane.status();
  await bench.pass();
  expect(await bench.codes()).toEqual(['4+2']);
  expect(await state()).toEqual(before);
  expect(before.versions).toHaveLength(5);
  const commits = (await messagesAfter(lastRevision)).filter(
    ({ subject }) => parseSubject(subject).kind !== 'mark',
  );
  expect(commits.map(({ note }) => decodeNote(note)?.kind)).toEqual(Array(4).fill('revised'));
});

test('encrypted objects are re-encoded twice without their keys, in records that earlier releases refuse', async () => {
  const [small, first] = [verifiableBytes(300_000), verifiableBytes(PART_BYTES)];
  await bench.put('sse-c', small, { customerKey });
  const { secretOf } = bench.kmsSecrets;
  await bench.put('kms', small, { customerKey: secretOf(), properties: { kms } });
  await bench.put('plain', small);
  const upload = await bench.upload('parts', [first, small], { customerKey });
  bench.kmsSecrets = { secretOf: () => Promise.reject(new Error('the key is disabled')) };
  expect(await bench.pass()).toEqual([]);
  expect(await bench.multipart.complete(bench.request('parts', upload))).toMatchObject({ kind: 'completed' });
  expect(await bench.pass({ k: 3, m: 2 })).toEqual([]);
  await bench.reclaim();
  bench.kmsSecrets = { secretOf };
  await expectBytes('sse-c', small, { customerKey });
  await expectBytes('sse-c', small.subarray(70_001, 200_001), { customerKey, range: 'bytes=70001-200000' });
  await expectBytes('kms', small, { permitKms });
  await expectBytes('parts', Buffer.concat([first, small]), { customerKey });
  for (const [key, v] of Object.entries({ 'sse-c': 2, kms: 2, parts: 2, plain: 1 })) {
    const record = await bench.record(key);
    const [blob] = record.blobs;
    const shard = await bench.shards.describe(blob.nodes[0], { writeId: blob.write, index: 0 });
    expect([key, record.v, decodeEmbeddedRecord(shard.record).record]).toMatchObject([
      key,
      v,
      { v, blobs: [blob] },
    ]);
  }
});

test('copies keep sharing one blob', async () => {
  const body = verifiableBytes(200_000);
  await bench.put('source', body);
  for (let n = 0; n < 20; n += 1) await bench.copy('source', `copy-${n}`);
  for (let n = 0; n < 2; n += 1) await bench.copy('source', 'key', { bucket: bench.versioned });
  await bench.pass();
  await bench.reclaim();
  expect(await bench.codes()).toEqual(['4+2']);
  expect(bench.storedWrites()).toHaveLength(1);
  await expectBytes('copy-19', body);
});

test('the parts of an open upload are re-encoded, in more than one batch', async () => {
  await bench.upload(
    'open',
    Array.from({ length: 40 }, () => verifiableBytes(100)),
  );
  const before = await bench.blobs();
  await bench.pass();
  expect(await bench.blobs()).toMatchObject(before.map(({ write }) => ({ origin: write, ...WIDE })));
}, 90_000);

test('an object of many parts takes one commit for each batch of them', async () => {
  const bodies = Array.from({ length: 260 }, () => verifiableBytes(100));
  const stored = await Promise.all(bodies.map((body, n) => bench.put(`part-${n}`, body)));
  const blobs = stored.flatMap(({ record }) => record.blobs);
  const address = { bucketId: bench.plain.id, key: 'large' };
  await bench.plane.objects.put(address, { ...stored[0].record, size: 26_000, blobs }, 'any');
  await Promise.all(bodies.map((_body, n) => bench.objects.remove(bench.request(`part-${n}`))));
  const { lastRevision } = await bench.plane.status();
  await bench.pass();
  const commits = (await messagesAfter(lastRevision)).filter(({ subject }) => subject.endsWith('.large'));
  expect(commits.length).toBeLessThan(7);
  await bench.reclaim();
  expect(await bench.blobs()).toMatchObject(blobs.map(({ write }) => ({ origin: write, ...WIDE })));
  await expectBytes('large', Buffer.concat(bodies));
}, 90_000);

test('an overwrite or deletion during the copy wins, and the new shards are deleted', async () => {
  const newer = verifiableBytes(10);
  for (const action of [() => bench.put('key', newer), () => bench.objects.remove(bench.request('key'))]) {
    await bench.put('key', verifiableBytes(100_000));
    await passWith(action);
    await bench.reclaim();
    expect(await bench.codes()).not.toContain('4+2');
    await until(async () => bench.storedWrites().length === (await bench.blobs()).length);
  }
});

test('tags that change during the copy are kept', async () => {
  await bench.put('key', verifiableBytes(100));
  await passWith(() => bench.objects.revise(bench.request('key', { change: () => ({ tags: { a: 'b' } }) })));
  expect(await bench.record('key')).toMatchObject({ tags: { a: 'b' }, blobs: [WIDE] });
});

test('a re-encoder that was paused until the orphan collector took its shards commits nothing', async () => {
  const body = verifiableBytes(100_000);
  await bench.put('key', body);
  let collected;
  await passWith((write) => bench.plane.blobs.markOrphans([(collected = write)]));
  bench.deleteShards(collected);
  await bench.reclaim();
  expect(await bench.codes()).toEqual(['2+1']);
  await expectBytes('key', body);
});

test('a copy is not switched to a new blob that was reclaimed with its first record', async () => {
  const body = verifiableBytes(100_000);
  await bench.put('a', body);
  await bench.copy('a', 'b');
  const { commitAll } = MetadataLog.prototype;
  let left;
  const spy = jest.spyOn(MetadataLog.prototype, 'commitAll').mockImplementation(async function (commits) {
    // The second record is about to change.
    if (spy.mock.calls.length === 2) {
      left = commits[0].subject.at(-1);
      await bench.objects.remove(bench.request(left === 'a' ? 'b' : 'a'));
      await bench.reclaim();
    }
    return commitAll.call(this, commits);
  });
  await bench.pass().finally(() => spy.mockRestore());
  await bench.reclaim();
  await expectBytes(left, body);
});

test('a copy that was decided before the switch never names the reclaimed blob', async () => {
  const body = verifiableBytes(100_000);
  await bench.put('source', body);
  const { objects } = bench.plane;
  const { put } = objects;
  objects.put = async (...args) => {
    objects.put = put;
    await bench.pass();
    await bench.reclaim();
    return put(...args);
  };
  expect(await bench.copy('source', 'copy', { conditions: { ifNoneMatch: '*' } })).toMatchObject({
    kind: 'copied',
  });
  expect(await bench.codes()).toEqual(['4+2']);
  await expectBytes('copy', body);
});

test('a completion that was decided before the switch never names the reclaimed parts', async () => {
  const parts = [verifiableBytes(PART_BYTES), verifiableBytes(10)];
  const upload = await bench.upload('key', parts);
  const { objects } = bench.plane;
  const { put } = objects;
  objects.put = async (...args) => {
    objects.put = put;
    await bench.pass();
    await bench.reclaim();
    return put(...args);
  };
  const request = bench.request('key', { ...upload, conditions: { ifNoneMatch: '*' } });
  expect(await bench.multipart.complete(request)).toMatchObject({ kind: 'completed' });
  await bench.reclaim();
  await expectBytes('key', Buffer.concat(parts));
});

test('a conditional PUT and a change of the KMS key succeed although the object is re-encoded under them', async () => {
  const body = verifiableBytes(100_000);
  const { record } = await bench.put('key', verifiableBytes(10));
  const bytes = (async function* () {
    await bench.pass();
    yield body;
  })();
  const request = bench.request('key', { conditions: { ifMatch: record.etag } });
  const incoming = { lengthBytes: body.length, bytes, announced: [], claims: () => [] };
  expect(await bench.objects.put(request, incoming, NEVER)).toMatchObject({ kind: 'stored' });
  const pace = (source) => ({
    lengthBytes: source.lengthBytes,
    bytes: (async function* () {
      await bench.pass();
      yield* source.bytes;
    })(),
  });
  const change = bench.request('key', { kms, secret: bench.kmsSecrets.secretOf(), permitKms, pace });
  expect(await bench.multipart.reencrypt(change, NEVER)).toMatchObject({ kind: 'reencrypted' });
  await expectBytes('key', body, { permitKms });
});

test('a slow download finishes with the right bytes after its shards were replaced and deleted', async () => {
  const parts = [verifiableBytes(PART_BYTES), verifiableBytes(300_000)];
  const more = { customerKey, bucket: bench.versioned };
  await bench.multipart.complete(bench.request('key', await bench.upload('key', parts, more)));
  // A memory budget without room for read-ahead makes the download reopen its shards for every cell.
  const reservation = { tryGrow: () => false, shrink: () => undefined, release: () => undefined };
  const admission = {
    reserveDownload: () => Promise.resolve(reservation),
    readOnDemand: (read) => read(),
    ...{ beforeMoving: () => undefined, keepTurn: () => undefined, endTurn: () => undefined },
  };
  const downloads = await Promise.all(
    [{ admission }, {}].map(async (how) => {
      const { body } = await bench.objects.get(bench.request('key', { ...more, ...how }));
      const chunks = body.bytes[Symbol.asyncIterator]();
      return { chunks, read: [Buffer.from((await chunks.next()).value)] };
    }),
  );
  await bench.put('key', verifiableBytes(5), more);
  await bench.pass();
  await bench.reclaim();
  for (const { chunks, read } of downloads) {
    for await (const chunk of { [Symbol.asyncIterator]: () => chunks }) read.push(Buffer.from(chunk));
    expect(Buffer.concat(read).equals(Buffer.concat(parts))).toBe(true);
  }
});

test.each([
  [
    'too few nodes take a shard',
    () => [6, 7].forEach((node) => bench.shards.fault(node, { full: true })),
    'put',
  ],
  ['a new shard is lost before the commit', (_node, [key]) => bench.deleteShards(key.writeId), 'stat'],
  [
    'a new parity shard is wrong',
    (node, key) => {
      if (key.index === 5) bench.shards.stored.get(node).get(shardKeyText(key))[0] ^= 1;
    },
    'get',
  ],
])('the old blob stays when %s', async (_name, fault, method) => {
  const body = verifiableBytes(300_000);
  await bench.put('key', body);
  const shards = bench.intercept(method, async (...args) => fault(...args));
  expect(await bench.pass(WIDE, { shards })).toHaveLength(1);
  await bench.reclaim();
  expect(await bench.blobs()).toMatchObject([NARROW]);
  await until(async () => bench.storedWrites().length === 1);
  await expectBytes('key', body);
});

test('a failure domain that is down does not make a blob depend on one of the others', async () => {
  const racks = ['a', 'a', 'a', 'b', 'b', 'c', 'c'];
  bench.nodes[0].context.ring = ringWith(racks.map((domain, at) => ({ id: at + 1, domain })));
  await bench.put('key', verifiableBytes(300_000));
  const code = { k: 3, m: 2 };
  for (const node of [6, 7]) bench.shards.fault(node, { down: true });
  expect(await bench.pass(code)).toMatchObject([{ code: 'shards-unavailable' }]);
  expect(await bench.blobs()).toMatchObject([NARROW]);
  bench.shards.faults.clear();
  expect(await bench.pass(code)).toEqual([]);
  expect(await bench.blobs()).toMatchObject([code]);
});

test('new shards are deleted if no commit was sent, and kept if its outcome is unknown', async () => {
  const body = verifiableBytes(100_000);
  await bench.put('key', body);
  const lost = new Error('no answer');
  const spies = [];
  const failures = await passWith(async () =>
    spies.push(jest.spyOn(MetadataLog.prototype, 'extent').mockRejectedValue(lost)),
  ).finally(() => spies.forEach((spy) => spy.mockRestore()));
  expect(failures).toEqual([lost]);
  await until(async () => bench.storedWrites().length === 1);
  const { commitAll } = MetadataLog.prototype;
  const spy = jest.spyOn(MetadataLog.prototype, 'commitAll').mockImplementation(async function (commits) {
    await commitAll.call(this, commits);
    throw lost;
  });
  expect(await bench.pass().finally(() => spy.mockRestore())).toEqual([lost]);
  await bench.reclaim();
  expect(await bench.codes()).toEqual(['4+2']);
  await expectBytes('key', body);
});

test('a source that differs from its ETag is not re-encoded, and does not hold up the other objects', async () => {
  const { record } = await bench.put('bad', verifiableBytes(300_000));
  await bench.put('good', verifiableBytes(300_000));
  const [blob] = record.blobs;
  blob.nodes.forEach((node, index) =>
    bench.shards.stored
      .get(node)
      .get(shardKeyText({ writeId: blob.write, index }))
      .fill(0),
  );
  expect(await bench.pass()).toMatchObject([{ code: 'body-digest-mismatch' }]);
  expect(await bench.blobs()).toMatchObject([NARROW, WIDE]);
});

test('an object whose ETag is made of its CRC is re-encoded, and keeps that ETag', async () => {
  const bytes = verifiableBytes(300_000);
  const body = { ...bodyOf(bytes), announced: ['crc64nvme'], skipsMd5: true };
  const { record } = await bench.objects.put(bench.request('chunk'), body, NEVER);
  expect(record.etag).toMatch(/^[0-9a-f]{16}0+493e0$/);
  expect(await bench.pass(WIDE)).toEqual([]);
  await bench.reclaim();
  expect(await bench.codes()).toEqual([`${WIDE.k}+${WIDE.m}`]);
  await expectBytes('chunk', bytes, { conditions: { ifMatch: `"${record.etag}"` } });
});
