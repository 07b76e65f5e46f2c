// A writer is paused at every pause point while node 3, or its disk, is removed with its shards. No record that
// is committed afterwards counts those shards.

import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { EVERY_PENDING_WRITE } from '../../../src/metadata/records/commits.ts';
import './model/real-io.ts';

const { Cluster } = await import('./cluster.ts');
const { addStreamPoints, Pause } = await import('./pause-points.ts');
const { SCENARIOS } = await import('./scenarios.ts');

const SPARE_POINTS = 6;
const EVERYTHING = { prefix: '', delimiter: '', keyMarker: '', versionMarker: '', limit: 100 };
const NEW_BLOBS = ['PUT', 'PUT of a version', 'UploadPart', 're-encryption'];
/** What these scenarios do meanwhile is left out here. */
const COMPLETION = 'CompleteMultipartUpload while the upload is aborted';
const COPY = 'copy while its source is deleted';

let cluster;
let removePoints;

beforeEach(async () => {
  removePoints = addStreamPoints();
  cluster = new Cluster(1_000_000);
  await cluster.start();
});
afterEach(async () => {
  removePoints();
  await cluster.close();
});

async function prepare(scenario, number) {
  const [writer, other] = cluster.nodes;
  const declared = { name: `bucket-${number}`, account: '1', region: 'here', public: false };
  const place = { writer, other, bucket: await other.buckets.declare(declared), shards: cluster.shards };
  await scenario.prepare(place);
  await writer.metadata.blobs.catchUp();
  return place;
}

const act = (scenario, place, pause) =>
  pause
    .run(() => scenario.act(place))
    .then(
      () => 'done',
      (error) => (error.retryable === true ? error.code : Promise.reject(error)),
    );

/** The blobs that the key and the parts of the upload name. */
async function blobsOf({ other: { metadata }, bucket, uploadId = '' }) {
  const { entries } = await metadata.versions.list({ bucketId: bucket.id, ...EVERYTHING });
  const { parts } = await metadata.uploads.parts({ bucketId: bucket.id, key: 'key', uploadId }, 0, 10);
  const held = (holder, { record }) => record.blobs.map((blob) => ({ holder, ...blob }));
  return [
    ...entries.flatMap(({ version }) => held('key', version)),
    ...parts.flatMap((one) => held('part', one)),
  ];
}

/** Resolves with the blobs that a bucket names more often than when `remove` had finished. */
async function committedAfter(scenario, remove, expected = ['done', 'shards-unavailable']) {
  const unpaused = new Pause(Infinity, Promise.resolve());
  await act(scenario, await prepare(scenario, 0), unpaused);
  const places = await Promise.all(
    Array.from({ length: unpaused.passed + SPARE_POINTS }, (_, at) => prepare(scenario, at + 1)),
  );
  await cluster.nodes[0].metadata.buckets.enforce(cluster.stream.lastSequence);
  let resume;
  const resumed = new Promise((resolve) => (resume = resolve));
  const outcomes = Promise.all(places.map((place, at) => act(scenario, place, new Pause(at + 1, resumed))));
  await cluster.time.sleep(1_000);
  await remove(cluster.nodes[1].metadata);
  const before = await Promise.all(places.map(blobsOf));
  resume();
  expect(await outcomes).toEqual(expect.arrayContaining(expected));
  const after = await Promise.all(places.map(blobsOf));
  const count = (blobs, { write, holder }) =>
    blobs.filter((blob) => blob.write === write && blob.holder === holder).length;
  return after.flatMap((blobs, at) => blobs.filter((blob) => count(blobs, blob) > count(before[at], blob)));
}

async function removeNode({ members }) {
  const nodes = [1, 2].map((id) => ({ id, weight: 1, state: 'active', since: 1 }));
  await members.changeRing({ v: 1, epoch: 2, nodes, changed: '' }, 'absent');
  await members.enforceRing();
}

test(
  'a copy needs only a readable source, and lists the shard of a removed node as missing',
  () =>
    cluster.run(async () => {
      const late = await committedAfter(SCENARIOS[COPY], removeNode, ['done']);
      expect(late.length).toBeGreaterThan(0);
      // Each blob is there twice: as the unchanged source, and as the copy.
      expect(late.filter(({ nodes, missing }) => missing?.includes(nodes.indexOf(3)))).toHaveLength(
        late.length / 2,
      );
    }),
  120_000,
);

test.each([...NEW_BLOBS, COMPLETION])(
  '%s is not committed below the write floor after a node was removed',
  (name) =>
    cluster.run(async () => {
      const late = await committedAfter(SCENARIOS[name], removeNode);
      expect(late).toEqual([]);
    }),
  120_000,
);

test.each(['PUT', 'UploadPart'])(
  '%s does not count a shard that was removed with a disk',
  (name) =>
    cluster.run(async () => {
      const late = await committedAfter(SCENARIOS[name], async ({ blobs }) => {
        cluster.shards.stored.get(3).clear();
        await blobs.markOrphans([EVERY_PENDING_WRITE]);
      });
      for (const { write } of late)
        expect(await cluster.shards.stat(3, [{ writeId: write, index: 1 }])).toEqual([true]);
    }),
  120_000,
);
