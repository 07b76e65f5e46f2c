// The timeouts of a gateway's connections judge the client: they do not count a pause of the node itself.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import { Duplex } from 'node:stream';
import { connect } from 'node:tls';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { createAuthority } from '../../../support/endpoint-relay.ts';
import { until } from '../../../support/until.ts';

const HOST = '127.0.0.1';
/** Longer than every timeout of the listeners below. */
const PAUSE_MS = 12_000;
const REQUEST = 'GET /-/healthz HTTP/1.1\r\nHost: store\r\n\r\n';
const built = (path) => JSON.stringify(new URL(`../../../../dist/src/${path}.js`, import.meta.url).href);

/** Prints the ports of its listeners. The keep-alive timeout is shortened, so that the pause can be short. */
const NODE = `
  import { once } from 'node:events';
  import { createServer } from 'node:net';
  import { systemClock as clock } from ${built('base/platform/clock')};
  import { silentLogger as logger } from ${built('base/platform/log')};
  import { Listener } from ${built('s3/gateway/listener')};
  import { listenWhileWaiting } from ${built('s3/gateway/waiting-listener')};
  const at = { host: '${HOST}', port: 0, tls: JSON.parse(process.env.CERTIFICATE) };
  const serve = (request, response) => {
    request.socket.server.keepAliveTimeout = 10_000;
    response.end();
  };
  const open = async (more) => (await Listener.open(serve, { clock, logger }, { ...at, ...more })).port;
  const ports = { front: await open(), node: await open({ openFront: async () => undefined }) };
  const free = createServer().listen(0, at.host);
  await once(free, 'listening');
  ports.waiting = free.address().port;
  await once(free.close(), 'close');
  await listenWhileWaiting({ ...at, port: ports.waiting, clock, reason: () => '' });
  console.log(JSON.stringify(ports));
`;

/** A TLS client that sends its ClientHello, and nothing more until `release`. */
async function dial(port, options) {
  const tcp = connectTcp(port, HOST).on('error', () => undefined);
  let release;
  const released = new Promise((resolve) => (release = resolve));
  const write = (chunk, _encoding, done) => {
    if (tcp.bytesWritten === 0) tcp.write(chunk, done);
    else void released.then(() => tcp.write(chunk, done));
  };
  const socket = new Duplex({ read: () => undefined, write }).on('error', () => undefined);
  tcp.on('data', (chunk) => socket.push(chunk));
  const tls = connect({ socket, rejectUnauthorized: false, ...options }).on('error', () => undefined);
  let received = '';
  tls.on('data', (chunk) => (received += chunk.toString()));
  await once(tls, 'secureConnect');
  const ask = async () => {
    received = '';
    release();
    tls.write(REQUEST);
    await until(() => received !== '' || tcp.destroyed);
    return received.split('\r\n', 1)[0] || 'closed without a reply';
  };
  return { tcp, tls, release, ask };
}

const STAGES = {
  'in its handshake': () => undefined,
  'before its first request': ({ tls, release }) => (release(), once(tls, 'session')),
  'between two requests': ({ ask }) => ask(),
};
const CASES = [
  ...Object.keys(STAGES).flatMap((stage) => [
    { stage, terminator: 'the native core', port: 'front' },
    // Only OpenSSL knows this curve.
    { stage, terminator: 'the fallback of the core', port: 'front', options: { ecdhCurve: 'secp521r1' } },
    { stage, terminator: 'Node.js', port: 'node' },
  ]),
  { stage: 'before its first request', terminator: 'a node that waits for its peers', port: 'waiting' },
];

const children = [];
let silent;
let replies;

/** Starts a node, and takes one client for each case to its stage. */
async function nodeWithClients(certificate) {
  const child = spawn(process.execPath, ['--input-type=module', '-e', NODE], {
    env: { ...process.env, CERTIFICATE: JSON.stringify(certificate) },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  children.push(child);
  const ports = JSON.parse(String(await once(child.stdout, 'data')));
  const clients = [];
  for (const { stage, port, options } of CASES) {
    const client = await dial(ports[port], options);
    await STAGES[stage](client);
    clients.push(client);
  }
  return { child, clients };
}

beforeAll(async () => {
  const certificate = await (await createAuthority()).issue('guest');
  silent = (await nodeWithClients(certificate)).clients;
  const { child, clients } = await nodeWithClients(certificate);
  child.kill('SIGSTOP');
  await systemClock.sleep(PAUSE_MS);
  replies = clients.map(({ ask }) => ask());
  await systemClock.sleep(100);
  child.kill('SIGCONT');
}, 120_000);

afterAll(() => {
  for (const child of children) child.kill('SIGKILL');
});

describe.each(CASES.map((one, at) => ({ ...one, at })))('a client of $terminator, $stage', ({ at }) => {
  test('is served after a pause of the node', async () => {
    expect(await replies[at]).toBe('HTTP/1.1 200 OK');
  }, 90_000);

  test('is disconnected if it stays silent', async () => {
    await expect(until(() => silent[at].tcp.destroyed)).resolves.toBeUndefined();
  }, 90_000);
});
