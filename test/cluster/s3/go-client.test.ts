// Runs the tests of the Go client (src/net/client/go) against a real node, on its embedded NATS server and on a
// shared one. They are skipped without Go or its modules, which scripts/test/fetch-test-clients.sh downloads.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { afterAll, expect, test } from '@jest/globals';
import { TEST_CREDENTIALS, TEST_KEYS, TestCluster } from '../../support/cluster.ts';
import { startNats, twoAccounts } from '../../support/nats-server.ts';

const cwd = fileURLToPath(new URL('../../../src/net/client/go', import.meta.url));
const OFFLINE = { ...process.env, GOPROXY: 'off', GOTOOLCHAIN: 'local' };
const hasGo =
  spawnSync('go', ['list', '-deps', 'github.com/nats-io/nats.go'], { cwd, env: OFFLINE }).status === 0;
if (!hasGo) process.stderr.write('SKIPPED: the Go client needs Go 1.25 and `make test-tools`\n');

let shared, cluster;
afterAll(() => Promise.all([cluster?.close(), shared?.stop()]), 60_000);

async function goTest(variables) {
  const args = ['test', '-v', '-count=1', '-vet=off', '-timeout=5m'];
  const child = spawn('go', args, { cwd, env: { ...OFFLINE, ...variables } });
  const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')]);
  return stdout + stderr;
}

(hasGo ? test : test.skip)(
  'the Go client passes its tests',
  async () => {
    shared = await startNats({ config: twoAccounts() });
    process.env['PREDASTORE_SHARED_NATS'] = shared.server.url;
    cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
    const printed = await cluster.predastore('client-key', join(cluster.directory, 'client.nk'));
    const exported = [...printed.text.matchAll(/^export (\w+)='?(.*?)'?$/gm)];

    const output = await goTest({
      ...Object.fromEntries(exported.map(([, name, value]) => [name, value])),
      ...TEST_KEYS,
      SHARED_NATS_URL: shared.server.url,
      TEST_ACCOUNT: TEST_CREDENTIALS.accountId,
    });

    expect(output).toMatch(/^ok\s+\S+\/client\/go\s/m);
    expect(output).not.toMatch(/--- SKIP|no tests to run/);
  },
  600_000,
);

(hasGo ? test : test.skip)('gofmt changes no file of the Go client, the generated ones included', () => {
  const root = spawnSync('go', ['env', 'GOROOT'], { cwd, env: OFFLINE, encoding: 'utf8' }).stdout.trim();
  const { status, stdout } = spawnSync(join(root, 'bin', 'gofmt'), ['-l', '.'], { cwd, encoding: 'utf8' });

  expect({ status, stdout }).toEqual({ status: 0, stdout: '' });
});
