// A restore takes a Viperblock volume back in time only if the request allows that.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { RestoreBench } from '../../../support/restore-bench.ts';

const KEYS = [
  'a',
  'vol-1.pdf',
  'vol-a/chunks/1',
  'vol-a/config.json.old',
  'vol-b/chunks/1',
  'vol-b/config.json',
];
const REFUSAL = { code: 'InvalidRequest', message: expect.stringMatching(/vol-b back.*--revert-volumes/) };
let bench: RestoreBench;

beforeAll(async () => {
  bench = await RestoreBench.start();
}, 60_000);
afterAll(() => bench.base.stores.close());

async function changedBucket() {
  const Bucket = await bench.bucketWith(Object.fromEntries(KEYS.map((key) => [key, 'old'])));
  const Snapshot = await bench.snapshot(Bucket);
  for (const key of [...KEYS, 'vol-c/config.json']) await bench.put(Bucket, key, 'new');
  return { Bucket, Snapshot, MaxKeys: 1 };
}

test('the refusal comes before the first change, and the option ends it', async () => {
  const request = await changedBucket();
  const changed = await bench.contentOf(request.Bucket);
  for (const more of [
    {},
    { DryRun: true },
    { Prefix: 'v' },
    { Prefix: 'vol-b/' },
    { Prefix: 'vol-b/config.json' },
  ])
    await expect(bench.restore({ ...request, ...more })).rejects.toMatchObject(REFUSAL);
  expect(await bench.contentOf(request.Bucket)).toEqual(changed);
  expect(await bench.restore({ ...request, RevertVolumes: true })).toMatchObject({ restored: KEYS });
});

test('a deleted volume does not return either', async () => {
  const request = await changedBucket();
  await bench.ask('DeleteObject', { Bucket: request.Bucket, Key: 'vol-b/config.json' });
  await expect(bench.restore(request)).rejects.toMatchObject(REFUSAL);
});

test('other keys, and the removal of a later volume, need no option', async () => {
  const request = await changedBucket();
  for (const Prefix of ['a', 'vol-1', 'vol-a', 'vol-b/chunks/', 'vol-c']) {
    const { restored, removed } = await bench.restore({ ...request, Prefix });
    expect([...restored, ...removed]).not.toEqual([]);
  }
});
