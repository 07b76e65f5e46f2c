import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer as createHttpServer, type IncomingMessage } from 'node:http';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { readLayoutCopy } from '../../../../../src/cluster/layout/layout-copy.ts';
import { loadConfig } from '../../../../../src/contracts/config/load-config.ts';
import { nodeId } from '../../../../../src/base/core/ids.ts';
import { dataDirectoryOf } from '../../../../../src/storage/data-directory/data-directory.ts';
import { systemRandom } from '../../../../../src/base/platform/random.ts';
import { isActivationPending } from '../../../../../src/cluster/layout/activation.ts';
import { draftToken } from '../../../../../src/cluster/enrollment/tokens/draft-token.ts';
import { readRecoveryRequest } from '../../../../../src/cluster/node-recovery/recovery-request.ts';
import type { JoinToken } from '../../../../../src/cluster/enrollment/tokens/join-token.ts';
import { fetchText } from '../../../../../src/net/outbound/http.ts';
import { loadNodeKey } from '../../../../../src/net/transport/node-key.ts';
import { EnrollmentBench, S3_PORT, type BenchOptions } from '../../../../support/enrollment-bench.ts';
import { requireUnreservedId } from '../../../../../src/cluster/enrollment/tokens/reserved-ids.ts';

jest.setTimeout(120_000);

const HOUR_MS = 3_600_000;

describe('a cluster from a configuration file', () => {
  const bench = new EnrollmentBench();
  const request = (path: string, options: object = {}) =>
    fetchText(
      new URL(`https://${bench.host}:${S3_PORT}${path}`),
      { rejectUnauthorized: false, agent: false, ...options },
      65_536,
    );
  let machines = 1;
  const next = () => (machines += 1);

  async function expectRefusal(token: JoinToken, message: RegExp, wanted = {}) {
    const machine = next();
    await expect(bench.join(machine, token, wanted)).rejects.toThrow(message);
    expect(existsSync(bench.directoriesOf(machine).configDirectory)).toBe(false);
  }

  beforeAll(async () => {
    await bench.start({
      config: `host = "${bench.host}"
metrics_token_file = "one/secret"
[[auth]]
access_key_id = "admin"
secret_access_key_file = "two/secret"
account_id = "000000000000"
[[auth]]
access_key_id = "other"
secret_access_key_file = "two/environment"
account_id = "000000000001"
[[storage]]
id = 7
host = "${bench.network}.250"
port = 9991`,
      files: {
        'one/secret': 'a-metrics-token-of-length',
        'two/secret': 'the-admin-secret',
        'two/environment': 'other-secret',
      },
    });
  });
  afterEach(() => {
    bench.intercept = undefined;
    bench.aheadMs = 0;
  });
  afterAll(() => bench.close());

  test('a machine gets the settings, the files they refer to, the key, the layout and an id above all others', async () => {
    const machine = next();
    const node = await bench.join(machine, await bench.token(), { s3Port: 9443 });
    const config = loadConfig(node.configFile);
    expect(node.id).toBe(8);
    expect(config).toMatchObject({
      region: 'eu-west-1',
      s3: { metricsToken: 'a-metrics-token-of-length' },
      credentials: [{ secretAccessKey: 'the-admin-secret' }, { secretAccessKey: 'other-secret' }],
      nodes: [
        { id: 8, gateway: { host: `${bench.network}.${machine}`, port: 9443 }, storage: { port: 9991 } },
      ],
    });
    expect(config.nodes[0]!.natsServer).toBeUndefined();
    expect(await readFile(join(node.directory, 'encryption.key'))).toEqual(bench.clusterKey);
    expect(node.variables['PREDASTORE_CLUSTER_KEY_FILE']).toBeUndefined();
    expect(readLayoutCopy(dataDirectoryOf(node.basePath, nodeId(8)), config)).toEqual(bench.layout.record);
  });

  test('a machine that never starts is no part of the cluster, and its id is not used again', async () => {
    const first = await bench.join(next(), await bench.token());
    const second = await bench.join(next(), await bench.token());
    expect(second.id).toBe(first.id! + 1);
    expect(bench.layout.record!.machines.map(({ id }) => id)).toEqual([1, 7]);
    const { peerId } = await loadNodeKey(dataDirectoryOf(first.basePath, nodeId(first.id!)).nodeKeyFile);
    await requireUnreservedId(bench.plane, nodeId(first.id!), peerId);
    await expect(requireUnreservedId(bench.plane, nodeId(first.id!), 'ab'.repeat(32))).rejects.toThrow(
      /was given to the machine that joined from/,
    );
  });

  test('machines that join at the same time get different ids', async () => {
    const tokens = await Promise.all(Array.from({ length: 6 }, () => bench.token()));
    const nodes = await Promise.all(tokens.map((token) => bench.join(next(), token)));
    expect(new Set(nodes.map(({ id }) => id)).size).toBe(6);
  });

  test('of machines that present a reusable token at the same time, as many join as it has uses', async () => {
    const token = await bench.token(bench.clusterKey, 3);
    const outcomes = await Promise.allSettled([1, 2, 3, 4, 5].map(() => bench.join(next(), token)));
    const ids = outcomes.flatMap((one) => (one.status === 'fulfilled' ? [one.value.id!] : []));
    const refusals = outcomes.flatMap((one) => (one.status === 'rejected' ? [String(one.reason)] : []));
    expect(new Set(ids).size).toBe(3);
    expect(refusals).toEqual([0, 1].map(() => expect.stringMatching(/already used 3 times/)));
    const { tokens } = await bench.enrollment.admin.AdminJoinTokens({});
    expect(tokens.at(-1)).toMatchObject({ state: 'used', uses: 3, nodes: expect.arrayContaining(ids) });
    for (const id of ids)
      await expect(requireUnreservedId(bench.plane, nodeId(id), 'ab'.repeat(32))).rejects.toThrow(
        /was given/,
      );
  });

  test('a caller without the cluster key cannot add uses to a token', async () => {
    const { token, request: once } = await draftToken(bench.clusterKey, Date.now() + HOUR_MS, systemRandom);
    const reply = await bench.enrollment.admin.AdminCreateJoinToken({ ...once, uses: 2 });
    await expectRefusal({ ...token, ...reply }, /the secret of the token is wrong/);
  });

  test('a machine that recovers gets the id of the node at its address once that is down, and any other a new one', async () => {
    const token = await bench.token();
    bench.running.add(7);
    await expect(bench.join(250, token, { recovers: true })).rejects.toThrow('node 7 is running');
    bench.running.delete(7);
    const lost = await bench.join(250, token, { recovers: true });
    const directory = dataDirectoryOf(lost.basePath, nodeId(7));
    expect(lost.id).toBe(7);
    expect(await readRecoveryRequest(directory)).toMatchObject({ isPrepared: true, hasPeers: true });
    expect(isActivationPending(directory)).toBe(false);
    const added = await bench.join(next(), await bench.token(), { recovers: true });
    expect(added.id).toBeGreaterThan(7);
    expect(await readRecoveryRequest(dataDirectoryOf(added.basePath, nodeId(added.id!)))).toBeUndefined();
    await rm(join(lost.directory, '..'), { recursive: true });
  });

  test('of machines that present one token at the same time, one joins', async () => {
    const token = await bench.token();
    const outcomes = await Promise.allSettled([1, 2, 3, 4].map(() => bench.join(next(), token)));
    const refusals = outcomes.flatMap((one) => (one.status === 'rejected' ? [String(one.reason)] : []));
    expect(refusals).toEqual(Array.from({ length: 3 }, () => expect.stringMatching(/already used by node/)));
  });

  test('after a lost reply only the same machine can use the token again, until its node has started', async () => {
    const [token, machine] = [await bench.token(), next()];
    bench.intercept = (serve) => (incoming, response) => {
      const end = response.end.bind(response);
      response.end = ((text: string) => (text.includes('"files"') ? response.destroy() : end(text))) as never;
      serve(incoming, response);
    };
    await expect(bench.join(machine, token)).rejects.toMatchObject({ code: 'peer-unreachable' });
    bench.intercept = undefined;
    const allocated = (await bench.plane.joinTokens.read()).lastNodeId;
    const { configDirectory } = bench.directoriesOf(machine);
    const pending = await Promise.all(
      ['node.key', 'setup.json'].map(
        async (name) => [name, await readFile(join(configDirectory, name))] as const,
      ),
    );
    await expectRefusal(token, /already used/);
    const node = await bench.join(machine, token);
    expect(node.id).toBe(allocated);

    const { peerId } = await loadNodeKey(dataDirectoryOf(node.basePath, nodeId(allocated)).nodeKeyFile);
    const startedAt = new Date().toISOString();
    await bench.plane.members.register({
      v: 1,
      id: nodeId(allocated),
      host: 'h',
      port: 1,
      peerId,
      startedAt,
    });
    const thief = next();
    const copied = bench.directoriesOf(thief).configDirectory;
    await mkdir(copied, { recursive: true });
    for (const [name, content] of pending) await writeFile(join(copied, name), content, { mode: 0o600 });
    await expect(bench.join(thief, token)).rejects.toThrow(/already used/);
  });

  test('a machine with an earlier release is refused by a finalized cluster, and keeps its token', async () => {
    const token = await bench.token();
    const [peerId, retrySecret] = ['a'.repeat(64), 'b'.repeat(64)];
    const machine = { secret: token.secret, peerId, retrySecret, host: `${bench.network}.${next()}` };
    const body = JSON.stringify({ v: 1, step: 'join', ...machine });
    const reply = await request(`/-/join/${token.id}`, { method: 'POST', body });
    expect(reply).toMatchObject({ status: 403, text: expect.stringMatching(/earlier release.*Install/) });
    expect(await bench.stateOf(token)).toBe('open');
  });

  test('a machine with one role gets a file with only that role', async () => {
    const nodesOf = async (onlyRole: 'storage' | 'gateway') =>
      loadConfig((await bench.join(next(), await bench.token(), { onlyRole })).configFile).nodes.map(
        ({ storage, gateway }) => [storage?.port, gateway?.port],
      );
    expect(await nodesOf('storage')).toEqual([[9991, undefined]]);
    expect(await nodesOf('gateway')).toEqual([[undefined, S3_PORT]]);
  });

  test('expired, revoked, altered and foreign tokens are refused with cause and remedy', async () => {
    const [expired, revoked, good] = [await bench.token(), await bench.token(), await bench.token()];
    await bench.enrollment.admin.AdminRevokeJoinToken({ id: revoked.id });
    await expectRefusal(revoked, /^the token was revoked at .*token add/);
    await expectRefusal({ ...good, secret: '0'.repeat(48) }, /^the secret of the token is wrong.*token add/);
    await expectRefusal(
      { ...good, id: '0'.repeat(16) },
      /does not know this token.*another cluster.*token add/,
    );
    await expectRefusal({ ...good, id: '0'.repeat(16), expiresMs: 1000 }, /^the token expired at 1970/);
    expect(await bench.stateOf(good)).toBe('open');
    bench.aheadMs = 2 * HOUR_MS;
    await expectRefusal(expired, /^the token expired at .*token add/);
  });

  test('a machine waits while the nodes answer 503', async () => {
    const token = await bench.token();
    let refusals = 0;
    bench.intercept = (serve) => (incoming, response) => {
      if ((refusals += 1) <= 10) response.writeHead(503).end();
      else serve(incoming, response);
    };
    await bench.join(next(), token);
    expect(await bench.stateOf(token)).toBe('used');
  });

  test.each(['environment', 'setup.json', '../outside'])('a reply cannot name the file %s', async (name) => {
    const [token, machine] = [await bench.token(), next()];
    bench.intercept = (serve) => (incoming, response) => {
      const end = response.end.bind(response);
      // The same length keeps Content-Length valid.
      const renamed = `"${name}"`.padEnd('"encryption.key"'.length);
      response.end = ((text: string) => end(text.replace('"encryption.key"', renamed))) as never;
      serve(incoming, response);
    };
    await expect(bench.join(machine, token)).rejects.toThrow(/the reply is malformed/);
    expect((await readdir(bench.directoriesOf(machine).configDirectory)).sort()).toEqual([
      'node.key',
      'setup.json',
    ]);
  });

  test('without the cluster key no token can be created', async () => {
    await expect(bench.token(randomBytes(32))).rejects.toThrow(/another cluster key/);
  });

  test('a join that fails on this machine or at its address leaves the token open', async () => {
    const token = await bench.token();
    const host = `${bench.network}.200`;
    const other = createServer();
    await new Promise<void>((resolve) => other.listen(S3_PORT, host, resolve));
    try {
      await expectRefusal(token, /8443 for S3 is in use/, { host });
    } finally {
      other.close();
    }
    await expectRefusal(token, /belongs to node 7/, { host: `${bench.network}.250` });
    await expectRefusal(token, /has the loopback address .* which other machines cannot reach/, {
      host: '192.0.2.1',
    });
    await expectRefusal(
      { ...token, endpoints: [{ host, port: S3_PORT }] },
      /no node of the cluster answers.*loopback/,
    );
    const machine = next();
    const { dataDirectory } = bench.directoriesOf(machine);
    await mkdir(join(dataDirectory, 'node-3'), { recursive: true });
    await expect(bench.join(machine, token)).rejects.toThrow(/is not empty: it holds node-3/);
    expect(await bench.stateOf(token)).toBe('open');
    await rm(dataDirectory, { recursive: true });
    await bench.join(machine, { ...token, endpoints: [{ host, port: S3_PORT }, ...token.endpoints] });
    expect(await bench.stateOf(token)).toBe('used');
  });

  test('the secret is sent neither to another cluster nor through a proxy that terminates TLS', async () => {
    const token = await bench.token();
    const seen: (string | undefined)[] = [];
    const noting =
      (serve: typeof bench.serve): typeof bench.serve =>
      (incoming: IncomingMessage, response) => {
        seen.push(incoming.method);
        serve(incoming, response);
      };
    bench.intercept = noting;
    await expectRefusal({ ...token, caSha256: 'f'.repeat(64) }, /belongs to another cluster/);
    const proxy = `${bench.network}.201`;
    await bench.listen(proxy, await bench.certificateOf(randomBytes(32)), noting(bench.serve));
    await expectRefusal(
      { ...token, endpoints: [{ host: proxy, port: S3_PORT }] },
      /presents another certificate/,
    );
    expect(new Set(seen)).toEqual(new Set(['GET']));
  });

  test('the endpoint is closed without a token and without TLS, and refuses malformed requests', async () => {
    const { id, secret } = await bench.token();
    expect((await request('/-/join/0123456789abcdef')).status).toBe(404);
    expect((await request('/-/join/')).status).toBe(404);
    for (const body of ['', `{"secret":"${secret}`, '[]', JSON.stringify({ v: 2, secret }), ' '.repeat(5000)])
      expect(await request(`/-/join/${id}`, { method: 'POST', body })).toMatchObject({
        status: 403,
        text: expect.stringContaining('malformed'),
      });
    const plain = createHttpServer(bench.serve);
    await new Promise<void>((resolve) => plain.listen(8080, bench.host, resolve));
    try {
      const url = new URL(`http://${bench.host}:8080/-/join/${id}`);
      expect((await fetchText(url, { agent: false }, 1024)).status).toBe(404);
    } finally {
      plain.close();
    }
    expect(bench.logged.join()).not.toContain(secret);
    expect(JSON.stringify(await bench.plane.joinTokens.read())).not.toContain(secret);
  });
});

describe('other kinds of clusters', () => {
  let bench: EnrollmentBench;
  const start = async (options: BenchOptions) => (bench = await new EnrollmentBench().start(options));
  afterEach(() => bench.close());

  test("after a key rotation a machine gets both keys, also from a node with an operator's certificate", async () => {
    await start({ hasClusterKeyFile: true, hasOwnCertificate: true });
    const [token, rotated] = [await bench.token(), randomBytes(32)];
    await writeFile(join(bench.directory, 'encryption.key'), rotated);
    const { variables, notices } = await bench.join(2, token);
    expect(await readFile(variables['PREDASTORE_ENCRYPTION_KEY_FILE']!)).toEqual(rotated);
    expect(await readFile(variables['PREDASTORE_CLUSTER_KEY_FILE']!)).toEqual(bench.clusterKey);
    expect(notices).toEqual([expect.stringContaining('PREDASTORE_TLS_CERT')]);
  });

  test('a node whose key file was replaced, or whose files are broken, hands out nothing', async () => {
    await start({});
    const token = await bench.token();
    await writeFile(join(bench.directory, 'encryption.key'), randomBytes(32));
    await expect(bench.join(2, token)).rejects.toThrow(/no longer holds the cluster key/);
    await expect(bench.token()).rejects.toThrow(/no longer holds the cluster key/);
    await writeFile(join(bench.directory, 'cluster.toml'), 'version =');
    await expect(bench.join(2, token)).rejects.toThrow(/node 1 cannot pass on its configuration/);
    expect(await bench.stateOf(token)).toBe('open');
    expect(await readdir(bench.directory)).not.toContain('machine-2');
  });

  test('a machine that reaches no NATS server keeps its token', async () => {
    await start({
      nodes: (host) =>
        `[[db]]\nid = 1\nhost = "${host}"\nport = 4222\n[[storage]]\nid = 1\nhost = "${host}"\nport = 9991\n`,
    });
    const token = await bench.token();
    await expect(bench.join(2, token)).rejects.toThrow(/reaches no NATS server .*:4222.*firewall/);
    expect(await bench.stateOf(token)).toBe('open');
  });

  const roles = ['gate', 'blob', 'meta'].map(
    (role, at) => `[[host.node]]\nid = ${at + 1}\nrole = "${role}"\nport = ${7000 + at}\n`,
  );
  test.each<[string, BenchOptions, RegExp]>([
    [
      '[[host]] entries',
      { nodes: (host) => `[[host]]\nid = 1\naddr = "${host}"\n${roles.join('')}` },
      /\[\[host\]\] entries.*node add/,
    ],
    ['S3 without TLS', { config: 'tls = false' }, /tls is false.*Enable TLS/],
  ])('a cluster with %s issues no token, and stays as it is', async (_, options, message) => {
    await start(options);
    await expect(bench.token()).rejects.toThrow(message);
    expect(bench.layout.record).toBeUndefined();
  });
});
