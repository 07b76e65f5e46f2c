// `predastore recover --without` on real processes: of three members, one loses the stream and one never returns.

import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { probeEndpoint, READY_PATH } from '../../../src/tools/cli/local/endpoint-probe.ts';
import { documentedCommands } from '../../support/documented-commands.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { followRemedy } from '../../support/remedies.ts';
import { until, untilValue } from '../../support/until.ts';

jest.setTimeout(400_000);

const object = { Bucket: 'kept', Key: 'a' };
let machines: Machines;
let first: Machine, second: Machine, third: Machine;

const read = async (machine: Machine) =>
  (await machine.s3(8).send(new GetObjectCommand(object))).Body!.transformToString();
const caughtUp = () =>
  until(async () => (await first.predastore('status', '--caught-up')).code === 0, 120_000);

beforeAll(async () => {
  machines = await Machines.create();
  [first, second, third] = [machines.add(), machines.add(), machines.add()];
  await first.init();
  await second.join(first);
  await first.json('rs', 'set', '1+1', '--wait');
  await third.join(first);
  await caughtUp();
  await first.s3(8).send(new CreateBucketCommand({ Bucket: object.Bucket }));
  await first.s3(8).send(new PutObjectCommand({ ...object, Body: 'before' }));
});

afterAll(() => machines.close());

test('two members restore the stream, and a new machine replaces the third', async () => {
  await Promise.all([first.stop(), second.stop(), third.kill()]);
  await rm(join(first.nodeDir, 'nats'), { recursive: true });
  for (const machine of [first, second]) await machine.json('recover', '--apply');
  await Promise.all([first.launch(), second.launch()]);
  const probe = async () => {
    const { endpoint, access } = first;
    const outcome = await probeEndpoint({ endpoint, path: READY_PATH, ca: [access.ca], names: [] });
    return outcome.kind === 'answer' ? outcome.body : '';
  };
  // The message names node 2 as well until that has started, and whenever it answers late.
  const readiness = () => untilValue(probe, (text) => !text.includes('--without 2'), 120_000);
  await followRemedy(first, readiness, 'does not answer, and may have newer metadata', async ({ run }) => {
    await Promise.all([first.stop(), second.stop()]);
    // The empty store has recorded that it needs three votes.
    expect(await run('predastore recover --without 3')).toMatch(/nats aside/);
    expect(await run('predastore recover --without 3', { on: second })).not.toMatch(/nats aside/);
    await Promise.all([first.launch(), second.launch()]);
  });
  await followRemedy(first, probe, 'their NATS stores cannot elect a leader', async ({ run }) => {
    await Promise.all([first.stop(), second.stop()]);
    for (const on of [first, second]) {
      await rename(join(on.nodeDir, 'nats'), join(on.nodeDir, 'nats.old'));
      await run('predastore recover --without 3', { on });
    }
    await Promise.all([first.start(), second.start()]);
  });
  expect(await read(second)).toBe('before');

  const fourth = machines.add();
  await fourth.join(first);
  const removal = documentedCommands('recovery.md', 'Options', 1);
  expect(await first.run(['sh', '-ec', ...removal])).toMatchObject({ code: 0 });
  await caughtUp();
  expect(await read(fourth)).toBe('before');
  // Two members serve without the first only if the stream has three replicas again.
  await first.kill();
  await until(async () => (await read(fourth).catch(String)) === 'before', 60_000);
});
