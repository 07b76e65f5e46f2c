// Moves between storage classes on several nodes, while one node is killed and another one is paused.

import * as sdk from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { ClassCluster } from '../../support/class-cluster.ts';
import { until, untilValue } from '../../support/until.ts';
import { isVerifiable, verifiableBytes } from '../../support/verifiable-bytes.ts';

const WAIT_MS = 120_000;
const Bucket = 'faults';
const GRACES = '[reclaim]\ngrace_seconds = 10\n[orphans]\ngrace_seconds = 10\ninterval_seconds = 2\n';
const DISKS = [['ssd'], ['ssd', 'hdd'], ['ssd', 'hdd', 'hdd']];
const HOT = { name: 'STANDARD', diskKind: 'ssd' };
const COLD = { name: 'GLACIER_IR', diskKind: 'hdd', code: { k: 1, m: 1 } };
const KEYS = Array.from({ length: 12 }, (_, n) => `key-${n}`);
let site: ClassCluster;
let s3: sdk.S3Client;

const send = (name, request = {}) => s3.send(new sdk[`${name}Command`]({ Bucket, ...request }));
const put = (Key, StorageClass?) => send('PutObject', { Key, StorageClass, Body: verifiableBytes(300_000) });
const erasure = (node, request = {}) => site.cluster.ask(node, 'AdminErasure', request);

/** Everything that a client learns from reading the object. */
async function read(request) {
  const { $metadata: _request, Body, ...fields } = await send('GetObject', request);
  return { ...fields, isIntact: isVerifiable(Buffer.from(await Body.transformToByteArray())) };
}

beforeAll(async () => {
  site = await ClassCluster.start({ disks: DISKS, dataShards: 2, parityShards: 1, config: GRACES });
  s3 = site.cluster.s3(1, 8);
  await send('CreateBucket');
  await send('PutBucketVersioning', { VersioningConfiguration: { Status: 'Enabled' } });
}, WAIT_MS);
afterAll(() => site?.close());

test(
  'every version is as before, and is stored once on the disks of its class',
  async () => {
    const [first] = await Promise.all(KEYS.map((key) => put(key, COLD.name)));
    const create = { CreateSnapshot: { Buckets: [Bucket], Name: 'before' } };
    await site.cluster.ask(1, 'AdminSnapshots', create);
    const alias = `${Bucket}-snap-1-s3alias`;
    await Promise.all(KEYS.map((key) => put(key)));
    // Only the snapshot has these bytes afterwards.
    await send('DeleteObject', { Key: KEYS[0], VersionId: first.VersionId });
    const state = async () => {
      const { Versions } = await send('ListObjectVersions');
      const versions = Versions.map(({ Key, VersionId }) => ({ Key, VersionId }));
      const requests = [...versions, ...KEYS.map((Key) => ({ Bucket: alias, Key }))];
      return { Versions, objects: await Promise.all(requests.map(read)) };
    };
    const before = await state();
    expect(before.objects.filter(({ isIntact }) => isIntact)).toHaveLength(3 * KEYS.length - 1);

    await site.defineClasses([HOT, COLD].map((one) => ({ ...one, pending: true })));
    await erasure(1, { action: 'pause', limit_mib_per_second: 1 });
    await site.defineClasses([HOT, COLD]);
    await erasure(1, { action: 'resume' });
    await until(async () => (await erasure(1)).reencoding.remaining_objects < 2 * KEYS.length, WAIT_MS);
    await site.cluster.pause(3);
    await site.cluster.killProcess(2);
    await site.cluster.restart(2);
    await site.cluster.resume(3);
    const isDone = async (node) => (await erasure(node)).reencoding.state === 'done';
    for (const node of site.cluster.nodeIds) await until(() => isDone(node), WAIT_MS);

    const shards = { ssd: 3 * KEYS.length, hdd: 2 * KEYS.length };
    const isExact = ({ ssd, hdd }) => ssd === shards.ssd && hdd === shards.hdd;
    await untilValue(() => site.shardsByKind(), isExact, WAIT_MS);
    for (const key of KEYS) expect(await site.kindsOf(Bucket, key)).toEqual(['2+1 ssd']);
    expect(await state()).toEqual(before);
  },
  3 * WAIT_MS,
);
