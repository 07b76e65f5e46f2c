// No client takes a reply that was cut for a whole one, whatever proxies and HTTP versions lie in between. The
// judge is curl, which like s3fs looks only at the status and the framing.

import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { acceptsConnections } from '../../../../src/cluster/nats-server/port-probes.ts';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { freePort } from '../../../support/nats-server.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { startGateway } from '../../../support/test-gateway.ts';
import { ACCESS_KEY, ACCOUNT, REGION, SECRET_KEY, signedHead } from '../../../support/test-signer.ts';
import { until } from '../../../support/until.ts';

const env = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin` };
const hasPrograms = ['nginx -v', 'haproxy -v', 'curl -V'].every(
  (command) => spawnSync('sh', ['-c', command], { env }).status === 0,
);
/** The exit code with which curl reports a body that ended too early. */
const PARTIAL_FILE = 18;

const NGINX = {
  'nginx with HTTP/1.0': 'proxy_http_version 1.0;',
  'nginx with HTTP/1.0, unbuffered': 'proxy_http_version 1.0; proxy_buffering off;',
  'nginx with HTTP/1.1': 'proxy_http_version 1.1;',
  'nginx with HTTP/1.1, unbuffered': 'proxy_http_version 1.1; proxy_buffering off;',
};
const CHAIN = 'nginx with HTTP/1.0 before one with HTTP/1.1';
const CLIENTS = {
  'HTTP/1.1': ['--http1.1'],
  'HTTP/1.0': ['--http1.0'],
  'HTTP/1.0 and keep-alive': ['--http1.0', '-H', 'Connection: keep-alive'],
};
const ROUTES = ['no proxy', ...Object.keys(NGINX), CHAIN, 'HAProxy'].flatMap((proxy) =>
  Object.keys(CLIENTS).map((client) => ({ proxy, client })),
);

const COPY = { method: 'PUT', path: '/photos/copy', headers: { 'x-amz-copy-source': 'photos/cat' } };
const COPIED = { ETag: '"abc"', LastModified: new Date().toISOString() };
const DELETION = '<Delete><Object><Key>cat</Key></Object></Delete>';
const DIGEST = { 'content-md5': createHash('md5').update(DELETION).digest('base64') };
const LONG_OPERATIONS = {
  CopyObject: { request: COPY, result: { CopyObjectResult: COPIED }, end: '</CopyObjectResult>' },
  UploadPartCopy: {
    request: { ...COPY, query: 'partNumber=1&uploadId=upload' },
    result: { CopyPartResult: COPIED },
    end: '</CopyPartResult>',
  },
  DeleteObjects: {
    request: { method: 'POST', path: '/photos', query: 'delete=', headers: DIGEST, body: DELETION },
    result: { Deleted: [{ Key: 'cat' }] },
    end: '</DeleteResult>',
  },
};

const source = (path) => JSON.stringify(resolve('dist/src', path));
/** A gateway whose store never answers, and whose timers run 100 times as fast. It prints its port. */
const GATEWAY_PROGRAM = `
import { ConfiguredCredentials } from ${source('auth/credentials.js')};
import { aliasOf, systemClock } from ${source('base/platform/clock.js')};
import { silentLogger } from ${source('base/platform/log.js')};
import { noMetrics } from ${source('base/platform/metrics.js')};
import { systemRandom } from ${source('base/platform/random.js')};
import { createGateway } from ${source('s3/gateway/gateway.js')};
const key = ${JSON.stringify({ accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY, accountId: ACCOUNT })};
const gateway = createGateway({
  client: { call: () => new Promise(() => {}) },
  clock: { ...aliasOf(systemClock), after: (delayMs, action) => systemClock.after(delayMs / 100, action) },
  credentials: new ConfiguredCredentials([key]),
  region: '${REGION}', domains: [], random: systemRandom, logger: silentLogger, metrics: noMetrics,
});
console.log((await gateway.listen({ host: '127.0.0.1', port: 0 })).port);
`;

jest.setTimeout(60_000);

(hasPrograms ? describe : describe.skip)('through every proxy and HTTP version', () => {
  const clock = new TestClock({ startMs: Date.now() });
  const children: { child: ChildProcess; ended: Promise<unknown> }[] = [];
  let directory, gateway, ports;

  function launch(program, args) {
    const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'ignore'] });
    const running = { child, output: '', ended: once(child, 'close') };
    child.stdout.on('data', (chunk) => (running.output += chunk));
    children.push(running);
    return running;
  }

  /** Resolves with the port of each proxy. */
  async function startProxies(upstream) {
    const found = { 'no proxy': upstream };
    for (const name of [...Object.keys(NGINX), CHAIN, 'HAProxy']) found[name] = await freePort();
    const server = (name, next, settings) =>
      `server { listen 127.0.0.1:${found[name]}; location / {
        proxy_pass http://127.0.0.1:${next}; proxy_set_header Host $http_host; ${settings} } }`;
    const servers = Object.entries(NGINX).map(([name, settings]) => server(name, upstream, settings));
    servers.push(server(CHAIN, found['nginx with HTTP/1.1, unbuffered'], NGINX['nginx with HTTP/1.0']));
    const kinds = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'];
    const paths = kinds.map((kind) => `${kind}_temp_path ${directory}/temp;`).join(' ');
    const [nginx, haproxy] = ['nginx', 'haproxy'].map((name) => join(directory, `${name}-${upstream}`));
    const http = `access_log off; ${paths} ${servers.join(' ')}`;
    writeFileSync(nginx, `daemon off; master_process off; pid ${nginx}.pid; events {} http { ${http} }`);
    const listen = ['mode http', `bind 127.0.0.1:${found['HAProxy']}`, `server node 127.0.0.1:${upstream}`];
    writeFileSync(haproxy, `global\nmaxconn 100\nlisten s3\n${listen.join('\n')}\n`);
    launch('nginx', ['-e', 'stderr', '-c', nginx]);
    launch('haproxy', ['-db', '-f', haproxy]);
    for (const port of Object.values(found)) await until(() => acceptsConnections('127.0.0.1', port));
    return found;
  }

  /** Sends a request on every route. */
  function sendAll(portOf, { body = '', ...request }) {
    const [line, ...headers] = signedHead(request).head.trimEnd().split('\r\n');
    const [method, target] = line.split(' ');
    const args = ['-q', '-siN', '--noproxy', '*', '-X', method, ...headers.flatMap((one) => ['-H', one])];
    if (method !== 'GET') args.push('--data-binary', body, '-H', 'Content-Type:');
    return ROUTES.map(({ proxy, client }) =>
      launch('curl', [...args, ...CLIENTS[client], `http://127.0.0.1:${portOf[proxy]}${target}`]),
    );
  }

  const haveStatus = (clients) => clients.every(({ output }) => /^HTTP\/1\.. 200 /.test(output));

  async function expectAll(clients, expected) {
    const codes = await Promise.all(clients.map(async ({ ended }) => (await ended)[0]));
    const outcomes = ROUTES.map((route, at) => ({
      ...route,
      code: codes[at],
      end: /<\/\w+>$/.exec(clients[at].output.slice(-100))?.[0],
    }));
    expect(outcomes).toEqual(ROUTES.map((route) => ({ ...route, ...expected })));
  }

  /** Gives the requests their outcome after a minute, when every client has the status. */
  async function late(operation, outcome) {
    const waiting = [];
    gateway.store.overrides.set(operation, () => new Promise((go) => waiting.push(go)).then(outcome));
    const clients = sendAll(ports, LONG_OPERATIONS[operation].request);
    await until(() => waiting.length === ROUTES.length);
    await clock.advance(60_000);
    await until(() => haveStatus(clients));
    for (const go of waiting) go();
    return clients;
  }

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'predastore-cut-replies-'));
    gateway = await startGateway({ clock });
    ports = await startProxies(gateway.port);
  });

  afterAll(async () => {
    for (const { child } of children) child.kill();
    await Promise.all(children.map(({ ended }) => ended));
    await gateway.close();
    rmSync(directory, { recursive: true });
  });

  test.each(Object.keys(LONG_OPERATIONS))('the late result of %s arrives whole', async (operation) => {
    const { result, end } = LONG_OPERATIONS[operation];
    await expectAll(await late(operation, () => ({ result, headers: {} })), { code: 0, end });
  });

  test.each(Object.keys(LONG_OPERATIONS))('a late error of %s shows', async (operation) => {
    const clients = await late(operation, () => Promise.reject(new S3Error('QuotaExceeded')));
    await expectAll(clients, { code: PARTIAL_FILE });
  });

  test('an error after the last byte of a download shows', async () => {
    const part = Buffer.alloc(64 * 1024, 'x');
    const waiting = [];
    async function* bytes() {
      yield* [part, part];
      await new Promise((go) => waiting.push(go));
      throw new S3Error('InternalError');
    }
    const lengthBytes = 2 * part.length;
    gateway.store.overrides.set('GetObject', async () => ({
      result: { ...COPIED, ContentLength: lengthBytes },
      headers: {},
      body: { lengthBytes, bytes: bytes() },
    }));
    const clients = sendAll(ports, { method: 'GET', path: '/photos/cat' });
    await until(() => waiting.length === ROUTES.length && haveStatus(clients));
    for (const go of waiting) go();
    await expectAll(clients, { code: PARTIAL_FILE });
  });

  test('the death of the process during a copy shows', async () => {
    const node = launch(process.execPath, ['--input-type=module', '-e', GATEWAY_PROGRAM]);
    await until(() => node.output.endsWith('\n'), 30_000);
    const clients = sendAll(await startProxies(Number(node.output)), COPY);
    await until(() => haveStatus(clients));
    node.child.kill('SIGKILL');
    await expectAll(clients, { code: PARTIAL_FILE });
  });
});
