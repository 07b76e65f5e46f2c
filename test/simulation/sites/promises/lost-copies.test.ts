// A version whose other copy is lost or discarded does not expire, and no uncertain discard undoes a deletion.

import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals';
import { NOTED_VERSIONS_MAX } from '../../../../src/objects/maintenance/lost/discard-notes.ts';
import { ServiceBench } from '../../../support/service-bench.ts';
import { BUCKET } from './guide-rule.ts';
import { rulesTo, twoSites } from './two-sites.ts';
import { replaceHttp } from './wire.ts';

// The bench reads files at its first refusal, which would take a varying amount of simulated time.
beforeAll(() => new ServiceBench().refusal('HeadBucket', { Bucket: 'absent' }));
afterAll(replaceHttp());

const WAIT_MS = 300_000;
const EXPIRY = { Rules: [{ ID: 'expiry', Status: 'Enabled', Filter: {}, Expiration: { Days: 1 } }] };
let world, edge, centre, ask, put, settle;

afterEach(() => world.stop());

async function start(kind, prepare) {
  ({ world, edge, centre, ask, put, settle } = await twoSites(kind));
  await prepare?.();
  return write('k');
}

async function write(key) {
  const { VersionId: id } = await put(edge, { Key: key });
  await world.clock.advance(WAIT_MS);
  return { key, id };
}

/** Whether a rule expires anything at once, or after replication has had time to react. */
async function expires(site) {
  await ask(site, 'PutBucketLifecycleConfiguration', { LifecycleConfiguration: EXPIRY });
  for (let scans = 0; scans < 4; scans += 1) {
    await world.run(site.expire());
    await world.clock.advance(WAIT_MS);
  }
  return (await world.run(site.look())).some(({ etag }) => etag === undefined);
}

const keysAt = async (site) => (await world.run(site.look())).map(({ key }) => key);
const reasonsAt = async (site) => (await world.run(site.replication.list())).map(({ reason }) => reason);
const changeRule = (changes) => () => world.run(centre.setRules(rulesTo('edge', changes)));

async function react(site) {
  await settle(site);
  await world.clock.advance(WAIT_MS);
}

async function refill({ key, id }) {
  await world.run(centre.replication.refill([{ bucket: BUCKET, key, version_id: id }]));
  await world.clock.advance(WAIT_MS);
}

describe.each([
  ["the guide's rule", {}],
  ['a rule without ExistingObjectReplication', { ExistingObjectReplication: undefined }],
])('with %s', (_title, changes) => {
  test('a replica stays until a refill has returned it to an origin that has discarded it', async () => {
    const version = await start('two-way', changeRule(changes));
    await world.run(edge.discard(version));
    expect([await expires(centre), await reasonsAt(centre)]).toEqual([false, ['OriginNeedsRefill']]);
    await refill(version);
    expect([await world.run(edge.read(version)), await expires(centre)]).toEqual(['hello', true]);
  });

  test('a replica returns its bytes to an origin that has lost them', async () => {
    const version = await start('two-way', changeRule(changes));
    edge.lose(version, 'lost');
    await expires(centre);
    expect(await world.run(edge.read(version))).toBe('hello');
  });
});

test('a changed replica stays while its origin cannot be read, and keeps its change to itself', async () => {
  const version = await start('two-way', changeRule({ SourceSelectionCriteria: undefined }));
  await ask(centre, 'PutObjectAcl', { Key: 'k', ACL: 'public-read' });
  edge.lose(version, 'unavailable');
  expect([await expires(centre), await reasonsAt(centre)]).toEqual([false, ['OriginNeedsRefill']]);
  edge.losses.endOutage();
  await world.run(centre.replication.retry());
  await react(centre);
  expect([await world.run(edge.look()), await expires(centre)]).toMatchObject([[{ acl: 'private' }], true]);
});

test('a refill returns a changed replica to an origin that has not discarded the lost version', async () => {
  const version = await start('two-way', changeRule({ SourceSelectionCriteria: undefined }));
  await ask(centre, 'PutObjectAcl', { Key: 'k', ACL: 'public-read' });
  edge.lose(version, 'lost');
  expect([await expires(centre), await reasonsAt(centre)]).toEqual([false, ['OriginNeedsRefill']]);
  await refill(version);
  expect(await world.run(edge.read(version))).toBe('hello');
});

test('nothing expires while the destination has no bucket', async () => {
  await start('one-way');
  centre.erase();
  expect(await expires(edge)).toBe(false);
});

test('after too many discards, an absent version is kept, and sent only by a retry', async () => {
  const earlier = await start('one-way');
  const discarded = await write('discarded');
  const others = Array.from(
    { length: NOTED_VERSIONS_MAX },
    (_, n) => earlier.id.slice(0, -4) + String(n).padStart(4, '0'),
  );
  await world.run(centre.discard(discarded, others));
  const later = await write('later');
  for (const { key, id } of [earlier, later]) await ask(centre, 'DeleteObject', { Key: key, VersionId: id });
  centre.lose(await write('other'), 'lost');
  await react(edge);
  expect([await keysAt(centre), await reasonsAt(edge)]).toEqual([
    ['other'],
    Array(2).fill('CopyDiscardedOrDeleted'),
  ]);
  await world.run(edge.replication.retry());
  await react(edge);
  expect(await keysAt(centre)).toEqual(['discarded', 'k', 'other']);
});
