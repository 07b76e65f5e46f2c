// `predastore import` from a store with the habits of the Go version, over a real nats-server.

import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { parseIdentityPolicy } from '../../../../../src/auth/policy/document.ts';
import { runCommand } from '../../../../../src/tools/cli/run-command.ts';
import { createBucketStore } from '../../../../../src/objects/buckets/stored-buckets.ts';
import { systemClock } from '../../../../../src/base/platform/clock.ts';
import { systemRandom } from '../../../../../src/base/platform/random.ts';
import type { Output } from '../../../../../src/tools/cli/store/output.ts';
import { connectStore, type Store } from '../../../../../src/net/client/index.ts';
import { operationNames } from '../../../../../src/contracts/operations.ts';
import { BusFixture, serve } from '../../../../support/bus-fixture.ts';
import { GoLikeStore } from '../../../../support/go-like-store.ts';
import { startNats, type TestNats } from '../../../../support/nats-server.ts';
import { ObjectBench } from '../../../../support/object-bench.ts';
import { ACCOUNT, ServiceBench } from '../../../../support/service-bench.ts';
import { until } from '../../../../support/until.ts';

const TENANT = '222222222222';
const KEY = { AWS_ACCESS_KEY_ID: 'AKIASOURCE', AWS_SECRET_ACCESS_KEY: 'secret' };
let nats: TestNats;
let fixture: BusFixture;
let folder: string;
let source: GoLikeStore;
let store: Store;
/** The policy statements of the caller. Undefined: it has no policy. */
let statements: readonly object[] | undefined;

beforeAll(async () => {
  nats = await startNats();
});
afterAll(async () => nats.stop());
beforeEach(async () => {
  fixture = new BusFixture(nats.urls);
  const { objects, multipart, metadata } = new ObjectBench();
  const buckets = createBucketStore({ metadata, clock: systemClock, random: systemRandom });
  statements = undefined;
  const identityOf = () =>
    statements && {
      caller: { accountId: ACCOUNT, arns: [`arn:aws:iam::${ACCOUNT}:user/app`], actsAsAccount: false },
      policies: [parseIdentityPolicy(JSON.stringify({ Version: '2012-10-17', Statement: statements }))],
    };
  const bench = new ServiceBench({ objects, multipart, buckets, identities: { identityOf } });
  await fixture.node(1, { operations: operationNames.map((name) => serve(name, bench.table[name])) });
  folder = await mkdtemp(join(tmpdir(), 'import-'));
  source = await GoLikeStore.start();
  store = await connectStore({ servers: nats.urls, accountId: ACCOUNT });
});
afterEach(async () => {
  await store.close();
  await source.stop();
  await fixture.close();
  await rm(folder, { recursive: true });
});

interface Ran {
  readonly code: number;
  readonly [count: string]: number;
}

async function run(...args: readonly string[]): Promise<Ran> {
  const out: string[] = [];
  const output = (): Output => ({
    json: true,
    isTerminal: false,
    write: async (text) => void out.push(String(text)),
    log: () => undefined,
    draw: () => undefined,
  });
  const environment = { NATS_URL: nats.urls.join(','), PREDASTORE_ACCOUNT: ACCOUNT, ...KEY };
  const all = ['--from', source.url, '--state', join(folder, 'state'), ...args];
  const code = await runCommand(['import', ...all], { environment, output });
  return { ...(JSON.parse(out.join('')) as Record<string, number>), code };
}

const textOf = async (of: Store, Bucket: string, Key: string): Promise<string> => {
  const reply = await of.getObject({ Bucket, Key });
  const pieces: Uint8Array[] = [];
  for await (const piece of reply.Body) pieces.push(piece);
  return Buffer.concat(pieces).toString();
};

async function leftBehind(): Promise<readonly string[]> {
  const lines = (await readFile(join(folder, 'state', 'not-copied.jsonl'), 'utf8')).split('\n');
  const subjects = lines.filter(Boolean).map((line) => JSON.parse(line) as Record<string, string>);
  return subjects.map(({ Setting, Key = '' }) => `${Setting} ${Key}`).sort();
}

describe('import', () => {
  test('copies objects with type, metadata and tags; a second run reads them, and sends only changes', async () => {
    source.put('films', 'a/../b &<c>.txt', 'one', {
      headers: { 'Content-Type': 'text/x-a', 'x-amz-meta-who': 'me' },
      tags: { colour: 'red' },
    });
    source.put('films', 'vol-1/config.json', 'old!');
    const large = Buffer.alloc(9 * 1024 * 1024, 'x');
    source.put('films', 'large', large);
    source.put('films', 'empty', '');
    expect(await run('--bucket', 'films')).toMatchObject({ code: 0, Copied: 4, NotCopied: 0 });
    const { ContentType, Metadata, TagCount } = await store.headObject({
      Bucket: 'films',
      Key: 'a/../b &<c>.txt',
    });
    expect({ ContentType, Metadata, TagCount }).toEqual({
      ContentType: 'text/x-a',
      Metadata: { who: 'me' }, // and no time, because the source has none
      TagCount: 1,
    });
    expect((await textOf(store, 'films', 'large')).length).toBe(large.length);

    // The same size, the same tag, no time: only reading shows it.
    source.put('films', 'vol-1/config.json', 'new!');
    expect(await run('--bucket', 'films')).toMatchObject({ code: 0, Copied: 1, Unchanged: 3 });
    expect(await textOf(store, 'films', 'vol-1/config.json')).toBe('new!');
  });

  test('recognizes an equal object whose ETag here is no MD5, which the client verifies all the same', async () => {
    source.put('films', 'chunk', 'same');
    await store.createBucket({ Bucket: 'films' });
    const chunk = { Bucket: 'films', Key: 'chunk', Body: Buffer.from('same') };
    const { ETag } = await store.putObject({ ...chunk, ChecksumAlgorithm: 'CRC64NVME', SkipMD5: true });
    expect(ETag).toMatch(/0{15}4"$/);
    expect(await textOf(store, 'films', 'chunk')).toBe('same');
    expect(await run('--bucket', 'films')).toMatchObject({ code: 0, Copied: 0, NotCopied: 0, Unchanged: 1 });
  });

  test('reads nothing twice if the source can be trusted, or keys are never overwritten', async () => {
    source.put('films', 'vol/chunks/1', 'chunk');
    source.put('films', 'vol/config', 'config');
    await run('--bucket', 'films');
    source.reads = [];
    await run('--bucket', 'films', '--immutable', '*/chunks/*');
    expect(source.reads).toEqual(['films/vol/config']);
    source.isPlain = true;
    await run('--bucket', 'films');
    source.reads = [];
    expect(await run('--bucket', 'films')).toMatchObject({ Copied: 0, Unchanged: 2 });
    expect(source.reads).toEqual([]);
  });

  test('keeps the time of an object, and stores it as the metadata mtime as earlier releases did', async () => {
    source.isPlain = true;
    for (const bucket of ['films', 'plain']) source.put(bucket, 'k', 'v', { modified: 1_600_000_000_250 });
    await run('--bucket', 'films');
    await run('--bucket', 'plain', '--objects-only');
    const kept = await store.headObject({ Bucket: 'films', Key: 'k' });
    expect([kept.LastModified, kept.Metadata]).toEqual(['2020-09-13T12:26:40.250Z', { mtime: '1600000000' }]);
    expect((await store.headObject({ Bucket: 'plain', Key: 'k' })).Metadata).toEqual({ mtime: '1600000000' });
    source.put('films', 'k', 'v', { modified: 1_700_000_000_000 });
    await run('--bucket', 'films');
    const { LastModified } = await store.headObject({ Bucket: 'films', Key: 'k' });
    expect(LastModified).toBe('2023-11-14T22:13:20.000Z');
  });

  test.each([
    ['s3:*', ['s3:*'], '*', false],
    ['only reads and writes', ['s3:Get*', 's3:PutObject'], '*', false],
    ['s3:* below a prefix', ['s3:*'], 'a/*', false],
    ['the right to replicate below a prefix', ['s3:*', 's3:ReplicateObject'], 'a/*', true],
  ])('copies with a key that has %s, and keeps times only if it may', async (_name, Action, keys, keeps) => {
    source.isPlain = true;
    source.put('films', 'a/k', 'v', { modified: 1_600_000_000_000 });
    statements = [
      { Effect: 'Allow', Action: 's3:*', Resource: 'arn:aws:s3:::films' },
      { Effect: 'Allow', Action, Resource: `arn:aws:s3:::films/${keys}` },
    ];
    const ObjectsOnly = keeps ? [] : ['films'];
    expect(await run('--bucket', 'films')).toMatchObject({ code: 0, Copied: 1, ObjectsOnly });
    expect(await run('--bucket', 'films')).toMatchObject({ code: 0, Copied: 0, Unchanged: 1 });
    const { Contents = [] } = await store.listObjectsV2({ Bucket: 'films' });
    expect(Contents.map(({ Key, LastModified }) => [Key, LastModified.startsWith('2020')])).toEqual([
      ['a/k', keeps],
    ]);
  });

  test('copies nothing with a key that cannot see who may read the bucket, until that is accepted', async () => {
    source.put('films', 'k', 'v');
    await store.createBucket({ Bucket: 'films' });
    statements = [{ Effect: 'Allow', Action: ['s3:ListBucket', 's3:*Object'], Resource: '*' }];
    const flags = ['--bucket', 'films', '--objects-only'];
    expect(await run(...flags)).toMatchObject({
      code: 1,
      Copied: 0,
      NotCopied: 1,
      Acceptable: ['films:access'],
    });
    expect(await run(...flags, '--accept', 'films:access')).toMatchObject({ code: 0, Copied: 1 });
  });

  test('does not keep an ETag that looks like an MD5 and is none, because readers would verify it', async () => {
    source.isPlain = true;
    source.put('films', 'k', 'v', { headers: { ETag: `"${'ab'.repeat(16)}"` } });
    expect(await run('--bucket', 'films')).toMatchObject({ code: 0, Copied: 1, ETagsChanged: 1 });
    expect(await textOf(store, 'films', 'k')).toBe('v');
  });

  test('lists object ACLs that grant something and checksums that it cannot keep, in every run', async () => {
    source.isPlain = true;
    source.aclStatus = 200;
    source.put('films', 'private', 'v');
    source.put('films', 'public', 'v', { grantee: '<URI>AllUsers</URI>' });
    source.put('films', 'shared', 'v', { grantee: '<ID>you</ID>' });
    source.put('films', 'small parts', 'v', { headers: { 'x-amz-checksum-crc32': 'AAAAAA==-2' } });
    for (const Copied of [4, 0]) {
      expect(await run('--bucket', 'films')).toMatchObject({ code: 1, Copied });
      expect(await leftBehind()).toEqual(['checksum small parts', 'object-acl public', 'object-acl shared']);
    }
    const accepting = ['--bucket', 'films', '--accept', 'films:object-acl', '--accept', 'films:checksum'];
    expect((await run(...accepting)).code).toBe(0);
    source.put('films', 'later', 'v', { grantee: '<URI>AllUsers</URI>' });
    expect([(await run(...accepting)).code, await leftBehind()]).toEqual([1, ['object-acl later']]);
    expect((await run('--bucket', 'films', '--skip', 'object-acl', '--skip', 'checksum')).code).toBe(0);
  });

  test.each([
    [undefined, []],
    [501, []],
    [403, ['object-acl ']],
  ])('asks only once for an ACL if the source answers with %s', async (status, left) => {
    source.aclStatus = status;
    for (const key of ['a', 'b', 'c']) source.put('films', key, 'v');
    expect(await run('--bucket', 'films')).toMatchObject({ Copied: 3 });
    expect([source.aclRequests, await leftBehind()]).toEqual([1, left]);
  });

  test('accepts an equal object that arrived after the listing, as after a write without an answer', async () => {
    source.put('films', 'k', 'same');
    source.breaks.set('k', 3);
    const running = run('--bucket', 'films');
    await until(() => source.reads.length > 0);
    await store.putObject({ Bucket: 'films', Key: 'k', Body: 'same' });
    expect(await running).toMatchObject({ code: 0, NotCopied: 0 });
  });

  test('finds the buckets of the configuration, and those of tenants, which stay theirs', async () => {
    const config = join(folder, 'predastore.toml');
    await writeFile(
      config,
      `version = 1\nregion = "ap-southeast-2"\n[rs]\ndata = 1\nparity = 0\n[[host]]\nid = 1\naddr = "127.0.0.1"
[[host.node]]\nid = 1\nrole = "meta"\nport = 7660\n[[host.node]]\nid = 2\nrole = "blob"\nport = 6660
[[bucket]]\nname = "predastore"\naccount_id = "000000000000"\n`,
    );
    source.put('predastore', 'ami', 'image');
    source.put('theirs', 'k', 'v');
    source.owners.set('theirs', TENANT);
    expect(await run('--config', config, '--accounts', TENANT)).toMatchObject({ code: 0, Copied: 2 });
    const tenant = await connectStore({ servers: nats.urls, accountId: TENANT });
    expect(await textOf(tenant, 'theirs', 'k')).toBe('v');
    await tenant.close();
    await expect(store.headObject({ Bucket: 'theirs', Key: 'k' })).rejects.toMatchObject({ status: 403 });
  });

  test('retries interrupted transfers, and lists the objects that cannot be copied', async () => {
    source.put('films', 'breaks', 'x'.repeat(1000));
    source.breaks.set('breaks', 1);
    source.put('films', 'k'.repeat(1025), 'no place for such a key here');
    source.put('films', 'z', 'last');
    const ran = await run('--bucket', 'films', '--bucket', 'absent');
    expect(ran).toMatchObject({ code: 1, Copied: 2, NotCopied: 2 });
    const listed = await readFile(join(folder, 'state', 'not-copied.jsonl'), 'utf8');
    const reasons = listed
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as { Bucket: string; Reason: string });
    expect(reasons.map(({ Bucket }) => Bucket)).toEqual(['films', 'absent']);
    expect(reasons[1]?.Reason).toContain('NoSuchBucket');
  });

  test('fails only the entries of a listing that it cannot read, and keeps their copies', async () => {
    for (const key of ['Icon\r', 'a+%41', 'sized']) source.put('films', key, 'v');
    source.put('films', 'b\u0001c', 'v');
    expect(await run('--bucket', 'films')).toMatchObject({ code: 1, Copied: 3, NotCopied: 1 });
    expect(await textOf(store, 'films', 'a+%41')).toBe('v');
    source.unsized.add('sized');
    expect(await run('--bucket', 'films', '--delete')).toMatchObject({
      Removed: 0,
      Comparison: [{ Differences: 2 }],
    });
    expect(await leftBehind()).toEqual(['undefined b\u0001c', 'undefined sized']);
  });

  test('reports a bucket that the source has deleted or does not list, and keeps it', async () => {
    for (const bucket of ['films', 'going', 'unlisted']) {
      source.put(bucket, 'k', 'v');
      source.owners.set(bucket, '000000000000');
    }
    await run();
    for (const bucket of ['going', 'unlisted']) source.owners.delete(bucket);
    source.buckets.delete('going');
    expect(await run()).toMatchObject({ code: 1, Acceptable: ['unlisted:left-out-bucket'] });
    const flags = ['--delete', '--accept', 'unlisted:left-out-bucket'];
    expect(await run(...flags)).toMatchObject({ code: 1, Acceptable: ['going:deleted-bucket'] });
    expect((await run(...flags, '--accept', 'going:deleted-bucket')).code).toBe(0);
    expect(await run('--bucket', 'unlisted')).toMatchObject({ code: 0, LeftOut: ['films'] });
    expect(await textOf(store, 'going', 'k')).toBe('v');
  });

  test('reads every object again after a failed run, and copies again what is missing at the destination', async () => {
    source.put('films', 'first', 'a');
    source.put('films', 'breaks', 'x'.repeat(1000));
    source.breaks.set('breaks', 4);
    expect(await run('--bucket', 'films')).toMatchObject({ code: 1, Copied: 1, NotCopied: 1 });
    source.reads = [];
    expect(await run('--bucket', 'films')).toMatchObject({ code: 0, Copied: 1, Unchanged: 1 });
    expect(source.reads.sort()).toEqual(['films/breaks', 'films/first']);
    await store.deleteObject({ Bucket: 'films', Key: 'first' });
    const again = await run('--bucket', 'films', '--immutable', '*');
    expect(again).toMatchObject({
      Copied: 1,
      Unchanged: 1,
      NotChecked: expect.arrayContaining(['immutable']),
    });
    expect(await textOf(store, 'films', 'first')).toBe('a');
  });

  test('keeps objects written at the destination since, and on request removes those deleted at the source', async () => {
    source.put('films', 'both', 'theirs');
    source.put('films', 'going', 'old');
    await run('--bucket', 'films');
    await store.putObject({ Bucket: 'films', Key: 'both', Body: 'ours' });
    source.put('films', 'both', 'newer');
    source.buckets.get('films')?.delete('going');
    expect(await run('--bucket', 'films')).toMatchObject({ code: 1, NotCopied: 1, LeftHere: 1 });
    expect(await textOf(store, 'films', 'both')).toBe('ours');
    expect(await run('--bucket', 'films', '--overwrite', '--delete')).toMatchObject({ code: 0, Removed: 1 });
    expect(await textOf(store, 'films', 'both')).toBe('newer');
    await expect(store.headObject({ Bucket: 'films', Key: 'going' })).rejects.toMatchObject({ status: 404 });
  });

  test('without its journal, deletes nothing, and lists what is only here or has other metadata', async () => {
    for (const key of ['going', 'retyped', 'same']) source.put('films', key, 'v');
    await run('--bucket', 'films');
    await rm(join(folder, 'state'), { recursive: true });
    source.buckets.get('films')?.delete('going');
    expect(await run('--bucket', 'films')).toMatchObject({ code: 0, OnlyHere: 1 });
    const flags = ['--bucket', 'films', '--delete'];
    expect(await run(...flags)).toMatchObject({ code: 1, Removed: 0, Acceptable: ['films:only-here'] });
    expect((await run(...flags, '--accept', 'films:only-here')).code).toBe(0);
    await rm(join(folder, 'state'), { recursive: true });
    source.put('films', 'retyped', 'v', { headers: { 'x-amz-meta-who': 'me' } });
    expect([(await run('--bucket', 'films')).code, await leftBehind()]).toEqual([1, ['undefined retyped']]);
  });

  test.each([
    [['--from', 'ftp://x'], 'write it like'],
    [['--from', 'https://key:secret@127.0.0.1'], 'keys go into AWS_ACCESS_KEY_ID'],
    [['--parallel', '0'], '--parallel must be'],
    [['--skip', 'polcy'], 'the settings are'],
    [['--accept', 'policy'], 'write BUCKET:ITEM'],
    [['--bucket', 'films:12'], '12 digits'],
  ])('refuses %j with advice', async (args, words) => {
    await expect(run(...args)).rejects.toThrow(words);
  });
});
