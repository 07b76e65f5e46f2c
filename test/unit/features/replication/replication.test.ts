// What decides how versions go to other sites: in which parts, how many at once, and what is remembered.

import { Readable } from 'node:stream';
import { describe, expect, test } from '@jest/globals';
import { OpenUploads } from '../../../../src/features/replication/open-uploads.ts';
import { planParts } from '../../../../src/features/replication/part-plan.ts';
import { BandwidthLimit } from '../../../../src/features/replication/bandwidth-limit.ts';
import { TransferGate } from '../../../../src/features/replication/transfer-gate.ts';
import { pendingFor, withCopy } from '../../../../src/objects/copy-state.ts';
import { someBucket } from '../../../support/sample-records.ts';
import { TestClock } from '../../../support/test-clock.ts';

const MIB = 1024 * 1024;

describe('parts of a version', () => {
  const sizes = (plan) => plan.parts.map(({ start, end }) => end - start);

  test('match the uploaded parts, with their numbers and composite checksum', () => {
    const parts = [
      { number: 2, size: 6 * MIB, checksum: 'AAAAAA==' },
      { number: 7, size: 3, checksum: 'BBBBBB==' },
    ];
    const plan = planParts({ size: 6 * MIB + 3, parts, checksums: { crc32: 'CCCCCC==-2' } });
    expect(plan.parts).toEqual([
      { number: 2, start: 0, end: 6 * MIB, checksum: 'AAAAAA==' },
      { number: 7, start: 6 * MIB, end: 6 * MIB + 3, checksum: 'BBBBBB==' },
    ]);
    expect(plan.checksum).toMatchObject({ algorithm: 'crc32', type: 'COMPOSITE' });
  });

  test('are split up if it was a single body, or its parts are too large for a slow link', () => {
    expect(sizes(planParts({ size: 20 * MIB }))).toEqual([8 * MIB, 8 * MIB, 4 * MIB]);
    const coarse = [{ number: 1, size: 100 * MIB }];
    const plan = planParts({ size: 100 * MIB, parts: coarse, checksums: { sha256: 'x-1' } });
    expect(sizes(plan)).toHaveLength(13);
    // It cannot be verified for other parts.
    expect(plan.checksum).toBeUndefined();
  });

  test('never exceed the number that S3 allows', () => {
    const { parts } = planParts({ size: 5 * 1024 * 1024 * MIB });
    expect(parts.length).toBeLessThanOrEqual(10_000);
    expect(parts.at(-1).end).toBe(5 * 1024 * 1024 * MIB);
  });
});

test('a slow link carries one large body at a time, and a fast one several', async () => {
  const clock = new TestClock();
  const gate = new TransferGate(clock);
  let [underWay, most] = [0, 0];
  const send = (lastsMs) =>
    gate.pass(async () => {
      underWay += 1;
      most = Math.max(most, underWay);
      await clock.sleep(lastsMs);
      underWay -= 1;
    });
  const many = (lastsMs) => Promise.all(Array.from({ length: 20 }, () => send(lastsMs)));
  const run = async (work) => {
    let isDone = false;
    void work.then(() => (isDone = true));
    while (!isDone) await clock.advance(1_000);
  };
  await run(many(1_000));
  expect(most).toBeGreaterThan(4);
  await run(many(60_000));
  most = 0;
  await run(many(60_000));
  expect(most).toBe(1);
});

describe('the bandwidth limit of a site', () => {
  const MIB_PER_SECOND = { bytesPerSecondMax: MIB };
  const fullSpeed = { start: 22 * 60, end: 6 * 60 };

  /** By the clock on the wall here, wherever that is. */
  async function at(hour, minute, config) {
    const clock = new TestClock();
    await clock.advance(new Date(2026, 0, 5, hour, minute).getTime());
    return { clock, bandwidth: new BandwidthLimit(config, clock) };
  }

  /** Seconds until all of it has gone. */
  async function secondsOf({ clock, bandwidth }, mib) {
    const pieces = Array.from({ length: mib * 4 }, () => new Uint8Array(MIB / 4));
    const body = bandwidth.throttle({ lengthBytes: mib * MIB, bytes: Readable.from(pieces) });
    const beganMs = clock.nowMs();
    let endedMs;
    void (async () => {
      for await (const _piece of body.bytes);
      endedMs = clock.nowMs();
    })();
    while (endedMs === undefined) await clock.advance(1_000);
    return Math.round((endedMs - beganMs) / 1000);
  }

  test('applies by day and not in the unlimited hours, also after midnight', async () => {
    const config = { ...MIB_PER_SECOND, fullSpeed };
    for (const [hour, minute, seconds] of [
      [12, 0, 20],
      [21, 59, 20],
      [22, 0, 0],
      [3, 30, 0],
      [5, 59, 0],
      [6, 0, 20],
    ])
      expect([hour, minute, await secondsOf(await at(hour, minute, config), 20)]).toEqual([
        hour,
        minute,
        seconds,
      ]);
    expect(await secondsOf(await at(23, 0, MIB_PER_SECOND), 20)).toBe(20);
  });

  test('can be zero by day: a running transfer finishes, and the next one waits for the evening', async () => {
    const site = await at(5, 59, { bytesPerSecondMax: 0, fullSpeed });
    const { clock, bandwidth } = site;
    await bandwidth.begin(new AbortController().signal);
    await clock.advance(60_000);
    expect(bandwidth.isSuspended).toBe(true);
    expect(await secondsOf(site, 20)).toBe(0);
    let begun;
    void bandwidth.begin(new AbortController().signal).then(() => (begun = new Date(clock.nowMs())));
    for (let hour = 6; hour < 23; hour += 1) await clock.advance(3_600_000);
    expect([begun.getHours(), begun.getMinutes()]).toEqual([22, 0]);
  });
});

describe('open uploads at the destination', () => {
  const stored = new Map();
  let sequence = 0;
  const values = {
    read: (key) => Promise.resolve(stored.get(key)),
    write: ({ key, value }) => {
      sequence += 1;
      stored.set(key, { payload: value, sequence });
      return Promise.resolve({ kind: 'written', sequence });
    },
  };
  const aborted = [];
  const open = () =>
    new OpenUploads({
      values,
      prefix: 'upload',
      places: 2,
      abort: (upload) => Promise.resolve(void aborted.push(upload.uploadId)),
    });
  const transfer = (key) => ({ bucketId: 'b', key, version: 'v', to: 'arn:aws:s3:::there' });

  test('are found by the next node, and ended when no node resumes them', async () => {
    const first = open();
    await first.load();
    await first.keep({ ...transfer('käse\u0001'), uploadId: 'one' });
    await first.keep({ ...transfer('two'), uploadId: 'two' });
    await first.forget(transfer('two'));
    const second = open();
    expect(await second.load()).toEqual([{ ...transfer('käse\u0001'), uploadId: 'one' }]);
    expect(second.find(transfer('käse\u0001'))).toMatchObject({ uploadId: 'one' });
    second.leave(transfer('käse\u0001'));
    for (const key of ['three', 'four']) await second.keep({ ...transfer(key), uploadId: key });
    expect(aborted).toEqual(['one']);
    // All places are in use: this one is not remembered, and no other one is ended for it.
    await second.keep({ ...transfer('five'), uploadId: 'five' });
    expect(aborted).toEqual(['one']);
  });
});

describe('the replication status of a version', () => {
  const ruleTo = (name, more = {}) => ({
    Status: 'Enabled',
    Destination: { Bucket: `arn:aws:s3:${name}::b` },
    ...more,
  });
  const [near, far] = [ruleTo('near'), ruleTo('far')];

  test('a destination that has the version has no pending work', () => {
    const rules = [near];
    expect(pendingFor(someBucket('photos'), { replication: 'PENDING' }, near, rules)).toBe('bytes');
    const done = withCopy({ replication: 'PENDING', tags: { a: 'b' } }, near, { state: 'COMPLETED' }, rules);
    expect(done).toMatchObject({ replication: 'COMPLETED', tags: { a: 'b' } });
    expect(pendingFor(someBucket('photos'), done, near, rules)).toBeUndefined();
  });

  test('with several destinations it is pending until all have it, and failed if one refused it', () => {
    const rules = [near, far];
    const half = withCopy({ replication: 'PENDING' }, near, { state: 'FAILED' }, rules);
    expect(half.replication).toBe('PENDING');
    expect([near, far].map((rule) => pendingFor(someBucket('photos'), half, rule, rules))).toEqual([
      undefined,
      'bytes',
    ]);
    expect(withCopy(half, far, { state: 'COMPLETED' }, rules).replication).toBe('FAILED');
  });

  test('a destination that is added later gets existing versions only if its rule says so', () => {
    const later = ruleTo('far', { ExistingObjectReplication: { Status: 'Enabled' } });
    expect(pendingFor(someBucket('photos'), { replication: 'COMPLETED' }, far, [near, far])).toBeUndefined();
    expect(pendingFor(someBucket('photos'), { replication: 'COMPLETED' }, later, [near, later])).toBe(
      'bytes',
    );
    const sent = withCopy({ replication: 'COMPLETED' }, later, { state: 'COMPLETED' }, [near, later]);
    expect(pendingFor(someBucket('photos'), sent, later, [near, later])).toBeUndefined();
  });

  test('a replica is forwarded once, and stays a replica', () => {
    const back = ruleTo('near', { ExistingObjectReplication: { Status: 'Enabled' } });
    const sent = withCopy({ replication: 'REPLICA' }, back, { state: 'COMPLETED' }, [back]);
    expect(sent.replication).toBe('REPLICA');
    expect(pendingFor(someBucket('photos'), sent, back, [back])).toBeUndefined();
  });
});
