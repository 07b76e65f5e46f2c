// "Caught up" names the buckets that it has confirmed, and fails if there is no second copy.

import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { BUCKET_CREATED_HEADER, BUCKET_ID_HEADER } from '../../../../src/contracts/replica.ts';
import { isCaughtUp, verdictLines } from '../../../../src/tools/cli/commands/replication.ts';
import { ReplicationBench } from '../../../support/replication-bench.ts';

let bench;

async function settledStatus() {
  await bench.clock.advance(30_000);
  return bench.status();
}

beforeEach(() => {
  bench = new ReplicationBench();
});
afterEach(() => bench.stop());

test('a site is caught up only with the buckets whose enabled rules name it', async () => {
  bench.elsewhere.add('disabled');
  bench.addBucket('disabled', { Status: 'Disabled' });
  await bench.start();
  expect(isCaughtUp(await settledStatus())).toBe(false);

  for (const name of ['a', 'b']) bench.addBucket(name);
  const status = await settledStatus();
  expect([undefined, 'far', 'other'].map((site) => isCaughtUp(status, site))).toEqual([true, true, false]);
  expect(verdictLines(status, undefined).toSorted()).toEqual([
    'far: caught up with 2 buckets: a b',
    'other: NOT caught up, because no enabled rule names this site',
  ]);
});

test('a bucket that answers for its own destination fails its versions', async () => {
  const headers = { [BUCKET_ID_HEADER]: 'id-alone', [BUCKET_CREATED_HEADER]: '2026-01-02T03:04:05.678Z' };
  bench.onRequest = async () => ({ kind: 'done', headers, text: '<Status>Enabled</Status>' });
  bench.addBucket('alone');
  await bench.start();
  expect(isCaughtUp(await settledStatus())).toBe(false);
  await bench.put('alone', 'k');
  expect(await settledStatus()).toMatchObject({ failed_versions: 1 });
  const reason = expect.stringContaining('DestinationIsSourceBucket');
  expect([(await bench.list()).versions, await bench.claimedKeys('alone')]).toMatchObject([
    [{ reason }],
    ['k'],
  ]);
});
