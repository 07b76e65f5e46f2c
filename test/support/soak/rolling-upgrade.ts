// The entry point of scripts/rolling-upgrade.sh: the procedures of docs/guide/upgrade.md under load, between
// an older build and this one.

import { equal, match, ok } from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { jetstreamManager } from '@nats-io/jetstream';
import { CLUSTER_VERSION, MINIMUM_VERSION } from '../../../src/contracts/cluster-version.ts';
import { METADATA_STREAM, VERSION_SUBJECT } from '../../../src/metadata/subjects.ts';
import { withClusterVersion } from '../../../src/net/bus/jetstream/subject-limits.ts';
import { nodeBusOf, TEST_CREDENTIALS } from '../cluster.ts';
import { md5 } from '../faults/bodies.ts';
import { CallLog, pause, textOf } from '../faults/call-log.ts';
import { ClientGroup, LIGHT_LOAD, PATIENCE_MS, USUAL_LOAD } from '../faults/client-group.ts';
import { FaultCluster } from '../faults/fault-cluster.ts';
import { field } from '../faults/inventory.ts';
import { GRACE_S, Operator, SHORTEST_GRACES, WAIT_LIMIT_MS } from '../faults/operator.ts';
import { SeededChance } from '../seeded-chance.ts';
import { until } from '../until.ts';
import { SecondSite } from './second-site.ts';
import { superviseRun, tell, type RunReport } from './supervised-run.ts';

const SILENCE_MS = 60_000;
/**
 * How long clients work on each mixture of versions: long enough for shards to be reclaimed and orphans to be
 * collected.
 */
const STAGE_MS = 3 * GRACE_S * 1000;
const PART_BYTES = 5 * 1024 * 1024;
const UPLOAD_BUCKET = '/open-upload';
const UPLOAD_PATH = `${UPLOAD_BUCKET}/object`;

type Stage = readonly [name: string, work: () => Promise<void>];

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: 'string', default: String(Date.now()) },
    light: { type: 'boolean', default: false },
    'cluster-version': { type: 'string' },
    'second-site': { type: 'boolean', default: false },
    'old-server': { type: 'string' },
    report: { type: 'string' },
  },
});
const [checkout] = positionals;
if (checkout === undefined || positionals.length > 1)
  throw new Error('name one built checkout of an older version');
const entry = join(resolve(checkout), 'dist/src/bin/s3d.js');
if (!existsSync(entry)) throw new Error(`${entry} is missing: run \`make build\` in that checkout`);

const versionsFile = join(resolve(checkout), 'dist/src/contracts/cluster-version.js');
const { seed } = values;
const chance = new SeededChance(seed);
tell(`seed ${seed}`);
const shape = { nodes: 3, dataShards: 2, parityShards: 1, transport: 'quic' } as const;
const oldBuild = { entry, natsServer: values['old-server'] };
const site = values['second-site']
  ? await SecondSite.start({ ...oldBuild, chance: chance.fork('site') })
  : undefined;
const cluster = await FaultCluster.start({
  hasReadCache: true,
  ...shape,
  ...oldBuild,
  config: `${SHORTEST_GRACES}\n${site?.configuration ?? ''}`,
  chance: chance.fork('cluster'),
}).catch(async (error: unknown) => {
  await site?.cluster.close();
  throw error;
});
const operator = new Operator(cluster, { pollMs: 2_000, tell });
const wires = cluster.nodes.map((node) => cluster.wire(node, SILENCE_MS));
const calls = new CallLog({ wires, patienceMs: PATIENCE_MS });
const source = { cluster, calls };
const load = values.light ? LIGHT_LOAD : USUAL_LOAD;
/** Written by the old version only, and truncated out of the stream before the upgrade. */
const archive = new ClientGroup({ name: 'archive', wires, load, chance: chance.fork('archive') });
const clients = new ClientGroup({ name: 'live', wires, load, chance: chance.fork('live') });
let featureUses = 0;
/** Both builds have the same cluster version, so there is nothing to finalize. */
const isSameVersion = (await import(versionsFile)).CLUSTER_VERSION === CLUSTER_VERSION;

await superviseRun(cluster, upgrade, values.report, site?.cluster);

/** Makes the new cluster look like one that was upgraded to the old build, and never finalized. */
async function lowerVersion(version: number): Promise<void> {
  const bus = await nodeBusOf(cluster.cluster);
  try {
    await bus.control.nats.request(VERSION_SUBJECT, JSON.stringify({ v: 1, version }), {
      timeout: SILENCE_MS,
    });
    await untilVersion(version);
    const { streams } = await jetstreamManager(bus.control.nats);
    const { metadata } = (await streams.info(METADATA_STREAM)).config;
    await streams.update(METADATA_STREAM, withClusterVersion(version, metadata));
  } finally {
    await bus.close();
  }
}

function untilVersion(version: number): Promise<void> {
  return until(async () => {
    equal(JSON.parse(await insist('upgrade', 'status', '--json')).cluster_version, version);
    return true;
  }, WAIT_LIMIT_MS);
}

async function upgrade(): Promise<RunReport> {
  if (values['cluster-version'] !== undefined) await lowerVersion(Number(values['cluster-version']));
  await archive.setUp();
  await clients.setUp();
  await site?.setUp(source);
  const completeUpload = await beginUpload();
  const stages: readonly Stage[] = [
    ['the old version, stream truncated', truncate],
    ...chance
      .shuffled(cluster.nodes)
      .map((node): Stage => [`node ${node} upgraded`, () => upgradeNodes([node])]),
    ['the new version, stream truncated', truncate],
    ...wayBack(),
    ...(isSameVersion ? [] : [['finalized', finalize] as const]),
  ];
  const problems: string[] = [];
  for (const [name, work] of stages) {
    problems.push(...(await underLoad(work)));
    const counts = JSON.stringify(ClientGroup.countsOf([archive, clients]));
    tell(`${name}: ${problems.length === 0 ? 'ok' : 'FAILED'} ${counts}`);
    if (problems.length > 0) break;
  }
  if (problems.length === 0) problems.push(...(await completeUpload()));
  return { seed, ...ClientGroup.countsOf([archive, clients]), replicatedVersions: site?.versions, problems };
}

/** Resolves with the violations that the check after the work finds. */
async function underLoad(work: () => Promise<void>): Promise<readonly string[]> {
  clients.start();
  const writing = new AbortController();
  const replicated = site?.write(source, writing.signal);
  await work();
  await useFeatures();
  await pause(STAGE_MS);
  writing.abort();
  await Promise.all([clients.stop(), replicated]);
  return [...(await archive.check()), ...(await clients.check()), ...((await site?.check(source)) ?? [])];
}

/** Between the rollback and the second upgrade, it lets each release send to each release. */
function siteUpgrade(): readonly Stage[] {
  return site === undefined ? [] : [['the second site upgraded', () => site.upgrade()]];
}

function wayBack(): readonly Stage[] {
  const [first, ...others] = chance.shuffled(cluster.nodes);
  const rollBackFirst = async (): Promise<void> => {
    await restart(first!, async () => {
      // Its member record is still that of the new version.
      await requireRefusal('unknown');
      cluster.rollBack(first!);
    });
    await requireRefusal('in-progress');
  };
  const rollBackOthers = async (): Promise<void> => {
    for (const node of others) await restart(node, async () => cluster.rollBack(node));
    await truncate();
  };
  return [
    [`node ${first} rolled back`, rollBackFirst],
    ['all nodes rolled back, stream truncated', rollBackOthers],
    ...siteUpgrade(),
    ['all nodes upgraded again', () => upgradeNodes(chance.shuffled(cluster.nodes))],
  ];
}

function truncate(): Promise<void> {
  return cluster.truncateStream(WAIT_LIMIT_MS);
}

async function upgradeNodes(nodes: readonly number[]): Promise<void> {
  for (const node of nodes) await restart(node, async () => cluster.upgrade(node));
  await untilVersion(MINIMUM_VERSION);
}

async function restart(node: number, whileStopped: () => Promise<void>): Promise<void> {
  await operator.untilCaughtUp();
  await cluster.stop(node);
  await whileStopped();
  await cluster.launch(node);
  await operator.untilCaughtUp();
}

/** Afterwards the old version must refuse a node's data, and leave it usable. */
async function finalize(): Promise<void> {
  await untilState('ready-to-finalize');
  for (let run = 0; run < 2; run += 1) await insist('upgrade', 'finalize');
  await untilState('finalized');
  const [node] = chance.shuffled(cluster.nodes);
  await restart(node!, async () => {
    const logged = (await cluster.log(node!)).length;
    cluster.rollBack(node!);
    await cluster.launch(node!);
    await until(async () => !(await cluster.isRunning(node!)), WAIT_LIMIT_MS);
    const lastLine = (await cluster.log(node!)).slice(logged).trimEnd().split('\n').at(-1)!;
    tell(`the old version ends with: ${lastLine}`);
    match(lastLine, /has cluster version \d+, and this release/);
    cluster.upgrade(node!);
  });
}

async function requireRefusal(state: string): Promise<void> {
  if (isSameVersion) return;
  await untilState(state);
  const { isOk, text } = await cluster.predastore('upgrade', 'finalize');
  ok(!isOk, `finalize was not refused: ${text}`);
}

function untilState(state: string): Promise<void> {
  return until(async () => {
    equal(JSON.parse(await insist('upgrade', 'status', '--json')).state, state);
    return true;
  }, WAIT_LIMIT_MS);
}

/** Snapshots and roles work at every stage, and what earlier stages created is still there. */
async function useFeatures(): Promise<void> {
  featureUses += 1;
  const [name, bucket] = [`stage${featureUses}`, UPLOAD_BUCKET.slice(1)];
  await insist('snapshot', 'add', '--bucket', bucket, '--name', name);
  await insist('role', 'add', name, '--bucket', bucket, '--trust-key', TEST_CREDENTIALS.accessKeyId);
  for (const kind of ['snapshot', 'role']) {
    const names = new Set((await insist(kind, 'list')).match(/stage\d+/g));
    equal(names.size, featureUses, `the ${kind}s of all stages are listed`);
  }
}

async function insist(...args: readonly string[]): Promise<string> {
  const { isOk, text } = await cluster.predastore(...args);
  ok(isOk, `predastore ${args.join(' ')}: ${text}`);
  return text;
}

/**
 * Uploads the first part of an object. The result uploads the second one, completes the upload and reads it
 * through every node.
 */
async function beginUpload(): Promise<() => Promise<readonly string[]>> {
  const actor = { by: 'open upload', gateway: 0 };
  const parts = [chance.bytes(PART_BYTES), chance.bytes(1_000)];
  await calls.insist(actor, { method: 'PUT', path: UPLOAD_BUCKET });
  const created = await calls.insist(actor, { method: 'POST', path: UPLOAD_PATH, query: { uploads: '' } });
  const uploadId = field(textOf(created), 'UploadId');
  const uploadPart = async (number: number): Promise<string> => {
    const body = parts[number - 1]!;
    const query = { uploadId, partNumber: String(number) };
    await calls.insist(actor, { method: 'PUT', path: UPLOAD_PATH, query, body });
    return `<Part><PartNumber>${number}</PartNumber><ETag>"${md5(body).toString('hex')}"</ETag></Part>`;
  };
  const first = await uploadPart(1);
  return async () => {
    const body = Buffer.from(
      `<CompleteMultipartUpload>${first}${await uploadPart(2)}</CompleteMultipartUpload>`,
    );
    await calls.insist(actor, { method: 'POST', path: UPLOAD_PATH, query: { uploadId }, body });
    const problems = [];
    for (const node of cluster.nodes) {
      const reply = await calls.insist({ ...actor, gateway: node - 1 }, { method: 'GET', path: UPLOAD_PATH });
      if (!reply.body.equals(Buffer.concat(parts)))
        problems.push(`node ${node} returns wrong bytes for the upload that was open during the upgrade`);
    }
    return problems;
  };
}
