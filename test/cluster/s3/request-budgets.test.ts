// Budgets for the work that the main threads of three nodes do for a request, so that no feature slows it
// down unnoticed.
//
// The test counts instead of measuring time; request-counts.cjs defines the counts. Budgets for small
// reads are about 15 % above the count at the time they were set. The others also allow for background work
// during a slow request, and for a body that arrives in more pieces. One more copy of a whole body exceeds
// them. If a change exceeds a budget, move its work off the common path, or make that work synchronous.
//
// The `make` targets and CI run this file alone. The counts include the nodes' periodic work, which exceeds
// that of a request if other tests make the request wait for the CPU.
//
// With PRINT_COUNTS=1, the test prints the counts.

import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  PutObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { nativeCore } from '../../../src/base/native/addon.ts';
import { createClient, storeOver, type Store } from '../../../src/net/client/index.ts';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';

const NAMES = ['promises', 'callbacks', 'coreCalls', 'copiedKib', 'newKib', 'reports'] as const;
type Counts = Readonly<Record<(typeof NAMES)[number], number>>;

const BUDGETS = {
  range: { promises: 53, reports: 0 },
  leasedRange: { promises: 47, reports: 0 },
  smallPut: { promises: 375, reports: 0.7 },
  deletion: { promises: 165 },
  largeGet: { promises: 950, callbacks: 280, coreCalls: 90, copiedKib: 16_600 },
  largePut: { promises: 2600, callbacks: 600, coreCalls: 140, copiedKib: 4000 },
  largeNatsGet: { copiedKib: 6000, newKib: 1000 },
  largeNatsPut: { copiedKib: 6000, newKib: 1000 },
} satisfies Record<string, Partial<Counts>>;

const NODES = [1, 2, 3];
const BLOCK_BYTES = 4096;
const FRAGMENT_BYTES = 8192;
/** Several times the read cache, so that no read hits it. */
const OBJECT = randomBytes(8 * 1024 * 1024);
const LARGE_BODY = OBJECT.subarray(0, 4 * 1024 * 1024);
const SAMPLES_MIN = 24;
const GOOD_SAMPLES = 8;
const TRYING_MS = 60_000;

let cluster: TestCluster;
let directory: string;
let clients: S3Client[];
let sockets: string[];

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'counts-'));
  const counter = join(import.meta.dirname, '../../support/request-counts.cjs');
  cluster = await TestCluster.start({
    nodes: NODES.length,
    dataShards: 2,
    parityShards: 1,
    s3: 'read_cache_mib = 2',
    config: '[nats]\ntls = true',
    environment: { NODE_OPTIONS: `--require "${counter}"`, COUNTS_DIRECTORY: directory },
  });
  clients = NODES.map((node) => cluster.s3(node, 6));
  sockets = await Promise.all(NODES.map(async (node) => join(directory, String(await cluster.pidOf(node)))));
  for (const Bucket of ['usual', 'leased']) await clients[0].send(new CreateBucketCommand({ Bucket }));
  const options = ['--write-once', '*', '--full-copy', '*', '--lease-ms', '2000'];
  await until(
    async () =>
      (await cluster.predastore('bucket', 'fast-reads', '--bucket', 'leased', ...options)).code === 0,
  );
}, 180_000);

afterAll(async () => {
  await cluster?.close();
  await rm(directory, { recursive: true, force: true });
});

function countsOf(count: (name: keyof Counts) => number): Counts {
  return Object.fromEntries(NAMES.map((name) => [name, count(name)])) as Counts;
}

async function countsSoFar(): Promise<Counts> {
  const all = await Promise.all(sockets.map((path) => json(connect(path)) as Promise<Counts>));
  return countsOf((name) => all.reduce((total, counts) => total + counts[name], 0));
}

type Request = (client: S3Client, sample: number) => Promise<unknown>;

/**
 * A sample sends one request to each node, so it does not matter which node leads or has a shard. Background
 * work, new connections and hedged reads inflate samples, so the test goes on until a few are within budget.
 */
async function expectWithinBudget(
  kind: keyof typeof BUDGETS,
  request: Request,
  prepare?: Request,
): Promise<void> {
  const budget: Partial<Counts> = BUDGETS[kind];
  if (budget.callbacks !== undefined)
    await Promise.all(sockets.map((path) => json(connect(`${path}.callbacks`))));
  const samples: Counts[] = [];
  const low = (name: keyof Counts): number =>
    (samples.map((sample) => sample[name]).sort((a, b) => a - b)[GOOD_SAMPLES - 1] ?? Infinity) /
    NODES.length;
  const excesses = (): string[] =>
    NAMES.filter((name) => low(name) > (budget[name] ?? Infinity)).map(
      (name) => `${name}: ${low(name).toFixed(1)}, but the budget is ${budget[name]}`,
    );
  const endMs = Date.now() + TRYING_MS;
  while (samples.length < SAMPLES_MIN || (excesses().length > 0 && Date.now() < endMs)) {
    for (const client of clients) await prepare?.(client, samples.length);
    const before = await countsSoFar();
    for (const client of clients) await request(client, samples.length);
    const after = await countsSoFar();
    samples.push(countsOf((name) => after[name] - before[name]));
  }
  if (process.env['PRINT_COUNTS'] === '1')
    process.stderr.write(`${kind}: ${NAMES.map((name) => `${name} ${low(name).toFixed(1)}`).join(', ')}\n`);
  // A counter that no longer counts would keep every budget.
  expect(NAMES.filter((name) => (budget[name] ?? 0) >= 1 && low(name) === 0)).toEqual([]);
  expect(excesses()).toEqual([]);
}

async function rangesOf(Bucket: string): Promise<Request> {
  const object = { Bucket, Key: 'chunk' };
  await clients[0].send(new PutObjectCommand({ ...object, Body: OBJECT }));
  return async (client, sample) => {
    // The stride keeps the reads apart, so that they start no read-ahead.
    const start = (sample * 37 * FRAGMENT_BYTES) % OBJECT.length;
    const Range = `bytes=${start}-${start + BLOCK_BYTES - 1}`;
    const { Body } = await client.send(new GetObjectCommand({ ...object, Range }));
    expect(OBJECT.subarray(start, start + BLOCK_BYTES).equals(await Body!.transformToByteArray())).toBe(true);
  };
}

/** The fallbacks for QUIC and TLS create promises of their own. */
const withCore = nativeCore === null ? test.skip : test;

withCore(
  'an uncached range of 4 KiB',
  async () => {
    await expectWithinBudget('range', await rangesOf('usual'));
  },
  3 * TRYING_MS,
);

withCore(
  'an uncached range of 4 KiB with a lease and a full copy',
  async () => {
    await expectWithinBudget('leasedRange', await rangesOf('leased'));
  },
  3 * TRYING_MS,
);

withCore(
  'a PUT of 4 KiB',
  async () => {
    let written = 0;
    const Body = OBJECT.subarray(0, BLOCK_BYTES);
    await expectWithinBudget('smallPut', (client) =>
      client.send(new PutObjectCommand({ Bucket: 'usual', Key: `small/${written++}`, Body })),
    );
  },
  3 * TRYING_MS,
);

withCore(
  'a DELETE',
  async () => {
    const objectOf = (client: S3Client) => ({ Bucket: 'usual', Key: `deleted/${clients.indexOf(client)}` });
    await expectWithinBudget(
      'deletion',
      (client) => client.send(new DeleteObjectCommand(objectOf(client))),
      (client) => client.send(new PutObjectCommand({ ...objectOf(client), Body: '' })),
    );
  },
  3 * TRYING_MS,
);

withCore(
  'a GET of 4 MiB',
  async () => {
    const object = { Bucket: 'usual', Key: 'image' };
    await clients[0].send(new PutObjectCommand({ ...object, Body: LARGE_BODY }));
    await expectWithinBudget('largeGet', async (client) => {
      const { Body } = await client.send(new GetObjectCommand(object));
      expect(LARGE_BODY.equals(await Body!.transformToByteArray())).toBe(true);
    });
  },
  3 * TRYING_MS,
);

withCore(
  'a PUT of 4 MiB',
  async () => {
    let written = 0;
    await expectWithinBudget('largePut', (client) =>
      client.send(new PutObjectCommand({ Bucket: 'usual', Key: `large/${written++}`, Body: LARGE_BODY })),
    );
  },
  3 * TRYING_MS,
);

async function overNats(use: (store: Store) => Promise<void>): Promise<void> {
  const bus = await cluster.nodeBus();
  const store = storeOver(createClient({ bus }), { accountId: TEST_CREDENTIALS.accountId });
  await use(store).finally(() => store.close().then(() => bus.close()));
}

withCore(
  'a GET of 4 MiB over NATS',
  () =>
    overNats(async (store) => {
      const object = { Bucket: 'usual', Key: 'image-over-nats' };
      await store.putObject({ ...object, Body: LARGE_BODY });
      await expectWithinBudget('largeNatsGet', async () => {
        const { Body } = await store.getObject(object);
        expect(LARGE_BODY.equals(await Body.bytes())).toBe(true);
      });
    }),
  3 * TRYING_MS,
);

withCore(
  'a PUT of 4 MiB over NATS',
  () =>
    overNats(async (store) => {
      let written = 0;
      await expectWithinBudget('largeNatsPut', () =>
        store.putObject({ Bucket: 'usual', Key: `large-over-nats/${written++}`, Body: LARGE_BODY }),
      );
    }),
  3 * TRYING_MS,
);
