// A writer is paused at every pause point, for longer than every grace period, while the other nodes collect orphans,
// reclaim blobs and truncate the stream. Afterwards every record has all its shards, and nothing acknowledged is lost.
//
// The operation runs once for each of its points, each time in its own bucket, and all runs share one pause.
// WRITER_PAUSES=all runs every scenario in every mode, which takes a minute.

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import './model/real-io.ts';

const { Cluster, KEPT_MESSAGES } = await import('./cluster.ts');
const { addStreamPoints, Pause } = await import('./pause-points.ts');
const { SCENARIOS } = await import('./scenarios.ts');

/** Both grace periods of the orphan collector with their intervals, and the duplicate window of the stream. */
const PAUSE_MS = 35_000;
/** A run may have more points than the first one, because it has to write a guard. */
const SPARE_POINTS = 6;
const EVERYTHING = { prefix: '', delimiter: '', keyMarker: '', versionMarker: '', limit: 100 };

const ALL = Object.keys(SCENARIOS);
const MODES = [
  {
    name: 'a request that stalls',
    freezes: false,
    truncates: false,
    sample: [
      'PUT with If-Match',
      'PUT of a version',
      'PUT that loses an answer and is overwritten',
      'PUT while a locked version is written',
      'CompleteMultipartUpload while the upload is aborted',
      'copy while its source is deleted',
      're-encryption',
      'shard move',
      'repair',
      'repair while the object is overwritten',
    ],
  },
  {
    name: 'a request that stalls while the stream is truncated',
    freezes: false,
    truncates: true,
    sample: ['UploadPart while the upload is completed'],
  },
  {
    name: 'a process that is frozen while the stream is truncated',
    freezes: true,
    truncates: true,
    sample: [
      'PUT',
      'UploadPart',
      'copy while its source is deleted',
      'DELETE while a locked version is written',
    ],
  },
];

describe.each(MODES)('$name', ({ freezes, truncates, sample }) => {
  let cluster;
  let removePoints;
  let buckets = 0;

  beforeEach(async () => {
    removePoints = addStreamPoints();
    cluster = new Cluster(truncates ? KEPT_MESSAGES : 1_000_000);
    await cluster.start();
  });
  afterEach(async () => {
    removePoints();
    await cluster.close();
  });

  async function prepare(scenario) {
    const [writer, other] = cluster.nodes;
    buckets += 1;
    const declared = { name: `bucket-${buckets}`, account: '1', region: 'here', public: false };
    const place = { writer, other, bucket: await other.buckets.declare(declared), shards: cluster.shards };
    await scenario.prepare(place);
    await writer.metadata.blobs.catchUp();
    return place;
  }

  function act(scenario, place, pause) {
    pause.losesAnswer = scenario.losesAnswer === true;
    return pause
      .run(() => scenario.act(place))
      .then(
        (outcome) => outcome.kind ?? outcome,
        (error) => {
          if (error.retryable !== true) throw error;
          return 'failed';
        },
      );
  }

  async function expectAllShards({ other, bucket }) {
    const { entries } = await other.metadata.versions.list({ bucketId: bucket.id, ...EVERYTHING });
    for (const { write, nodes, missing = [] } of entries.flatMap(({ version }) => version.record.blobs))
      for (const [index, node] of nodes.entries())
        if (!missing.includes(index))
          expect(await cluster.shards.stat(node, [{ writeId: write, index }])).toEqual([true]);
  }

  async function pauseEverywhere(scenario) {
    const [writer] = cluster.nodes;
    const unpaused = new Pause(Infinity, Promise.resolve());
    expect(await act(scenario, await prepare(scenario), unpaused)).not.toBe('failed');
    const places = await Promise.all(
      Array.from({ length: unpaused.passed + SPARE_POINTS }, () => prepare(scenario)),
    );
    // Revocation is shared between operations, so it must not be pending when one of them is paused.
    await writer.metadata.buckets.enforce(cluster.stream.lastSequence);
    let resume;
    const resumed = new Promise((resolve) => (resume = resolve));
    const pauses = places.map((_, at) => new Pause(at + 1, resumed));
    const outcomes = Promise.all(places.map((place, at) => act(scenario, place, pauses[at])));
    await cluster.time.sleep(1_000);
    const reached = pauses.map(({ isReached }) => isReached);
    if (freezes) writer.process.freeze();
    await Promise.all(places.map((place) => scenario.meanwhile?.(place)));
    await cluster.time.sleep(PAUSE_MS);
    if (truncates) await cluster.truncateAll(cluster.nodes.slice(freezes ? 1 : 0));
    // The paused requests go on before the view of their node has caught up.
    resume();
    writer.process.thaw();
    const kinds = await outcomes;
    await cluster.time.sleep(freezes ? 5_000 : 100);
    expect([reached.at(0), reached.at(-1)]).toEqual([true, false]);
    for (const [at, place] of places.entries()) {
      try {
        await expectAllShards(place);
        await scenario.check(place, kinds[at]);
      } catch (error) {
        throw new Error(`paused at point ${at + 1}, outcome ${kinds[at]}: ${error.message}`, {
          cause: error,
        });
      }
    }
  }

  test.each(process.env['WRITER_PAUSES'] === 'all' ? ALL : sample)(
    '%s',
    (name) => cluster.run(() => pauseEverywhere(SCENARIOS[name])),
    120_000,
  );
});
