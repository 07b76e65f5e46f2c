// Every option for importing buckets changes what a run does. A new option fails here until it has a case.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from '@jest/globals';
import { declarationOf } from '../../../support/command-options.ts';
import {
  ACCOUNTS,
  contentsAtSource,
  contentsHere,
  folder,
  nats,
  objectStore,
  run,
  source,
  startSource,
  storeOf,
  useImportBench,
} from '../../../support/import-bench.ts';

useImportBench();

const [Bucket, OTHER] = ['first', 'second'];
const POLICY = JSON.stringify({
  Version: '2012-10-17',
  Statement: [
    { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: `arn:aws:s3:::${Bucket}/*` },
  ],
});
/** option-effects.test.ts runs these, which are for identities. */
const OF_IDENTITIES = ['iam', 'root-user'];

const importWith = (...flags) => run(nats.urls, flags);
const write = (body, key = 'key') => source.write(Bucket, key, body, body && 'text/plain');
const hasObjects = async (name = Bucket) => (await contentsHere(name)).length > 0;

/** The Go version lists no ETags, so only a read shows whether an object has changed. */
async function useSource(isMinio) {
  source?.stop();
  await startSource(isMinio, 3_600_000);
  for (const name of [Bucket, OTHER]) {
    source.buckets.set(name, { account: ACCOUNTS[0], isVersioned: false, settings: {}, objects: new Map() });
    source.write(name, 'key', 'content', 'text/plain');
  }
}
beforeEach(() => useSource(true));

/** The requests that a run sends to the source. */
async function requestsOf(...flags) {
  const requests = [];
  source.onRequest = (key, query, headers) => void requests.push({ key, query, headers });
  await importWith(...flags);
  return requests;
}

/** Expects `observe` to be false after a run without the flags, and true after one with them. */
async function expectOnlyWith(flags, observe) {
  const outcomes = [];
  for (const given of [[], flags]) outcomes.push(await observe(await importWith(...given)));
  expect(outcomes).toEqual([false, true]);
}

const countOf = async (...flags) => (await requestsOf(...flags)).length;

const equalsSource = async () => (await contentsHere(Bucket)).join() === contentsAtSource(Bucket).join();

async function changeBothSides() {
  await importWith();
  write('changed there');
  await storeOf(Bucket).putObject({ Bucket, Key: 'key', Body: 'changed here' });
}

const CASES = {
  from: async () => expect(await requestsOf()).not.toEqual([]),
  'dry-run': async () => {
    expect((await importWith('--dry-run')).planned).not.toEqual([]);
    expect(await hasObjects()).toBe(false);
  },
  config: async () => {
    await useSource(false);
    const [{ headers }] = await requestsOf();
    expect(headers.authorization).toContain(`AKIA${ACCOUNTS[0]}`);
  },
  bucket: async () => {
    await importWith('--bucket', OTHER);
    expect([await hasObjects(), await hasObjects(OTHER)]).toEqual([false, true]);
  },
  accounts: async () => {
    await useSource(false);
    source.buckets.get(Bucket).account = ACCOUNTS[2];
    await expectOnlyWith(['--accounts', ACCOUNTS[2]], () => hasObjects());
  },
  region: async () => {
    const [{ headers }] = await requestsOf('--region', 'far');
    expect(headers.authorization).toContain('/far/s3/');
  },
  // The model has no TLS, so this shows only that the file is read.
  'from-ca': () => expect(importWith('--from-ca', join(folder, 'go.toml'))).rejects.toThrow(/certificate/i),
  immutable: async () => {
    await useSource(false);
    await importWith();
    const [withIt, without] = [await countOf('--immutable', 'k*'), await countOf()];
    expect(withIt).toBeLessThan(without);
  },
  delete: async () => {
    write('stays', 'other');
    await importWith();
    write(undefined);
    await expectOnlyWith(['--delete'], equalsSource);
  },
  overwrite: async () => {
    await changeBothSides();
    await expectOnlyWith(['--overwrite'], equalsSource);
  },
  accept: async () => {
    await changeBothSides();
    await expectOnlyWith(['--accept', `${Bucket}/key`], ({ code }) => code === 0);
  },
  'recheck-tags': async () => {
    await importWith();
    const [without, withIt] = [await countOf(), await countOf('--recheck-tags')];
    expect(withIt).toBeGreaterThan(without);
  },
  skip: async () => {
    source.buckets.get(Bucket).settings.policy = POLICY;
    const policy = () => storeOf(Bucket).getBucketPolicy({ Bucket });
    await importWith('--skip', 'policy');
    await expect(policy()).rejects.toMatchObject({ code: 'NoSuchBucketPolicy' });
    await importWith();
    expect((await policy()).Policy).toContain('s3:GetObject');
  },
  'objects-only': async () => {
    source.buckets.get(Bucket).isVersioned = true;
    write('newer');
    await importWith('--objects-only');
    expect(await contentsHere(Bucket)).toEqual(['current key newer text/plain', 'key newer text/plain']);
  },
  parallel: async () => {
    for (const key of 'abcdefgh') write('content', key);
    // With one copy at a time, each object is stored before the next one is read.
    const events = [];
    const put = objectStore.put.bind(objectStore);
    objectStore.put = (...call) => put(...call).finally(() => events.push('stored'));
    source.onRequest = (key) => void (key !== '' && events.push('read'));
    await importWith('--bucket', Bucket, '--parallel', '1');
    expect(events.join(' ')).toMatch(/^(read stored ?){9}/);
  },
  state: async () => {
    const state = join(folder, 'chosen');
    await expectOnlyWith(['--state', state], () => existsSync(state));
  },
};

test.each(
  declarationOf('import').options.flatMap(({ name, isShared }) =>
    isShared || OF_IDENTITIES.includes(name) ? [] : name,
  ),
)('import --%s has an effect', async (name) => {
  expect(CASES).toHaveProperty([name]);
  await CASES[name]();
});
