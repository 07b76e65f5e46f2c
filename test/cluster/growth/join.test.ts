// `predastore init`, `token` and `join` with real processes: one command on each machine, and nothing copied
// but the token.

import { existsSync } from 'node:fs';
import { readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { decodeJoinToken } from '../../../src/cluster/enrollment/tokens/join-token.ts';
import { TestCluster } from '../../support/cluster.ts';
import { isInstalled } from '../../support/outside-client.ts';
import { until } from '../../support/until.ts';
import { Machines, type Machine } from '../../support/machines.ts';

jest.setTimeout(300_000);

const Bucket = 'photos';

async function textOf(machine: Machine, Key: string) {
  const { Body } = await machine.s3(5).send(new GetObjectCommand({ Bucket, Key }));
  return Body!.transformToString();
}

describe('a cluster that begins with init', () => {
  let machines: Machines;
  let first: Machine;
  let second: Machine;
  let token: string;

  beforeAll(async () => {
    machines = await Machines.create();
    [first, second] = [machines.add(), machines.add()];
  });
  afterAll(() => machines.close());

  test('an init whose node cannot start says why, and can be repeated', async () => {
    const command = [
      'env',
      'NATS_SERVER_BIN=/dev/null/nats-server',
      'predastore',
      'init',
      ...first.setupFlags,
    ];
    const { code, stderr } = await first.run(['sh', '-c', 'umask 077; exec "$@"', 'sh', ...command]);
    expect((await stat(first.configDir)).mode & 0o777).toBe(0o755);
    expect(code).toBe(1);
    expect(stderr).toMatch(/the node has ended: .*nats-server.*repeat this command\.\n$/);
  });

  test('init needs no file, serves S3, and prints credentials that work', async () => {
    const printed = await first.init();
    const { accessKeyId, secretAccessKey } = first.access;
    expect(printed).toMatchObject({
      node: 1,
      endpoint: `https://${first.address}:8443`,
      console: `https://${first.address}:8443/-/console`,
      ca_file: join(first.configDir, 'ca.pem'),
      access_key_id: accessKeyId,
      secret_access_key: secretAccessKey,
      pid: await first.pid(),
    });
    await first.s3().send(new CreateBucketCommand({ Bucket }));
    await first.s3().send(new PutObjectCommand({ Bucket, Key: 'old', Body: 'from the first day' }));
    expect((await readdir(first.configDir)).sort()).toEqual([
      'admin.secret',
      'ca.pem',
      'cluster.toml',
      'encryption.key',
      'environment',
    ]);
    for (const name of ['admin.secret', 'cluster.toml', 'encryption.key'])
      expect((await stat(join(first.configDir, name))).mode & 0o777).toBe(0o600);
  });

  test('init and join refuse a machine that has a node', async () => {
    const key = await readFile(join(first.configDir, 'encryption.key'));
    const refusal = {
      code: 2,
      stderr: expect.stringMatching(/^predastore: this machine already has a node.*\n$/),
    };
    expect(await first.predastore('init', ...first.setupFlags)).toMatchObject(refusal);
    expect(await first.tryJoin(await first.token())).toMatchObject(refusal);
    expect(await readFile(join(first.configDir, 'encryption.key'))).toEqual(key);
  });

  test('the command that token add prints joins a machine, which serves the old objects and is active', async () => {
    const { stdout } = await first.predastore('token', 'add');
    expect(stdout).toMatch(/^echo pdjoin1_[\w-]+ \| predastore join -\n$/);
    token = stdout.split(' ')[1]!;
    const line = `${stdout.trim()} ${second.setupFlags.join(' ')} --domain rack-b --weight 2`;
    expect(await second.run(['sh', '-c', line])).toMatchObject({ code: 0 });
    expect(await textOf(second, 'old')).toBe('from the first day');
    const { nodes } = await first.json<{ nodes: unknown[] }>('node');
    expect(nodes).toMatchObject([
      { node: 1, state: 'active' },
      { node: 2, state: 'active', domain: 'rack-b', weight: 2 },
    ]);
  });

  test('a used token is refused in one line, and nothing is written', async () => {
    const third = machines.add();
    const { code, stderr } = await third.tryJoin(token);
    expect(code).toBe(2);
    expect(stderr).toMatch(/^predastore: the token was already used by node 2 .*token add.*\n$/);
    expect(existsSync(third.directory)).toBe(false);
  });

  test('commands on a node that has joined need no variables', async () => {
    const file = join(second.directory, 'note.txt');
    await writeFile(file, 'from the second machine');
    expect(await second.predastore('put', file, `${Bucket}/new`)).toMatchObject({ code: 0 });
    expect((await second.predastore('ls', Bucket)).stdout).toMatch(/new\n.*old\n/);
    expect(await textOf(first, 'new')).toBe('from the second machine');
    expect((await second.predastore('ca')).stdout).toBe(first.access.ca.toString());
    const { stdout } = await second.predastore('env');
    expect(stdout).toContain(`AWS_CA_BUNDLE=${join(second.configDir, 'ca.pem')}`);
    expect(stdout).toContain(`AWS_ENDPOINT_URL=${second.endpoint}`);
    const status = await second.json<{ nodes: unknown[] }>('status');
    expect(status.nodes).toMatchObject([{ ready: true }, { ready: true }]);
  });

  test('tokens are listed and revoked on any node', async () => {
    const { id, token: revoked } = await second.json<{ id: string; token: string }>(
      'token',
      'add',
      '--ttl',
      '5m',
    );
    expect(await first.json('token', 'remove', id)).toMatchObject({ id, state: 'revoked' });
    const { tokens } = await second.json<{ tokens: unknown[] }>('token', 'list');
    expect(tokens).toMatchObject([{ state: 'open' }, { state: 'used', node: 2 }, { id, state: 'revoked' }]);
    expect(await machines.add().tryJoin(revoked)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('revoked'),
    });
    expect(await first.predastore('token', 'remove', '0'.repeat(16))).toMatchObject({ code: 3 });
  });

  test('two machines join at once, one of them by a file and without starting', async () => {
    const [early, late] = [machines.add(), machines.add()];
    const file = join(machines.directory, 'token');
    await writeFile(file, await second.token());
    await Promise.all([
      early.join(await first.token()),
      late.json('join', '--token-file', file, '--no-start', ...late.setupFlags),
    ]);
    expect([early.id, late.id].sort()).toEqual([3, 4]);
    expect(await late.pid()).toBeUndefined();
    await late.start();
    await until(async () => {
      const { nodes } = await late.json<{ nodes: { state: string }[] }>('node');
      return nodes.filter(({ state }) => state === 'active').length === 4;
    }, 120_000);
    expect(await textOf(late, 'old')).toBe('from the first day');
  });

  test('no log holds a secret', async () => {
    const key = await readFile(join(first.configDir, 'encryption.key'));
    const logs = (await first.log()) + (await second.log());
    expect(logs).toContain('has used a join token');
    for (const secret of [
      token,
      decodeJoinToken(token).secret,
      first.access.secretAccessKey,
      key.toString('base64'),
    ])
      expect(logs).not.toContain(secret);
  });
});

test('a cluster from a configuration file issues tokens too, and the new file does not conflict with it', async () => {
  const cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
  const machines = await Machines.create();
  try {
    await cluster.s3().send(new CreateBucketCommand({ Bucket }));
    await cluster.s3().send(new PutObjectCommand({ Bucket, Key: 'old', Body: 'from the file' }));
    const { text } = await cluster.predastore('token', 'add');
    const machine = machines.add();
    expect(await machine.join(text, '--port', '9443')).toMatchObject({
      node: 2,
      endpoint: `https://${machine.address}:9443`,
    });
    expect(await textOf(machine, 'old')).toBe('from the file');
    const status = await cluster.ask<{ config_conflicts?: string[] }>(2, 'AdminStatus');
    expect(status.config_conflicts ?? []).toEqual([]);
  } finally {
    await Promise.all([machines.close(), cluster.close()]);
  }
});

// The node ends with its namespace.
const UNSHARE = ['--map-root-user', '--net', '--pid', '--fork', '--kill-child', '--mount-proc'];
const withOwnNetwork = isInstalled('unshare', ...UNSHARE, 'ip', 'link', 'add', 'type', 'veth')
  ? test
  : test.skip;

withOwnNetwork('a single machine answers at localhost, and follows its DHCP address', async () => {
  const machines = await Machines.create();
  const machine = machines.add({ prefix: ['unshare', ...UNSHARE] });
  const script = `ip link add type veth
    for link in lo veth0 veth1; do ip link set $link up; done
    lease() { ip -4 address flush dev veth0; ip address add $1/24 dev veth0; }
    verify() { curl -fsS --noproxy '*' --cacert ${machine.configDir}/ca.pem https://$1:8443/-/readyz; }
    lease 192.0.2.1
    predastore init --data-dir ${machine.dataDir} --no-start
    lease 192.0.2.2
    s3d >&2 &
    predastore status --wait --timeout 2m
    verify localhost
    lease 198.51.100.1
    predastore status --wait --timeout 2m
    verify 198.51.100.1`;
  try {
    const { code, stderr } = await machine.run(['sh', '-ec', script]);
    expect(code === 0 ? '' : `exit code ${code}: ${stderr}`).toBe('');
    expect(stderr.match(/the address of this machine has changed/g)).toHaveLength(1);
  } finally {
    await machines.close();
  }
});
