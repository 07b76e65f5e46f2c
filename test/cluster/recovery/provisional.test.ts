// A recovery from a backup deletes nothing until the operator accepts it. The tests follow one cluster.

import { randomBytes } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import * as sdk from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { documentedCommands } from '../../support/documented-commands.ts';
import { Machines } from '../../support/machines.ts';
import { followRemedy } from '../../support/remedies.ts';
import { until } from '../../support/until.ts';

const WAIT_MS = 120_000;
jest.setTimeout(3 * WAIT_MS);

const body = randomBytes(100_000);
let machines, first, second;

const send = (name, input) => first.s3(10).send(new sdk[`${name}Command`](input));
const read = async (input) => Buffer.from(await (await send('GetObject', input)).Body.transformToByteArray());
const keys = async () =>
  ((await send('ListObjectsV2', { Bucket: 'plain' })).Contents ?? []).map(({ Key }) => Key);
const report = async () => (await first.predastore('recovery', 'status')).stdout;

async function upload(Bucket, Key, options = {}) {
  const { UploadId } = await send('CreateMultipartUpload', { Bucket, Key, ...options });
  const { ETag } = await send('UploadPart', { Bucket, Key, UploadId, PartNumber: 1, Body: body });
  const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
  return () => send('CompleteMultipartUpload', { Bucket, Key, UploadId, MultipartUpload });
}

async function recoverWithout(...names) {
  await first.stop();
  for (const name of names) await rm(join(first.nodeDir, name), { recursive: true });
  await first.json('recover', '--apply');
  await first.start();
}

beforeAll(async () => {
  machines = await Machines.create();
  [first, second] = [machines.add(), machines.add()];
  await first.init();
  await send('CreateBucket', { Bucket: 'plain' });
  await send('CreateBucket', { Bucket: 'vault', ObjectLockEnabledForBucket: true });
  const Rule = { DefaultRetention: { Mode: 'COMPLIANCE', Days: 30 } };
  await send('PutObjectLockConfiguration', {
    Bucket: 'vault',
    ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule },
  });
  const Rules = [
    {
      ID: 'empty',
      Status: 'Enabled',
      Filter: { Prefix: 'new' },
      Expiration: { Date: new Date('2020-01-01') },
    },
  ];
  await send('PutBucketLifecycleConfiguration', { Bucket: 'plain', LifecycleConfiguration: { Rules } });
});
afterAll(() => machines.close());

test('a recovery from an intact stream needs acceptance too, because no peer proves the stream current', async () => {
  await recoverWithout('view');
  expect(await report()).not.toContain('No recovery awaits acceptance');
  expect(await first.json('recovery', 'accept', '--yes')).toMatchObject({ expiring_uploads: [] });
  expect(await report()).toBe('No recovery awaits acceptance.\n');
});

test('a rule that returns with a backup deletes nothing, and the report names what needs a decision', async () => {
  await first.json('tasks', 'start', 'backups');
  await until(async () => (await first.log()).includes('metadata backup finished'), WAIT_MS);
  await send('DeleteBucketLifecycle', { Bucket: 'plain' });
  for (const Body of ['replaced', 'new']) await send('PutObject', { Bucket: 'plain', Key: 'new', Body });
  await (
    await upload('vault', 'large', { ObjectLockLegalHoldStatus: 'ON' })
  )();
  await (
    await upload('plain', 'large')
  )();
  await send('PutObject', { Bucket: 'vault', Key: 'whole', Body: 'whole' });
  await upload('vault', 'whole');
  // A rebuild neither restores nor dismisses a write whose bucket was replaced.
  const again = { Bucket: 'again', Key: 'gone' };
  await send('CreateBucket', again);
  await send('PutObject', { ...again, Body: 'gone' });
  for (const name of ['DeleteObject', 'DeleteBucket', 'CreateBucket']) await send(name, again);
  await send('PutObject', { ...again, Key: 'kept', Body: 'kept' });
  await recoverWithout('view', 'nats');
  await first.json('tasks', 'start', 'lifecycle');
  for (const Bucket of ['plain', 'vault']) await send('PutObject', { Bucket, Key: 'large', Body: 'later' });
  expect(await first.predastore('status', '--wait')).toMatchObject({ code: 0 });
  expect(await keys()).toEqual(['large', 'new']);
  const { uploads, findings } = await first.json('recovery', 'status');
  expect(uploads).toMatchObject([
    { bucket: 'plain', key: 'large', obstacle: 'it would replace a newer object' },
    { bucket: 'vault', key: 'large', locked: true, size: body.length },
    { bucket: 'vault', key: 'whole', obstacle: 'it would hide an older object' },
  ]);
  const named = Object.fromEntries(findings.map(({ kind, names }) => [kind, names]));
  expect(named).toMatchObject({ expiry: ['plain: "new"'], rules: ['plain: empty'], guessed: ['plain/new'] });
  expect(named['backup']).toHaveLength(1);
  expect(named['unreferenced'].sort()).toEqual(['again/gone', 'plain/new']);
  // A held disk would also keep the shards that clients delete.
  expect(named).not.toHaveProperty('held-disk');
});

// The recovery above has left a truncated stream, which the node discards by starting again.
test('a rebuild that restarts the node holds no disk for the shards that it has left out', async () => {
  await recoverWithout('view');
  await upload('plain', 'begun after the recovery');
  const { uploads, findings } = await first.json('recovery', 'status');
  expect(uploads).toHaveLength(3);
  const kinds = findings.map(({ kind }) => kind);
  expect(kinds).toContain('unreferenced');
  expect(kinds).not.toContain('held-disk');
});

test('a machine that joins holds too, and accepting the orphans allows nothing else', async () => {
  await second.join(first);
  await first.json('tasks', 'start', 'orphans', '--accept');
  expect(await second.json('recovery', 'status')).toMatchObject({ provisional: true, released: ['orphans'] });
  await first.json('tasks', 'start', 'lifecycle');
  const held = async (task) =>
    (await first.json('tasks', 'status', task)).nodes.map((node) => node[task].held);
  await until(async () => (await held('lifecycle')).every((why) => why.includes('provisional')), WAIT_MS);
  await until(async () => (await held('orphans')).every((why) => why === ''), WAIT_MS);
  expect(await keys()).toContain('new');
});

test('a completed upload has its locks, and neither hides nor replaces a later object', async () => {
  const refusal = async () => (await first.predastore('recover', 'accept', '--yes')).stderr;
  expect(await refusal()).toContain('Complete or abort them first');
  const { uploads } = await first.json('recovery', 'status');
  const preview = (...line) => first.json('recovery', ...line, '--dry-run');
  expect((await preview('abort', '--upload', uploads[1].upload_id)).selected).toEqual([uploads[1]]);
  expect((await preview('complete', '--all')).selected).toEqual(uploads);
  expect(await preview('accept', '--keep-uploads')).toMatchObject({ provisional: true, uploads });
  expect(await second.predastore('recover', 'complete', '--all', '--yes')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('1 upload completed; 2 kept'),
  });
  const [{ upload_id: id }] = (await first.json('recover', 'status')).uploads;
  expect((await first.predastore('recovery', 'complete', '--upload', id, '--force', '--yes')).code).toBe(1);
  await followRemedy(first, report, 'Their parts show that they are all there, so run', async ({ run }) => {
    for (const { upload_id: ID } of (await first.json('recovery', 'status')).uploads)
      await run('predastore recovery abort', { values: { ID }, append: '--yes' });
  });
  for (const Bucket of ['plain', 'vault']) expect(String(await read({ Bucket, Key: 'large' }))).toBe('later');
  const { Versions } = await send('ListObjectVersions', { Bucket: 'vault' });
  const version = { Bucket: 'vault', Key: 'large', VersionId: Versions[1].VersionId };
  expect((await read(version)).equals(body)).toBe(true);
  expect(await send('HeadObject', version)).toMatchObject({
    ObjectLockMode: 'COMPLIANCE',
    ObjectLockLegalHoldStatus: 'ON',
  });
  expect((await send('ListMultipartUploads', { Bucket: 'plain' })).Uploads).toHaveLength(1);
});

test('after the acceptance, the rules run', async () => {
  await followRemedy(second, 'status', 'Review it with', async ({ run }) => {
    await run('predastore recovery status');
    for (const line of documentedCommands('recovery.md', 'Accept the recovery', 2))
      expect(await second.run(['sh', '-ec', `${line.trim()} --yes`])).toMatchObject({ code: 0 });
  });
  await first.json('tasks', 'start', 'lifecycle');
  await until(async () => !(await keys()).includes('new'), WAIT_MS);
});
