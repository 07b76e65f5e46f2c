// The blocks of proxies.md run as they are printed in front of three nodes. A node that does not come up costs their
// clients nothing, although those try each request only once.

import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { acceptsConnections } from '../../../src/cluster/nats-server/port-probes.ts';
import { natsServerPath, PORTS, TEST_CREDENTIALS, TEST_REGION, TestCluster } from '../../support/cluster.ts';
import { pageText } from '../../support/documented-commands.ts';
import { S3Wire } from '../../support/faults/s3-wire.ts';
import { until } from '../../support/until.ts';

const PLAIN_PORT = 8080;
const ROUNDS = 6;
/** More than a proxy reads together with the headers, so that it cannot repeat the upload. */
const BODY = randomBytes(2 * 1024 * 1024);
const env = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin` };
const hasProxies = ['nginx', 'haproxy'].every((name) => spawnSync(name, ['-v'], { env }).status === 0);

jest.setTimeout(240_000);

(hasProxies ? describe : describe.skip)('behind the proxies of the guide', () => {
  const proxies: { child: ChildProcess; ended: Promise<unknown> }[] = [];
  const wires: Record<string, S3Wire> = {};
  let directory, cluster, network, certificate;

  function blockOf(language, port) {
    const [, block] = new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, 's').exec(pageText('proxies.md'));
    return block
      .replaceAll('10.0.0.', `${network}.`)
      .replace(/:?443 /, `${network}.9:${port} `)
      .replaceAll('/etc/ssl', directory);
  }

  async function startProxy(name, port, configuration, [program, ...args]) {
    writeFileSync(join(directory, name), configuration);
    const child = spawn(program, [...args, join(directory, name)], { env, stdio: 'ignore' });
    proxies.push({ child, ended: once(child, 'close') });
    await until(() => acceptsConnections(`${network}.9`, port));
    const [endpoint, ca] = [`https://${network}.9:${port}`, Buffer.from(certificate)];
    wires[name] = new S3Wire({ ...TEST_CREDENTIALS, region: TEST_REGION, endpoint, ca, silenceMs: 40_000 });
  }

  function startNginx(name, port, change = (block) => block) {
    const kinds = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'];
    const paths = kinds.map((kind) => `${kind}_temp_path ${directory}/temp;`).join(' ');
    const http = `access_log off; ${paths} ${change(blockOf('nginx', port))}`;
    const configuration = `daemon off; master_process off; pid ${directory}/${name}.pid; events {} http { ${http} }`;
    return startProxy(name, port, configuration, ['nginx', '-e', 'stderr', '-c']);
  }

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'predastore-proxies-'));
    const wait = `while [ -e ${directory}/loading ]; do sleep 0.2; done`;
    const script = `#!/bin/sh\ncase "$*" in *conf*) ${wait};; esac\nexec ${await natsServerPath()} "$@"\n`;
    writeFileSync(join(directory, 'nats-server'), script, { mode: 0o755 });
    cluster = await TestCluster.start({
      ...{ nodes: 3, dataShards: 2, parityShards: 1 },
      s3: `http_port = ${PLAIN_PORT}\ntrusted_proxies = ["127.0.0.0/8"]`,
      environment: { NATS_SERVER_BIN: join(directory, 'nats-server') },
    });
    network = new URL(cluster.endpoint(1)).hostname.replace(/\.1$/, '');
    const issue = `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=proxy \
      -addext subjectAltName=IP:${network}.9 -keyout s3.key -out s3.pem && cat s3.pem s3.key >s3-with-key.pem && cat s3.pem`;
    certificate = spawnSync('sh', ['-c', issue], { cwd: directory }).stdout;
    await startNginx('nginx', 9001);
    await startProxy('haproxy', 9002, blockOf('haproxy', 9002), ['haproxy', '-db', '-f']);
    const released = blockOf('haproxy', 9004).replace('option redispatch 1', '');
    await startProxy('haproxy-of-0.6.0', 9004, released, ['haproxy', '-db', '-f']);
    await startNginx('nginx-to-https', 9003, (block) =>
      block.replaceAll(`:${PLAIN_PORT}`, `:${PORTS.s3}`).replace('http://', 'https://'),
    );
    wires['direct'] = cluster.wire(2, { silenceMs: 60_000 });
    expect((await wires['nginx'].send({ method: 'PUT', path: '/data' })).status).toBe(200);
  });

  afterAll(async () => {
    for (const wire of Object.values(wires)) wire.close();
    for (const { child } of proxies) child.kill();
    for (const { ended } of proxies) await ended;
    rmSync(directory, { recursive: true });
    await cluster?.close();
  });

  /** The requests of one kind run together, so that each node is asked. */
  async function statusesOf(name, requests) {
    const statuses = [];
    for (const request of requests) {
      const replies = Array.from({ length: ROUNDS }, () => wires[name].send(request));
      statuses.push(...(await Promise.all(replies)).map(({ status }) => status));
    }
    return [name, ...new Set(statuses)];
  }

  async function restart() {
    const { start_id } = await cluster.ask(2, 'AdminRestart');
    await cluster.ask(2, 'AdminRestart', { start_id });
  }

  test('a rolling restart fails no upload', async () => {
    const upload = { method: 'PUT', path: '/data/rolling', body: BODY.subarray(0, 200_000) };
    let isRestarting = true;
    const names = ['nginx', 'haproxy', 'haproxy-of-0.6.0'];
    const clients = names.map(async (name) => {
      const statuses = new Set();
      for (; isRestarting; await sleep(100)) statuses.add((await wires[name].send(upload)).status);
      return [name, ...statuses];
    });
    const restarted = await cluster.predastore('restart').finally(() => (isRestarting = false));
    expect(await Promise.all(clients)).toEqual(names.map((name) => [name, 200]));
    expect(restarted).toMatchObject({ code: 0 });
  });

  test.each([
    ['a new process', () => cluster.stop(2).then(() => cluster.launch(2))],
    ['a restart within the process', restart],
  ])('%s delays only the clients that have no other address', async (_, begin) => {
    const host = `${network}.2`;
    writeFileSync(join(directory, 'loading'), '');
    await begin();
    const readiness = () => wires['direct'].send({ method: 'GET', path: '/-/readyz' });
    await until(async () => (await readiness()).body.includes('is starting'), 60_000);

    const held = wires['direct'].send({ method: 'HEAD', path: '/data' });
    const read = { method: 'GET', path: '/data' };
    const requests = [
      { method: 'PUT', path: '/data/key', body: BODY },
      { method: 'POST', path: '/data/key', query: { uploads: '' } },
      read,
    ];
    const outcomes = await Promise.all([
      statusesOf('nginx', requests),
      statusesOf('haproxy', requests),
      statusesOf('nginx-to-https', [read]),
    ]).finally(() => rmSync(join(directory, 'loading')));

    expect(outcomes).toEqual(['nginx', 'haproxy', 'nginx-to-https'].map((name) => [name, 200]));
    expect((await held).status).toBe(200);
    expect(await acceptsConnections(host, PLAIN_PORT)).toBe(true);
  });
});
