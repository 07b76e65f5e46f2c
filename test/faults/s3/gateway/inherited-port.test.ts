// A process serves the listening socket that systemd hands to it, with the connections that have waited there.
// `make test-guests` runs the real systemd. Here the test owns the socket, and a script stands for systemd-notify.

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { descriptorOf } from '../../../../src/base/platform/listening-socket.ts';
import { acceptsConnections } from '../../../../src/cluster/nats-server/port-probes.ts';
import { ENTRY } from '../../../support/cluster.ts';
import { createAuthority } from '../../../support/endpoint-relay.ts';
import { until } from '../../../support/until.ts';

const built = (path) => JSON.stringify(new URL(`../../../../dist/src/${path}.js`, import.meta.url).href);
const NODE = `
  import { systemClock as clock } from ${built('base/platform/clock')};
  import { silentLogger as logger } from ${built('base/platform/log')};
  import { noMetrics as metrics } from ${built('base/platform/metrics')};
  import { SocketStore } from ${built('base/platform/socket-store')};
  import { S3Endpoint } from ${built('s3/endpoint/s3-endpoint')};
  const { gateway, current } = JSON.parse(process.env.PLAN);
  const endpoint = new S3Endpoint({ clock, logger, metrics }, SocketStore.open(process.env, clock, logger));
  const certificate = { current, follow: (take) => take(current) };
  const config = { s3: { trustedProxies: [], httpProxies: [] }, nats: { urls: [] }, nodes: [] };
  await endpoint.open({ config, node: { gateway }, certificate, ofFeatures: [] });
  console.log('open');
`;
const AS_MAIN_PROCESS = 'export SYSTEMD_EXEC_PID=$$ LISTEN_PID=$$; exec "$@"';

let directory, child;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'predastore-ports-'));
  writeFileSync(join(directory, 'notices'), '');
  writeFileSync(join(directory, 'systemd-notify'), `#!/bin/sh\necho "$1" >>${directory}/notices\n`, {
    mode: 0o755,
  });
});

afterEach(async () => {
  child.kill('SIGKILL');
  await once(child, 'close');
  rmSync(directory, { recursive: true });
});

/** The earlier process listened on `earlierHost`, and the new one is to listen on `host`. */
async function startProcess(earlierHost, host, native, args = ['--input-type=module', '-e', NODE]) {
  const { key, cert } = await (await createAuthority()).issue('guest');
  const earlier = createServer().listen(0, earlierHost);
  await once(earlier, 'listening');
  const { port } = earlier.address();
  const env = {
    PATH: `${directory}:${process.env['PATH']}`,
    PLAN: JSON.stringify({ gateway: { host, port }, current: { key, cert } }),
    PREDASTORE_NATIVE: native,
    ...{ NOTIFY_SOCKET: '@none', RUNTIME_DIRECTORY: directory, LISTEN_FDNAMES: 'port' },
  };
  const command = [process.execPath, ...args];
  const stdio = ['ignore', 'pipe', 'inherit', descriptorOf(earlier)];
  child = spawn('sh', ['-c', AS_MAIN_PROCESS, 'sh', ...command], { env, stdio });
  earlier.close();
  return port;
}

const readinessAt = (host, port) =>
  new Promise((resolve, reject) => {
    const options = { host, port, path: '/-/readyz', rejectUnauthorized: false };
    get(options, (reply) => resolve(text(reply))).once('error', reject);
  });

const notices = () => readFileSync(join(directory, 'notices'), 'utf8');

test.each([undefined, 'off'])(
  'a client that came before the process is served (core: %s)',
  async (native) => {
    const port = await startProcess('127.0.0.1', '127.0.0.1', native);

    expect(await readinessAt('127.0.0.1', port)).toBe('this node is starting\n');
    expect(notices()).not.toContain('FDSTOREREMOVE');
  },
);

test('a socket at another address is closed and removed from the store, and the new one is stored', async () => {
  const port = await startProcess('127.0.0.1', '127.0.0.2', undefined);
  await once(child.stdout, 'data');

  expect(await readinessAt('127.0.0.2', port)).toBe('this node is starting\n');
  expect(await acceptsConnections('127.0.0.1', port)).toBe(false);
  expect(notices()).toBe('FDSTOREREMOVE=1\n--fd=3\n');
});

test('a node that waits for its machine closes the socket before clients give up', async () => {
  // The address is reserved for documentation, so no machine has it. Nothing connects to it.
  const host = 'host = "192.0.2.1"';
  const nodes = `[[db]]\nid = 1\n${host}\nport = 4222\n[[storage]]\nid = 1\n${host}\nport = 9991`;
  const [config, key] = [join(directory, 'cluster.toml'), join(directory, 'key')];
  const auth =
    '[[auth]]\naccess_key_id = "admin"\nsecret_access_key = "password"\naccount_id = "000000000000"';
  writeFileSync(config, `version = 1\nregion = "us-east-1"\n[rs]\ndata = 1\nparity = 0\n${nodes}\n${auth}\n`);
  utimesSync(config, 0, 0);
  writeFileSync(key, randomBytes(32), { mode: 0o600 });
  const flags = ['--config', config, '--node', '1', '--base-path', directory, '--encryption-key-file', key];
  const port = await startProcess('127.0.0.1', '127.0.0.1', undefined, [ENTRY, ...flags]);

  await until(() => notices().includes('FDSTOREREMOVE'), 80_000);

  await until(async () => !(await acceptsConnections('127.0.0.1', port)), 5_000);
  expect(child.exitCode).toBeNull();
});
