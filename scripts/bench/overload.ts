// Measures one node of a three-node cluster under slow, flooding and aborting clients, and prints each figure
// beside its requirement as a Markdown table. Exits with 1 if a requirement is missed.
// docs/internals/benchmarks.md describes the method.

import { randomInt } from 'node:crypto';
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { PROJECT_DIRECTORY } from '../../src/base/platform/version.ts';
import { BenchCluster } from './overload/bench-cluster.ts';
import {
  aborts,
  documents,
  prepare,
  putBurst,
  slowClients,
  tenantFlood,
  withRecovery,
  type Bench,
  type Figure,
} from './overload/loads.ts';

const ROWS: Readonly<Record<string, (bench: Bench) => Promise<Figure[]>>> = {
  slow: (bench) => withRecovery(bench, slowClients),
  burst: (bench) => withRecovery(bench, putBurst),
  flood: (bench) => withRecovery(bench, tenantFlood),
  aborts: (bench) => withRecovery(bench, aborts),
  documents,
};

const USAGE = `Usage: node dist/scripts/bench/overload.js [OPTION…] [${Object.keys(ROWS).join('|')}]…
  --clients FACTOR   scale the numbers of clients (default 1)
  --time FACTOR      scale the durations (default 1)
  --checkout DIR     measure another built checkout
  --directory DIR    where the cluster stores its data, up to 20 GB (default ${tmpdir()})
  --network 127.X.Y  the loopback addresses of the nodes (default: random)
  --keep             keep the cluster's data and logs`;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    clients: { type: 'string', default: '1' },
    time: { type: 'string', default: '1' },
    checkout: { type: 'string', default: PROJECT_DIRECTORY },
    directory: { type: 'string', default: tmpdir() },
    network: { type: 'string', default: `127.${randomInt(20, 250)}.${randomInt(1, 250)}` },
    keep: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});
const [clientsFactor, timeFactor] = [Number(values.clients), Number(values.time)];
const isValid =
  clientsFactor > 0 &&
  timeFactor > 0 &&
  /^127\.\d+\.\d+$/.test(values.network) &&
  positionals.every((name) => Object.hasOwn(ROWS, name));
if (values.help || !isValid) {
  console.error(USAGE);
  process.exit(values.help ? 0 : 2);
}

const cluster = await BenchCluster.create({
  checkout: resolve(values.checkout),
  parent: resolve(values.directory),
  network: values.network,
});
const close = async (): Promise<void> => {
  const kept = await cluster.close(values.keep);
  if (kept !== undefined) console.error(`The cluster's data and logs are in ${kept}`);
};
// The nodes are detached processes, which would outlive this one.
for (const event of ['SIGINT', 'SIGTERM', 'uncaughtException'])
  process.once(event, (cause: unknown) => {
    console.error(cause);
    void close().finally(() => process.exit(1));
  });

const bench: Bench = {
  cluster,
  clients: (count) => Math.ceil(count * clientsFactor),
  ms: (seconds) => Math.round(1000 * seconds * timeFactor),
};
await cluster.start();
await prepare(bench);
console.log('| load | figure | measured | required | met |\n| --- | --- | --- | --- | --- |');
for (const [row, run] of Object.entries(ROWS)) {
  if (positionals.length > 0 && !positionals.includes(row)) continue;
  for (const { name, measured, required, isMet } of await run(bench)) {
    console.log(`| ${row} | ${name} | ${measured} | ${required} | ${isMet ? 'yes' : '**no**'} |`);
    if (!isMet) process.exitCode = 1;
  }
}
await close();
