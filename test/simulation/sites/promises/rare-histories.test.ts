// Histories of two sites that the random ones draw too rarely, or not at all.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { unfinishedAt } from '../../../../src/features/replication/controls.ts';
import { ReplicationBench } from '../../../support/replication-bench.ts';
import { SeededChance } from '../../../support/seeded-chance.ts';
import { ServiceBench } from '../../../support/service-bench.ts';
import { rulesTo, twoSites } from './two-sites.ts';
import { errorReply, replaceHttp, Wire } from './wire.ts';

// The bench reads files at its first refusal, which would take a varying amount of simulated time.
beforeAll(() => new ServiceBench().refusal('HeadBucket', { Bucket: 'absent' }));
afterAll(replaceHttp());

test('a site that moves while no rule names it is verified', async () => {
  const { world, edge, centre, put, settle, setRules, reinstall, seenAt } = await twoSites('one-way');
  await put(edge);
  await settle(edge);
  await setRules(undefined);
  await world.run(edge.stopReplication());
  await reinstall(centre);
  const moved = { name: 'moved', server: centre.server, answer: (request) => centre.answer(request) };
  const { endpoint } = new Wire(world.clock, new SeededChance('moved'), moved);
  edge.startReplication({ name: 'centre', endpoint });
  await world.clock.advance(20_000);
  await setRules(rulesTo('centre'));
  expect([await settle(edge), await seenAt(centre)]).toEqual([true, ['k private']]);
  await world.stop();
});

test.each([
  ['disabled', { Status: 'Disabled' }],
  ['narrower', { Filter: { Prefix: 'other/' } }],
])('a verification is repeated if its rule was %s meanwhile', async (_title, changes) => {
  const { world, edge, centre, put, status, settle, setRules, reinstall, seenAt } = await twoSites('one-way');
  await put(edge);
  await settle(edge);
  await status(edge, { action: 'pause' });
  await reinstall(centre);
  await settle(edge);
  await setRules(rulesTo('centre', changes));
  await status(edge, { action: 'resume' });
  await settle(edge);
  await setRules(rulesTo('centre'));
  expect([await settle(edge), await seenAt(centre)]).toEqual([true, ['k private']]);
  await world.stop();
});

test('an origin that was empty and then restored is asked for its own versions', async () => {
  const { world, edge, centre, put, settle, seenAt } = await twoSites('two-way');
  const backup = edge.backUp();
  await put(edge);
  await settle(edge);
  await settle(centre);
  await world.run(edge.stopReplication());
  edge.erase();
  await settle(centre);
  await edge.restore(backup);
  await settle(centre);
  expect([await settle(centre), await seenAt(edge)]).toEqual([false, []]);
  await world.stop();
});

test('an object stays private that became so while the destination had no ACLs', async () => {
  const { world, edge, centre, ask, put, own, settle, seenAt } = await twoSites('one-way');
  await put(edge, { ACL: 'public-read' });
  await settle(edge);
  expect(await seenAt(centre)).toEqual(['k public-read']);
  await own(centre, 'BucketOwnerEnforced');
  await ask(edge, 'PutObjectAcl', { Key: 'k', ACL: 'private' });
  await settle(edge);
  await own(centre, 'ObjectWriter');
  expect([await settle(edge), await seenAt(centre)]).toEqual([true, ['k private']]);
  await world.stop();
});

test('disabling ACLs does not bring back a version that the destination has deleted', async () => {
  const { world, edge, centre, ask, put, own, settle, seenAt } = await twoSites('one-way');
  const { VersionId } = await put(edge, { ACL: 'public-read' });
  await settle(edge);
  await ask(centre, 'DeleteObject', { Key: 'k', VersionId });
  await own(edge, 'BucketOwnerEnforced');
  expect([await settle(edge), await seenAt(centre)]).toEqual([true, []]);
  await world.stop();
});

test('a refused retention does not keep a later ACL from the destination', async () => {
  const { world, edge, centre, ask, put, settle, seenAt } = await twoSites('one-way');
  await put(edge, { ACL: 'public-read' });
  await settle(edge);
  const answer = centre.answer.bind(centre);
  centre.answer = (request) =>
    'retention' in request.query ? errorReply(403, 'AccessDenied') : answer(request);
  const RetainUntilDate = new Date(world.clock.nowMs() + 86_400_000).toISOString();
  await ask(edge, 'PutObjectRetention', { Key: 'k', Retention: { Mode: 'GOVERNANCE', RetainUntilDate } });
  await ask(edge, 'PutObjectAcl', { Key: 'k', ACL: 'private' });
  expect([await settle(edge), await seenAt(centre)]).toEqual([false, ['k private']]);
  await world.stop();
});

test('a refill finds an object from before versioning at its origin', async () => {
  const { world, edge, centre, status, settle, seenAt } = await twoSites('two-way', async (ask) => {
    await ask('CreateBucket', {});
    await ask('PutObject', { Key: 'k' }, 'hello');
    await ask('PutBucketVersioning', { VersioningConfiguration: { Status: 'Enabled' } });
  });
  await settle(edge);
  expect(await seenAt(centre)).toEqual(['k private']);
  await status(centre, { action: 'verify', refill: { site: 'edge' } });
  await world.clock.advance(120_000);
  expect([await settle(centre), await seenAt(edge)]).toEqual([true, ['k private']]);
  await world.stop();
});

test('an object from before versioning gets its lost bytes back from its replica', async () => {
  const { world, edge, centre, settle } = await twoSites('two-way', async (ask) => {
    await ask('CreateBucket', {});
    await ask('PutObject', { Key: 'k' }, 'hello');
    await ask('PutBucketVersioning', { VersioningConfiguration: { Status: 'Enabled' } });
  });
  world.wires.get(edge).link.lossRate = 0;
  await settle(edge);
  const original = { key: 'k', id: 'null' };
  edge.lose(original, 'lost');
  expect([await settle(centre), await world.run(edge.read(original))]).toEqual([true, 'hello']);
  await world.stop();
});

test('an unreadable version does not keep the verification of other buckets unfinished', async () => {
  const bench = new ReplicationBench();
  for (const name of ['bad', 'good']) bench.addBucket(name);
  bench.onRead = async ({ bucket }) => {
    if (bucket.name === 'bad') throw new Error('unreadable');
  };
  await bench.start();
  for (const name of ['bad', 'good']) await bench.put(name, 'k');
  await bench.clock.advance(10_000);
  await bench.controls.request({ action: 'verify' });
  await bench.clock.advance(120_000);
  expect(unfinishedAt(await bench.controls.unfinished(), 'far', 'good')).toEqual([]);
  await bench.stop();
});
