// What happens to a version whose properties change, if the destination does not implement some of them, or if
// they bring it under a rule.

import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { ServiceBench } from '../../../support/service-bench.ts';
import { guideRules } from './guide-rule.ts';
import { DAY_MS } from './predastore-site.ts';
import { replaceHttp } from './wire.ts';
import { World } from './world.ts';

// The bench reads files at its first refusal, which would take a varying amount of simulated time.
beforeAll(() => new ServiceBench().refusal('HeadBucket', { Bucket: 'absent' }));
afterAll(replaceHttp());

const EVERYTHING = ['acl', 'tagging', 'retention', 'legal-hold'];
const TAG = { Key: 'tag', Value: 'new' };
const RETAIN_UNTIL = '2027-01-01T00:00:00.000Z';
const CHANGES = {
  acl: ['PutObjectAcl', { ACL: 'public-read' }],
  tags: ['PutObjectTagging', { Tagging: { TagSet: [TAG] } }],
  hold: ['PutObjectLegalHold', { LegalHold: { Status: 'ON' } }],
  retention: ['PutObjectRetention', { Retention: { Mode: 'GOVERNANCE', RetainUntilDate: RETAIN_UNTIL } }],
};
const FAILED = ['failed NotImplemented'];
const excluded = (names) => [expect.stringMatching(new RegExp(`^excluded .*: ${names}$`))];

let world;
let edge;
let store;
afterEach(() => world.stop());

async function start(kind, unimplemented, rule = {}) {
  world = new World(1, kind, { tracesRequests: false, unimplemented });
  [edge, store] = world.sites;
  // The model does not know the versions of these tests.
  store.afterWrite = () => {};
  store.createBucket();
  await ask('CreateBucket', { ObjectLockEnabledForBucket: true, ObjectOwnership: 'ObjectWriter' });
  const rules = guideRules(store.name, { isOld: false });
  await world.run(edge.setRules({ ...rules, Rules: rules.Rules.map((one) => ({ ...one, ...rule })) }));
  const Rules = [{ ID: 'day', Status: 'Enabled', Filter: {}, Expiration: { Days: 1 } }];
  await ask('PutBucketLifecycleConfiguration', { LifecycleConfiguration: { Rules } });
  world.startReplication(edge, 0);
}

async function ask(...request) {
  await world.run(edge.ask(...request));
  await settle();
}

/** The link loses a request now and then. */
const settle = () => world.clock.advance(180_000);

const put = (fields) =>
  ask('PutObject', { Key: 'k', ContentMD5: 'XUFAKrxLKna5cZ2REBfFkg==', ...fields }, 'hello');
const change = (name) => ask(CHANGES[name][0], { Key: 'k', ...CHANGES[name][1] });
const listed = async () =>
  (await world.run(edge.replication.list())).map(({ state, reason }) => `${state} ${reason}`);

async function expires() {
  await world.clock.advance(2 * DAY_MS);
  await world.run(edge.expire());
  return (await world.run(edge.look()))[0].isMarker;
}

test.each(
  ['other-versioned', 'other-unversioned'].flatMap((kind) => [
    [kind, 'acl', excluded('acl'), true],
    [kind, 'tags', excluded('tags'), true],
    [kind, 'hold', FAILED, false],
    [kind, 'retention', FAILED, false],
  ]),
)(
  'at an %s store, an unimplemented change of the %s is listed, and only a lock holds',
  async (kind, name, rows, mayExpire) => {
    await start(kind, EVERYTHING);
    await put();
    await change(name);
    expect([await listed(), await expires()]).toEqual([rows, mayExpire]);
  },
);

test.each([
  ['legal hold', { ObjectLockLegalHoldStatus: 'ON' }],
  ['retention', { ObjectLockMode: 'GOVERNANCE', ObjectLockRetainUntilDate: RETAIN_UNTIL }],
])('a %s that came with the bytes is not delivered to a store without locks', async (_name, lock) => {
  await start('other-unversioned', EVERYTHING);
  await put(lock);
  expect(await listed()).toEqual(FAILED);
  await world.run(edge.replication.retry());
  await settle();
  expect([await expires(), await listed()]).toEqual([false, FAILED]);
});

test('an excluded version gets its later changes, and is listed until the property has arrived', async () => {
  await start('other-versioned', ['acl']);
  await put({ ACL: 'public-read' });
  await change('hold');
  expect([store.look()[0].hold, await listed()]).toEqual(['ON', excluded('acl')]);
  await ask('PutObjectAcl', { Key: 'k', ACL: 'private' });
  expect(await listed()).toEqual([]);
});

test('an excluded version does not expire while its destination is verified, and is sent again', async () => {
  await start('other-versioned', ['acl']);
  await put({ ACL: 'public-read' });
  await world.run(edge.replication.status({ action: 'pause' }));
  store.erase();
  store.createBucket();
  await world.run(edge.replication.status({ action: 'verify' }));
  expect(await expires()).toBe(false);
  await world.run(edge.replication.status({ action: 'resume' }));
  await settle();
  // Such a store gets a second copy if a reply is lost.
  expect([await expires(), new Set(store.look().map(({ key }) => key))]).toEqual([true, new Set(['k'])]);
});

test('a version that gets the tag of its rule later is sent at once', async () => {
  await start('other-versioned', [], { Filter: { Tag: TAG } });
  await put();
  expect(store.look()).toEqual([]);
  await change('tags');
  expect(store.look()[0]).toMatchObject({ key: 'k', tags: 'new' });
});
