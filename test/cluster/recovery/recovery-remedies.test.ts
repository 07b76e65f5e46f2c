// Two machines in the states in which a recovery waits for the operator. Each test runs the printed remedy.

import { cp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals';
import { Machines, type Machine } from '../../support/machines.ts';
import { followRemedy } from '../../support/remedies.ts';

jest.setTimeout(400_000);

const Bucket = 'kept';
const keys: string[] = [];
let machines: Machines;
let first: Machine, second: Machine;

const onBoth = (work) => Promise.all([first, second].map(work));
const stopBoth = () => onBoth((machine) => machine.stop());
const launchBoth = () => onBoth((machine) => machine.launch());
const recover = (machine: Machine, ...options: string[]) => machine.json('recover', ...options, '--apply');
const remove = (machine: Machine, ...names: string[]) =>
  Promise.all(names.map((name) => rm(join(machine.nodeDir, name), { recursive: true, force: true })));
const save = (machine: Machine, name: string, label: string) =>
  cp(join(machine.nodeDir, name), join(machine.directory, label, name), { recursive: true });

async function putBack(machine: Machine, name: string, label: string) {
  await remove(machine, name);
  await cp(join(machine.directory, label, name), join(machine.nodeDir, name), { recursive: true });
}

async function put(Key: string) {
  await first.s3(8).send(new PutObjectCommand({ Bucket, Key, Body: Key }));
  keys.push(Key);
}

/** Saves both views and the stream, uploads `key`, and leaves both nodes stopped. */
async function saveBefore(key: string) {
  await stopBoth();
  await onBoth((machine) => save(machine, 'view', key));
  await save(first, 'nats', key);
  await onBoth((machine) => machine.start());
  await put(key);
  await stopBoth();
}

/** Stops these machines, runs the printed recovery on each, and starts them. */
const recoverAsPrinted =
  (...stopped: Machine[]) =>
  async ({ run }) => {
    await Promise.all(stopped.map((machine) => machine.stop()));
    await Promise.all(stopped.map((on) => run('predastore recover', { on })));
    await Promise.all(stopped.map((machine) => machine.start()));
  };

beforeAll(async () => {
  machines = await Machines.create();
  [first, second] = [machines.add(), machines.add()];
  await first.init();
  await second.join(first);
  await first.json('rs', 'set', '1+1', '--wait');
  await first.s3(8).send(new CreateBucketCommand({ Bucket }));
});

afterEach(async () => {
  for (const machine of [first, second])
    for (const Key of keys) {
      const { Body } = await machine.s3(10).send(new GetObjectCommand({ Bucket, Key }));
      expect(await Body!.transformToString()).toBe(Key);
    }
});

afterAll(() => machines.close());

test('the node with the only view is recovered, and adds a later object from the shard of the other', async () => {
  await saveBefore('later');
  await remove(first, 'nats', 'view');
  await putBack(second, 'view', 'later');
  await recover(first);
  await launchBoth();
  await followRemedy(first, 'status', 'If it does not restore the stream', recoverAsPrinted(second));
  const report = JSON.parse(await readFile(join(second.nodeDir, 'rebuild-report.json'), 'utf8'));
  expect(report).toMatchObject({ nodes: [2, 1], later: { added: { names: ['kept/later'] } } });
});

test('a member whose stream went back is recovered, also after the stream has kept coming back', async () => {
  await saveBefore('ahead');
  for (const name of ['nats', 'view']) await putBack(first, name, 'ahead');
  await recover(second);
  await launchBoth();
  await followRemedy(second, 'status', 'has changes that the stream lacks. Stop node 1', async ({ run }) => {
    await first.stop();
    await run('predastore recover', { on: first });
    const file = join(first.nodeDir, 'recovery', 'request.json');
    await writeFile(file, JSON.stringify({ ...JSON.parse(await readFile(file, 'utf8')), discards: 3 }));
    await first.launch();
    await followRemedy(first, 'status', 'the stream keeps coming back', recoverAsPrinted(first, second));
  });
});

test('a view of a much earlier stream is given up', async () => {
  await stopBoth();
  await putBack(second, 'view', 'later');
  await onBoth((machine) => recover(machine));
  await launchBoth();
  await followRemedy(second, 'status', 'is of another history than the stream', recoverAsPrinted(second));
});

test('one of two views that contradict each other is given up', async () => {
  await saveBefore('first history');
  await save(second, 'view', 'contradicting');
  await onBoth((machine) => putBack(machine, 'view', 'first history'));
  await putBack(first, 'nats', 'first history');
  // Node 1 gives the same numbers to other changes, and makes fewer of them.
  await first.json('node', 'start-alone');
  await first.start();
  await first.stop();
  await putBack(second, 'view', 'contradicting');
  await remove(first, 'nats');
  await onBoth((machine) => recover(machine));
  await launchBoth();
  await followRemedy(first, 'status', 'the views are of different histories', recoverAsPrinted(first));
});

test('the recovery of all nodes restores shards of earlier metadata', async () => {
  await saveBefore('foreign');
  await onBoth((machine) => putBack(machine, 'view', 'foreign'));
  await onBoth((machine) => remove(machine, 'nats', 'maintenance.json', 'segments/description.json'));
  // This single step restores the stream without a look at the shards.
  await onBoth((machine) => writeFile(join(machine.nodeDir, 'restore-metadata'), ''));
  // A node that meets the restore of the other one refuses to replace it, and can then follow it.
  await onBoth((machine) =>
    machine.start().catch(async (error) => {
      expect(error.message).toMatch(/holds records already|meanwhile/);
      await remove(machine, 'restore-metadata');
      await machine.start();
    }),
  );
  await first.json('tasks', 'start', 'orphans');
  await followRemedy(first, 'status', 'keeps shards of earlier metadata', recoverAsPrinted(first, second));
});

test('views that end before a truncated stream are rebuilt, and the rebuild waits for every node', async () => {
  await stopBoth();
  await onBoth((machine) => putBack(machine, 'view', 'later'));
  await onBoth((machine) => recover(machine));
  await launchBoth();
  await followRemedy(first, 'status', 'and every view ends before that', async ({ run }) => {
    await first.stop();
    await run('predastore recover --rebuild');
    await first.launch();
    await followRemedy(first, 'status', 'still has its view', recoverAsPrinted(second));
  });
});

test('a rebuild gets the records of a node that was not recovered', async () => {
  await stopBoth();
  await onBoth((machine) => remove(machine, 'nats', 'view'));
  await recover(first);
  await launchBoth();
  await followRemedy(first, 'status', 'a rebuild needs the shard records of all', recoverAsPrinted(second));
});

test('a rebuild gets the records of a node that was recovered while the other served', async () => {
  await second.stop();
  await remove(second, 'view');
  await recover(second);
  await first.stop();
  await remove(first, 'nats', 'view');
  await recover(first);
  await launchBoth();
  await followRemedy(first, 'status', 'needs the shard records of every node', recoverAsPrinted(second));
});
