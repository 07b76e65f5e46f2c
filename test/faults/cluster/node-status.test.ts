// What Spinifex's probe learns from real nodes while they start, lose their quorum and are fenced.

import { execFile } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { nativeCore } from '../../../src/base/native/addon.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { nodeBusOf, PREDASTORE, NodeProcesses } from '../../support/cluster.ts';
import { remakeStream } from '../../support/metadata-stream.ts';
import { hasGoClient, probe, probeWithGo } from '../../support/node-status.ts';
import { reserveNetwork } from '../../support/reservations.ts';
import { until } from '../../support/until.ts';

const network = reserveNetwork();
const HOSTS = [1, 2, 3];
const PORTS = { gate: 8443, meta: 7660, blob: 6660 };
/** Longer than a node reuses an observation. */
const OBSERVATION_EXPIRED_MS = 1_500;
const withCore = nativeCore === null ? test.skip : test;
let cluster;
let file;

/** The meta node of host N has the id N1. Host 3 has no other role. */
function hostOf(id) {
  const roles = Object.entries(PORTS).map(([role, port], index) =>
    id === 3 && role !== 'meta'
      ? ''
      : `[[host.node]]\nid = ${id}${index}\nrole = "${role}"\nport = ${port}\n`,
  );
  return `[[host]]\nid = ${id}\naddr = "${network}.${id}"\n${roles.join('')}`;
}

beforeAll(async () => {
  const directory = await mkdtemp(join(tmpdir(), 'node-status-'));
  file = join(directory, 'cluster.toml');
  const key =
    '[[auth]]\naccess_key_id = "AKIATESTTESTTESTTEST"\nsecret_access_key = "test-secret-access-key"';
  const head = `version = 1\nregion = "us-east-1"\n[rs]\ndata = 1\nparity = 1\n${key}\naccount_id = "111111111111"\n`;
  await writeFile(file, head + HOSTS.map(hostOf).join(''));
  cluster = await NodeProcesses.create(file, { logLevel: 'info' });
}, 60_000);

afterAll(() => cluster.close(), 60_000);

/** Through the Go client where it is built. */
async function statusOf(id) {
  const { caFile } = cluster.certificates;
  if (hasGoClient) return (await probeWithGo(`${network}.${id}:${PORTS.meta}`, caFile)).status;
  return probe(`${network}.${id}`, PORTS.meta, await readFile(caFile));
}

/** The first answer. On a loaded machine a probe can miss its 2 s. */
async function answerOf(id) {
  let answer;
  await until(async () => (answer = await statusOf(id)) !== undefined);
  return answer;
}

/** Waits until all hosts name the one that says it leads, and returns its id. */
async function agreedLeader() {
  let leader;
  await until(async () => {
    const all = await Promise.all(HOSTS.map(statusOf));
    leader = HOSTS.find((_, index) => all[index].is_leader);
    return all.every((status) => status.leader === `node-${leader}1`);
  });
  return leader;
}

function predastore(command) {
  const env = { ...process.env, PREDA_DIR: cluster.directory };
  return new Promise((resolve) =>
    execFile(process.execPath, [PREDASTORE, command, file], { env }, (_, output) => resolve(output)),
  );
}

/** On a loaded machine a node can miss the command's timeout, and is then left out of its output. */
async function reportOf(command) {
  let output;
  await until(async () => (output = await predastore(command)).includes('Spinifex'));
  return output;
}

withCore(
  'a node answers without a leader while it waits for the others',
  async () => {
    await cluster.start(1);
    expect(await answerOf(1)).toMatchObject({ node_id: '11', state: 'Candidate', leader: '' });
  },
  90_000,
);

withCore(
  'a node whose port is taken starts, and status and doctor say so',
  async () => {
    const other = createSocket('udp4');
    await new Promise((resolve) => other.bind(PORTS.meta, `${network}.2`, resolve));
    try {
      await cluster.start(2);
      await cluster.start(3);
      await cluster.untilReady([1, 2], 60_000);
      expect(await reportOf('status')).toMatch(/Spinifex cannot probe node 2: UDP .* cannot be opened/);
      expect(await reportOf('doctor')).toMatch(/Spinifex cannot probe node 2: UDP .* cannot be opened/);
    } finally {
      other.close();
    }
  },
  120_000,
);

withCore(
  'a node that has lost its quorum names no leader, although its NATS server still does',
  async () => {
    // Host 3 only repeats what a storage node says, so the test keeps one of those.
    const kept = Math.min(await agreedLeader(), 2);
    const others = HOSTS.filter((id) => id !== kept);
    for (const id of others) await cluster.freeze(id);
    await systemClock.sleep(OBSERVATION_EXPIRED_MS);
    expect(await answerOf(kept)).toMatchObject({ leader: '', is_leader: false });
    for (const id of others) await cluster.signalMachine(id, 'SIGCONT');
    await agreedLeader();
  },
  180_000,
);

withCore(
  'fenced nodes name no leader, although the new stream has one',
  async () => {
    const bus = await nodeBusOf(cluster);
    await remakeStream(bus).finally(() => bus.close());
    for (const id of [1, 2])
      await until(async () => /fenced/.test(await readFile(cluster.logFile(id), 'utf8')));
    await systemClock.sleep(OBSERVATION_EXPIRED_MS);
    for (const id of HOSTS) expect(await answerOf(id)).toMatchObject({ leader: '' });
  },
  180_000,
);
