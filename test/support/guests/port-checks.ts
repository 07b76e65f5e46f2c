// Checks when systemd closes the S3 port of a node, and when it keeps it open.

import assert from 'node:assert/strict';
import { acceptsConnections } from '../../../src/cluster/nats-server/port-probes.ts';
import type { Machine } from '../site-life/machine.ts';
import { until } from '../until.ts';
import { PORT, type GuestSite } from './guest-site.ts';

const CONFIG = '/etc/predastore/cluster.toml';
const ENVIRONMENT = '/etc/predastore/environment';
const OTHER_PORT = 9443;

export async function checkPorts(site: GuestSite, machine: Machine): Promise<void> {
  const isOpen = (port = PORT) => acceptsConnections(machine.address, port);
  const restart = () => machine.run('systemctl restart predastore').then(() => site.untilReady(machine));
  const whileChanged = async (file: string, line: string, check: () => Promise<unknown>) => {
    await machine.run(`cp -p ${file} /root/kept; echo '${line}' >>${file}`);
    await machine.try('systemctl restart predastore');
    await check();
    await machine.run(`cp -p /root/kept ${file}`);
    await restart();
  };
  const untilRefused = () => until(async () => !(await isOpen()));

  await machine.run('systemctl stop predastore');
  assert(!(await isOpen()), 'a stopped node refuses connections');
  await restart();

  await whileChanged(ENVIRONMENT, `PREDASTORE_PORT=${OTHER_PORT}`, async () => {
    await until(() => isOpen(OTHER_PORT));
    await untilRefused();
  });
  await whileChanged(ENVIRONMENT, `PREDASTORE_HOST=${machine.address}`, async () => {
    await site.untilReady(machine);
    const { code } = await machine.try(`bash -c ': </dev/tcp/127.0.0.1/${PORT}'`);
    assert.notEqual(code, 0, 'the earlier address refuses connections');
  });

  // The check of the unit fails, s3d ends with 2, and s3d ends with 1 again and again.
  await whileChanged(CONFIG, 'not TOML', untilRefused);
  await whileChanged(ENVIRONMENT, 'PREDASTORE_LOG_LEVEL=none-such', untilRefused);
  await whileChanged(ENVIRONMENT, 'NATS_SERVER_BIN=/bin/false', untilRefused);

  const { failures, cutBytes } = await site.withGuest(machine, async () => {
    await machine.run('echo 0000000 >/usr/lib/predastore/dist/src/commit.txt');
    await machine.run(`predastore restart --node ${machine.plan.number}`);
  });
  assert.deepEqual([...failures, ...cutBytes], [], 'a restart into another release fails no call');
  assert.match(await machine.run('journalctl -u predastore -n 200'), /status=75/);
}
