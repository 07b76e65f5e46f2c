// `predastore config` with real processes: a first node, a second one and a gateway without storage.

import { once } from 'node:events';
import { createServer } from 'node:https';
import { appendFile, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, GetPublicAccessBlockCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { ensureCertificates } from '../../../src/net/pki/certificates.ts';
import { openS3Authority } from '../../../src/net/pki/s3-authority.ts';
import { sdkClientOf } from '../../support/cluster.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { followRemedy, systemctlOf } from '../../support/remedies.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(300_000);

let machines: Machines;
let first: Machine;
let second: Machine;
let gateway: Machine;

beforeAll(async () => {
  machines = await Machines.create();
  [first, second, gateway] = [machines.add(), machines.add(), machines.add()];
  await first.init();
});
afterAll(() => machines.close());

const config = (...args: string[]) => first.predastore('config', ...args);
const valuesOf = async (key: string) => (await first.json('config', 'get', key)).settings[0].values;
const fileOf = (machine: Machine) => join(machine.configDir, 'cluster.toml');

test('machines that join later run with the stored settings, and warn of nothing', async () => {
  expect(await config('set', 's3.signature_v2', 'none')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/A restart of node 1 is needed. Run "predastore restart"/),
  });
  await second.join(first);
  await gateway.join(first, '--no-storage');
  expect(await valuesOf('s3.signature_v2')).toEqual([
    { value: 'all', source: 'default', after_restart: 'none', nodes: [1] },
    { value: 'none', source: 'cluster', nodes: [2, 3] },
  ]);
  expect((await second.log()) + (await gateway.log())).not.toContain('disagrees with the cluster');
  const ofCommands = (await first.log()).match(/^.*(changed a setting|needs a restart|join token).*$/gm);
  expect(new Set(ofCommands.map((line) => JSON.parse(line).level))).toEqual(new Set([30]));
});

test('a typo or a contradiction changes nothing', async () => {
  expect(await config('set', 's3.domian', 'a.org')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('Did you mean s3.domains?'),
  });
  expect(await config('set', 'watermark.full_fraction', '0.5')).toMatchObject({
    code: 2,
    stderr: expect.stringMatching(/nothing was changed.* nodes 1, 2: .*above near_full_fraction/),
  });
});

test('a live setting applies on every storage node at once', async () => {
  expect((await config('set', 'reclaim.grace_seconds', '900')).stdout).toMatch(
    /= 900 {2}\(cluster, on nodes 1, 2\)\nThis change needs no restart/,
  );
});

test('a node that was down serves with the change, and the others report the pending restart', async () => {
  await second.stop();
  const { stdout } = await config('set', 's3.block_public_access', 'true');
  expect(stdout).toMatch(
    /Node 2 does not answer.*\nA restart of node 1 is needed.*\nA restart of node 3 .*systemctl/,
  );
  await appendFile(fileOf(second), '\n[scrub]\nperiod_days = 7\n');
  await second.start();
  await second.s3(5).send(new CreateBucketCommand({ Bucket: 'blocked' }));
  const block = await second.s3(5).send(new GetPublicAccessBlockCommand({ Bucket: 'blocked' }));
  expect(block.PublicAccessBlockConfiguration.BlockPublicPolicy).toBe(true);
  // The gateway reports its conflicts to the storage nodes only from time to time.
  const ofGateway = 'restart to apply s3.block_public_access.';
  await until(async () => (await first.predastore('status')).stdout.includes(ofGateway), 60_000);
  for (const command of [['config', 'check'], ['status'], ['doctor']]) {
    const said = (await first.predastore(...command)).stdout;
    expect(said).toContain('restart to apply s3.block_public_access, s3.signature_v2.');
    expect(said).toContain(ofGateway);
    expect(said).toContain('differs in [scrub] period_days');
  }
});

test('a stored value ends a difference, and unset ends a pending restart', async () => {
  await followRemedy(first, 'status', 'See the values with', async ({ run }) => {
    expect(await run('predastore config get')).toMatch(/= 7 .*node 2/);
    expect(await run('predastore config set', { values: { VALUE: '30' } })).toMatch(
      /node 2: \[scrub\] period_days = 7 in .* has no effect/,
    );
  });
  await config('unset', 's3.block_public_access');
  const { code, stdout } = await config('check', '--json');
  expect(code).toBe(1);
  expect(JSON.parse(stdout).nodes.map(({ conflicts }) => conflicts)).toEqual([
    [expect.stringContaining('restart to apply s3.signature_v2.')],
    [expect.stringContaining('restart to apply s3.block_public_access, scrub.period_days.')],
    [],
  ]);
});

test('a rolling restart applies what was pending', async () => {
  await config('set', 's3.domains', 's3.example.org');
  await config('set', 's3.public_endpoint', gateway.endpoint);
  await config('set', 's3.any_region', 'true');
  await followRemedy(first, 'status', '"predastore restart"', ({ run }) => run('predastore restart'));
  await followRemedy(first, 'status', '"systemctl restart predastore" on its machine', ({ run }) =>
    run('systemctl', { on: systemctlOf(gateway) }),
  );
  await until(async () => (await config('check')).code === 0, 60_000);
  expect(await valuesOf('s3.signature_v2')).toEqual([{ value: 'none', source: 'cluster', nodes: [1, 2, 3] }]);
});

test('commands hand out the public endpoint, with the CA that verifies it', async () => {
  const ca = join(first.configDir, 'ca.pem');
  const added = await first.json('user', 'add', 'app', '--bucket', 'app');
  expect(added).toMatchObject({ endpoint: gateway.endpoint, ca_file: ca });
  expect(await second.json('key', 'add', '--bucket', 'app')).toMatchObject({ endpoint: gateway.endpoint });
  const { environment } = await first.json('env');
  expect(environment).toMatchObject({ AWS_ENDPOINT_URL: gateway.endpoint, AWS_CA_BUNDLE: ca });
  // The gateway without storage accepts another region, too.
  const { ca: pem, accessKeyId, secretAccessKey } = gateway.access;
  const credentials = { accessKeyId, secretAccessKey };
  const client = sdkClientOf(pem, { endpoint: gateway.endpoint, region: 'auto', credentials });
  await client.send(new CreateBucketCommand({ Bucket: 'anywhere' })).finally(() => client.destroy());
});

test('clients of a proxy with a certificate of its own do not get the CA', async () => {
  const request = { directory: join(machines.directory, 'proxy'), hosts: [], clock: systemClock };
  const authority = await openS3Authority(Buffer.alloc(32, 1));
  const { certFile, keyFile } = await ensureCertificates({ ...request, authority, random: systemRandom });
  const tls = { cert: await readFile(certFile), key: await readFile(keyFile) };
  const proxy = createServer(tls, (_, response) => response.end()).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  const url = `https://127.0.0.1:${proxy.address().port}`;
  await config('set', 's3.public_endpoint', url);
  const { stdout, stderr } = await first.predastore('env').finally(() => proxy.close());
  expect(stdout).toContain(`AWS_ENDPOINT_URL=${url}`);
  const earlier = `export AWS_CA_BUNDLE=${join(first.configDir, 'ca.pem')}`;
  const after = await first.run(['sh', '-c', `${earlier}\n${stdout}\necho "\${AWS_CA_BUNDLE-unset}"`]);
  expect(after.stdout).toBe('unset\n');
  expect(stderr).toContain('no CA certificate from Predastore');
  await config('set', 's3.public_endpoint', gateway.endpoint);
});

test("the unit's checks need no running node, and fail with an invalid file", async () => {
  await gateway.kill();
  // It has the only NATS server, so the cluster does not answer without it.
  await first.stop();
  const unit = await readFile(new URL('../../../config/predastore.service', import.meta.url), 'utf8');
  const [start, reload] = ['ExecStartPre', 'ExecReload'].map(
    (name) => new RegExp(`^${name}=(.*)$`, 'm').exec(unit)[1],
  );
  expect(reload).toBe(start);
  // As systemd expands the line, with the machine's directory in place of /etc and /run.
  const script = /^\/bin\/sh -c '(.*)'$/
    .exec(start)[1]
    .replace(/%[Et]/g, first.configDir)
    .replaceAll('%n', 'unit')
    .replaceAll('$$', '$');
  const check = (file = fileOf(first)) => first.run(['env', `PREDASTORE_CONFIG=${file}`, 'sh', '-c', script]);
  const valid = await readFile(fileOf(first), 'utf8');
  expect(await check()).toMatchObject({ code: 0, stdout: expect.stringContaining('is valid') });
  expect(await config('check')).toMatchObject({ code: 5, stdout: expect.stringContaining('is valid') });
  await writeFile(fileOf(first), `${valid}\n[scrub]\nperiod_dais = 7\n`);
  expect(await check()).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('Did you mean period_days?'),
  });
  // An override with `s3d --config FILE` starts, whether the default file is absent or invalid.
  expect(await check(join(first.configDir, 'absent.toml'))).toMatchObject({ code: 0 });
  const dropIns = join(first.configDir, 'systemd/system/unit.d');
  await mkdir(dropIns, { recursive: true });
  await writeFile(join(dropIns, 'limits.conf'), '[Service]\nExecStartPost=/bin/true\n');
  expect(await check()).toMatchObject({ code: 2 });
  await writeFile(
    join(dropIns, 'override.conf'),
    '[Service]\nExecStart=\nExecStart=s3d --config /srv/a.toml\n',
  );
  expect(await check()).toMatchObject({ code: 0 });
  await writeFile(fileOf(first), valid);
});

test('a node can start without the stored settings, so that one can be removed', async () => {
  await appendFile(join(first.configDir, 'environment'), 'PREDASTORE_IGNORE_CLUSTER_SETTINGS=1\n');
  await first.start();
  await until(async () => (await config('unset', 's3.signature_v2')).code === 0, 60_000);
  expect(await config('set', 'repair.workers', '3')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('The value is not used by node 1.'),
  });
});
