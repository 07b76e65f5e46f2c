// Losses beyond what the verdict promises to survive, for which the manual says what remains. Each begins in
// a healthy cluster, and ends when the operator can begin with the remedies.

import { join } from 'node:path';
import type { Context } from './context.ts';
import { loseShardDisk, loseWhileOff, endOutages, mirrorsOf } from './faults.ts';
import { DATA_DIRECTORY } from './host.ts';

/** A view or a mirror may lack its last changes for 5 s (docs/reference/recovered-data.md). */
const VIEW_LAG_MS = 6_000;
/** The recovered nodes get this long before the operator turns to the others. */
const PARTIAL_RECOVERY_MS = 30_000;

/** Each returns undefined if it does not apply to the cluster. */
type Disasters = Readonly<Record<string, (context: Context) => Promise<void> | undefined>>;

/** These lose nothing, because a view or a mirror survives. */
export const RECOVERABLE: Disasters = {
  'every stream is lost': async (context) => {
    await stopWriting(context);
    loseEverywhere(context, ['nats']);
    endOutages(context);
  },
  'every stream is lost while the nodes run': async (context) => {
    await stopWriting(context);
    loseRunningStreams(context);
  },
  'every stream is lost, and some nodes run on during the recovery': (context) => {
    const { site, chance, operator } = context;
    if (site.hosts.length === 1) return undefined;
    return stopWriting(context).then(async () => {
      loseRunningStreams(context);
      await site.time.sleep(chance.integer(0, 10_000));
      await operator.recovery.recover(chance.shuffled(site.hosts).slice(chance.pick([-1, -1, 1])));
      await site.time.sleep(PARTIAL_RECOVERY_MS);
    });
  },
  'the system disk of the only member is lost': (context) => {
    const { site, shape } = context;
    const [host] = site.hosts;
    if (site.hosts.length > 2 || shape.codes[0] === '1+0') return undefined;
    return stopWriting(context).then(() => {
      loseWhileOff({ ...context, host: host! }, DATA_DIRECTORY);
      endOutages(context);
    });
  },
};

/** These lose some writes, so they end a run. */
export const LOSSY: Disasters = {
  'every stream is lost, and every view is old': async (context) => {
    const restore = await writeAfterSaving(context, 'view');
    loseEverywhere(context, ['nats', 'view']);
    restore();
    await recoverAll(context);
  },
  'every data directory is restored from a backup': (context) =>
    restoreDataDirectory(context)?.then(() => recoverAll(context)),
  'a restored data directory serves before it is recovered': (context) =>
    restoreDataDirectory(context)?.then(async () => {
      const { site, clients, chance, operator, host } = context;
      await host.stop();
      host.machine.boot();
      await site.require(host, 'node', 'start-alone');
      host.start();
      await site.until(`${host.name} is ready`, () => host.isReady);
      await clients.do((workload) => workload.run());
      await site.time.sleep(chance.integer(2_000, 6_000));
      await clients.do((workload) => workload.run());
      await clients.do((workload) => workload.pause());
      if (chance.chance(0.5)) host.node?.signal('SIGKILL');
      await operator.recovery.recover(site.hosts);
    }),
  'all metadata is lost': async (context) => {
    await writeBeforeBackup(context);
    await context.site.insist('backups', 'start');
    await context.site.time.sleep(VIEW_LAG_MS);
    await writeAfterBackup(context);
    if (context.shape.codes[0] !== '1+0' && context.chance.chance(0.5)) await loseSomeShards(context);
    loseEverywhere(context, ['nats', 'view']);
    if (context.chance.chance(0.6)) loseMirrors(context);
    await recoverAll(context);
  },
  'every shard disk is lost': (context) => {
    const { hosts } = context.site;
    if (hosts.every(({ disks }) => disks.length === 0)) return undefined;
    return stopWriting(context).then(() => {
      for (const host of hosts) for (const path of host.disks) loseShardDisk({ ...context, host }, path);
    });
  },
};

/** Resolves once every view has every write. */
async function stopWriting({ site, clients }: Context): Promise<void> {
  await clients.do((workload) => workload.pause());
  await site.time.sleep(VIEW_LAG_MS);
}

async function writeBriefly({ site, clients, chance }: Context): Promise<void> {
  await clients.do((workload) => (chance.chance(0.5) ? workload.burst() : workload.run()));
  await site.time.sleep(chance.integer(2_000, 9_000));
  await clients.do((workload) => workload.pause());
}

/** The shards of what the clients delete now may still exist at the recovery. */
async function writeBeforeBackup(context: Context): Promise<void> {
  await context.clients.do(({ dated }) => dated.prepareForBackup());
  await writeBriefly(context);
  await context.clients.do(({ recovery }) => recovery.noteBackup());
}

async function writeAfterBackup(context: Context): Promise<void> {
  await context.clients.do(({ dated }) => dated.changeAfterBackup());
  await writeBriefly(context);
  await context.site.time.sleep(context.chance.pick([1_000, VIEW_LAG_MS]));
  await context.clients.do(({ dated }) => dated.check());
  await context.clients.do(({ recovery }) => recovery.noteLoss());
}

/** Saves this part of every node's directory, and then lets the clients write on. Returns what restores it. */
async function writeAfterSaving(context: Context, name: string) {
  await writeBeforeBackup(context);
  await context.site.time.sleep(VIEW_LAG_MS);
  const saved = context.site.hosts.map(({ machine: { files }, nodeDirectory }) => {
    const path = join(nodeDirectory, name);
    return { files, path, archive: files.save(path) };
  });
  await writeAfterBackup(context);
  return () => saved.forEach(({ files, path, archive }) => files.restore(path, archive));
}

/**
 * Takes the data directory of a single machine back in time. The shards of the other disks prove the later
 * uploads, with or without the mirrors.
 */
function restoreDataDirectory(context: Context): Promise<void> | undefined {
  const { site, shape, chance } = context;
  if (site.hosts.length > 1 || shape.furtherDisks === 0) return undefined;
  return writeAfterSaving(context, '').then((restore) => {
    loseEverywhere(context, ['']);
    if (chance.chance(0.5)) loseMirrors(context);
    restore();
  });
}

/** Loses the shards of one disk. A rebuild takes an object with too few shards for deleted. */
async function loseSomeShards(context: Context): Promise<void> {
  const { host, chance, checks, clients } = context;
  if (host.disks.length > 0) loseShardDisk(context, chance.pick(host.disks));
  else loseWhileOff(context, `${host.nodeDirectory}/segments`);
  const lostObjects = checks.unreadableObjects();
  await clients.do((workload) => workload.excuse({ lostObjects }));
}

function loseRunningStreams({ site, checks }: Context): void {
  for (const { machine, natsServer, nodeDirectory } of site.hosts) {
    natsServer?.signal('SIGKILL');
    machine.files.remove(`${nodeDirectory}/nats/store`);
    checks.noteDamage(machine, 'lost');
  }
}

function loseEverywhere(context: Context, names: readonly string[]): void {
  for (const host of context.site.hosts)
    for (const name of names) loseWhileOff({ ...context, host }, join(host.nodeDirectory, name));
}

function loseMirrors(context: Context): void {
  for (const host of context.site.hosts)
    for (const mirror of mirrorsOf(host)) loseWhileOff({ ...context, host }, mirror);
}

async function recoverAll({ site, operator }: Context): Promise<void> {
  for (const { machine } of site.hosts) machine.boot();
  await operator.recovery.recover(site.hosts);
}
