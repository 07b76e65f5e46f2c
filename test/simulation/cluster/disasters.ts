// Losses beyond what the verdict promises to survive, for which the manual says what remains. Each begins in a
// healthy cluster, and ends when the operator can begin with the remedies.

import { join } from 'node:path';
import type { Context } from './context.ts';
import { loseShardDisk, loseWhileOff, endOutages } from './faults.ts';
import { DATA_DIRECTORY } from './host.ts';

/** A view or a mirror may lack its last changes for 5 s (docs/recovery.md). */
const VIEW_LAG_MS = 6_000;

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
    for (const { machine, natsServer, nodeDirectory } of context.site.hosts) {
      natsServer?.signal('SIGKILL');
      machine.files.remove(`${nodeDirectory}/nats/store`);
      context.checks.noteDamage(machine, 'lost');
    }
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
    const { sinceMs, restore } = await writeAfterSaving(context, 'view');
    loseEverywhere(context, ['nats', 'view']);
    restore();
    await recoverAll(context, sinceMs);
  },
  'every data directory is restored from a backup': (context) => {
    const { site, shape } = context;
    // The shards of the other disks prove the later uploads. The code 1+1 needs any one shard.
    if (site.hosts.length > 1 || shape.codes.join() !== '1+1') return undefined;
    return writeAfterSaving(context, '').then(async ({ sinceMs, restore }) => {
      loseEverywhere(context, ['']);
      restore();
      await recoverAll(context, sinceMs);
    });
  },
  'all metadata is lost': async (context) => {
    const sinceMs = await stopWriting(context);
    await context.site.insist('backups', 'start');
    await context.site.time.sleep(VIEW_LAG_MS);
    await writeMore(context);
    loseEverywhere(context, ['nats', 'view']);
    await recoverAll(context, sinceMs);
  },
  'every shard disk is lost': (context) => {
    const { hosts } = context.site;
    if (hosts.every(({ disks }) => disks.length === 0)) return undefined;
    return stopWriting(context).then(() => {
      for (const host of hosts) for (const path of host.disks) loseShardDisk({ ...context, host }, path);
    });
  },
};

/** Resolves with the time, once every view has every write. */
async function stopWriting({ site, clients }: Context): Promise<number> {
  await clients.do((workload) => workload.pause());
  await site.time.sleep(VIEW_LAG_MS);
  return clients.do(() => Date.now());
}

async function writeMore(context: Context): Promise<void> {
  await context.clients.do((workload) => workload.run());
  await context.site.time.sleep(context.chance.integer(2_000, 9_000));
  await stopWriting(context);
}

/** Saves this part of every node's directory, and then lets the clients write on. */
async function writeAfterSaving(context: Context, name: string) {
  const sinceMs = await stopWriting(context);
  const saved = context.site.hosts.map(({ machine: { files }, nodeDirectory }) => {
    const path = join(nodeDirectory, name);
    return { files, path, archive: files.save(path) };
  });
  await writeMore(context);
  return {
    sinceMs,
    restore: () => saved.forEach(({ files, path, archive }) => files.restore(path, archive)),
  };
}

function loseEverywhere(context: Context, names: readonly string[]): void {
  for (const host of context.site.hosts)
    for (const name of names) loseWhileOff({ ...context, host }, join(host.nodeDirectory, name));
}

async function recoverAll({ site, operator, clients }: Context, sinceMs: number): Promise<void> {
  for (const { machine } of site.hosts) machine.boot();
  await operator.recover(site.hosts);
  await clients.do((workload) => workload.forgetSince(sinceMs));
}
