// Recoveries of lost metadata in a cluster that a file describes, and the backup of the data directories.
//
// The tests share one cluster and build on each other. It grows from one node first, which truncates its stream.

import { cp, mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  ListPartsCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
  UploadPartCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { StreamAdmin } from '../../../src/net/bus/jetstream/stream-admin.ts';
import type { ReplyOf } from '../../../src/contracts/operations.ts';
import { NO_READ_CACHE, TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { documentedCommands } from '../../support/documented-commands.ts';
import { until } from '../../support/until.ts';
import { verifiableBytes } from '../../support/verifiable-bytes.ts';

const Bucket = 'remembered';
const NODES = [1, 2, 3];
const MIB = 1024 * 1024;
const CONFIG = '[reclaim]\ngrace_seconds = 10';
const objects = new Map<string, Buffer>();
let cluster: TestCluster;
/** Of `versioned`. */
let older: string | undefined;
let olderBody: Buffer;

beforeAll(async () => {
  cluster = await TestCluster.start({
    nodes: 1,
    later: 2,
    dataShards: 1,
    parityShards: 0,
    config: CONFIG,
    s3: NO_READ_CACHE,
  });
}, 120_000);
afterAll(async () => {
  await cluster.close();
}, 60_000);

async function put(client: S3Client, Key: string, bytes: number): Promise<string | undefined> {
  const Body = verifiableBytes(bytes);
  const { VersionId } = await client.send(new PutObjectCommand({ Bucket, Key, Body }));
  objects.set(Key, Body);
  return VersionId;
}

async function bodyOf(client: S3Client, Key: string, VersionId?: string): Promise<Buffer> {
  const reply = await client.send(new GetObjectCommand({ Bucket, Key, VersionId }));
  return Buffer.from(await reply.Body!.transformToByteArray());
}

const pathOf = (node: number, ...names: string[]): string =>
  join(cluster.directory, `node-${node}`, ...names);
const stopAll = (): Promise<unknown> => Promise.all(NODES.map((node) => cluster.stop(node)));
const startAll = (): Promise<unknown> => Promise.all(NODES.map((node) => cluster.restart(node)));

/** Runs commands on a node, expects them to succeed, and returns their output. */
async function run(node: number, commands: string | undefined): Promise<string> {
  const { code, text } = await cluster.shell(node, commands!);
  expect({ commands, code, text }).toMatchObject({ code: 0 });
  return text;
}

function runOnAll(commands: string | undefined): Promise<string[]> {
  return Promise.all(NODES.map((node) => run(node, commands)));
}

/** Also checks that the record of the bucket is in the views only. */
async function expectObjectsAt(node: number): Promise<void> {
  const reader = cluster.s3(node, 6);
  for (const [Key, bytes] of objects)
    expect({ Key, same: (await bodyOf(reader, Key)).equals(bytes) }).toEqual({ Key, same: true });
  const { Contents } = await reader.send(new ListObjectsV2Command({ Bucket }));
  expect(Contents?.map(({ Key }) => Key).sort()).toEqual([...objects.keys()].sort());
  const bus = await cluster.nodeBus();
  try {
    expect(await (await StreamAdmin.open(bus.control)).subjects('KV_s3', `$KV.s3.b.${Bucket}`)).toEqual([]);
  } finally {
    await bus.close();
  }
}

async function orphansOf(request: object) {
  return (await cluster.ask<ReplyOf<'AdminMaintenance'>>(1, 'AdminMaintenance', request)).orphans;
}

async function expectOperatorSettings(): Promise<void> {
  expect(await run(2, 'predastore du')).toMatch(/12.?345/);
  expect(await run(2, 'predastore bucket rate-limit')).toMatch(
    /account \d+: 54321 requests.*\nbucket .*: 65432 requests/,
  );
  const { sites } = JSON.parse(await run(2, 'predastore replication site list --json'));
  expect(sites).toMatchObject([{ name: 'far', accounts: [TEST_CREDENTIALS.accountId] }]);
  // A secret that no longer decrypts would be a warning.
  expect(sites[0].warning).toBeUndefined();
}

/** Stops the cluster, and removes these folders from every data directory. */
async function lose(...names: string[]): Promise<void> {
  await stopAll();
  for (const node of NODES)
    for (const name of names) await rm(pathOf(node, name), { recursive: true, force: true });
}

/** Recovers each node by itself, as on separate machines. Resolves with the plan for all of them. */
async function recover(...options: string[]): Promise<string> {
  const plan = await cluster.predastore('recover', ...options);
  expect(plan).toMatchObject({ code: 0, text: expect.stringContaining('Nothing was changed') });
  await runOnAll(`predastore recover --apply ${options.join(' ')}`);
  await startAll();
  return plan.text;
}

const acceptRecovery = () => run(1, 'predastore recovery accept --keep-uploads --yes');

test('one server grows to three by the configuration alone, also after a crash', async () => {
  const client = cluster.s3(1, 6);
  await client.send(new CreateBucketCommand({ Bucket }));
  await run(1, `predastore bucket quota --account ${TEST_CREDENTIALS.accountId} --objects 12345`);
  await run(1, `predastore bucket rate-limit --account ${TEST_CREDENTIALS.accountId} --requests 54321`);
  await run(1, `predastore bucket rate-limit --bucket ${Bucket} --requests 65432`);
  const site = `far --endpoint https://127.0.0.1:1 --access-key-id AKIAFAR --account ${TEST_CREDENTIALS.accountId}`;
  await run(1, `echo secret | predastore replication site add ${site} --secret-file -`);
  await cp(pathOf(1, 'view'), pathOf(1, 'view.before'), { recursive: true });
  await put(client, 'from one server', 20_000);
  await cluster.powerOff(1);
  // The view had not written the last commit yet.
  await rm(pathOf(1, 'view'), { recursive: true });
  await rename(pathOf(1, 'view.before'), pathOf(1, 'view'));
  await cluster.reconfigure({ nodes: 3, dataShards: 2, parityShards: 1, config: CONFIG, s3: NO_READ_CACHE });
  await startAll();
  for (const node of NODES) await expectObjectsAt(node);
  await until(
    async () => (await cluster.log(1)).includes('deleted the store of the single NATS server'),
    120_000,
  );
  expect(await readdir(pathOf(1, 'nats'))).not.toContainEqual(expect.stringMatching(/^store\.aside-/));
  // It has no parity until it is uploaded again, and `status --caught-up` waits for that.
  await put(cluster.s3(2, 6), 'from one server', 20_000);
}, 240_000);

test('a recovery from the views brings back everything: plain, in parts, copied, older versions, open uploads, quotas; the deleted stays deleted', async () => {
  const client = cluster.s3(1, 6);
  await put(client, 'plain', 3 * MIB + 17);
  await put(client, 'small/one', 100);
  await put(client, 'overwritten', 5_000);
  await put(client, 'overwritten', 70_000);
  await put(client, 'deleted', 50_000);
  await client.send(new DeleteObjectCommand({ Bucket, Key: 'deleted' }));
  objects.delete('deleted');
  await client.send(new PutObjectCommand({ Bucket, Key: 'empty', ContentLength: 0 }));
  objects.set('empty', Buffer.alloc(0));
  const parts = [verifiableBytes(5 * MIB), verifiableBytes(123_456)];
  const { UploadId } = await client.send(
    new CreateMultipartUploadCommand({
      Bucket,
      Key: 'parts',
      ContentType: 'image/x-parts',
      Metadata: { made: 'of parts' },
    }),
  );
  const Parts = [];
  for (const [at, Body] of parts.entries()) {
    const part = { Bucket, Key: 'parts', UploadId, PartNumber: at + 1 };
    Parts.push({
      ETag: (await client.send(new UploadPartCommand({ ...part, Body }))).ETag,
      PartNumber: at + 1,
    });
  }
  const completion = { Bucket, Key: 'parts', UploadId, MultipartUpload: { Parts } };
  await client.send(new CompleteMultipartUploadCommand(completion));
  objects.set('parts', Buffer.concat(parts));
  await client.send(new CopyObjectCommand({ Bucket, Key: 'copy', CopySource: `${Bucket}/plain` }));
  objects.set('copy', objects.get('plain')!);
  const open = await client.send(new CreateMultipartUploadCommand({ Bucket, Key: 'open' }));
  const openPart = { Bucket, Key: 'open', UploadId: open.UploadId, PartNumber: 1 };
  await client.send(new UploadPartCommand({ ...openPart, Body: verifiableBytes(1_000) }));
  const VersioningConfiguration = { Status: 'Enabled' as const };
  await client.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
  older = await put(client, 'versioned', 9_000);
  olderBody = objects.get('versioned')!;
  await put(client, 'versioned', 11_000);
  await put(client, 'marked', 2_000);
  await client.send(new DeleteObjectCommand({ Bucket, Key: 'marked' }));
  objects.delete('marked');

  // The first pass records which stream the shards belong to.
  await orphansOf({ start: 'orphans' });
  await lose('nats');
  await recover();

  await expectOperatorSettings();
  for (const node of NODES) {
    await expectObjectsAt(node);
    const reader = cluster.s3(node, 6);
    expect((await bodyOf(reader, 'versioned', older)).equals(olderBody)).toBe(true);
    for (const Key of ['deleted', 'marked']) await expect(bodyOf(reader, Key)).rejects.toThrow();
  }
  const listed = await cluster.s3(2, 6).send(new ListPartsCommand(openPart));
  expect(listed.Parts).toHaveLength(1);
  await put(cluster.s3(3, 6), 'afterwards', 40_000);
  expect((await bodyOf(cluster.s3(1, 6), 'afterwards')).equals(objects.get('afterwards')!)).toBe(true);
  // No shard is judged by the restored metadata until an operator has accepted it.
  await until(async () => (await orphansOf({ start: 'orphans' })).held !== '');
  await acceptRecovery();
  await until(async () => (await orphansOf({ start: 'orphans' })).held === '');
}, 240_000);

test('an empty node is refilled once its new key is accepted', async () => {
  await cluster.stop(2);
  await rm(pathOf(2), { recursive: true });
  await run(1, 'predastore node accept 2');
  await cluster.restart(2);
  await run(1, 'until predastore status --caught-up; do sleep 5; done');
  // Without node 3, every object needs its shard on node 2.
  await cluster.stop(3);
  await expectObjectsAt(2);
}, 240_000);

test('a recovery brings back a node whose index and view are overwritten', async () => {
  const view = (await readdir(pathOf(3, 'view'))).find((name) => /^view-\d+\.lmdb$/.test(name))!;
  for (const file of [pathOf(3, 'segments', 'index', 'data.mdb'), pathOf(3, 'view', view)])
    await writeFile(file, (await readFile(file)).fill(0xa5));
  expect(await run(3, 's3d rebuild-index')).toMatch(/^[1-9]\d* shards with/m);
  await run(3, 'predastore recover --apply');
  await cluster.restart(3);
  await expectObjectsAt(3);
}, 240_000);

test('"Back up the data directories" restores the cluster; a view that survived is fenced until it is removed', async () => {
  const commands = [
    ...documentedCommands('recovery.md', 'Back up the data directories', 1),
    ...documentedCommands('recovery.md', 'Restore the data directories', 1),
  ];
  const [backUp, restore] = commands.map((text) => async () => {
    // The nodes share a base path here, so each one has it to itself for a moment.
    for (const node of NODES) {
      const [base, backup] = [
        join(cluster.directory, `base-${node}`),
        join(cluster.directory, `backup-${node}`),
      ];
      for (const path of [base, backup]) await mkdir(path, { recursive: true });
      const own = text.replaceAll('/var/lib/predastore', base).replaceAll('/backup/', `${backup}/`);
      await run(node, `cd ..; mv node-${node} ${base}\n${own}\nmv ${base}/node-${node} .`);
    }
  });
  await stopAll();
  await backUp!();
  await startAll();
  for (let at = 0; at < 30; at += 1)
    await cluster.s3(3, 6).send(new PutObjectCommand({ Bucket, Key: `after the backup ${at}`, Body: 'x' }));
  await stopAll();
  const survivor = join(cluster.directory, 'surviving-view');
  await cp(pathOf(3, 'view'), survivor, { recursive: true });
  await restore!();
  await rm(pathOf(3, 'view'), { recursive: true });
  await rename(survivor, pathOf(3, 'view'));
  await Promise.all(NODES.map((node) => cluster.launch(node)));
  await until(async () => (await cluster.log(1)).includes('node 3 has newer metadata'));
  await until(async () => (await cluster.ask<ReplyOf<'AdminStatus'>>(3, 'AdminStatus')).state === 'Fenced');
  await cluster.stop(3);
  await rm(pathOf(3, 'view'), { recursive: true });
  await cluster.restart(3);
  for (const node of NODES) await until(async () => (await cluster.probe(node, '/-/readyz')) !== '');
  for (const node of NODES) await expectObjectsAt(node);
}, 240_000);

/** Has these nodes copy their metadata now; resolves when they have. */
async function copyMetadata(nodes: readonly number[]): Promise<void> {
  const startedMs = Date.now();
  for (const node of nodes) {
    await cluster.ask<ReplyOf<'AdminMaintenance'>>(node, 'AdminMaintenance', { start: 'copies' });
    await until(async () => {
      const { copies } = await cluster.ask<ReplyOf<'AdminMaintenance'>>(node, 'AdminMaintenance');
      expect(copies?.held).toBe('');
      return Date.parse(copies?.newest ?? '') >= startedMs;
    });
  }
}

async function damageNewestCopy(node: number): Promise<void> {
  const directory = join(cluster.directory, `node-${node}`, 'metadata-copies');
  const newest = join(directory, (await readdir(directory)).sort().at(-1)!);
  const bytes = await readFile(newest);
  bytes[bytes.length >> 1]! ^= 1;
  await writeFile(newest, bytes);
}

test('a recovery from a backup restores everything, reports later deletions, and skips a damaged backup', async () => {
  const client = cluster.s3(1, 6);
  const plain = new Map<string, Buffer>();
  const putPlain = async (Key: string, bytes: number, bucket = 'plainly'): Promise<void> => {
    const Body = verifiableBytes(bytes);
    await client.send(new PutObjectCommand({ Bucket: bucket, Key, Body }));
    plain.set(`${bucket}/${Key}`, Body);
  };
  await client.send(new CreateBucketCommand({ Bucket: 'plainly' }));
  for (const key of ['stays', 'overwritten', 'deleted since']) await putPlain(key, 30_000);
  const first = await put(client, 'twice', 5_000);
  const firstBody = objects.get('twice')!;
  await copyMetadata(NODES);
  await client.send(new DeleteObjectCommand({ Bucket: 'plainly', Key: 'deleted since' }));
  plain.delete('plainly/deleted since');
  await putPlain('overwritten', 40_000);
  await putPlain('written since', 50_000);
  await client.send(new CreateBucketCommand({ Bucket: 'made-since' }));
  await putPlain('first', 100, 'made-since');
  await put(client, 'twice', 6_000);
  await copyMetadata([1]);
  await damageNewestCopy(1);
  for (const node of NODES) {
    // A deletion whose shards are still there cannot be told from an object.
    await until(async () =>
      /^predastore_metadata_reclaim_queue 0$/m.test(await cluster.probe(node, '/-/metrics')),
    );
  }

  await lose('nats', 'view');
  const told = await recover();
  expect(told).toContain('1 objects of the backup are left out');
  expect(told).toContain('  plainly/deleted since\n');
  expect(told).toMatch(/an unusable backup .*node-1.*\.copy/);
  expect(told).toMatch(/1 bucket, 4 objects, 1 older version, 0 open uploads/);
  expect(told).not.toContain('newer write though');
  await acceptRecovery();

  await expectOperatorSettings();
  for (const node of NODES) {
    await expectObjectsAt(node);
    const reader = cluster.s3(node, 6);
    for (const [name, bytes] of plain) {
      const [bucket, Key] = name.split('/');
      const { Body } = await reader.send(new GetObjectCommand({ Bucket: bucket, Key }));
      const same = Buffer.from(await Body!.transformToByteArray()).equals(bytes);
      expect({ name, same }).toEqual({ name, same: true });
    }
    expect((await bodyOf(reader, 'versioned', older)).equals(olderBody)).toBe(true);
    expect((await bodyOf(reader, 'twice', first)).equals(firstBody)).toBe(true);
    const { Contents: others } = await reader.send(new ListObjectsV2Command({ Bucket: 'plainly' }));
    expect(others?.map(({ Key }) => Key)).toEqual(['overwritten', 'stays', 'written since']);
  }
}, 240_000);

test('a stream that is lost and re-created while nodes run causes 503 and an alarm, never 404', async () => {
  const before = await cluster.ask<ReplyOf<'AdminStatus'>>(1, 'AdminStatus');
  expect(before.state).not.toBe('Fenced');
  const reader = cluster.s3(2, 1);
  expect((await bodyOf(reader, 'plain')).equals(objects.get('plain')!)).toBe(true);
  await cluster.remakeMetadataStream();
  await until(async () => (await cluster.ask<ReplyOf<'AdminStatus'>>(2, 'AdminStatus')).state === 'Fenced');
  const absent: unknown = await bodyOf(reader, 'never-written').catch((error: unknown) => error);
  expect(absent).toMatchObject({ $metadata: { httpStatusCode: 503 } });
  const refused: unknown = await reader
    .send(new PutObjectCommand({ Bucket, Key: 'late', Body: 'x' }))
    .catch((error: unknown) => error);
  expect(refused).toMatchObject({ $metadata: { httpStatusCode: 503 } });
  expect(await cluster.log(2)).toContain('metadata is fenced');
  // Started again it says what it is, and refuses as before.
  await cluster.stop(2);
  await cluster.launch(2);
  await until(async () => (await cluster.ask<ReplyOf<'AdminStatus'>>(2, 'AdminStatus')).state === 'Fenced');
  await until(async () => {
    const failure: unknown = await bodyOf(reader, 'plain').catch((error: unknown) => error);
    return (failure as { $metadata?: { httpStatusCode?: number } }).$metadata?.httpStatusCode === 503;
  });
  expect(await cluster.probe(2, '/-/healthz')).toBe('ok\n');
  expect(await cluster.probe(2, '/-/readyz')).toBe('');
}, 120_000);

test('a recovery from the shards alone brings back the objects that have bytes of their own', async () => {
  await lose('nats', 'view', 'metadata-copies', 'recovery');
  expect(await recover('--complete-uploads')).toMatch(
    /shards of nodes 1, 2, 3: 3 buckets, \d+ objects, \d+ older versions, 0 open uploads.*Without a backup/s,
  );

  const unknownToShards = ['copy', 'empty'];
  for (const node of NODES) {
    const reader = cluster.s3(node, 6);
    for (const [Key, bytes] of objects) {
      if (unknownToShards.includes(Key))
        await expect(bodyOf(reader, Key)).rejects.toThrow('key does not exist');
      else expect({ Key, same: (await bodyOf(reader, Key)).equals(bytes) }).toEqual({ Key, same: true });
    }
  }
  const reader = cluster.s3(1, 6);
  expect((await bodyOf(reader, 'versioned', older)).equals(olderBody)).toBe(true);
  const { Metadata, ContentType, ETag } = await reader.send(new HeadObjectCommand({ Bucket, Key: 'parts' }));
  expect({ Metadata, ContentType }).toEqual({ Metadata: { made: 'of parts' }, ContentType: 'image/x-parts' });
  expect(ETag).toMatch(/-2"$/);
  await put(reader, 'after all', 40_000);
  expect((await bodyOf(cluster.s3(3, 6), 'after all')).equals(objects.get('after all')!)).toBe(true);
}, 240_000);
