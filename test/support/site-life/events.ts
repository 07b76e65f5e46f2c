// What happens to the site. An event causes its condition, and leaves every remedy to the operator.

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { CLUSTER_VERSION } from '../../../src/contracts/cluster-version.ts';
import { setNetwork } from '../growth/hosts.ts';
import type { SeededChance } from '../seeded-chance.ts';
import { tell } from '../soak/supervised-run.ts';
import { verifiableBytes } from '../verifiable-bytes.ts';
import { statusOf } from './application.ts';
import type { Machine } from './machine.ts';
import { SCRATCH_BUCKET } from './remedies.ts';
import type { Site } from './site.ts';

const NEW_NETWORK = '10.34.7';
const FILLERS = 3;
const FILLER_BYTES = 8 * 1024 * 1024;
const FULL_MS = 30_000;
const FILL_LIMIT_MS = 900_000;
/** Longer than a day of the lifecycle rule and the reclaim grace together. */
const WRONG_CLOCK_MS = 75_000;

/** Follows docs/guide/upgrade.md. */
export async function upgrade({ machines, volume }: Site, deb: string): Promise<void> {
  await machines[0].run('predastore status --wait');
  const upgradeStatus = async () => JSON.parse(await machines[0].run('predastore upgrade status --json'));
  const needsFinalizing = (await upgradeStatus()).cluster_version < CLUSTER_VERSION;
  for (const machine of machines) {
    // Release 0.6.0 and earlier ones close their ports when they stop.
    const keepsPorts = Number(await machine.run('systemctl show -P NFileDescriptorStore predastore')) > 0;
    await machine.install(deb);
    const restart = () => machine.run('systemctl restart predastore; predastore status --wait');
    await (machine === machines[0] && !keepsPorts ? volume.duringOutage(restart) : restart());
  }
  assert.equal((await upgradeStatus()).state, needsFinalizing ? 'ready-to-finalize' : 'finalized');
  if (needsFinalizing) await machines[0].run('predastore upgrade finalize');
  const { next_step: nextStep } = await upgradeStatus();
  assert(!nextStep, `the upgrade has not ended: ${nextStep}`);
}

/** A further client uploads until it has been refused for a while. */
export async function fillUp({ gateways }: Site): Promise<void> {
  await gateways.send(new CreateBucketCommand({ Bucket: SCRATCH_BUCKET }));
  const Body = verifiableBytes(FILLER_BYTES);
  let [sent, stored, isFull, endMs] = [0, 0, false, Date.now() + FILL_LIMIT_MS];
  const fill = async () => {
    while (Date.now() < endMs) {
      try {
        await gateways.send(new PutObjectCommand({ Bucket: SCRATCH_BUCKET, Key: String((sent += 1)), Body }));
        stored += 1;
      } catch (error) {
        if (statusOf(error) !== 507) tell(`  ${SCRATCH_BUCKET}: ${error}`);
        else if (!isFull) [isFull, endMs] = [true, Date.now() + FULL_MS];
        await sleep(3_000);
      }
    }
  };
  await Promise.all(Array.from({ length: FILLERS }, fill));
  assert(isFull, 'no upload got 507');
  tell(`  full after ${Math.round((stored * FILLER_BYTES) / 2 ** 20)} MiB`);
}

/** The machines boot before their addresses come. One also has late disks, and one a wrong clock. */
export async function losePower({ machines }: Site, chance: SeededChance): Promise<void> {
  await Promise.all(machines.map((machine) => machine.cutPower()));
  for (const machine of machines) machine.mountSystemDisk();
  const [late, wrong, days] = [chance.pick(machines), chance.pick(machines), chance.pick([400, 5_000, -400])];
  tell(
    `  machine ${late.plan.number} has late disks, and the clock of ${wrong.plan.number} is ${days} days off`,
  );
  wrong.clock.putWrong(days);
  const boot = async (machine: Machine) => {
    const [addressMs, disksMs] = [chance.integer(10_000, 40_000), chance.integer(10_000, 40_000)];
    if (machine !== late) machine.mountDataDisks();
    await machine.boot();
    await Promise.all([
      sleep(addressMs).then(() => machine.connect()),
      sleep(disksMs).then(() => machine.mountDataDisks()),
    ]);
  };
  await Promise.all(machines.map(boot));
  await sleep(WRONG_CLOCK_MS);
}

export async function loseDisk({ machines }: Site, chance: SeededChance): Promise<void> {
  const machine = chance.pick(machines);
  const disk = chance.pick(machine.disks);
  tell(`  it is disk ${disk} of machine ${machine.plan.number}`);
  machine.breakDisk(disk);
  // A node notices a disk that fails within this time.
  await sleep(30_000);
}

export async function move({ machines }: Site): Promise<void> {
  await Promise.all(machines.map((machine) => machine.shutDown()));
  setNetwork(NEW_NETWORK);
  for (const machine of machines) {
    machine.network = NEW_NETWORK;
    machine.mountSystemDisk();
    machine.mountDataDisks();
    machine.connect();
  }
  await Promise.all(machines.map((machine) => machine.boot()));
}
