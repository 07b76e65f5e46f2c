// The admin port answers within its limits, whatever its callers and the cluster do.

import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { afterEach, expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { AdminPort } from '../../../../src/features/spinifex/admin-port/admin-port.ts';
import { reserveNetwork } from '../../../support/reservations.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { until } from '../../../support/until.ts';

const address = { host: `${reserveNetwork()}.1`, port: 8660 };
let port;
let clock;

async function start(logger = silentLogger) {
  clock = new TestClock();
  port = await AdminPort.start(address, { clock, logger });
}
afterEach(() => port.stop());

async function ask(path, method = 'GET') {
  const reply = await fetch(`http://${address.host}:${address.port}${path}`, { method });
  return { code: reply.status, ...(await reply.json()) };
}

const observe = (passes) =>
  port.observe({
    checks: () => ({ required: [{ name: 'meta_leader', passes }], stores: [], writeFloor: 0 }),
  });

test('it is alive but unready before and after the node runs, and serves only its three paths', async () => {
  await start();
  const unready = { code: 503, status: 'unready', checks: {} };
  expect(await ask('/healthz?x')).toEqual({ code: 200, status: 'ok' });
  expect(await ask('/readyz')).toEqual(unready);
  const end = observe(async () => true);
  expect((await ask('/readyz')).status).toBe('ready');
  expect(await ask('/repair')).toEqual({ code: 200, enabled: false });
  expect([(await ask('/metrics')).code, (await ask('/repair', 'POST')).code]).toEqual([404, 405]);
  end();
  expect(await ask('/readyz')).toEqual(unready);
});

test('it serves the metrics that it is given, without those of tenants', async () => {
  const exposed = { render: async ({ withTenants }) => `with_tenants ${Number(withTenants)}\n` };
  port = await AdminPort.start(address, { clock: new TestClock(), logger: silentLogger, exposed });
  const reply = await fetch(`http://${address.host}:${address.port}/metrics`);
  expect([reply.headers.get('content-type'), await reply.text()]).toEqual([
    expect.stringMatching(/^text\/plain/),
    'with_tenants 0\n',
  ]);
});

test('many requests share one round of checks, and an error is not revealed', async () => {
  await start();
  let runs = 0;
  observe(() => Promise.reject(new Error(`bucket of a tenant ${(runs += 1)}`)));
  const replies = await Promise.all(Array.from({ length: 20 }, () => ask('/readyz')));
  const checks = { meta_leader: 'failed', blob_nodes: 'ok' };
  expect(replies).toEqual(replies.map(() => ({ code: 503, status: 'unready', checks })));
  expect(runs).toBe(1);
  await clock.advance(1_000);
  await ask('/readyz');
  expect(runs).toBe(2);
});

test('a check that hangs fails in time, and is not started twice', async () => {
  await start();
  let [runs, rounds] = [0, 0];
  const required = [{ name: 'meta_leader', passes: () => new Promise(() => (runs += 1)) }];
  port.observe({ checks: () => ((rounds += 1), { required, stores: [], writeFloor: 0 }) });
  for (const round of [1, 2]) {
    const reply = ask('/readyz');
    await until(async () => rounds === round);
    await clock.advance(1_200);
    expect((await reply).checks.meta_leader).toBe('failed');
    await clock.advance(1_000);
  }
  expect(runs).toBe(1);
});

test('idle connections are limited in number and time, and do not lock out a probe', async () => {
  await start();
  const idle = Array.from({ length: 100 }, () =>
    connect(address)
      .on('error', () => undefined)
      .resume(),
  );
  const openCount = () => idle.filter(({ destroyed }) => !destroyed).length;
  await until(async () => openCount() === 64);
  expect((await ask('/healthz')).code).toBe(200);
  await clock.advance(5_000);
  await until(async () => openCount() === 0);
});

test('a port that is taken causes one warning, and is served when it becomes free', async () => {
  const other = createServer().listen(address);
  await once(other, 'listening');
  const warnings = [];
  await start({ ...silentLogger, info: () => undefined, warn: (message) => warnings.push(message) });
  await once(other.close(), 'close');
  await clock.advance(5_000);
  await until(async () => (await ask('/healthz').catch(() => undefined))?.code === 200);
  expect(warnings).toEqual(['the admin port is not served']);
});
