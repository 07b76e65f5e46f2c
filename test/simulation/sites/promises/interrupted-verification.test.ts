// The verification of a key with many versions survives failed requests, and relies on no outdated result.

import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import { ServiceBench } from '../../../support/service-bench.ts';
import { twoSites } from './two-sites.ts';
import { errorReply, replaceHttp } from './wire.ts';

// The bench reads files at its first refusal, which would take a varying amount of simulated time.
beforeAll(() => new ServiceBench().refusal('HeadBucket', { Bucket: 'absent' }));
afterAll(replaceHttp());

const VERSIONS = 12;
const WAIT_MS = 300_000;
const FAILURES = [
  ['a broken connection', () => Promise.reject(new PredastoreError('peer-unreachable', 'the link is down'))],
  ['an error for one version', () => errorReply(500, 'InternalError')],
  ['an error for the bucket', () => errorReply(503, 'SlowDown')],
];
let world, edge, centre, ask, put, status, settle;

afterEach(() => world.stop());

/** Resolves with the ids of the versions, oldest first, once they have arrived. */
async function start() {
  ({ world, edge, centre, ask, put, status, settle } = await twoSites('one-way'));
  world.wires.get(centre).link.lossRate = 0;
  const ids = [];
  while (ids.length < VERSIONS) ids.push((await put(edge)).VersionId);
  await world.clock.advance(WAIT_MS);
  return ids;
}

/** `isHit` gets the id in each request for a version. */
function failRequests(isHit, failure) {
  const answer = centre.answer.bind(centre);
  centre.answer = (request) => {
    const { versionId } = request.query;
    return versionId !== undefined && isHit(versionId) ? failure() : answer(request);
  };
}

const remove = (site, VersionId) => ask(site, 'DeleteObject', { Key: 'k', VersionId });
const idsAt = async (site) => (await world.run(site.look())).map(({ id }) => id);

async function verify() {
  await status(edge, { action: 'verify' });
  await world.clock.advance(WAIT_MS);
}

test.each(FAILURES)('a verification ends although every fourth request meets %s', async (_title, failure) => {
  const ids = await start();
  await remove(centre, ids.at(-1));
  let requests = 0;
  failRequests(() => (requests += 1) % 4 === 0, failure);
  await verify();
  expect([await settle(edge), await idsAt(centre)]).toEqual([true, await idsAt(edge)]);
});

test.each([
  ['another verification is requested', () => verify()],
  ['the version that it waits for is deleted', (ids) => remove(edge, ids.at(-1))],
])('an interrupted verification of a key starts again if %s', async (_title, event) => {
  const ids = await start();
  let isBroken = true;
  failRequests((id) => isBroken && id === ids.at(-1), FAILURES[0][1]);
  await verify();
  await remove(centre, ids[0]);
  await event(ids);
  isBroken = false;
  await world.clock.advance(2 * WAIT_MS);
  expect(await settle(edge)).toBe(true);
  expect(await idsAt(centre)).toContain(ids[0]);
});
