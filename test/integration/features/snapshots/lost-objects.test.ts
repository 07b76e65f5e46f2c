// An object that cannot be read fails only its own key, and never replaces a readable one. The restore command
// changes only what its user has confirmed, and says what it has not restored.

import { PassThrough } from 'node:stream';
import { afterAll, afterEach, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { LOST_MARK } from '../../../../src/metadata/rows/retained-rows.ts';
import { discardLost } from '../../../../src/objects/maintenance/lost/lost-admin.ts';
import { MetadataLog } from '../../../../src/metadata/log/metadata-log.ts';
import { bucketFork } from '../../../../src/tools/cli/commands/bucket-fork.ts';
import { NodeCalls } from '../../../../src/tools/cli/commands/node-calls.ts';
import { restore } from '../../../../src/tools/cli/commands/snapshot-restore.ts';
import { processOutput } from '../../../../src/tools/cli/store/output.ts';
import { RestoreBench } from '../../../support/restore-bench.ts';
import { ShardLosses } from '../../../support/shard-losses.ts';

/** The calls are replaced, so nothing connects to this address. */
const nats = 'nats://127.0.0.1:1';
let bench, losses, plane, context;

beforeAll(async () => {
  bench = await RestoreBench.start();
  ({ plane, context } = bench.base.stores.nodes[0]);
  losses = new ShardLosses(context);
});
afterAll(() => bench.base.stores.close());
afterEach(() => {
  jest.restoreAllMocks();
  bench.base.stores.shards.faults.clear();
});

const idOf = async (name) => (await plane.buckets.get(name)).record.id;
const recordOf = async (name, key) => (await plane.objects.get({ bucketId: await idOf(name), key })).record;

/** Runs a command against the bench. Each of `answers` is called for one question, and returns what is typed. */
async function run(command, args, flags = {}, answers = []) {
  let text = '';
  const askAny = async (_name, request) => {
    const [[name, parameters]] = Object.entries(request);
    return { [name]: await bench.ask(name, parameters) };
  };
  jest.spyOn(NodeCalls, 'connect').mockResolvedValue({ askAny, close: async () => {} });
  const stdin = Object.assign(new PassThrough(), { isTTY: true });
  jest.spyOn(process, 'stdin', 'get').mockReturnValue(stdin);
  for (const stream of [process.stdout, process.stderr])
    jest.spyOn(stream, 'write').mockImplementation((chunk, done) => {
      text += String(chunk);
      if (String(chunk).includes('[y/N]'))
        void answers
          .shift()()
          .then((typed) => stdin.write(`${typed}\n`));
      if (typeof done === 'function') done();
      return true;
    });
  const input = { args, flags: { nats, ...flags }, environment: {}, output: processOutput };
  return { code: await command(input).catch(({ message }) => message), text };
}

const DAMAGES = {
  'its shards': async (_bucket, record) => losses.lose(record),
  // Only a recovery writes this mark, so it takes the place of the one that a discard writes.
  'its record': async (Bucket) => {
    await plane.blobs.catchUp();
    const holder = plane.blobs.lastRetained({ bucketId: await idOf(Bucket), key: 'bad' });
    const { commit } = MetadataLog.prototype;
    jest.spyOn(MetadataLog.prototype, 'commit').mockImplementation(function (change) {
      return commit.call(this, change.subject === holder.subject ? { ...change, record: LOST_MARK } : change);
    });
    await plane.blobs.release(holder, () => true);
    jest.restoreAllMocks();
  },
};

describe.each(Object.entries(DAMAGES))('if an object of a snapshot has lost %s', (_what, damage) => {
  async function scene() {
    const Bucket = await bench.bucketWith({ bad: 'old', good: 'old' });
    const [Snapshot, record] = [await bench.snapshot(Bucket), await recordOf(Bucket, 'bad')];
    for (const key of ['bad', 'good']) await bench.put(Bucket, key, 'new');
    await damage(Bucket, record);
    return { Bucket, Snapshot, alias: `${Bucket}-snap-${Snapshot}-s3alias` };
  }

  test('a restore and its dry run list the key, and leave its readable object alone', async () => {
    const { Bucket, Snapshot } = await scene();
    const listed = expect.stringMatching(/^bad: The data of the object is lost/m);
    expect(await run(restore, [Snapshot, Bucket], { 'dry-run': true })).toEqual({ code: 1, text: listed });
    const outcome = await run(restore, [Snapshot, Bucket], { yes: true });
    expect(outcome).toEqual({ code: 1, text: listed });
    expect(outcome.text).toContain('It still differs');
    expect(await bench.contentOf(Bucket)).toEqual({ bad: 'new', good: 'old' });
  });

  test('a fork lists the key, has the others, and fails again when it is repeated', async () => {
    const { Bucket, Snapshot } = await scene();
    const fork = () => run(bucketFork, [Bucket, `${Bucket}-fork`], { snapshot: Snapshot });
    expect(await fork()).toEqual({
      code: 1,
      text: expect.stringMatching(/^bad: .*, 1 object, .*lacks 1 object/s),
    });
    expect(await bench.contentOf(`${Bucket}-fork`)).toEqual({ good: 'old' });
    expect(await fork()).toEqual({ code: 1, text: expect.stringContaining('lacks 1 object') });
  });

  test('listings have the key, and only reading and copying it fail', async () => {
    const { Bucket, Snapshot, alias } = await scene();
    const { Contents } = await bench.ask('ListObjectsV2', { Bucket: alias });
    expect(Contents.map(({ Key }) => Key)).toEqual(['bad', 'good']);
    expect(await bench.base.read(alias, 'good')).toBe('old');
    await expect(bench.base.read(alias, 'bad')).rejects.toMatchObject({ code: 'shards-unavailable' });
    const { Changes } = await bench.ask('DiffSnapshots', { BucketName: Bucket, From: Snapshot });
    expect(Changes.map(({ Key, Type }) => `${Type} ${Key}`)).toEqual(['Modified bad', 'Modified good']);
    const copying = bench.ask('CopyObject', { Bucket, Key: 'bad', CopySource: `${alias}/bad` });
    await expect(copying).rejects.toMatchObject({ code: 'shards-unavailable' });
    expect(await bench.base.read(Bucket, 'bad')).toBe('new');
  });

  test('it is listed as lost, and a discard removes it from the snapshot', async () => {
    const { Bucket, Snapshot, alias } = await scene();
    const parts = { ...context, metadata: plane, probe: async () => losses.probes };
    const [discarded] = await pagesOf((after) => discardLost(parts, { bucket: Bucket, after }));
    expect(discarded).toMatchObject({
      key: 'bad',
      state: 'lost',
      snapshots: [Snapshot],
      outcome: 'discarded',
    });
    await plane.blobs.catchUp();
    expect(await bench.contentOf(alias)).toEqual({ good: 'old' });
  });
});

async function pagesOf(call) {
  const objects = [];
  for (let after; after !== '';) {
    const page = await call(after);
    objects.push(...page.objects);
    after = page.next;
  }
  return objects;
}

test('a fork waits for an object that is only unavailable', async () => {
  const SourceBucket = await bench.bucketWith({ key: 'text' });
  const request = { Bucket: 'waiting', SourceBucket, Snapshot: await bench.snapshot(SourceBucket) };
  const { shards } = bench.base.stores;
  for (const node of (await recordOf(SourceBucket, 'key')).blobs[0].nodes) shards.fault(node, { down: true });
  await expect(bench.fork(request)).rejects.toThrow('is unavailable');
  shards.faults.clear();
  expect(await bench.fork(request)).not.toHaveProperty('Lost');
  expect(await bench.contentOf('waiting')).toEqual({ key: 'text' });
});

test.each([
  ['is lost', {}, async (Bucket) => losses.lose(await recordOf(Bucket, 'bad')), 'shards-unavailable'],
  [
    'needs a disabled KMS key',
    { ServerSideEncryption: 'aws:kms' },
    async () =>
      jest
        .spyOn(bench.base.stores.kmsSecrets, 'secretOf')
        .mockRejectedValue(new S3Error('KMS.DisabledException')),
    'KMS.DisabledException',
  ],
])('a rename replaces no object with one that %s', async (_name, more, damage, code) => {
  const Bucket = await bench.bucketWith({ good: 'text' });
  await bench.put(Bucket, 'bad', 'other', more);
  await damage(Bucket);
  const renaming = bench.ask('RenameObject', { Bucket, Key: 'good', RenameSource: `${Bucket}/bad` });
  await expect(renaming).rejects.toMatchObject({ code });
  expect(await bench.base.read(Bucket, 'good')).toBe('text');
});

test('neither a rename nor a restore replaces an object with one whose loss no node has noticed', async () => {
  jest.spyOn(context.recordProbe, 'mayLackShards').mockReturnValue(false);
  const Bucket = await bench.bucketWith({ key: 'old' });
  await bench.ask('CopyObject', { Bucket, Key: 'twin', CopySource: `${Bucket}/key` });
  const Snapshot = await bench.snapshot(Bucket);
  await bench.put(Bucket, 'key', 'new');
  losses.lose(await recordOf(Bucket, 'twin'));
  const renaming = bench.ask('RenameObject', { Bucket, Key: 'key', RenameSource: `${Bucket}/twin` });
  await expect(renaming).rejects.toMatchObject({ code: 'shards-unavailable' });
  expect(await bench.restore({ Bucket, Snapshot })).toMatchObject({ errors: { key: 'ServiceUnavailable' } });
  expect(await bench.base.read(Bucket, 'key')).toBe('new');
});

describe('a restore whose question is open while a client adds a key', () => {
  async function restoreWith(flags, secondAnswer) {
    const Bucket = await bench.bucketWith({ key: 'old' });
    const Snapshot = await bench.snapshot(Bucket);
    await bench.put(Bucket, 'key', 'new');
    const first = () => bench.put(Bucket, 'added', 'text').then(() => 'y');
    const outcome = await run(restore, [Snapshot, Bucket], flags, [first, () => secondAnswer(Bucket)]);
    expect(outcome.text).toMatch(
      /restore 1 object and remove 0\..*would now restore 1 object and remove 1\./s,
    );
    return { ...outcome, content: await bench.contentOf(Bucket) };
  }

  test.each([{}, { 'no-undo': true }])(
    'asks again, and changes nothing if that is declined (%j)',
    async (flags) => {
      const { code, content } = await restoreWith(flags, async () => 'n');
      expect([code, content]).toEqual(['cancelled; nothing was changed', { key: 'new', added: 'text' }]);
    },
  );

  test('does what the second question says, and keeps a still later key', async () => {
    const { code, content } = await restoreWith({}, (Bucket) =>
      bench.put(Bucket, 'later', 'text').then(() => 'y'),
    );
    expect([code, content]).toEqual([0, { key: 'old', later: 'text' }]);
  });
});

test.each([
  ['nothing else', async () => undefined],
  ['another key', (Bucket) => bench.put(Bucket, 'added', 'text')],
])('a restore does not claim equality if a legal hold and %s differ', async (_name, change) => {
  const Bucket = await bench.bucketWith({ key: 'text' }, { ObjectLockEnabledForBucket: true });
  const Snapshot = await bench.snapshot(Bucket);
  await bench.ask('PutObjectLegalHold', { Bucket, Key: 'key', LegalHold: { Status: 'ON' } });
  await change(Bucket);
  const { text } = await run(restore, [Snapshot, Bucket], { yes: true });
  expect(text).toContain('the retention or legal hold of 1 object differs');
  expect(text).not.toMatch(/It equals|nothing to restore/);
});
