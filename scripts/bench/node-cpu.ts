// Shows where a node spends its CPU on small requests: the time for each request on each thread, and the
// share of each part of the node in the main thread. The main thread sets the limit of a node with many
// cores, so the script also prints that limit (one second divided by the thread's time for a request).
//
//   node dist/scripts/bench/node-cpu.js [--nodes 1|3] [--cases get,range,put] [--connections 16]
//     [--seconds 3] [--warm-up 10] [--s3 'workers = 1'] [--no-profile] [--keep-profiles DIRECTORY]
//
// It starts a cluster in a temporary directory and sends all requests to node 1 over HTTPS. Linux only.

import { existsSync } from 'node:fs';
import { copyFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { NODE_PROCESS_FLAGS } from '../../src/base/platform/process-flags.ts';
import { LocalCluster } from '../../src/tools/cli/local/local-cluster.ts';
import { loadConfig } from '../../src/contracts/config/load-config.ts';
import { present } from '../../src/base/core/assert.ts';
import { nodeId } from '../../src/base/core/ids.ts';
import { ensureNatsServer } from '../../src/cluster/nats-server/nats-binary.ts';
import { systemClock } from '../../src/base/platform/clock.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import { PROJECT_DIRECTORY } from '../../src/base/platform/version.ts';
import { prepareLoad, type LoadOptions, type LoadResult } from './load/workload.ts';
import { partsOf, type CpuProfile } from './node-cpu/profile-parts.ts';
import { MAIN_THREAD, threadTimesOf, timesSince, type ThreadTimes } from './load/thread-times.ts';

const KIB = 1024;
const CASES: Readonly<
  Record<string, Pick<LoadOptions, 'operation' | 'sizeBytes' | 'rangeBytes' | 'objects'>>
> = {
  get: { operation: 'get', sizeBytes: 4 * KIB, rangeBytes: 0, objects: 200 },
  range: { operation: 'get', sizeBytes: 4096 * KIB, rangeBytes: 4 * KIB, objects: 8 },
  put: { operation: 'put', sizeBytes: 4 * KIB, rangeBytes: 0, objects: 2000 },
  list: { operation: 'list', sizeBytes: 0, rangeBytes: 0, objects: 1000 },
  'large-get': { operation: 'get', sizeBytes: 4096 * KIB, rangeBytes: 0, objects: 8 },
  'large-put': { operation: 'put', sizeBytes: 4096 * KIB, rangeBytes: 0, objects: 8 },
};
const IDENTITY = { accessKeyId: 'AKIABENCHBENCHBENCH0', secretAccessKey: 'bench', region: 'ap-southeast-2' };
const READY_LIMIT_MS = 60_000;
/** Threads that use less of the node's CPU time than this are added up. */
const LISTED_SHARE_MIN = 0.03;

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '1' },
    cases: { type: 'string', default: 'get,range,put' },
    connections: { type: 'string', default: '16' },
    seconds: { type: 'string', default: '3' },
    'warm-up': { type: 'string', default: '10' },
    network: { type: 'string', default: '127.48.1' },
    s3: { type: 'string', default: '' },
    'no-profile': { type: 'boolean', default: false },
    'keep-profiles': { type: 'string' },
  },
});
const durationMs = Number(values.seconds) * 1000;

function configText(nodes: number): string {
  const entries = Array.from({ length: nodes }, (_, index) => {
    const place = `id = ${index + 1}\nhost = "${values.network}.${index + 1}"`;
    return `[[db]]\n${place}\nport = 4222\ncluster_port = 6222\n[[storage]]\n${place}\nport = 9991`;
  });
  return `version = 1
region = "${IDENTITY.region}"
[rs]
${nodes < 3 ? 'data = 1\nparity = 0' : 'data = 2\nparity = 1'}
[[auth]]
access_key_id = "${IDENTITY.accessKeyId}"
secret_access_key = "${IDENTITY.secretAccessKey}"
account_id = "111111111111"
[s3]
port = 8443
${values.s3}
${entries.join('\n')}
`;
}

async function clusterIn(directory: string, profileFile: string): Promise<LocalCluster> {
  const file = join(directory, 'cluster.toml');
  await writeFile(file, configText(Number(values.nodes)));
  const cacheDirectory = join(PROJECT_DIRECTORY, '.cache');
  const natsServer = await ensureNatsServer({ cacheDirectory, logger: silentLogger });
  return new LocalCluster({
    config: loadConfig(file),
    directory,
    entry: fileURLToPath(new URL('../../src/bin/s3d.js', import.meta.url)),
    processFlags: [...NODE_PROCESS_FLAGS, '--import', new URL('node-cpu-profiler.js', import.meta.url).href],
    environment: { ...process.env, NATS_SERVER_BIN: natsServer, PREDASTORE_BENCH_PROFILE: profileFile },
    clock: systemClock,
    random: systemRandom,
  });
}

function printThreads(name: string, result: LoadResult, times: ReturnType<typeof timesSince>): number {
  const { requests, seconds, errors } = result;
  if (errors.size > 0) throw new Error(`${name}: requests failed: ${JSON.stringify([...errors])}`);
  const totalUs = times.reduce((sum, { us }) => sum + us, 0);
  const listed = times.filter(({ us }) => us >= totalUs * LISTED_SHARE_MIN);
  const restUs = listed.reduce((rest, { us }) => rest - us, totalUs);
  const mainUs = (times.find((thread) => thread.name === MAIN_THREAD)?.us ?? 0) / requests;
  const limit = `the main thread allows ${Math.round(1e6 / mainUs)}/s`;
  console.log(`\n${name}: ${Math.round(requests / seconds)} requests/s; ${limit}`);
  for (const thread of [...listed, { name: 'other threads', us: restUs }])
    console.log(`  ${thread.name.padEnd(28)}${(thread.us / requests).toFixed(0).padStart(6)} µs`);
  return mainUs;
}

async function profileOf(pid: number, file: string, load: () => Promise<unknown>): Promise<CpuProfile> {
  await rm(file, { force: true });
  process.kill(pid, 'SIGUSR2');
  await load();
  process.kill(pid, 'SIGUSR2');
  while (!existsSync(file)) await sleep(50);
  return JSON.parse(await readFile(file, 'utf8')) as CpuProfile;
}

async function measure(cluster: LocalCluster, name: string, profileFile: string): Promise<void> {
  const pid = present(await cluster.pidOf(nodeId(1)), 'the process of node 1');
  let [before, after]: [ThreadTimes, ThreadTimes] = [new Map(), new Map()];
  const run = await prepareLoad({
    ...present(CASES[name], `a case among ${Object.keys(CASES).join(', ')}`),
    endpoints: [new URL(cluster.endpoint(nodeId(1)))],
    ca: await readFile(cluster.certificates.caFile),
    identity: IDENTITY,
    bucket: 'bench',
    connections: Number(values.connections),
    durationMs,
    warmUpMs: 0,
    readShare: 1,
    signedPayload: false,
    onBegin: () => void (before = threadTimesOf(pid)),
    onEnd: () => void (after = threadTimesOf(pid)),
  });
  // The profiler slows the thread down, so the times come from a run without it.
  const result = await run(Number(values['warm-up']) * 1000);
  const mainUs = printThreads(name, result, timesSince(before, after));
  if (values['no-profile']) return;
  console.log('  parts of the main thread:');
  for (const [part, share] of partsOf(await profileOf(pid, profileFile, () => run(0)))) {
    const figures = `${(share * mainUs).toFixed(0).padStart(6)} µs ${(share * 100).toFixed(0).padStart(4)} %`;
    console.log(`    ${part.padEnd(26)}${figures}`);
  }
  const kept = values['keep-profiles'];
  if (kept !== undefined) await copyFile(profileFile, join(kept, `${name}.cpuprofile`));
}

const directory = await mkdtemp(join(tmpdir(), 'predastore-node-cpu-'));
const profileFile = join(directory, 'main.cpuprofile');
const cluster = await clusterIn(directory, profileFile);
const ids = cluster.nodes.map(({ id }) => id);
try {
  await cluster.prepare();
  for (const id of ids) await cluster.start(id);
  await cluster.untilReady(ids, READY_LIMIT_MS);
  for (const name of values.cases.split(',')) await measure(cluster, name, profileFile);
} finally {
  for (const id of ids) await cluster.signalMachine(id, 'SIGKILL');
  await cluster.stopAll();
  await rm(directory, { recursive: true, force: true });
}
