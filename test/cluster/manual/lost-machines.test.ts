// After the loss of two machines of three, the procedure of the manual keeps the identities and settings, gives
// no wrong answer for an object, and ends in a healthy cluster.

import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { ABSENT, Clients, isOutage } from '../../support/procedures/observations.ts';
import { documentedCommands } from '../../support/documented-commands.ts';
import { commandsOn, runProcedure } from '../../support/procedures/runner.ts';
import { Store } from '../../support/procedures/store.ts';
import { FILES } from '../../support/procedures/writes.ts';
import { Deployment, WAIT_MS } from '../../support/recovery/deployment.ts';
import { until } from '../../support/until.ts';

const START = 'systemctl start predastore';

jest.setTimeout(6 * WAIT_MS);
let site: Deployment;
let store: Store;

beforeAll(async () => {
  site = await Deployment.create();
  await site.setUp({ domains: ['', '', ''], code: '2+1' });
  store = await Store.fill(site);
});

afterAll(() => site.close());

/** No node is ready before a majority runs, so the start does not wait for that. */
function recoverOn(machine, block: string) {
  expect(block).toContain(START);
  const commands = block.replace(START, '').replace('10.0.0.1', site.first.address);
  return [...commandsOn(machine, commands), () => machine.launch()];
}

/** `recover` refuses a new machine while the survivor is still starting. Without --apply it changes nothing. */
async function untilSurvivorAnswers(machine) {
  const plan = `predastore recover --peer ${site.first.address}`;
  await until(() => site.run(machine, plan).then(() => true), WAIT_MS);
}

test('Too many lost machines', () => {
  const [onSurvivor, onNewMachine] = documentedCommands('recovery.md', 'Too many lost machines', 2);
  const lost = site.members.slice(1);
  return runProcedure(store, {
    name: 'Too many lost machines',
    steps: async () => {
      await site.health();
      for (const machine of lost) {
        await machine.kill();
        site.reinstall(machine);
      }
      return [
        ...recoverOn(site.first, onSurvivor),
        () => untilSurvivorAnswers(lost[0]),
        ...lost.flatMap((machine) => recoverOn(machine, onNewMachine)),
      ];
    },
    after: async () => {
      await site.health((health) => health.lost_objects !== undefined);
      await site.acceptRecovery();
    },
    remedy: async (checkOutput) => {
      expect(checkOutput).toMatch(/lost/);
      const differences = Object.entries(await store.differences());
      expect(
        differences.filter(([name, { found }]) => !name.startsWith('content') || !isOutage(found)),
      ).toEqual([]);
      await site.run(site.first, 'predastore lost discard --all --partly-readable --yes');
      for (const [name] of differences) store.declare(new RegExp(`^${name}$`), ABSENT);
      const { s3 } = new Clients(site.first);
      for (const { Key, UploadId } of (await s3.listMultipartUploads({ Bucket: FILES })).Uploads ?? [])
        await s3.abortMultipartUpload({ Bucket: FILES, Key, UploadId });
      store.forget(/^(metadata|tags|acl|lock|encryption|without its key|parts|listing) /);
      await site.health();
      expect(await site.lostObjects()).toEqual([]);
    },
  });
});
