// Replication between sites in simulated time: random histories against a model, and cases that the model leaves out.
//
// SITE_HISTORIES sets the number of histories, and FAULTS_SEED repeats one.

import { afterEach, describe, expect, test } from '@jest/globals';
import { cannedAcl } from '../../../src/auth/acl.ts';
import { bodyOf } from '../../../src/base/core/body.ts';
import { PredastoreError } from '../../../src/base/core/errors.ts';
import { versionName } from '../../../src/metadata/subjects.ts';
import { checkHistory } from './history.ts';
import { ENABLED, operationOf, ruleTo } from './site.ts';
import { EXISTING, World } from './world.ts';

const MINUTE_MS = 60_000;
const histories = Number(process.env['SITE_HISTORIES'] ?? 16);
const seed = process.env['FAULTS_SEED'];
const MODIFICATIONS = { SourceSelectionCriteria: { ReplicaModifications: ENABLED } };
let world;

afterEach(async () => {
  await world?.stop();
  world = undefined;
});

async function sitesOf(routes, options) {
  world = await World.create(seed ?? 'sites', routes, options);
  return world.sites;
}

const put = (site, text, more) => world.run(site.put('k', text, more));
const tag = (site, Key, Value, more) =>
  site.ask('PutObjectTagging', { Key, Tagging: { TagSet: [{ Key: 'tag', Value }] }, ...more });
const records = async (site) => (await site.versions()).map(({ record }) => record);
const copiesAt = async (site) => (await records(site)).map(({ copies = {} }) => Object.values(copies).at(-1));
const textsAtOther = () => world.other.versionsOf('k').map(({ text }) => text);
const putAtOther = (text) => world.other.answer({ method: 'PUT', key: 'k', body: bodyOf(Buffer.from(text)) });

test(
  'after any history the sites agree, and replication has rolled nothing back',
  async () => {
    expect.hasAssertions();
    for (const one of seed ? [seed] : Array.from({ length: histories }, (_, index) => index))
      await checkHistory(one);
  },
  240_000 + histories * 5_000,
);

test('a version is not sent while a node may serve its predecessor under a read lease', async () => {
  const { A, B } = await sitesOf(['AB']);
  await world.replicate();
  let expire;
  const expired = new Promise((resolve) => (expire = resolve));
  A.delays.wait = ({ bucket, keys }) =>
    bucket === A.bucket.name && keys.includes('k') ? expired : undefined;
  await put(A, 'new');
  await A.scan();
  await world.run(world.clock.sleep(MINUTE_MS));
  const sentEarly = await records(B);
  expire();
  await world.settle();
  expect([sentEarly.length, (await records(B)).length]).toEqual([0, 1]);
});

test('after an hour without a link both sites have the same versions and tags', async () => {
  const { A, B } = await sitesOf(['AB', 'BA']);
  const { chance, clock } = world;
  await world.replicate(MODIFICATIONS);
  const act = (site, Key, value) => {
    const kind = chance.integer(0, 9);
    if (kind === 0) return site.ask('DeleteObject', { Key });
    if (kind > 3) return site.put(Key, value);
    return tag(site, Key, value).catch((error) => expect(error.code).toMatch(/NoSuchKey|MethodNotAllowed/));
  };
  for (let minute = 0; minute < 90; minute += 1) {
    for (const link of world.links.values()) link.isUp = minute < 15 || minute > 75;
    for (const [name, site] of Object.entries(world.sites)) {
      if (chance.chance(0.6))
        await world.run(act(site, chance.pick(['a', 'a/b']), String(chance.integer(0, 1e9))));
      if (chance.chance(0.02)) await world.failOver(name);
      await site.scan();
    }
    await clock.advance(MINUTE_MS);
  }
  await world.settle();
  const visible = async (site) =>
    (await records(site)).map((it) => [versionName(it), it.etag, it.modified, it.tags, it.deleteMarker]);
  expect(await visible(A)).toEqual(await visible(B));
  expect((await visible(A)).length).toBeGreaterThan(50);
}, 240_000);

describe('null versions', () => {
  test('of two sites are both kept, and clients still know them as null', async () => {
    const { A, B } = await sitesOf(['AB', 'BA']);
    const [older, newer] = [await put(A, 'older'), await put(B, 'newer')];
    await world.replicate();
    await world.settle();
    for (const [site, own] of [
      [A, older],
      [B, newer],
    ]) {
      expect(await site.ask('HeadObject', { Key: 'k' })).toMatchObject({ ETag: newer.ETag });
      expect(await site.ask('HeadObject', { Key: 'k', VersionId: 'null' })).toMatchObject({ ETag: own.ETag });
    }
  });

  test('stay below a later version whose node had a clock that was behind', async () => {
    const { A, B } = await sitesOf(['AB']);
    await put(A, 'before versioning');
    world.clock.skip(-MINUTE_MS);
    await A.setVersioning('Enabled');
    const { ETag } = await put(A, 'later');
    await world.replicate();
    await world.settle();
    for (const site of [A, B])
      expect((await records(site)).map(({ etag }) => `"${etag}"` === ETag)).toEqual([true, false]);
  });

  test('get the changes that a client makes to their replicas', async () => {
    const { A, B } = await sitesOf(['AB', 'BA']);
    await put(A, 'before versioning');
    await world.replicate({ ...EXISTING, ...MODIFICATIONS });
    await world.settle();
    await tag(B, 'k', 'from B');
    await world.settle();
    expect(await records(A)).toMatchObject([{ nullVersion: true, tags: { tag: 'from B' } }]);
  });
});

test('a change of a replica does not bring back a version that was deleted at its origin', async () => {
  const { A, B } = await sitesOf(['AB', 'BA']);
  await world.replicate({ ...EXISTING, ...MODIFICATIONS });
  const { VersionId } = await put(A, 'text');
  await world.settle();
  await A.ask('DeleteObject', { Key: 'k', VersionId });
  await tag(B, 'k', 'from B');
  await world.settle();
  expect(await records(A)).toEqual([]);
});

test('a replica of an earlier release, which names no origin, goes only to a bucket that is younger', async () => {
  const { A, B } = await sitesOf(['AB', 'BA']);
  const answer = B.answer.bind(B);
  B.answer = ({ headers: { 'x-predastore-replica-sources': _sources, ...headers } = {}, ...request }) =>
    answer({ ...request, headers });
  await B.setVersioning('Enabled');
  await world.replicate(EXISTING, ['A']);
  const { VersionId } = await put(A, 'text');
  await world.settle();
  await A.ask('DeleteObject', { Key: 'k', VersionId });
  await world.replicate();
  await world.settle({ verify: true });
  expect([await records(A), await copiesAt(B)]).toEqual([
    [],
    [{ state: 'SKIPPED', reason: 'UnknownOrigin' }],
  ]);
  await world.build('A');
  await world.replicate();
  await world.settle({ verify: true });
  expect(await records(world.sites.A)).toMatchObject([{ versionId: VersionId }]);
});

describe('a Predastore destination', () => {
  test.each([undefined, 'Suspended'])(
    'with versioning %s keeps its object, and the copy fails',
    async (state) => {
      const { A, B } = await sitesOf(['AB']);
      if (state !== undefined) await B.setVersioning(state);
      const { ETag } = await put(B, 'only here');
      await world.replicate(EXISTING, ['A']);
      const { VersionId: ReplicaVersionId } = await put(A, 'text');
      await world.settle();
      expect(await copiesAt(A)).toEqual([{ state: 'FAILED', reason: 'DestinationNotVersioned' }]);
      // A source that runs an earlier release does not ask first.
      const replica = { ReplicaVersionId, ReplicaModified: (await records(A))[0].modified };
      await expect(B.put('k', 'text', replica)).rejects.toMatchObject({ code: 'InvalidRequest' });
      expect(await B.ask('HeadObject', { Key: 'k' })).toMatchObject({ ETag });
    },
  );

  test('of an earlier release gets no version that it would put above a newer object from before versioning', async () => {
    const { A, B } = await sitesOf(['AB']);
    const answer = B.answer.bind(B);
    B.answer = async (request) => {
      const {
        headers: { 'x-predastore-bucket-id': _id, ...headers },
        ...reply
      } = await answer(request);
      return { ...reply, headers };
    };
    await put(A, 'older');
    await put(B, 'newer');
    await world.replicate();
    await world.settle();
    expect([world.writes, await copiesAt(A)]).toEqual([
      [],
      [{ state: 'FAILED', reason: 'DestinationNeedsUpgrade' }],
    ]);
  });
});

describe('a store that orders by arrival', () => {
  test('gets no older version after a newer one, also if the rule then names its site', async () => {
    const { A } = await sitesOf(['Ax']);
    await put(A, 'old');
    await A.setVersioning('Enabled');
    await A.setRules([ruleTo('')]);
    await put(A, 'new');
    await world.settle();
    const { length } = textsAtOther();
    await world.replicate();
    await world.settle();
    expect(textsAtOther()).toEqual(Array(length).fill('new'));
    expect(await copiesAt(A)).toMatchObject([
      { state: 'COMPLETED' },
      { state: 'SKIPPED', reason: 'Superseded' },
    ]);
  });

  test.each([true, false])(
    'is repaired by verify, but keeps what its clients wrote (versions: %s)',
    async (hasVersions) => {
      const { A } = await sitesOf(['Ax'], { hasVersions });
      await world.replicate();
      for (const text of ['old', 'new']) await put(A, text);
      await world.settle();
      // As after a request that timed out and arrived late.
      await putAtOther('old');
      await world.settle({ verify: true });
      expect(textsAtOther()[0]).toBe('new');
      await putAtOther('from a client');
      await world.settle({ verify: true });
      expect(textsAtOther()[0]).toBe('from a client');
    },
  );
});

test.each(['put', 'putInParts'])(
  'a retention that expired while the version waited is copied (%s)',
  async (write) => {
    const { A, B } = await sitesOf(['AB', 'Ax'], { bucket: { ObjectLockEnabledForBucket: true } });
    await world.replicate();
    const inAMinute = () => new Date(world.clock.nowMs() + MINUTE_MS).toISOString();
    const retention = { mode: 'COMPLIANCE', until: inAMinute() };
    const checksum = { ChecksumAlgorithm: 'CRC64NVME' };
    const lock = { ObjectLockMode: retention.mode, ObjectLockRetainUntilDate: retention.until, ...checksum };
    await A[write]('k', 'text', lock);
    await world.clock.advance(2 * MINUTE_MS);
    await world.settle();
    expect(await records(A)).toMatchObject([{ replication: 'COMPLETED' }]);
    expect([await records(B), textsAtOther()[0]]).toMatchObject([[{ retention }], 'text']);
    await A.setRules([ruleTo('B')]);
    const until = inAMinute();
    await A.ask('PutObjectRetention', {
      Key: 'k',
      Retention: { Mode: retention.mode, RetainUntilDate: until },
    });
    await world.clock.advance(2 * MINUTE_MS);
    await world.settle();
    expect(await records(B)).toMatchObject([{ retention: { until } }]);
    await expect(B[write]('k', 'text', lock)).rejects.toMatchObject({ code: 'InvalidArgument' });
  },
);

describe('nothing is recorded as replicated that the destination lacks', () => {
  const LOCKED = { bucket: { ObjectLockEnabledForBucket: true } };
  const DENIED = { kind: 'refused', status: 403, reason: 'AccessDenied', headers: { server: 'Predastore' } };
  const hold = (site) => site.ask('PutObjectLegalHold', { Key: 'k', LegalHold: { Status: 'ON' } });
  const holdsAt = async (site) => (await records(site)).map(({ legalHold }) => legalHold);

  async function reliableSites(routes, options = LOCKED) {
    const sites = await sitesOf(routes, options);
    for (const link of world.links.values()) link.lossRate = 0;
    return sites;
  }

  /** `instead` answers the requests for `operation`, unless it returns undefined. The result undoes this. */
  function intercept(store, operation, instead) {
    const answer = store.answer.bind(store);
    store.answer = async (request) =>
      (operationOf(request.method, request.query) === operation ? await instead() : undefined) ??
      answer(request);
    return () => (store.answer = answer);
  }

  function failOnce(store, operation) {
    const undo = intercept(store, operation, () => {
      undo();
      throw new PredastoreError('peer-unreachable', 'the link is down');
    });
  }

  test('a hold that is set during the transfer of an object older than the rule', async () => {
    const { A, B } = await reliableSites(['AB']);
    await put(A, 'text');
    await world.replicate();
    world.afterWrite = () => hold(A);
    await world.settle();
    expect(await holdsAt(B)).toEqual(['ON']);
  });

  test('a hold on such an object while a second destination is down', async () => {
    const { A, B, C } = await reliableSites(['AB', 'AC']);
    await put(A, 'text');
    await world.replicate();
    world.links.get('AC').isUp = false;
    await A.scan();
    await world.clock.advance(MINUTE_MS);
    await hold(A);
    world.links.get('AC').isUp = true;
    await world.settle();
    expect([await holdsAt(B), await holdsAt(C)]).toEqual([['ON'], ['ON']]);
  });

  test.each([
    ['a version', 'A', 'B', (same) => same],
    ['a version of an earlier release', 'A', 'B', ({ copies: _copies, ...unnamed }) => unnamed],
    ['a replica', 'B', 'A', (same) => same],
  ])('a hold on %s while the rule is disabled', async (_name, from, to, stored) => {
    const sites = await reliableSites(['AB', 'BA']);
    await world.replicate(MODIFICATIONS);
    await put(sites.A, 'text');
    await world.settle();
    await sites.A.rewrite(stored);
    await sites[from].setRules([ruleTo(to, { ...MODIFICATIONS, Status: 'Disabled' })]);
    await hold(sites[from]);
    await world.replicate(MODIFICATIONS);
    await world.settle();
    expect(await holdsAt(sites[to])).toEqual(['ON']);
  });

  test('a refused change of a replica, after a retry', async () => {
    const { A, B } = await reliableSites(['AB', 'BA']);
    await world.replicate(MODIFICATIONS);
    await put(A, 'text');
    await world.settle();
    const undo = intercept(A, 'PutObjectLegalHold', () => DENIED);
    await hold(B);
    await world.settle();
    undo();
    await B.retry();
    await world.settle();
    expect(await holdsAt(A)).toEqual(['ON']);
  });

  test('the ACL of a forwarded replica, if the link fails after the bytes', async () => {
    const { A, B, C } = await reliableSites(['AB', 'BC'], { bucket: { ObjectOwnership: 'ObjectWriter' } });
    await C.ask('DeletePublicAccessBlock');
    await world.replicate({});
    await put(A, 'text');
    await world.settle();
    const acl = cannedAcl('public-read', B.bucket.account, B.bucket.account);
    await B.rewrite((properties) => ({ ...properties, acl }));
    failOnce(C, 'PutObjectAcl');
    await world.replicate();
    await world.settle();
    expect(await records(C)).toMatchObject([{ acl }]);
  });

  test.each(['retry', 'verify'])('a refused refill, after %s', async (action) => {
    const { A, B } = await reliableSites(['AB', 'BA']);
    await world.replicate({});
    const { VersionId } = await put(A, 'text');
    await world.settle();
    await A.ask('DeleteObject', { Key: 'k', VersionId });
    world.refusing.add('BA');
    B.isRefill = true;
    await world.settle({ verify: true });
    world.refusing.clear();
    B.isRefill = false;
    if (action === 'retry') await B.retry();
    await world.settle({ verify: action === 'verify' });
    expect([await records(A), await copiesAt(B)]).toEqual([
      [expect.objectContaining({ versionId: VersionId })],
      [{ state: 'COMPLETED' }],
    ]);
  });

  test('a hold that a restored destination has lost, after verify', async () => {
    const { A, B } = await reliableSites(['AB']);
    await world.replicate();
    await put(A, 'text');
    await world.settle();
    const undo = intercept(B, 'PutObjectLegalHold', () => ({ kind: 'done', headers: {}, text: '' }));
    await hold(A);
    await world.settle();
    undo();
    await world.settle({ verify: true });
    expect(await holdsAt(B)).toEqual(['ON']);
  });

  test('a version of an earlier release is not reported as pending without a configuration', async () => {
    const { A } = await reliableSites(['AB']);
    await world.replicate();
    await put(A, 'text');
    await world.settle();
    await A.rewrite(({ copies: _copies, ...unnamed }) => unnamed);
    await A.ask('DeleteBucketReplication');
    await tag(A, 'k', 'later');
    const status = async () => (await A.ask('HeadObject', { Key: 'k' })).ReplicationStatus;
    expect(await status()).toBeUndefined();
    await world.replicate();
    expect(await status()).toBe('PENDING');
  });

  test('a Predastore that does not tell whether it has versioning gets nothing', async () => {
    const { A, B } = await reliableSites(['AB']);
    await world.replicate();
    intercept(B, 'GetBucketVersioning', () => DENIED);
    await put(A, 'text');
    await world.settle();
    expect([world.writes, await copiesAt(A)]).toEqual([[], [{ state: 'FAILED', reason: 'AccessDenied' }]]);
  });

  test('another store gets the bytes once if the link fails before the tags', async () => {
    const { A } = await reliableSites(['Ax']);
    await world.replicate();
    await put(A, 'text');
    await tag(A, 'k', 'later');
    failOnce(world.other, 'PutObjectTagging');
    await world.settle();
    expect([textsAtOther(), await copiesAt(A)]).toMatchObject([['text'], [{ state: 'COMPLETED' }]]);
  });

  test('another store keeps its retention if a changed one has expired', async () => {
    const { A } = await reliableSites(['Ax']);
    await world.replicate();
    await put(A, 'text');
    await world.settle();
    const RetainUntilDate = new Date(world.clock.nowMs() + MINUTE_MS).toISOString();
    await A.ask('PutObjectRetention', { Key: 'k', Retention: { Mode: 'GOVERNANCE', RetainUntilDate } });
    await world.clock.advance(2 * MINUTE_MS);
    intercept(world.other, 'PutObjectRetention', () => DENIED);
    await world.settle();
    expect(await copiesAt(A)).toMatchObject([{ state: 'COMPLETED' }]);
  });
});

describe("a client's change to a replica", () => {
  const Key = 'k';
  const hold = (site, Status) => site.ask('PutObjectLegalHold', { Key, LegalHold: { Status } });
  const retain = (site, Mode, days) => {
    const RetainUntilDate = new Date(Date.UTC(2026, 0, days)).toISOString();
    return site.ask('PutObjectRetention', { Key, Retention: { Mode, RetainUntilDate } });
  };
  const protectionAt = async (site) =>
    (await records(site)).map(({ tags, acl, legalHold, retention }) => ({ tags, acl, legalHold, retention }));

  /** The source changes every property before the transfer, and the destination changes it afterwards. */
  async function changedAtBoth(mode, { hasTimestamps }) {
    const bucket = { ObjectLockEnabledForBucket: true, ObjectOwnership: 'ObjectWriter' };
    const { A, B } = await sitesOf(['AB'], { bucket });
    for (const site of [A, B]) await site.ask('DeletePublicAccessBlock');
    await world.replicate();
    await put(A, 'text');
    const change = async (site, status, days, ACL) => {
      await retain(site, mode, days);
      await hold(site, status);
      await tag(site, Key, ACL);
      await site.ask('PutObjectAcl', { Key, ACL });
    };
    await change(A, 'OFF', 10, 'public-read');
    await world.settle();
    const [{ revised }] = await records(B);
    await change(B, 'ON', 20, 'private');
    // Release 0.2.0 kept the times that the source had sent.
    if (!hasTimestamps) await B.rewrite((properties) => ({ ...properties, revised }));
    return { A, B, expected: await protectionAt(B) };
  }

  test.each([
    ['GOVERNANCE', true],
    ['GOVERNANCE', false],
    ['COMPLIANCE', true],
    ['COMPLIANCE', false],
  ])('survives verify (%s, timestamps: %s)', async (mode, hasTimestamps) => {
    const { A, B, expected } = await changedAtBoth(mode, { hasTimestamps });
    await world.settle({ verify: true });
    expect([await protectionAt(B), await copiesAt(A)]).toEqual([expected, [{ state: 'COMPLETED' }]]);
  });

  test('at an earlier release gets no change from verify', async () => {
    const { B } = await changedAtBoth('COMPLIANCE', { hasTimestamps: false });
    const answer = B.answer.bind(B);
    const methods = new Set();
    B.answer = async (request) => {
      methods.add(request.method);
      const reply = await answer(request);
      const { 'x-predastore-bucket-id': _id, ...headers } = reply.headers;
      return { ...reply, headers };
    };
    await world.clock.advance(2 * MINUTE_MS);
    await world.settle({ verify: true });
    expect([...methods].sort()).toEqual(['GET', 'HEAD']);
  });

  test('survives the older changes that are sent again with a new one', async () => {
    const { A, B, expected } = await changedAtBoth('COMPLIANCE', { hasTimestamps: true });
    await world.clock.advance(MINUTE_MS);
    await tag(A, Key, 'latest');
    await world.settle();
    expect([await protectionAt(B), await copiesAt(A)]).toEqual([
      [{ ...expected[0], tags: { tag: 'latest' } }],
      [{ state: 'COMPLETED' }],
    ]);
  });
});
