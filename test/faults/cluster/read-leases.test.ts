// Reads of write-once keys need no quorum, and a node that is cut off or paused still never contradicts an answer that a client has
// received from another node.

import { readFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from '@jest/globals';
import { ClusterAccess } from '../../../src/tools/cli/commands/cluster-access.ts';
import { NodeCalls } from '../../../src/tools/cli/commands/node-calls.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { TEST_CREDENTIALS, TEST_REGION } from '../../support/cluster.ts';
import { md5 } from '../../support/faults/bodies.ts';
import { FaultCluster } from '../../support/faults/fault-cluster.ts';
import { MapHeadWorkload } from '../../support/faults/map-head-workload.ts';
import { drawSchedule, runEpisode } from '../../support/faults/nemesis.ts';
import { S3Wire } from '../../support/faults/s3-wire.ts';
import { Workload } from '../../support/faults/workload.ts';
import { SeededChance } from '../../support/seeded-chance.ts';
import { until } from '../../support/until.ts';

/** Long enough that a node which has been cut off would still answer, if a change did not wait. */
const LEASE_MS = 1_500;
/** A read under the lease is answered sooner. Any other read waits until the links are healed. */
const HEAL_AFTER_MS = 250;
const SILENCE_MS = 60_000;
const OLD = Buffer.from('old');

let cluster: FaultCluster;
let calls: NodeCalls;
/** `reader` does not lead the stream, so the others go on without it. */
let reader: number, writer: number, third: number;
let at: Record<number, S3Wire>;

/** Repeats the request, because healing or cutting a link can cause an election. */
async function admin(operation, parameters) {
  const deadlineMs = systemClock.monotonicMs() + SILENCE_MS;
  for (let isRetry = false; ; isRetry = true) {
    const answer = await calls.ask(writer, operation, parameters, SILENCE_MS);
    if (answer.kind !== 'silent') return answer.result;
    // The first request may have revoked the key although it failed.
    if (isRetry && operation === 'AdminRevokeKey' && answer.reason.includes(parameters.access_key_id))
      return undefined;
    if (!answer.reason.startsWith('ServiceUnavailable') || systemClock.monotonicMs() > deadlineMs)
      throw new Error(answer.reason);
    await systemClock.sleep(HEAL_AFTER_MS);
  }
}

/** A node that was cut off may win the election that its return causes, so each test chooses again. */
async function chooseRoles(): Promise<void> {
  writer = await cluster.leader();
  [reader, third] = cluster.nodes.filter((node) => node !== writer);
  // Through the server of a node that is cut off, no request would reach the writer.
  const nats = new ClusterAccess(cluster.cluster).natsUrls[cluster.nodes.indexOf(writer)];
  await calls?.close();
  calls = await NodeCalls.connect(new ClusterAccess(cluster.cluster, { nats }));
}

async function counter(node: number, name: string): Promise<number> {
  const { body } = await cluster.cluster.probe(node, '/-/metrics');
  return Number(new RegExp(`^predastore_${name}_total (\\d+)`, 'm').exec(body)?.[1] ?? 0);
}

const leasedReads = (node: number) => counter(node, 'leased_reads');

async function createLeasedBucket(bucket: string, leaseMs: number): Promise<void> {
  await at[writer].send({ method: 'PUT', path: `/${bucket}` });
  const rules = [{ keys: '*', write_once: true }];
  await admin('AdminFastReads', { bucket, rules, lease_ms: leaseMs });
}

/** Writes an object, and returns its read once the reader answers that under its lease. */
async function leased(path: string, wire = at[reader]) {
  expect((await at[writer].send({ method: 'PUT', path, body: OLD })).status).toBe(200);
  const read = () => wire.send({ method: 'HEAD', path });
  const before = await leasedReads(reader);
  await until(async () => (await read()).status === 200 && (await leasedReads(reader)) > before);
  return read;
}

/** Cuts the reader off, and returns what it answers after `change` has resolved. */
async function answerAfter(read, change) {
  cluster.links.isolate(reader);
  await change();
  const answer = read();
  await Promise.race([answer, systemClock.sleep(HEAL_AFTER_MS)]);
  cluster.links.heal();
  return answer;
}

beforeAll(async () => {
  const shape = { nodes: 3, dataShards: 2, parityShards: 1, transport: 'quic' } as const;
  cluster = await FaultCluster.start({ ...shape, chance: new SeededChance('leases') });
  at = Object.fromEntries(cluster.nodes.map((node) => [node, cluster.wire(node, SILENCE_MS)]));
  await chooseRoles();
  await createLeasedBucket('leased', LEASE_MS);
}, 180_000);
beforeEach(chooseRoles, 120_000);
afterEach(() => cluster.links.heal());
afterAll(async () => {
  await calls?.close();
  await cluster.close();
}, 60_000);

test('a range is read under the lease, and an absent key is not', async () => {
  await leased('/leased/range');
  const range = { method: 'GET', path: '/leased/range', headers: { range: 'bytes=1-2' } } as const;
  await until(async () => {
    const before = await leasedReads(reader);
    expect((await at[reader].send(range)).body.toString()).toBe('ld');
    return (await leasedReads(reader)) === before + 1;
  });
  const before = await leasedReads(reader);
  expect((await at[reader].send({ method: 'GET', path: '/leased/absent' })).status).toBe(404);
  expect(await leasedReads(reader)).toBe(before);
}, 120_000);

test('an overwrite ends when all nodes have acknowledged it, and another node then serves it', async () => {
  const path = '/leased/overwritten';
  await leased(path);
  const [written, read] = [[], []];
  // The first overwrites may still wait for the timeout, because the nodes have just started.
  await until(async () => {
    const body = Buffer.from(`${systemClock.monotonicMs()}`);
    const before = await counter(writer, 'lease_timeouts');
    expect((await at[writer].send({ method: 'PUT', path, body })).status).toBe(200);
    const answer = await at[reader].send({ method: 'GET', path });
    expect(answer.status).toBe(200);
    written.push(body);
    read.push(answer.body);
    return (await counter(writer, 'lease_timeouts')) === before;
  });
  expect(read).toEqual(written);
}, 120_000);

test('after a deletion is acknowledged, a node that is cut off does not serve the object', async () => {
  const path = '/leased/deleted';
  const answer = await answerAfter(await leased(path), async () => {
    expect((await at[writer].send({ method: 'DELETE', path })).status).toBe(204);
  });
  expect([404, 503]).toContain(answer.status);
}, 120_000);

test('a node that is cut off does not serve an object whose unacknowledged deletion a third node has listed', async () => {
  const path = '/leased/listed';
  const body = Buffer.from('<Delete><Object><Key>listed</Key></Object></Delete>');
  const headers = { 'content-md5': md5(body).toString('base64') };
  const list = () => at[third].send({ method: 'GET', path: '/leased', query: { prefix: 'list' } });
  let deletion;
  const answer = await answerAfter(await leased(path), async () => {
    deletion = at[writer].send({ method: 'POST', path: '/leased', query: { delete: '' }, headers, body });
    await until(() => list().then((page) => page.status === 200 && !page.body.includes('<Key>')));
  });
  expect([404, 503]).toContain(answer.status);
  expect((await deletion).status).toBe(200);
}, 120_000);

test('a bucket policy that denies the read is obeyed', async () => {
  const read = await leased('/leased/denied');
  const Resource = 'arn:aws:s3:::leased/denied';
  const Statement = [{ Effect: 'Deny', Principal: '*', Action: 's3:GetObject', Resource }];
  const body = Buffer.from(JSON.stringify({ Version: '2012-10-17', Statement }));
  const answer = await answerAfter(read, async () => {
    const put = await at[writer].send({ method: 'PUT', path: '/leased', query: { policy: '' }, body });
    expect(put.status).toBe(204);
  });
  expect([403, 503]).toContain(answer.status);
}, 120_000);

test('a revoked access key reads nothing', async () => {
  const key = await admin('AdminCreateKey', { account: TEST_CREDENTIALS.accountId });
  const wire = new S3Wire({
    endpoint: cluster.cluster.endpoint(reader),
    region: TEST_REGION,
    accessKeyId: key.access_key_id,
    secretAccessKey: key.secret_access_key,
    ca: readFileSync(cluster.cluster.certificates.caFile),
    silenceMs: SILENCE_MS,
  });
  const read = await leased('/leased/revoked', wire);
  const answer = await answerAfter(read, () => admin('AdminRevokeKey', { access_key_id: key.access_key_id }));
  wire.close();
  expect([403, 503]).toContain(answer.status);
}, 120_000);

test('a paused node does not serve an object that was deleted right after the setting was removed', async () => {
  const path = '/leased/paused';
  const answer = await answerAfter(await leased(path), async () => {
    await cluster.cluster.freeze(reader);
    try {
      await admin('AdminFastReads', { bucket: 'leased', rules: [] });
      expect((await at[writer].send({ method: 'DELETE', path })).status).toBe(204);
    } finally {
      await cluster.cluster.signalMachine(reader, 'SIGCONT');
    }
  });
  expect([404, 503]).toContain(answer.status);
}, 120_000);

test('with leases for the cluster, changed and listed keys and map heads stay linearizable under cuts and pauses', async () => {
  const chance = new SeededChance(process.env['FAULTS_SEED'] ?? `${Date.now()}`);
  await admin('AdminClusterLeases', { enabled: true, lease_ms: 300 });
  await at[writer].send({ method: 'PUT', path: '/history' });
  const workload = new Workload({
    ...{ bucket: 'history', wires: Object.values(at), chance: chance.fork('workload') },
    ...{ workers: 16, hotKeys: 4, bodyBytesMax: 20_000, multipart: 0, pauseMs: 40 },
  });
  const heads = new MapHeadWorkload({ wires: Object.values(at), chance: chance.fork('heads') });
  await heads.createBucket();
  const faults = ['isolate-silent', 'pause-s3d', 'cut-one-way', 'pause-nats'] as const;
  const totalMs = 1_000 * Number(process.env['FAULTS_SECONDS'] ?? 0);
  const plan = { faults, nodes: cluster.nodes, totalMs, lastsMs: { least: 600, most: 1_500 } };
  const before = await leasedReads(third);
  workload.start();
  heads.start();
  try {
    for (const episode of drawSchedule(plan, chance.fork('schedule'))) await runEpisode(cluster, episode);
    await until(
      async () => (await leasedReads(third)) > before && workload.acknowledged > 50 && heads.found > 20,
    );
  } finally {
    await Promise.all([workload.stop(), heads.stop()]);
  }
  await workload.audit();
  expect([...workload.verdict(), ...heads.verdict()]).toEqual([]);
}, 1_800_000);
