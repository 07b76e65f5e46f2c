// The durability checker on a real cluster: it accepts what the nodes do, and each of its assertions fails
// when the disks are damaged. The tests share the cluster and build on each other.

import { randomBytes } from 'node:crypto';
import { closeSync, cpSync, openSync, readdirSync, readSync, rmSync, statSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import * as sdk from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { loadConfig } from '../../../src/contracts/config/load-config.ts';
import { NO_READ_CACHE, TestCluster } from '../../support/cluster.ts';
import type { DurabilityChecker } from '../../support/durability/checker.ts';
import { checkerOfProcesses } from '../../support/durability/real-clusters.ts';
import { realFiles } from '../../support/durability/real-files.ts';
import { until, untilValue } from '../../support/until.ts';

jest.setTimeout(300_000);

const WAIT_MS = 200_000;
const Bucket = 'bucket';
let cluster: TestCluster;
let checker: DurabilityChecker;
let healthy;

const newChecker = () => {
  const { directory } = cluster;
  const config = loadConfig(join(directory, 'cluster.toml'));
  return checkerOfProcesses({ config, directory, encryptionKeyFile: join(directory, 'encryption.key') });
};
const send = (command) => cluster.s3(1, 10).send(command);
const put = (Key, size, more = {}) =>
  send(new sdk.PutObjectCommand({ Bucket, Key, Body: randomBytes(size), ...more }));
const storeOf = (node) => join(cluster.directory, `node-${node}`, 'segments');

/** Checks every verdict until one says that nothing is missing. */
async function untilCaughtUp() {
  for (;;) {
    checker.checkProtection();
    const askedAtMs = performance.now();
    const health = await untilValue(() => cluster.ask(1, 'AdminHealth'));
    checker.checkVerdict(health, askedAtMs);
    if (health.caught_up) return health;
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}

beforeAll(async () => {
  const config = '[reclaim]\ngrace_seconds = 10\n';
  cluster = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1, s3: NO_READ_CACHE, config });
  checker = newChecker();
  await send(new sdk.CreateBucketCommand({ Bucket }));
  await untilCaughtUp();
}, WAIT_MS);

afterAll(() => cluster.close(), 60_000);

test('it follows objects, versions, parts and snapshots through their changes', async () => {
  const VersioningConfiguration = { Status: 'Enabled' } as const;
  const steps = [
    () => put('small', 100),
    () => put('large', 300_000),
    () => put('deleted', 300_000),
    () => send(new sdk.DeleteObjectCommand({ Bucket, Key: 'deleted' })),
    () => cluster.predastore('snapshot', 'add', '--bucket', Bucket),
    () => put('large', 200_000),
    () => send(new sdk.CopyObjectCommand({ Bucket, Key: 'copy', CopySource: `${Bucket}/large` })),
    () => send(new sdk.RenameObjectCommand({ Bucket, Key: 'renamed', RenameSource: `${Bucket}/copy` })),
    ...Array.from({ length: 10 }, (_, at) => () => put('log', 9_000, { WriteOffsetBytes: at * 9_000 })),
    () => send(new sdk.PutBucketVersioningCommand({ Bucket, VersioningConfiguration })),
    () => put('small', 200),
    async () => {
      const { UploadId } = await send(new sdk.CreateMultipartUploadCommand({ Bucket, Key: 'open' }));
      await send(new sdk.UploadPartCommand({ Bucket, Key: 'open', UploadId, PartNumber: 1, Body: 'part' }));
    },
  ];
  for (const step of steps) {
    await step();
    checker.checkProtection();
  }
  // Four current objects, a version, a part, and two objects in the snapshot.
  const expected = { objects: 8, shards: 1, disks: 1, machines: 1, domains: 1, metadataDisks: 2 };
  await until(async () => (expect(checker.survival()).toEqual(expected), true), WAIT_MS);
  healthy = await untilCaughtUp();
  expect(healthy).toMatchObject({ state: 'healthy', failures_tolerated: 1 });
  const nats = join(cluster.directory, 'node-1', 'nats', 'store');
  expect(realFiles.lastSequence(nats, 'KV_s3')).toBeGreaterThan(steps.length);
});

test('the shards of a deleted object are garbage until the nodes have freed them', async () => {
  await until(async () => checker.unfinishedWork().length === 0, WAIT_MS);
  checker.checkQuiet();
  await cluster.stop(3);
  cpSync(storeOf(3), `${storeOf(3)}.old`, { recursive: true });
  await cluster.restart(3);
  await untilCaughtUp();
  const { VersionId } = await put('garbage', 300_000);
  await send(new sdk.DeleteObjectCommand({ Bucket, Key: 'garbage', VersionId }));
  await until(async () => checker.unfinishedWork().length > 0);
  expect(() => checker.checkQuiet()).toThrow(/No record needs shard \d of blob \w{32} on node \d disk 1/);
});

test('a verdict may claim neither a further failure nor a node that is down', () => {
  const now = performance.now();
  checker.checkVerdict(healthy, now);
  expect(() => checker.checkVerdict({ ...healthy, failures_tolerated: 2 }, now)).toThrow(
    /claims 2 tolerated/,
  );
  expect(() => checker.checkVerdict(healthy, now, [2])).toThrow(/nothing is missing, but node 2 is down/);
  expect(() => checker.checkVerdict({ ...healthy, lost_objects: 1 }, now)).toThrow(/counts 1 lost objects/);
});

test('a flipped bit lowers protection, and counts against the verdict after a scrub', async () => {
  const unaware = newChecker();
  unaware.checkProtection();
  const directory = join(storeOf(2), 'segments');
  // The first extent is that of the object in the snapshot.
  const name = readdirSync(directory)
    .sort()
    .find((one) => one.endsWith('.seg') && statSync(join(directory, one)).size > 5_000);
  flipBit(join(directory, name!), 5_000);
  expect(() => unaware.checkProtection()).toThrow(
    /bucket\/large \(snapshot 1\).* 0 instead of 1 shards.* CORRUPT on node 2/,
  );

  checker.noteDamage({ node: 2, kind: 'corrupt' });
  checker.checkProtection();
  checker.checkVerdict(healthy, performance.now());
  checker.noteScrubbed(2, performance.now());
  expect(() => checker.checkVerdict(healthy, performance.now())).toThrow(/nothing is missing.*CORRUPT/);
  expect(() => checker.checkQuiet()).toThrow(/bucket\/large \(snapshot 1\) still lacks shards/);
  await cluster.ask(2, 'AdminMaintenance', { start: 'scrub' });
  await until(async () => checker.survival().shards === 1, WAIT_MS);
});

test('objects without enough shards are those that "lost list" names', async () => {
  await untilCaughtUp();
  const { VersionId } = await put('late', 300_000);
  await until(async () => checker.survival().objects === 9);
  const unaware = newChecker();
  unaware.checkProtection();
  await Promise.all([2, 3].map((node) => cluster.stop(node)));
  for (const node of [2, 3]) {
    rmSync(storeOf(node), { recursive: true });
    checker.noteDamage({ node, kind: 'lost', isNodeDown: true });
  }
  cpSync(`${storeOf(3)}.old`, storeOf(3), { recursive: true });
  expect(() => unaware.checkProtection()).toThrow(/no declared fault explains.* ABSENT from node 2/);
  expect(checker.unreadableObjects()).toMatchObject([{ key: 'late', versionId: VersionId, isCertain: true }]);
  expect(() => checker.checkVerdict(healthy, performance.now())).toThrow(/nothing is missing.*ABSENT/);
  expect(() => checker.checkLostList([])).toThrow(/omits a lost object: bucket\/late/);

  await Promise.all([2, 3].map((node) => cluster.restart(node)));
  const { objects: listed } = await untilValue(
    () => cluster.ask(1, 'AdminListLost'),
    ({ objects }) => objects.length > 0 && objects.every(({ state }) => state === 'lost'),
    WAIT_MS,
  );
  checker.checkLostList(listed);
  expect(() => checker.checkLostList([...listed, { bucket: Bucket, key: 'log', state: 'lost' }])).toThrow(
    /names an object that has enough shards/,
  );
});

function flipBit(path: string, offset: number): void {
  const [file, byte] = [openSync(path, 'r+'), Buffer.alloc(1)];
  readSync(file, byte, 0, 1, offset);
  writeSync(file, Buffer.of(byte[0]! ^ 1), 0, 1, offset);
  closeSync(file);
}
