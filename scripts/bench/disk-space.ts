// Fills, empties and overwrites small disks, and prints one line for each row. Exits with 1 if a row
// misses its requirement. Each run has its own namespaces, so several can run side by side.
// docs/internals/benchmarks.md describes the method.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { bytesText } from '../../src/base/core/amounts.ts';
import { ensureNatsServer } from '../../src/cluster/nats-server/nats-binary.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { PROJECT_DIRECTORY } from '../../src/base/platform/version.ts';
import { DataSet } from './disk-space/data-set.ts';
import { LoopCluster, MKFS } from './disk-space/loop-cluster.ts';
import {
  fifth,
  fill,
  halfEmpty,
  overwrite,
  powerCuts,
  seconds,
  tenth,
  type Bench,
  type Result,
} from './disk-space/rows.ts';
import { OBJECT_BYTES_MAX, VerifyingClient } from './disk-space/verifying-client.ts';
import { Tally } from './overload/tally.ts';

const ROWS: Readonly<Record<string, (bench: Bench) => Promise<Result>>> = {
  fill,
  tenth,
  fifth,
  'power-cuts': powerCuts,
  overwrite,
  'half-empty': halfEmpty,
};
const PROGRESS_INTERVAL_MS = 20_000;
/** Set for the process inside the namespaces. */
const DIRECTORY_VARIABLE = 'DISK_SPACE_BENCH_DIRECTORY';

const USAGE = `Usage, as root: node dist/scripts/bench/disk-space.js [OPTION…] [fill] [tenth] [fifth] [power-cuts] [overwrite]
                node dist/scripts/bench/disk-space.js [OPTION…] half-empty
  --nodes 1|3      three nodes use 2+1; one node uses 1+0 on one disk, and 1+1 on more (default 1)
  --gib N[,N…]     the size of every node's disk, or of each disk (default 1)
  --kib N[-N]      the size of the objects, or a log-uniform range such as 1-16384 (default 4096)
  --fs NAME        ext4, xfs or btrfs (default ext4)
  --writers N      the clients that upload at once (default 4)
  --live PERCENT   the live data of overwrite (default 75)
  --times N        overwrite uploads N times the capacity (default 5)
  --checkout DIR   measure another built checkout
  --directory DIR  where the disk images are stored (default ${tmpdir()})`;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    nodes: { type: 'string', default: '1' },
    gib: { type: 'string', default: '1' },
    kib: { type: 'string', default: '4096' },
    fs: { type: 'string', default: 'ext4' },
    writers: { type: 'string', default: '4' },
    live: { type: 'string', default: '75' },
    times: { type: 'string', default: '5' },
    checkout: { type: 'string', default: PROJECT_DIRECTORY },
    directory: { type: 'string', default: tmpdir() },
    help: { type: 'boolean', default: false },
  },
});
const rows = positionals.length > 0 ? positionals : ['fill', 'tenth', 'overwrite'];
const [nodes, live, times] = [Number(values.nodes), Number(values.live) / 100, Number(values.times)];
const sizes = values.gib.split(',').map((gib) => Math.round(Number(gib) * 1024) * 2 ** 20);
const diskBytes = nodes === 3 && sizes.length === 1 ? [sizes, sizes, sizes].flat() : sizes;
const [smallest = 0, largest = smallest] = values.kib.split('-').map((kib) => Number(kib) * 1024);
const [mkfs = '', writers] = [MKFS.get(values.fs), Number(values.writers)];
const isValid =
  mkfs !== '' &&
  (nodes === 1 || (nodes === 3 && diskBytes.length === 3)) &&
  [...diskBytes, smallest, live, 1 - live, times, writers].every((value) => value > 0) &&
  smallest <= largest &&
  largest <= OBJECT_BYTES_MAX &&
  rows.every((row) => Object.hasOwn(ROWS, row)) &&
  (rows.length === 1 || !rows.includes('half-empty'));
if (values.help || !isValid) {
  console.error(USAGE);
  process.exit(values.help ? 0 : 2);
}

async function runInNamespaces(): Promise<boolean> {
  // Nothing can be downloaded inside them.
  await ensureNatsServer({ cacheDirectory: join(PROJECT_DIRECTORY, '.cache'), logger: silentLogger });
  const directory = await mkdtemp(join(resolve(values.directory), 'predastore-disk-space-'));
  const child = spawn('unshare', ['--net', '--pid', '--kill-child', '--mount-proc', ...process.argv], {
    stdio: 'inherit',
    env: { ...process.env, [DIRECTORY_VARIABLE]: join(directory, 'cluster') },
  });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => child.kill('SIGKILL'));
  console.error(`The logs are in ${directory}/cluster/logs, and are kept after a failure.`);
  await once(child, 'exit');
  if (child.exitCode === 0) await rm(directory, { recursive: true });
  return child.exitCode === 0;
}

async function measure(directory: string): Promise<boolean> {
  const cluster = await LoopCluster.start(directory, resolve(values.checkout), { nodes, diskBytes, mkfs });
  const client = new VerifyingClient(cluster.endpoints);
  const data = new DataSet(client, writers, () =>
    Math.round(smallest * (largest / smallest) ** Math.random()),
  );
  await client.createBucket();
  await data.storeSpares();
  let areAllMet = true;
  for (const [row, run] of Object.entries(ROWS).filter(([name]) => rows.includes(name))) {
    client.outcomes = new Tally();
    const beginMs = performance.now();
    const summary = (): string => `${seconds(performance.now() - beginMs)}, ${client.outcomes.toString()}`;
    const printProgress = async (): Promise<void> => {
      const free = bytesText(await cluster.freeBytes());
      console.error(`  ${row}: ${bytesText(data.uploadedBytes)} uploaded, ${free} free, ${summary()}`);
    };
    const progress = setInterval(() => void printProgress(), PROGRESS_INTERVAL_MS);
    const ended = new AbortController();
    const [result] = await Promise.all([
      run({ cluster, client, data, live, times }).finally(() => ended.abort()),
      row === 'power-cuts' ? undefined : data.probe(ended.signal),
    ]);
    // Compaction has nothing to do while the disks are only filled.
    if (row !== 'fill') await data.verifyAll();
    clearInterval(progress);
    const isMet = result.isMet && !client.hasFailed;
    const shape = `--fs ${values.fs} --nodes ${nodes} --gib ${values.gib} --kib ${values.kib}`;
    console.log(`${isMet ? 'ok' : 'MISSED'} ${row} ${shape}: ${result.text} (${summary()})`);
    areAllMet &&= isMet;
  }
  return areAllMet;
}

const inside = process.env[DIRECTORY_VARIABLE];
process.exit((await (inside === undefined ? runInNamespaces() : measure(inside))) ? 0 : 1);
