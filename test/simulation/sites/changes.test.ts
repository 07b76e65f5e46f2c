// Changes of tags, ACLs and locks reach every site that has the version.

import { afterEach, describe, expect, test } from '@jest/globals';
import { cannedAcl } from '../../../src/auth/acl.ts';
import { ENABLED } from './site.ts';
import { EXISTING, World } from './world.ts';

const MODIFICATIONS = { SourceSelectionCriteria: { ReplicaModifications: ENABLED } };
let world;

afterEach(() => world.stop());

async function sitesOf(routes, options) {
  world = await World.create('changes', routes, options);
  return world.sites;
}

const put = (site, text, more) => world.run(site.put('k', text, more));
const tag = (site, Key, Value) =>
  site.ask('PutObjectTagging', { Key, Tagging: { TagSet: [{ Key: 'tag', Value }] } });
const records = async (site) => (await site.versions()).map(({ record }) => record);

describe('a change during a separation of the sites', () => {
  const Key = 'k';
  const bucket = { ObjectLockEnabledForBucket: true, ObjectOwnership: 'ObjectWriter' };
  const retain = (site, Mode, days) => {
    const RetainUntilDate = new Date(Date.UTC(2026, 0, days)).toISOString();
    return site.ask('PutObjectRetention', { Key, Retention: { Mode, RetainUntilDate } });
  };

  async function separated(more = { ...EXISTING, ...MODIFICATIONS }, routes = ['AB', 'BA']) {
    const sites = await sitesOf(routes, { bucket });
    for (const site of Object.values(sites)) await site.ask('DeletePublicAccessBlock');
    await world.replicate(more);
    await put(sites.A, 'text');
    await world.settle();
    return sites;
  }

  test('that confirms a value overrules an earlier change at the other site', async () => {
    const { A, B } = await separated();
    const hold = (site, Status) => world.run(site.ask('PutObjectLegalHold', { Key, LegalHold: { Status } }));
    await hold(A, 'ON');
    await world.settle();
    await hold(A, 'OFF');
    await hold(B, 'ON');
    await world.settle();
    expect([await records(A), await records(B)]).toMatchObject([
      [{ legalHold: 'ON' }],
      [{ legalHold: 'ON' }],
    ]);
  });

  test('to COMPLIANCE wins against a later, weaker retention', async () => {
    const { A, B } = await separated();
    await world.run(retain(B, 'COMPLIANCE', 20));
    await world.run(retain(A, 'GOVERNANCE', 10));
    await world.settle();
    expect(await records(A)).toMatchObject([{ retention: { mode: 'COMPLIANCE' } }]);
  });

  test('waits at a replica without any rule, until one has ReplicaModifications', async () => {
    const { A, B } = await separated(EXISTING);
    await B.setRules([]);
    await tag(B, Key, 'from B');
    await world.replicate();
    await world.settle({ verify: true });
    expect([(await records(A))[0].tags, (await records(B))[0].copies['arn:aws:s3:A::film']]).toEqual([
      undefined,
      { state: 'SKIPPED', reason: 'ReplicaChange' },
    ]);
    await world.replicate(MODIFICATIONS);
    await world.settle();
    expect(await records(A)).toMatchObject([{ tags: { tag: 'from B' } }]);
  });

  test('reaches a third site through the second', async () => {
    const { A, C } = await separated(EXISTING, ['AB', 'BC']);
    await tag(A, Key, 'later');
    await world.settle();
    expect(await records(C)).toMatchObject([{ tags: { tag: 'later' } }]);
  });

  test('of tags and ACL that a destination has lost is repaired by verify', async () => {
    const { A, B } = await separated(EXISTING, ['AB']);
    await world.run(A.ask('PutObjectAcl', { Key, ACL: 'public-read' }));
    await world.settle();
    const answer = B.answer.bind(B);
    B.answer = (request) =>
      request.method === 'PUT' ? { kind: 'done', headers: {}, text: '' } : answer(request);
    await world.run(A.ask('PutObjectAcl', { Key, ACL: 'private' }));
    await tag(A, Key, 'later');
    await world.settle();
    B.answer = answer;
    await world.settle({ verify: true });
    const [{ tags, acl }] = await records(A);
    expect(await records(B)).toMatchObject([{ tags, acl }]);
  });
});

test('the ACL that a client gives to the replica of a null version reaches the original', async () => {
  const { A, B } = await sitesOf(['AB', 'BA'], { bucket: { ObjectOwnership: 'ObjectWriter' } });
  for (const site of [A, B]) await site.ask('DeletePublicAccessBlock');
  await put(A, 'before versioning', { ACL: 'public-read' });
  await world.replicate({ ...EXISTING, ...MODIFICATIONS });
  await world.settle();
  await world.run(B.ask('PutObjectAcl', { Key: 'k', ACL: 'private' }));
  await world.settle();
  const { account } = A.bucket;
  expect(await records(A)).toMatchObject([{ acl: cannedAcl('private', account, account) }]);
});

test('a change is not taken for obsolete if the origin refuses to tell whether it has the version', async () => {
  const { A, B } = await sitesOf(['AB', 'BA'], { bucket: { ObjectOwnership: 'ObjectWriter' } });
  await put(A, 'before versioning');
  await world.replicate({ ...EXISTING, ...MODIFICATIONS });
  await world.settle();
  const answer = A.answer.bind(A);
  const denied = { kind: 'refused', status: 403, reason: 'AccessDenied' };
  A.answer = (request) => (request.method === 'HEAD' ? denied : answer(request));
  await world.run(B.ask('PutObjectAcl', { Key: 'k', ACL: 'private' }));
  await world.settle();
  expect((await records(B))[0].copies['arn:aws:s3:A::film']).toMatchObject({ state: 'FAILED' });
});

test('verify sends the ACL of the upload to a destination that has only the bytes', async () => {
  const { A, B } = await sitesOf(['AB'], { bucket: { ObjectOwnership: 'ObjectWriter' } });
  for (const site of [A, B]) await site.ask('DeletePublicAccessBlock');
  await world.replicate();
  const answer = B.answer.bind(B);
  B.answer = (request) =>
    request.query?.acl === '' ? { kind: 'done', headers: {}, text: '' } : answer(request);
  await put(A, 'text', { ACL: 'public-read' });
  await world.settle();
  B.answer = answer;
  await world.settle({ verify: true });
  expect((await records(B))[0].acl).toEqual((await records(A))[0].acl);
});

test('a retention that is not applied does not give its time to the one that stays', async () => {
  const { A } = await sitesOf(['AB'], { bucket: { ObjectLockEnabledForBucket: true } });
  await world.replicate();
  await put(A, 'text');
  const retain = (day, more) => {
    const Retention = { Mode: 'GOVERNANCE', RetainUntilDate: `2026-01-${day}T00:00:00.000Z` };
    return world.run(A.ask('PutObjectRetention', { Key: 'k', Retention, ...more }));
  };
  await retain(20);
  const [{ revised }] = await records(A);
  await retain(10, { ReplicaModified: new Date(world.clock.nowMs()).toISOString() });
  expect(await records(A)).toMatchObject([{ revised, retention: { until: '2026-01-20T00:00:00.000Z' } }]);
});
