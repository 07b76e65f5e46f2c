// Sets the site up as docs/guide/deploy.md and disks.md say, and starts its applications.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { SeededChance } from '../seeded-chance.ts';
import { untilValue } from '../until.ts';
import { Gateways, type Access, type Application } from './application.ts';
import { Backups } from './backups.ts';
import { Machine, type MachinePlan } from './machine.ts';
import { Records } from './records.ts';
import { Volume } from './volume.ts';

const DATA_DIRECTORY = '/mnt/disk1/predastore';
const ADD_SECOND_DISK =
  'install -d -o predastore /mnt/disk2/predastore; predastore disk add /mnt/disk2/predastore';
const SETUP_LIMIT_MS = 180_000;
/** These are the only settings that differ from the defaults. Each shortens a wait. */
const SHORTER_WAITS = `
[reclaim]
grace_seconds = 30
[compaction]
interval_seconds = 30
[orphans]
grace_seconds = 120
interval_seconds = 120
[lifecycle]
debug_day_seconds = 30
[metadata_copies]
interval_seconds = 120
`;

export interface Site {
  readonly machines: readonly Machine[];
  readonly gateways: Gateways;
  readonly applications: readonly Application[];
  readonly records: Records;
  readonly volume: Volume;
  /** The bytes of shards for one byte of an object. */
  readonly expansion: number;
}

export function drawMachines(count: number, work: string, chance: SeededChance): Machine[] {
  const disks = count === 1 ? [[1024, 1536]] : [[1024], [1536], [1024, 1280]];
  const slow = chance.integer(1, count);
  const plans = chance.shuffled(disks).map((sizes, at): MachinePlan => ({
    number: at + 1,
    disksMib: chance.shuffled(sizes),
    linkMbit: chance.pick([100, 150, 200]),
    syncDelayMs: at + 1 === slow ? chance.integer(15, 30) : 0,
  }));
  return plans.map((plan) => new Machine(work, process.env['BARE_ROOT'], plan));
}

/** Boots the machines, installs the package and makes them one cluster. */
export async function formCluster(machines: readonly Machine[], deb: string, work: string): Promise<Access> {
  const [first, ...others] = machines;
  await Promise.all(machines.map((machine) => machine.boot().then(() => machine.install(deb))));
  const options = `--data-dir ${DATA_DIRECTORY} --no-start --json`;
  const created = JSON.parse(await first.run(`predastore init ${options}`));
  // The other machines get them when they join.
  await first.run(`cat >>/etc/predastore/cluster.toml <<END${SHORTER_WAITS}END`);
  await start(first);
  for (const machine of others) {
    const { token } = JSON.parse(await first.run('predastore token add --json'));
    writeFileSync(join(machine.root, 'root/token'), token);
    await machine.run(`predastore join - ${options} </root/token`);
    await start(machine);
  }
  // The cluster answers no command while it begins to replicate its metadata.
  for (const machine of machines.filter(({ disks }) => disks.length > 1))
    await untilValue(() => machine.run(ADD_SECOND_DISK), undefined, SETUP_LIMIT_MS);
  const code = others.length > 0 ? '2+1' : '1+1';
  await untilValue(() => first.run(`predastore rs set ${code} --wait`), undefined, SETUP_LIMIT_MS);
  await first.run('predastore status --wait');
  for (const machine of machines) machine.slowDown();

  const [ca, caFile] = [readFileSync(join(first.root, created.ca_file)), join(work, 'ca.pem')];
  writeFileSync(caFile, ca);
  const { region, access_key_id: accessKeyId, secret_access_key: secretAccessKey } = created;
  return { region, accessKeyId, secretAccessKey, ca, caFile };
}

export async function setUp(
  machines: Machine[],
  deb: string,
  work: string,
  chance: SeededChance,
): Promise<Site> {
  const access = await formCluster(machines, deb, work);
  const gateways = new Gateways(access, () => machines.map(({ address }) => address));
  const records = new Records(gateways, chance.fork('records'));
  const backups = new Backups(gateways, chance.fork('backups'), join(work, 'restic'));
  const volume = new Volume(gateways, chance.fork('volume'));
  const applications = [volume, backups, records];
  await Promise.all(applications.map((application) => application.prepare()));
  for (const application of applications) void application.run();
  return { machines, gateways, applications, records, volume, expansion: machines.length > 1 ? 1.5 : 2 };
}

async function start(machine: Machine): Promise<void> {
  await machine.run('systemctl enable --now predastore; predastore status --wait --timeout 5m; sync');
}
