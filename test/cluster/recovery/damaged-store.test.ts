// A NATS store is damaged or lost on one, two and three machines. Each test follows the printed remedy, and
// then reads every object. The cluster grows from test to test.

import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals';
import { Machines, type Machine } from '../../support/machines.ts';
import { followRemedy, recoverAfterPlan } from '../../support/remedies.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(400_000);

const Bucket = 'kept';
const keys: string[] = [];
let machines: Machines;
let first: Machine, second: Machine, third: Machine;

const inStore = (machine: Machine, ...names: string[]) =>
  join(machine.nodeDir, 'nats/store/jetstream', ...names);
const asideOn = async (machine: Machine) =>
  (await readdir(machine.nodeDir)).filter((name) => name.startsWith('nats.aside-'));

async function put(): Promise<void> {
  const Key = `object ${keys.length}`;
  await first.s3(10).send(new PutObjectCommand({ Bucket, Key, Body: Key }));
  keys.push(Key);
}

async function flipBit(file: string): Promise<Buffer> {
  const bytes = await readFile(file);
  bytes[bytes.length >> 1]! ^= 1;
  await writeFile(file, bytes);
  return bytes;
}

/** Stops the node, and damages the snapshots of the Raft groups whose names begin with `group`. */
async function damageSnapshots(machine: Machine, group: string): Promise<void> {
  await machine.stop();
  const groups = inStore(machine, '$SYS/_js_');
  const names = await readdir(groups, { recursive: true });
  const snapshots = names.filter((name) => name.startsWith(group) && name.includes('/snap.'));
  expect(snapshots).not.toEqual([]);
  for (const name of snapshots) await flipBit(join(groups, name));
}

/** Starts the nodes, and resolves with the errors of those that end instead. */
async function startErrors(...stopped: Machine[]): Promise<string> {
  const outcomes = await Promise.all(stopped.map((machine) => machine.start().then(() => '', String)));
  return outcomes.map((text) => text.trim().split('\n').at(-1)).join('\n');
}

beforeAll(async () => {
  machines = await Machines.create();
  first = machines.add();
  await first.init();
  await first.s3(8).send(new CreateBucketCommand({ Bucket }));
  await put();
});

afterEach(async () => {
  await put();
  for (const machine of machines.all)
    for (const Key of keys) {
      const { Body } = await machine.s3(10).send(new GetObjectCommand({ Bucket, Key }));
      expect(await Body!.transformToString()).toBe(Key);
    }
});

afterAll(() => machines.close());

test('one machine whose server skips the metadata stream', async () => {
  await first.stop();
  const file = '$G/streams/KV_s3/meta.inf';
  const damaged = await flipBit(inStore(first, file));
  await first.launch();
  await followRemedy(first, 'status', 'the metadata is lost', async (remedy) => {
    for (const report of ['status', 'doctor']) {
      const { stdout } = await first.predastore(report);
      expect(stdout).toMatch(/the metadata is lost.*(\n +.*)?"predastore recover"/);
      expect(stdout).not.toMatch(/does not answer|firewall/);
    }
    await recoverAfterPlan(remedy, first);
  });
  const [aside = ''] = await asideOn(first);
  expect(await readFile(join(first.nodeDir, aside, 'store/jetstream', file))).toEqual(damaged);
});

test('one machine whose stream has lost its records', async () => {
  await first.stop();
  await rm(inStore(first, '$G/streams/KV_s3/msgs'), { recursive: true });
  await first.launch();
  await followRemedy(first, 'doctor', 'or every node if none serves', (remedy) =>
    recoverAfterPlan(remedy, first),
  );
});

test('two machines whose only server comes back without the stream while they run', async () => {
  second = machines.add();
  await second.join(first);
  const { pid } = JSON.parse(await readFile(join(first.nodeDir, 'nats/nats.process.json'), 'utf8'));
  await rm(inStore(first, '$G/streams/KV_s3/meta.sum'));
  process.kill(pid, 'SIGKILL');
  await followRemedy(second, 'status', 'have no metadata stream', (remedy) =>
    recoverAfterPlan(remedy, first, second),
  );
});

test('one of three servers does not start', async () => {
  third = machines.add();
  await third.join(first);
  await first.json('status', '--wait', '--timeout', '2m');
  await damageSnapshots(third, '_meta_');
  await followRemedy(
    third,
    () => startErrors(third),
    'cannot load its store',
    async ({ run }) => {
      expect(await run('predastore recover')).toMatch(/damaged NATS store.*snapshot corrupt/);
      expect(await run('predastore recover')).not.toContain('damaged');
    },
  );
  expect(await asideOn(third)).toHaveLength(1);
  await first.json('status', '--wait', '--timeout', '2m');
});

test('one of three servers starts without its replicas', async () => {
  await damageSnapshots(second, 'S-');
  // The start ends only if the node happens to read from another replica. Both states have these words.
  await second.launch();
  await followRemedy(first, 'status', 'a damaged NATS store', (remedy) => recoverAfterPlan(remedy, second));
  await first.json('status', '--wait', '--timeout', '2m');
});

test('two of three servers do not start, and the intact one starts last', async () => {
  await Promise.all([first, second].map((machine) => damageSnapshots(machine, '_meta_')));
  let errors = startErrors(first, second);
  await followRemedy(
    first,
    () => errors,
    'cannot load its store',
    async ({ run }) => {
      expect(await run('predastore recover')).toContain('Recover every other node that does not serve');
      await third.stop();
      for (const on of [second, third]) await run('predastore recover', { on });
      const { length } = await first.log();
      errors = startErrors(first, second);
      await until(async () => (await first.log()).includes('recover --without 3 --apply', length), 120_000);
      // The third server might never join a Raft group that the two empty ones have formed.
      expect(await readFile(join(first.nodeDir, 'nats/nats.log'), 'utf8')).not.toMatch(
        /new (JetStream cluster )?metadata leader/,
      );
      await third.launch();
    },
  );
  await first.json('status', '--wait', '--timeout', '2m');
});
