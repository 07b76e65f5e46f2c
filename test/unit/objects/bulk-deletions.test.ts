// How many deletions of DeleteObjects requests and lifecycle rules run at once, and in which order.

import { setImmediate } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import { PredastoreError } from '../../../src/base/core/errors.ts';
import { Throttle } from '../../../src/base/platform/throttle.ts';
import { AWS_CALENDAR } from '../../../src/objects/expiry.ts';
import { BucketWalk } from '../../../src/objects/maintenance/lifecycle-bucket.ts';
import { someBucket, someObject } from '../../support/sample-records.ts';
import { ObjectBench } from '../../support/object-bench.ts';
import { timeOf } from '../../support/open-gate.ts';
import { unlimitedScheduler } from '../../support/scheduler.ts';
import { benchOn } from '../../support/service-bench.ts';
import { TestClock } from '../../support/test-clock.ts';

const keysOf = (prefix, length) => Array.from({ length }, (_, at) => `${prefix}${at}`);
const sizesOf = (rounds) => rounds.map(({ length }) => length);

async function passTurns() {
  for (let turn = 0; turn < 100; turn += 1) await setImmediate();
}

/** A node on which every key exists unless it begins with `absent`. Lookups wait for the next round. */
async function startNode() {
  const clock = new TestClock();
  const stores = new ObjectBench(clock);
  const service = await benchOn(stores);
  const found = { record: someObject(), revision: 1 };
  const waiting = [];
  Object.assign(stores.metadata.objects, {
    get: ({ key }) => new Promise((resolve) => waiting.push({ key, resolve })),
    remove: async () => ({ kind: 'committed', revision: 2 }),
  });
  const ask = (Objects) => service.ask('DeleteObjects', { Bucket: 'photos', Delete: { Objects } });
  return {
    clock,
    waiting,
    metadata: stores.metadata,
    showAllInView: () => Object.assign(stores.metadata.objects, { peek: () => found }),
    deleteKeys: (keys) => ask(keys.map((Key) => ({ Key }))),
    remove: (account, key, bulk, versionId?) =>
      stores.objects.remove({ bucket: { ...stores.bucket, account }, key, conditions: {}, bulk, versionId }),
    /** Returns the keys of each round. */
    async rounds() {
      const rounds = [];
      for (;;) {
        await passTurns();
        if (waiting.length === 0) return rounds;
        rounds.push(waiting.map(({ key }) => key));
        for (const { key, resolve } of waiting.splice(0))
          resolve(key.startsWith('absent') ? undefined : found);
      }
    },
  };
}

test('a key in the view needs a read barrier of its own only if the request repeats it', async () => {
  const node = await startNode();
  node.showAllInView();
  const deleting = node.deleteKeys([...keysOf('k', 100), 'k7']);
  expect((await node.rounds()).flat()).toEqual(['k7', 'k7']);
  expect((await deleting).result.Deleted).toHaveLength(101);
});

test('all requests together run one batch of deletions at once', async () => {
  const node = await startNode();
  const requests = ['a', 'b'].map((name) => node.deleteKeys(keysOf(name, 600)));
  expect(sizesOf(await node.rounds())).toEqual([500, 500, 200]);
  for (const { result } of await Promise.all(requests)) expect(result.Deleted).toHaveLength(600);
});

test('while commits cannot share a batch, few deletions are ahead of other writers', async () => {
  const node = await startNode();
  node.metadata.formsGroups = false;
  const [, rounds] = await Promise.all([node.deleteKeys(keysOf('k', 40)), node.rounds()]);
  expect(sizesOf(rounds)).toEqual([16, 16, 8]);
});

test('other requests run while a batch of deletions begins', async () => {
  const node = await startNode();
  const deleting = node.deleteKeys(keysOf('k', 500));
  for (let begun = 0; begun < 500; begun = node.waiting.length) {
    await setImmediate();
    expect(node.waiting.length - begun).toBeLessThanOrEqual(32);
  }
  await Promise.all([deleting, node.rounds()]);
});

test('a repeated key takes one slot, and the versions of one key take 16', async () => {
  const node = await startNode();
  const [, rounds] = await Promise.all([node.deleteKeys(['a', 'a', 'a', 'b']), node.rounds()]);
  expect(rounds).toEqual([['a', 'b'], ['a'], ['a']]);
  const expire = (id) => node.remove('one', 'a', { id: 'lifecycle' }, id.padStart(32, '0'));
  const deleting = [...keysOf('', 40).map(expire), node.remove('one', 'b', { id: 'lifecycle' })];
  const [[first]] = await Promise.all([node.rounds(), ...deleting]);
  expect(first.toSorted()).toEqual([...Array(16).fill('a'), 'b']);
});

test('accounts take turns, so do their requests, and a single deletion does not wait', async () => {
  const node = await startNode();
  const begin = (account, id) => keysOf(id, 500).map((key) => node.remove(account, key, { id }));
  const earlier = ['a', 'b', 'c'].flatMap((id) => begin('one', id));
  await passTurns();
  const later = [...begin('one', 'd'), ...begin('two', 'e'), node.remove('one', 'single')];
  const [first, second] = await node.rounds();
  await Promise.all([...earlier, ...later]);
  const shareOf = (id) => second.filter((key) => key.startsWith(id)).length / second.length;
  expect(first).toContain('single');
  expect(shareOf('d')).toBeGreaterThanOrEqual(0.1);
  expect(shareOf('e')).toBeGreaterThanOrEqual(0.33);
});

test('deletions that are stopped or fail release their slots', async () => {
  const node = await startNode();
  const stop = new AbortController();
  const bulk = { id: 'scan', signal: stop.signal };
  const ending = Promise.allSettled(keysOf('k', 550).map((key) => node.remove('one', key, bulk)));
  await passTurns();
  stop.abort();
  for (const { resolve } of node.waiting.splice(0)) resolve(Promise.reject(new Error('unavailable')));
  expect(await node.rounds()).toEqual([]);
  expect((await ending).filter(({ status }) => status === 'rejected')).toHaveLength(550);
  const [, rounds] = await Promise.all([node.deleteKeys(keysOf('k', 500)), node.rounds()]);
  expect(sizesOf(rounds)).toEqual([500]);
});

test.each([
  ['metadata-unavailable', 0],
  ['metadata-corrupt', 500],
])('after 500 keys have failed with %s, a request tries %i more', async (code, more) => {
  const node = await startNode();
  const deleting = node.deleteKeys(keysOf('k', 1000));
  while (node.waiting.length < 500) await setImmediate();
  for (const { resolve } of node.waiting.splice(0)) resolve(Promise.reject(new PredastoreError(code, code)));
  const tried = (await node.rounds()).flat();
  const { Deleted = [], Errors } = (await deleting).result;
  expect([tried.length, Deleted.length, Errors.length]).toEqual([more, more, 1000 - more]);
  expect(new Set(Errors.map(({ Code }) => Code)).size).toBe(1);
});

test.each([
  ['its commits', undefined],
  ['the lookup of its version', 'null'],
])('a key whose writers keep defeating %s fails alone', async (_, versionId) => {
  const node = await startNode();
  const { objects, versions } = node.metadata;
  let revision = 0;
  Object.assign(versions, { get: async () => undefined });
  Object.assign(objects, {
    get: async () => ({ record: someObject({ versionId: versionId && 'other' }), revision: (revision += 1) }),
    remove: async ({ key }) => (key === 'busy' ? { kind: 'conflict' } : { kind: 'committed', revision }),
  });
  const bulk = { id: 'request' };
  await Promise.all([
    expect(node.remove('one', 'busy', bulk, versionId)).rejects.toThrow('concurrent writes'),
    node.clock.advance(60_000),
  ]);
  expect(await node.remove('one', 'quiet', bulk)).toMatchObject({ kind: 'removed' });
});

const OLD_RECORD = someObject({ modified: '2020-01-01T00:00:00.000Z', size: 1 << 20 });

/** Scans a bucket that has one rule with these actions, and one version for each entry of `keys`. */
function scan(clock, actions, keys, objects) {
  const Rules = [{ ID: 'all', Status: 'Enabled', Filter: {}, ...actions }];
  const bucket = someBucket('logs', { settings: { lifecycle: { Rules } } });
  const entries = keys.map((key) => ({ kind: 'version', version: { key, record: OLD_RECORD } }));
  const parts = {
    objects: {
      listVersions: async () => ({ page: { entries } }),
      replicationClaim: async () => () => false,
      ...objects,
    },
    current: () => ({ record: bucket, revision: 1 }),
    targets: () => ['GLACIER_IR'],
    calendar: AWS_CALENDAR,
    pace: new Throttle(clock, 300),
    scheduler: unlimitedScheduler(clock),
    admit: () => timeOf(clock),
    stopping: new AbortController().signal,
    requestId: () => 'request',
    examined: () => undefined,
    ended: () => undefined,
  };
  return new BucketWalk(parts, bucket).run(undefined, async () => true);
}

test('lifecycle deletions start in groups, at the configured rate', async () => {
  const clock = new TestClock({ startMs: Date.parse('2030-01-01') });
  const startsMs = [];
  const remove = async ({ bulk }) => {
    if (bulk !== undefined) startsMs.push(clock.nowMs());
    await clock.sleep(10);
    return { kind: 'removed' };
  };
  const walking = scan(clock, { Expiration: { Days: 1 } }, keysOf('k', 300), { remove });
  await setImmediate();
  await Promise.all([walking, clock.advance(60_000)]);
  expect([startsMs.length, new Set(startsMs).size, startsMs.at(-1) - startsMs[0]]).toEqual([300, 11, 1000]);
});

// Jest fails a test during which a rejection is unhandled. A node would exit.
test.each([
  ['before', 1_000],
  ['after', 3_000],
])('a scan handles the transition of a locked version that fails %s a deletion', async (_, transitionMs) => {
  const clock = new TestClock({ startMs: Date.parse('2030-01-01') });
  let failures = 0;
  const failAfter = async (delayMs) => {
    await clock.sleep(delayMs);
    failures += 1;
    throw new PredastoreError('metadata-unavailable', 'no quorum');
  };
  const actions = {
    NoncurrentVersionExpiration: { NoncurrentDays: 2 },
    NoncurrentVersionTransitions: [{ NoncurrentDays: 1, StorageClass: 'GLACIER_IR' }],
  };
  const ending = scan(clock, actions, ['locked', 'locked', 'other', 'other'], {
    remove: async ({ key }) => (key === 'locked' ? { kind: 'locked' } : failAfter(2_000)),
    transition: () => failAfter(transitionMs),
  }).catch(({ code }) => ({ code, failures }));
  await clock.advance(60_000);
  expect(await ending).toEqual({ code: 'metadata-unavailable', failures: 2 });
});
