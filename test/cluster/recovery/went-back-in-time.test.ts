// A node that was restored from a backup does not serve its old metadata. The tests follow one cluster from
// one machine to three.

import { cp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { probeEndpoint, READY_PATH } from '../../../src/tools/cli/local/endpoint-probe.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(400_000);

const Bucket = 'history';
let machines: Machines;
let first: Machine, second: Machine, third: Machine;

const backUp = (machine: Machine, name: string) =>
  cp(machine.nodeDir, join(machine.directory, name), { recursive: true, preserveTimestamps: true });

async function restore(machine: Machine, name: string) {
  await rm(machine.nodeDir, { recursive: true });
  await cp(join(machine.directory, name), machine.nodeDir, { recursive: true, preserveTimestamps: true });
}

/** What `/-/readyz` says first, or next after an answer that matches `passing`. */
async function readiness(machine: Machine, passing = /^$/) {
  let body = '';
  await until(async () => {
    const probe = { endpoint: machine.endpoint, path: READY_PATH, ca: [machine.access.ca], names: [] };
    const outcome = await probeEndpoint(probe);
    body = outcome.kind === 'answer' ? outcome.body.trim() : '';
    return !['', 'this node is starting'].includes(body) && !passing.test(body);
  }, 120_000);
  return body;
}

const untilReady = (machine: Machine) => readiness(machine, /^(?!ready)/);
const put = (machine: Machine, Key: string) =>
  machine.s3(5).send(new PutObjectCommand({ Bucket, Key, Body: Key }));

function get(machine: Machine, Key: string, attempts = 5) {
  return machine
    .s3(attempts)
    .send(new GetObjectCommand({ Bucket, Key }))
    .then(
      ({ Body }) => Body!.transformToString(),
      (error) => error.$metadata?.httpStatusCode,
    );
}

beforeAll(async () => {
  machines = await Machines.create();
  [first, second, third] = [machines.add(), machines.add(), machines.add()];
  await first.init();
  await first.s3(3).send(new CreateBucketCommand({ Bucket }));
  await first.stop();
  await backUp(first, 'alone');
  await first.start();
  await second.join(first);
  await first.json('rs', 'set', '1+1', '--wait');
});

afterAll(() => machines.close());

test('the only member stops for a peer that is ahead, and that peer restores the metadata without a restart', async () => {
  await first.stop();
  await backUp(first, 'two');
  await first.start();
  for (const key of ['a', 'b', 'later']) await put(first, key);
  expect(await get(second, 'later')).toBe('later');
  await first.kill();
  await restore(first, 'two');
  const hasEnded = await first.launch();
  const behind = /went back in time, and node 2 has newer metadata.*predastore recover/;
  expect(await readiness(first, /^waiting/)).toMatch(behind);
  expect(await get(first, 'later', 1)).toBe(503);
  expect((await first.predastore('status')).stdout).toMatch(behind);
  await first.json('node', 'start-alone');
  expect([await readiness(first), hasEnded()]).toEqual([expect.stringMatching(behind), false]);

  const pid = await second.pid();
  await first.stop();
  for (const name of ['nats', 'view']) await rm(join(first.nodeDir, name), { recursive: true });
  await writeFile(join(second.nodeDir, 'restore-metadata'), '');
  await first.start();
  await untilReady(second);
  expect([await get(first, 'later'), await get(second, 'later')]).toEqual(['later', 'later']);
  expect(await second.pid()).toBe(pid);
});

test('the only member waits for a peer that is down, and start-alone counts for one start', async () => {
  await Promise.all([first.stop(), second.stop()]);
  await first.json('node', 'start-alone');
  await first.start();
  await first.stop();
  await first.launch();
  expect(await readiness(first)).toMatch(/^waiting for node 2,.*predastore node start-alone/);
  expect(await first.log()).toContain('waiting for node 2');
  expect((await first.predastore('node', 'start-alone')).stdout).toContain('are lost');
  await untilReady(first);
  await first.stop();
  await backUp(first, 'current');
});

test('a backup from before the join waits for the machine that it does not know', async () => {
  await restore(first, 'alone');
  await first.launch();
  expect(await readiness(first)).toMatch(/^waiting for node 2,/);
  await second.launch();
  expect(await readiness(first, /^waiting/)).toMatch(/node 2 has newer metadata \(.*later stream/);
  await Promise.all([first.stop(), second.stop()]);
  await restore(first, 'current');
  await Promise.all([first.start(), second.start()]);
  expect(await get(second, 'later')).toBe('later');
});

test('two of three members serve after a power failure, unless they were restored', async () => {
  await third.join(first);
  await until(async () => {
    const { code, stdout } = await first.predastore('status', '--caught-up', '--verbose');
    return code === 0 && stdout.includes('metadata replicas are on nodes 1, 2, 3');
  }, 240_000);
  await Promise.all(machines.all.map((machine) => machine.kill()));
  await Promise.all([first, second].map((machine) => backUp(machine, 'three')));
  await Promise.all([first.start(), second.start()]);
  await third.start();
  await put(first, 'last');
  expect(await get(third, 'last')).toBe('last');
  await Promise.all(machines.all.map((machine) => machine.stop()));

  await Promise.all([first, second].map((machine) => restore(machine, 'three')));
  await Promise.all([first.launch(), second.launch()]);
  // Until the other one has started, each waits for two nodes.
  for (const machine of [first, second])
    expect(await readiness(machine, /^waiting for nodes /)).toMatch(/^waiting for node 3,/);
  await third.launch();
  await readiness(first, /^waiting/);
  // The NATS servers may agree on either history.
  expect(['last', 503]).toContain(await get(first, 'last', 1));
});
