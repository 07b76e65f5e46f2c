// Compares the CPU time that a node spends on a small GET with a session and with an access key.
//
//   node dist/scripts/bench/session-cpu.js [--seconds 70] [--warm-up 15] [--requests 200] [--connections 16]
//     [--network 127.48.2]
//
// The key's policy, the role's policy and the session policy are the same document. The callers take short
// turns in random order on the same connections, so a change in the machine's speed affects all alike. A
// second key with that policy is the control: its difference from the first key is the error of the method.
// The time is that of all threads of s3d and its NATS server, including garbage collection. Linux only.

import { randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { Agent } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { STS } from '@aws-sdk/client-sts';
import type { SigningIdentity } from '../../src/auth/signer.ts';
import { ClusterAccess } from '../../src/tools/cli/commands/cluster-access.ts';
import { NodeCalls } from '../../src/tools/cli/commands/node-calls.ts';
import type { LocalCluster } from '../../src/tools/cli/local/local-cluster.ts';
import { present } from '../../src/base/core/assert.ts';
import { nodeId } from '../../src/base/core/ids.ts';
import { LoadConnection } from './load/connection.ts';
import { ACCOUNT, clusterIn, IDENTITY } from './load/local-nodes.ts';
import { signedHead } from './load/signer.ts';
import { threadTimesOf } from './load/thread-times.ts';

const NODE = nodeId(1);
const READY_LIMIT_MS = 60_000;
const BODY = randomBytes(4096);
const PATHS = Array.from({ length: 200 }, (_, number) => `/bench/data/${number}`);
const POLICY = JSON.stringify({
  Version: '2012-10-17',
  Statement: [
    { Effect: 'Allow', Action: 's3:ListBucket', Resource: 'arn:aws:s3:::bench' },
    { Effect: 'Allow', Action: ['s3:GetObject', 's3:PutObject'], Resource: 'arn:aws:s3:::bench/data/*' },
  ],
});

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '70' },
    'warm-up': { type: 'string', default: '15' },
    requests: { type: 'string', default: '200' },
    connections: { type: 'string', default: '16' },
    network: { type: 'string', default: '127.48.2' },
  },
});
const REQUESTS_PER_TURN = Number(values.requests);

interface Caller {
  readonly name: string;
  /** The signed requests, one for each object. */
  readonly heads: readonly string[];
  /** The CPU time of a request in each turn. */
  readonly turnsUs: number[];
}

interface Target {
  readonly connections: readonly LoadConnection[];
  readonly pids: readonly number[];
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, number) => total + number, 0);

async function identitiesOf(cluster: LocalCluster, ca: Buffer): Promise<Record<string, SigningIdentity>> {
  const { region } = IDENTITY;
  const calls = await NodeCalls.connect(new ClusterAccess(cluster));
  const requestHandler = { httpsAgent: new Agent({ ca }) };
  const sts = new STS({
    endpoint: cluster.endpoint(NODE),
    region,
    credentials: { ...IDENTITY },
    requestHandler,
  });
  const createKey = async (): Promise<SigningIdentity> => {
    const key = await calls.askAny('AdminCreateKey', { account: ACCOUNT, policy: POLICY });
    return { region, accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
  };
  try {
    const Statement = [{ Effect: 'Allow', Principal: { AWS: ACCOUNT }, Action: 'sts:AssumeRole' }];
    const trust_policy = JSON.stringify({ Version: '2012-10-17', Statement });
    const role = { account: ACCOUNT, name: 'bench', trust_policy, policy: POLICY };
    const { arn } = await calls.askAny('AdminCreateRole', role);
    const { Credentials } = await sts.assumeRole({ RoleArn: arn, RoleSessionName: 'bench', Policy: POLICY });
    const session = {
      region,
      accessKeyId: present(Credentials?.AccessKeyId, "the session's id"),
      secretAccessKey: present(Credentials?.SecretAccessKey, "the session's secret"),
      sessionToken: present(Credentials?.SessionToken, "the session's token"),
    };
    console.log(`The session token has ${session.sessionToken.length} characters.`);
    return { key: await createKey(), 'second key': await createKey(), session };
  } finally {
    sts.destroy();
    await calls.close();
  }
}

async function send(connection: LoadConnection, head: string, body?: Buffer): Promise<void> {
  const { status, errorText } = await connection.request(head, body);
  if (status !== 200) throw new Error(`a request failed: ${status} ${errorText}`);
}

async function takeTurn({ connections, pids }: Target, { heads }: Caller): Promise<number> {
  const cpuUs = (): number =>
    sum(pids.flatMap((pid) => [...threadTimesOf(pid).values()].map(({ us }) => us)));
  const beforeUs = cpuUs();
  let sent = 0;
  await Promise.all(
    connections.map(async (connection) => {
      while (sent < REQUESTS_PER_TURN)
        await send(connection, present(heads[sent++ % heads.length], 'a request'));
    }),
  );
  return (cpuUs() - beforeUs) / REQUESTS_PER_TURN;
}

async function runRounds(target: Target, callers: readonly Caller[], seconds: number): Promise<void> {
  for (const { turnsUs } of callers) turnsUs.length = 0;
  for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs;) {
    const order = callers.map((caller) => ({ caller, rank: Math.random() })).sort((a, b) => a.rank - b.rank);
    for (const { caller } of order) caller.turnsUs.push(await takeTurn(target, caller));
  }
}

/** The ratio of the totals, with the 95 % confidence interval that the paired turns give. */
function difference(turnsUs: readonly number[], baseUs: readonly number[]): string {
  const ratio = sum(turnsUs) / sum(baseUs);
  const squares = turnsUs.map((us, round) => (us - ratio * present(baseUs[round], 'a paired turn')) ** 2);
  const margin = (1.96 * Math.sqrt(sum(squares))) / sum(baseUs);
  return `${ratio < 1 ? '' : '+'}${((ratio - 1) * 100).toFixed(1)} % ± ${(margin * 100).toFixed(1)}`;
}

async function measure(cluster: LocalCluster): Promise<void> {
  const endpoint = new URL(cluster.endpoint(NODE));
  const ca = await readFile(cluster.certificates.caFile);
  const headers = { host: endpoint.host, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
  const connections = Array.from(
    { length: Number(values.connections) },
    () => new LoadConnection(endpoint, ca),
  );
  const put = async (path: string, body: Buffer): Promise<void> => {
    const head = await signedHead(IDENTITY, { method: 'PUT', path, headers });
    await send(
      present(connections[0], 'a connection'),
      `${head}Content-Length: ${body.length}\r\n\r\n`,
      body,
    );
  };
  await put('/bench', Buffer.alloc(0));
  for (const path of PATHS) await put(path, BODY);

  const callers: Caller[] = [];
  for (const [name, identity] of Object.entries(await identitiesOf(cluster, ca))) {
    const heads = PATHS.map(
      async (path) => `${await signedHead(identity, { method: 'GET', path, headers })}\r\n`,
    );
    callers.push({ name, heads: await Promise.all(heads), turnsUs: [] });
  }
  const pid = present(await cluster.pidOf(NODE), 'the process of the node');
  const children = await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8');
  const target = { connections, pids: [pid, ...children.split(' ').filter(Boolean).map(Number)] };
  await runRounds(target, callers, Number(values['warm-up']));
  await runRounds(target, callers, Number(values.seconds));
  for (const connection of connections) connection.close();

  const baseUs = present(callers[0], 'the first key').turnsUs;
  console.log(`CPU for a GET of 4 KiB, in ${baseUs.length} rounds of ${REQUESTS_PER_TURN} requests each:`);
  for (const { name, turnsUs } of callers) {
    const mean = (sum(turnsUs) / turnsUs.length).toFixed(1).padStart(7);
    console.log(`  ${name.padEnd(12)}${mean} µs  ${turnsUs === baseUs ? '' : difference(turnsUs, baseUs)}`);
  }
}

const directory = await mkdtemp(join(tmpdir(), 'predastore-session-cpu-'));
const cluster = await clusterIn(join(directory, 'node'), [`${values.network}.1`]);
try {
  await cluster.prepare();
  await cluster.start(NODE);
  await cluster.untilReady([NODE], READY_LIMIT_MS);
  await measure(cluster);
} finally {
  await cluster.signalMachine(NODE, 'SIGKILL');
  await cluster.stopAll();
  await rm(directory, { recursive: true, force: true });
}
