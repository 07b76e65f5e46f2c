// Which versions lifecycle rules must leave alone for another site.

import { expect, test } from '@jest/globals';
import { claimsOf } from '../../../../src/features/replication/claims.ts';
import { unfinishedAt } from '../../../../src/features/replication/controls.ts';
import { memorySites } from '../../../support/memory-sites.ts';
import { ReplicationBench } from '../../../support/replication-bench.ts';
import { someBucket } from '../../../support/sample-records.ts';
import { TestClock } from '../../../support/test-clock.ts';

const ARN = 'arn:aws:s3:far::photos';
const PENDING = { replication: 'PENDING' };
const withCopy = (replication, copy) => ({ replication, copies: { [ARN]: copy } });
const COMPLETED = withCopy('COMPLETED', { state: 'COMPLETED' });
const FAILED = withCopy('FAILED', { state: 'FAILED', reason: 'AccessDenied' });

test.each([
  ['a pending version', PENDING, {}],
  ['a failed version', FAILED, {}],
  ['a version with a pending change', withCopy('PENDING', { state: 'CHANGED' }), {}],
  ['a pending delete marker', { ...PENDING, deleteMarker: true }, {}],
  [
    'a pending version whose site no longer serves the account',
    PENDING,
    { sites: [{ name: 'far', accounts: [] }] },
  ],
  ['a replicated version during a verification', COMPLETED, { verifications: [{ site: 'far' }] }],
  ['a replicated version whose destination may have lost it', COMPLETED, { doubts: [ARN] }],
])('%s is claimed', async (_title, fields, situation) => {
  expect(await isClaimed(fields, situation)).toBe(true);
});

test('the end of a verification is stored for the claims before the status reports it', async () => {
  const bench = new ReplicationBench();
  bench.addBucket('photos');
  await bench.put('photos', 'key', { replication: 'COMPLETED' });
  await bench.controls.request({ action: 'verify' });
  await bench.start();
  // The leader has not renewed its lease yet, which would also store the request.
  await bench.clock.advance(1_000);
  const [{ verifying }, stored] = [await bench.status(), await bench.controls.unfinished()];
  await bench.stop();
  expect([verifying, unfinishedAt(stored, 'far')]).toEqual([false, []]);
});

test.each([
  ['a replicated version', COMPLETED, {}],
  [
    'a replicated version while another bucket is verified',
    COMPLETED,
    { verifications: [{ bucket: 'other' }] },
  ],
  [
    'a replicated version while only another site is still verified',
    COMPLETED,
    { verifications: [{}], progress: { request: 5, behind: [{ site: 'down', request: 0 }] } },
  ],
  ['a superseded version', withCopy('FAILED', { state: 'SKIPPED', reason: 'Superseded' }), {}],
  ['a version with SSE-C', { ...FAILED, customerKey: {} }, {}],
  ['a version from before the rule', {}, {}],
  ['the marker of an expiry', { ...PENDING, deleteMarker: true, request: 'lifecycle-0123456789abcdef' }, {}],
  ['a pending version whose site was removed', PENDING, { sites: [] }],
  ['a failed version whose site was removed', FAILED, { sites: [] }],
  ['a pending version whose rule is disabled', PENDING, { Status: 'Disabled' }],
])('%s is not claimed', async (_title, fields, situation) => {
  expect(await isClaimed(fields, situation)).toBe(false);
});

async function isClaimed(
  fields,
  {
    sites = [{ name: 'far', accounts: ['*'] }],
    verifications = [],
    doubts = [],
    progress = { request: 0, behind: [] },
    Status = 'Enabled',
  },
) {
  const Rules = [{ Status, Destination: { Bucket: ARN } }];
  const bucket = someBucket('photos', { settings: { replication: { Role: '', Rules } } });
  const claim = await claimsOf({
    sites: memorySites(sites).connections,
    controls: {
      unfinished: async () => ({
        verifications: verifications.map((scope) => ({ request: 5, ...scope })),
        progress,
      }),
    },
    doubts: { of: async () => new Set(doubts), answers: 0 },
    clock: new TestClock(),
  })(bucket);
  return claim('key', { size: 1, modified: '2026-01-01T00:00:00.000Z', request: 'r', ...fields });
}
