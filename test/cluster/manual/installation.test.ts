// The commands of deploy.md, clients.md, proxies.md and upgrade.md run as they are printed, on one cluster
// that grows from one machine to three. Only addresses, paths, the join token and `dpkg` are replaced.
//
// The tests are the steps of one installation, so each needs those before it.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { GetObjectCommand, ListObjectsV2Command } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { predastoreVersion } from '../../../src/base/platform/version.ts';
import { fetchText } from '../../../src/net/outbound/http.ts';
import { hasAwsClients } from '../../support/aws-clients/pinned-clients.ts';
import { pageText } from '../../support/documented-commands.ts';
import { GuideBlocks } from '../../support/guide-blocks.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { hasMc, mcEnvironment } from '../../support/minio-clients.ts';
import { isInstalled } from '../../support/outside-client.ts';
import { Deployment, WAIT_MS } from '../../support/recovery/deployment.ts';
import { Terminal } from '../../support/terminal.ts';

const blocks = new GuideBlocks(import.meta.url);
const step = (name, work) => test(name, work, 2 * WAIT_MS);

let machines: Machines;
let site: Deployment;
let first: Machine;
let terminal: Terminal;

beforeAll(async () => {
  machines = await Machines.create();
  site = new Deployment(machines);
  const home = join(machines.directory, 'home');
  // Python knows no ranges of addresses.
  const direct = { NO_PROXY: `${machines.network}.1`, no_proxy: `${machines.network}.1` };
  first = machines.add({ environment: { ...mcEnvironment(home), ...direct, HOME: home } });
  terminal = new Terminal(first, {});
  mkdirSync(join(first.directory, 'docs'), { recursive: true });
  writeFileSync(join(first.directory, 'docs/page.txt'), 'text');
});

afterAll(() => site.close());

/** Runs `init` or `join` with the address and the directories of the machine. */
async function setUp(machine: Machine, command: string): Promise<void> {
  await site.run(machine, `${command.trim()} ${machine.setupFlags.join(' ')}`);
  site.members.push(machine);
}

async function firstObjectAt(machine: Machine): Promise<string> {
  const { Body } = await machine.s3(5).send(new GetObjectCommand({ Bucket: 'photos', Key: 'hello.txt' }));
  return Body!.transformToString();
}

/** Asks the first node, and verifies that its certificate is for this name. */
async function statusAs(servername: string, ca: Buffer): Promise<number> {
  return (await fetchText(new URL('/-/healthz', first.endpoint), { servername, ca, agent: false }, 1024))
    .status;
}

test('the pages name the files of this release', () => {
  const text = ['deploy.md', 'containers.md', 'kubernetes.md'].map(pageText).join('');
  const versions = [...text.matchAll(/predastore[-_](\d+\.\d+\.\d+)/g)].map(([, version]) => version);
  expect(new Set(versions)).toEqual(new Set([predastoreVersion()]));
  expect(pageText('upgrade.md')).toContain(`dpkg -i predastore_${predastoreVersion()}-1_amd64.deb`);
  expect(/^## (\d.*)/m.exec(pageText('changelog.md'))![1]).toBe(predastoreVersion());
});

step('one machine serves a first object, and a user gets a key', async () => {
  await setUp(first, blocks.take('deploy.md', 'One machine'));
  expect(await terminal.run(blocks.take('deploy.md', 'One machine'))).toMatch(/hello\n$/);
  expect(await statusAs(hostname(), first.access.ca)).toBe(200);
  expect(await terminal.run(`${blocks.take('clients.md', '')}echo $AWS_ENDPOINT_URL`)).toContain(
    first.endpoint,
  );
});

for (const [heading, key, isAvailable] of [
  ['AWS CLI and SDKs', 'docs/page.txt', hasAwsClients],
  ['restic', 'restic/snapshots/', isInstalled('restic', 'version')],
  ['rclone', 'rclone/page.txt', isInstalled('rclone', 'version')],
  ['mc', 'mc/page.txt', hasMc()],
  ['s3cmd', 's3cmd/page.txt', isInstalled('s3cmd', '--version')],
] as const) {
  const commands = blocks.take('clients.md', heading);
  (isAvailable ? test : test.skip)(`the example "${heading}" stores objects with that key`, async () => {
    // The variables of one client must not help the next.
    await terminal.run(`(${commands})`);
    const { KeyCount } = await first.s3(5).send(new ListObjectsV2Command({ Bucket: 'photos', Prefix: key }));
    expect(KeyCount).toBe(1);
  });
}

step('the node gets a port for a proxy, and hands out the public endpoint', async () => {
  const [, listener] = /```toml\n\[s3\]\n(.*?)```/s.exec(pageText('proxies.md'))!;
  const file = join(first.configDir, 'cluster.toml');
  const lines = listener!.replace('0.0.0.0', first.address);
  const original = readFileSync(file, 'utf8');
  writeFileSync(file, original.replace('[s3]\n', `[s3]\n${lines}`));
  const url = `http://${first.address}:8080`;
  await terminal.run(blocks.takeAll('proxies.md').replace('https://s3.example.org', url));
  expect((await fetch(`${url}/-/healthz`)).status).toBe(200);
  expect(await terminal.run('predastore env')).toContain(url);
  // Joining machines would copy this listener, which has the address of the first.
  writeFileSync(file, original);
  await first.json('config', 'unset', 's3.public_endpoint');
});

// scripts/rolling-upgrade.sh changes between two real releases.
step('the steps of an upgrade and a rollback keep the object', async () => {
  const output = await site.run(first, blocks.takeAll('upgrade.md').replaceAll('dpkg -i', 'echo'));
  expect(output).toContain('The upgrade was finalized already.');
  expect(await firstObjectAt(first)).toBe('hello\n');
});

step('three machines tolerate a failure', async () => {
  const take = () => blocks.take('deploy.md', 'Three machines');
  const [token, joinLine] = [take(), take()];
  while (site.members.length < 3) {
    const [printed = '', secret = ''] = /^echo (\S+) .*$/m.exec(await site.run(first, token)) ?? [];
    expect(printed).toBe(joinLine.trim().replace('pdjoin1_…', secret));
    await setUp(machines.add(), printed);
  }
  expect(await site.run(first, blocks.takeAll('deploy.md', 'Three machines'))).toContain(
    'Healthy: the cluster tolerates 1 node failure.',
  );
  expect(await firstObjectAt(site.members[2]!)).toBe('hello\n');
});

step('a machine without a node administers the cluster', async () => {
  const variables = await terminal.run(blocks.take('deploy.md', 'Administer from another machine'));
  expect(await site.run(machines.add(), `${variables}\npredastore status`)).toMatch(/node 3 +ready/);
});

step('the cluster returns at new addresses, two of them swapped, and a waiting command follows', async () => {
  for (const [addresses, refusal] of [
    ['1', 'is not ID=ADDRESS'],
    ['1=0.0.0.0', 'wildcard'],
    [`9=${first.address}`, 'there is no node 9'],
    [`2=${first.address}`, 'would both be at'],
  ])
    expect((await first.predastore('node', 'set-addresses', addresses)).stderr).toContain(refusal);
  await Promise.all(site.members.map((machine) => machine.stop()));
  const waiting = first.predastore('status', '--wait', '--timeout', '2m');
  const hosts = [2, 1, 13].map((last) => `${machines.network}.${last}`);
  const commands = blocks
    .take('deploy.md', 'Change IP addresses')
    .replaceAll(/10\.0\.1\.(\d)/g, (_, id) => hosts[id - 1]);
  await Promise.all(site.members.map((machine) => site.run(machine, commands)));
  expect(await waiting).toMatchObject({ code: 0, stdout: expect.stringContaining('tolerates 1 node') });
  expect(site.members.map(({ endpoint }) => new URL(endpoint).hostname)).toEqual(hosts);
  for (const machine of site.members) expect(await firstObjectAt(machine)).toBe('hello\n');
});

step('a node serves a certificate of its own, and users get settings that fit it', async () => {
  await terminal.run(
    `openssl req -x509 -days 2 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=store \
      -addext subjectAltName=DNS:s3.example.org -keyout server.key -out server.pem`,
  );
  await site.run(first, `cd ${first.directory}\n${blocks.take('deploy.md', 'Certificates')}`);
  const { endpoint, ca_file: caFile } = await first.json('user', 'add', 'later', '--bucket', 'photos');
  expect(endpoint).toBe('https://s3.example.org:8443');
  expect(await statusAs('s3.example.org', readFileSync(caFile))).toBe(200);
  expect(await terminal.run('predastore env')).toContain(endpoint);
});

test('no block is left out', () => {
  expect(blocks.remaining).toEqual([]);
});
