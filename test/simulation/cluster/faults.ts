// The faults that the simulation injects. Outages lose no stored data, so any number of them may coincide.
// Losses destroy data, and come only within the number of failures that the verdict has promised to survive.

import { VIEW_FILE } from '../../../src/metadata/view/view-file.ts';
import { needing, type Context } from './context.ts';
import { DATA_DIRECTORY, type Host } from './host.ts';
import { natsServerIn } from './nats/server.ts';
import { readTables } from './os/files/lmdb-file.ts';
import type { Endpoint } from './os/network.ts';

const SHARD_PORT = 9991;
const CLOCK_JUMP_MS = 60_000;

const anyDisk = ({ host, chance }: Context) =>
  host.machine.files.diskAt(chance.pick([DATA_DIRECTORY, ...host.disks]));

function cutFrom({ site, host }: Context, others: readonly Host[], port?: number): void {
  for (const other of others) if (other !== host) site.network.cut(host.machine, other.machine, port);
}

function someConnections({ host, chance }: Context): Endpoint[] {
  return [...(host.node?.endpoints ?? [])].filter(() => chance.chance(0.4));
}

export const OUTAGES: Readonly<Record<string, (context: Context) => unknown>> = {
  's3d is killed': ({ host }) => host.node?.signal('SIGKILL'),
  's3d is told to stop': ({ host }) => host.node?.signal('SIGTERM'),
  's3d hangs': ({ host }) => host.node?.signal('SIGSTOP'),
  'nats-server is killed': ({ host }) => host.natsServer?.signal('SIGKILL'),
  'nats-server hangs': ({ host }) => host.natsServer?.signal('SIGSTOP'),
  'nats-server delays its consumers': ({ host }) => natsServerIn(host.natsServer)?.delayConsumers(true),
  'the power is cut': (context) => cutPower(context),
  'the power is cut everywhere': (context) =>
    context.site.hosts.forEach((host) => cutPower({ ...context, host })),
  'the machine is paused': ({ host }) => host.machine.isOn && host.machine.pause(),
  'the machine is cut off': (context) => cutFrom(context, [...context.site.hosts, context.site.outside]),
  'the machine is cut off from its peers': (context) => cutFrom(context, context.site.hosts),
  'one link is cut': (context) => cutFrom(context, [context.chance.pick(context.site.hosts)]),
  'the shard port is blocked': (context) => cutFrom(context, context.site.hosts, SHARD_PORT),
  'connections stall': (context) => someConnections(context).forEach((endpoint) => endpoint.stall()),
  'connections are reset': (context) => someConnections(context).forEach((endpoint) => endpoint.reset()),
  'the network is slow': ({ site, chance }) => (site.network.slowness = chance.pick([30, 300])),
  'the clock jumps': ({ host, chance }) =>
    (host.machine.skewMs = chance.integer(-CLOCK_JUMP_MS, CLOCK_JUMP_MS)),
  'a disk is full': (context) => anyDisk(context).fill(context.chance.pick([0, 2 ** 30])),
  'a disk is slow': (context) => (anyDisk(context).slowness = context.chance.pick([50, 1000])),
  'a disk hangs': (context) => anyDisk(context).hang(),
  'a disk refuses writes': (context) => (anyDisk(context).failWrites = true),
};

/** Ends every outage. */
export function endOutages({ site, operator }: Pick<Context, 'site' | 'operator'>): void {
  site.network.slowness = 1;
  site.network.restore();
  for (const host of site.hosts.filter((one) => !operator.lostHosts.has(one))) {
    for (const disk of host.machine.files.disks) if (!operator.lostDisks.has(disk)) disk.endFaults();
    natsServerIn(host.natsServer)?.delayConsumers(false);
    host.machine.skewMs = 0;
    host.machine.resume();
    host.boot();
  }
}

/** Each returns false, and does nothing, if it does not apply to the machine. */
type Losses = Readonly<Record<string, (context: Context) => boolean>>;

/** One machine survives these by itself, if its code has parity and its shards are on several disks. */
export const LOSSES_OF_SHARDS: Losses = {
  'a shard disk is lost': needing({ weight: 0.5 }, (context) => {
    const { host, chance } = context;
    if (host.disks.length > 0) loseShardDisk(context, chance.pick(host.disks));
    return host.disks.length > 0;
  }),
  'shards are corrupt': needing({ weight: 0.5 }, (context) => {
    const { chance } = context;
    for (const path of chance.shuffled(filesOfAnyDisk(context, /\.(seg|idx)$/)).slice(0, 3))
      for (let flips = chance.integer(1, 4); flips > 0; flips -= 1) corrupt(context, path);
    return true;
  }),
  'the shard index is corrupt': (context) =>
    filesOfAnyDisk(context, /\/index\/data\.mdb$/).some((path) => corruptRows(context, path, 'shards')),
  'a metadata mirror is corrupt': needing({ weight: 0.3 }, (context) => {
    const mirrors = mirrorsOf(context.host);
    if (mirrors.length > 0) corrupt(context, context.chance.pick(mirrors));
    return mirrors.length > 0;
  }),
};

export const LOSSES: Losses = {
  ...LOSSES_OF_SHARDS,
  'the system disk is lost': (context) => loseWhileOff(context, DATA_DIRECTORY),
  'the view is lost': (context) => loseWhileOff(context, `${context.host.nodeDirectory}/view`),
  'the view is corrupt': (context) => {
    void context.clients.do((workload) => workload.allowInternalErrors());
    return corruptRows(context, `${context.host.nodeDirectory}/view/${VIEW_FILE}`);
  },
  'the stream is lost': (context) => loseWhileOff(context, `${context.host.nodeDirectory}/nats`),
  'the node is restored from a backup': (context) => {
    const { host } = context;
    if (host.backup === undefined) return false;
    loseWhileOff(context, DATA_DIRECTORY);
    host.machine.files.restore(DATA_DIRECTORY, host.backup.files);
    // The restored node does not know the disks that were added since.
    host.disks.splice(host.backup.disks);
    return true;
  },
  'the machine is lost': (context) => {
    const { host, operator } = context;
    operator.lostHosts.add(host);
    return [DATA_DIRECTORY, ...host.disks].every((path) => loseWhileOff(context, path));
  },
};

export function mirrorsOf({ disks, machine }: Host): string[] {
  return disks.map((path) => `${path}/metadata-mirror`).filter((path) => machine.files.exists(path));
}

function filesOfAnyDisk({ host, chance }: Context, names: RegExp): string[] {
  const directory = chance.pick([DATA_DIRECTORY, ...host.disks]);
  return host.machine.files.filesBelow(directory).filter((path) => names.test(path));
}

/** Flips a bit, by default anywhere in the file. */
export function corrupt({ host, checks, operator }: Context, path: string, offset?: number): void {
  host.machine.files.flipBit(path, offset);
  checks.noteDamage(host.machine, 'corrupt');
  operator.unscrubbed.add(host);
}

/** Corrupts a few values in an LMDB file. The product promises nothing for LMDB's own structures. */
function corruptRows(context: Context, path: string, table?: string): boolean {
  const { host, chance } = context;
  const { files } = host.machine;
  const tables = [...(readTables(files, path) ?? [])].filter(([name]) => name === (table ?? name));
  const rows = tables.flatMap(([, entries]) => entries).filter(({ value }) => value.length > 0);
  for (const { key, value } of chance.shuffled(rows).slice(0, chance.pick([1, 3, 10]))) {
    const [file, row] = [files.readFile(path), Buffer.concat([key, value])];
    const offset = chance.integer(key.length, row.length - 1);
    // Free pages hold earlier copies of the row.
    for (let at = file.indexOf(row); at !== -1; at = file.indexOf(row, at + 1))
      corrupt(context, path, at + offset);
  }
  if (rows.length > 0 && chance.chance(0.3)) host.node?.signal('SIGKILL');
  return rows.length > 0;
}

export function cutPower({ host }: Context): void {
  host.machine.cutPower();
}

export function loseShardDisk({ host, checks, operator }: Context, path: string): void {
  const disk = host.machine.files.diskAt(path);
  disk.erase();
  disk.failAll = true;
  checks.noteDamage(host.machine, 'lost');
  operator.lostDisks.add(disk);
}

export function loseWhileOff(context: Context, path: string): true {
  const { machine } = context.host;
  cutPower(context);
  machine.files.remove(path);
  context.checks.noteDamage(machine, 'lost');
  return true;
}
