// What happens to the node of a guest. Each event returns when the guest should be served as before.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { closeSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Machine } from '../site-life/machine.ts';
import { until } from '../until.ts';
import type { GuestSite } from './guest-site.ts';

const PLANNED_MS = 10_000;
const UNPLANNED_MS = 20_000;
/** Longer than three attempts that each wait for the metadata. */
const TROUBLE_MS = 40_000;
const FLOODERS = { writers: 200, readers: 1_000 };

export interface GuestEvent {
  /** The longest wait that passes. */
  readonly limitMs: number;
  /** It runs only once, and not on a single machine. */
  readonly isTrouble?: true;
  /** Default: a machine that does not lead the metadata, if there is one. */
  readonly isOnLeader?: true;
  /** It ends the process without warning, which can cut the body of a large read. */
  readonly mayCutReads?: boolean;
  /** It may cost the node, so it runs only if `--only` names it. */
  readonly needsOwnRun?: true;
  happen(site: GuestSite, machine: Machine): Promise<unknown>;
  /** Runs when the guest has ended. */
  repair?(site: GuestSite, machine: Machine): Promise<unknown>;
}

const planned = (command: (machine: Machine) => string): GuestEvent => ({
  limitMs: PLANNED_MS,
  happen: (site, machine) => machine.run(command(machine)).then(() => site.untilReady(machine)),
});

function signalled(name: 's3d' | 'nats-server', signal: NodeJS.Signals): GuestEvent {
  const pidOn = (machine: Machine) => machine.processes(name === 's3d' ? undefined : name)[0];
  return {
    limitMs: UNPLANNED_MS,
    mayCutReads: name === 's3d',
    async happen(site, machine) {
      const pid = pidOn(machine);
      process.kill(pid, signal);
      await until(() => ![pid, undefined].includes(pidOn(machine)));
      await site.untilReady(machine);
    },
  };
}

const trouble = (parts: Pick<GuestEvent, 'happen' | 'repair' | 'needsOwnRun'>): GuestEvent => ({
  limitMs: UNPLANNED_MS,
  isTrouble: true,
  ...parts,
});

/** Overwrites a byte in every record of the key that the readers use, so that the node must fetch a new view. */
async function damageView(_: GuestSite, machine: Machine): Promise<void> {
  const directory = join(machine.root, `mnt/disk1/predastore/node-${machine.plan.number}/view`);
  const file = join(
    directory,
    readdirSync(directory).find((name) => name.endsWith('.lmdb')),
  );
  const [bytes, descriptor] = [readFileSync(file), openSync(file, 'r+')];
  for (let at = bytes.indexOf('base'); at >= 0; at = bytes.indexOf('base', at + 1))
    writeSync(descriptor, 'c', at);
  closeSync(descriptor);
  await machine.run('predastore tasks start scrub');
  await until(async () =>
    (await machine.run('journalctl -u predastore -n 200')).includes('Replaced the damaged'),
  );
}

/** The device completes no write until the repair. Disk 1 has the metadata. */
const hangingDisk = (disk: number): GuestEvent =>
  trouble({
    happen: (_, { plan }) => sleep(TROUBLE_MS, execFileSync('fsfreeze', ['--freeze', plan.images[disk - 1]])),
    repair: async (_, { plan }) => execFileSync('fsfreeze', ['--unfreeze', plan.images[disk - 1]]),
  });

const failedDisk = (disk: number): GuestEvent =>
  trouble({ happen: (_, machine) => sleep(TROUBLE_MS, machine.breakDisk(disk)) });

async function flood(site: GuestSite, machine: Machine): Promise<void> {
  await machine.run('predastore account add tenant');
  const user = JSON.parse(
    await machine.run('predastore user add app --bucket flood --account tenant --json'),
  );
  const key = { accessKeyId: user.access_key_id, secretAccessKey: user.secret_access_key };
  const wire = site.wire(machine, key, FLOODERS.writers + FLOODERS.readers);
  const put = { method: 'PUT', path: '/flood/large', body: Buffer.alloc(4 << 20) } as const;
  assert.equal((await wire.send(put)).status, 200);
  const endMs = Date.now() + TROUBLE_MS;
  const repeat = async (request) => {
    // The tenant's own requests may be refused or cut.
    while (Date.now() < endMs) await Promise.allSettled([wire.send(request)]);
  };
  const get = { method: 'GET', path: put.path, headers: { range: 'bytes=0-65535' } };
  await Promise.all([
    ...Array.from({ length: FLOODERS.writers }, () => repeat(put)),
    ...Array.from({ length: FLOODERS.readers }, () => repeat(get)),
  ]);
  wire.close();
}

/** In the order in which they run. */
export const EVENTS: Readonly<Record<string, GuestEvent>> = {
  'predastore-restart': planned(({ plan }) => `predastore restart --node ${plan.number}`),
  'systemctl-restart': planned(() => 'systemctl restart predastore'),
  upgrade: {
    limitMs: PLANNED_MS,
    async happen(site, machine) {
      await machine.install(site.deb);
      await machine.run('systemctl restart predastore');
      await site.untilReady(machine);
    },
  },
  'kill-s3d': signalled('s3d', 'SIGKILL'),
  'kill-nats': signalled('nats-server', 'SIGKILL'),
  'kill-s3d-of-leader': { ...signalled('s3d', 'SIGKILL'), isOnLeader: true },
  'kill-nats-of-leader': { ...signalled('nats-server', 'SIGKILL'), isOnLeader: true },
  'nats-restart': trouble(signalled('nats-server', 'SIGTERM')),
  election: trouble({
    happen: async (site) => signalled('nats-server', 'SIGKILL').happen(site, await site.leader()),
  }),
  'view-replaced': trouble({ happen: damageView }),
  overload: trouble({ happen: flood }),
  'hanging-disk': hangingDisk(2),
  'failed-disk': failedDisk(2),
  'hanging-metadata-disk': { ...hangingDisk(1), needsOwnRun: true },
  'failed-metadata-disk': { ...failedDisk(1), needsOwnRun: true },
  // It needs four machines.
  retirement: trouble({
    needsOwnRun: true,
    async happen(_, machine) {
      await machine.run(`predastore node retire ${machine.plan.number}`);
      await sleep(TROUBLE_MS / 2);
    },
  }),
};
