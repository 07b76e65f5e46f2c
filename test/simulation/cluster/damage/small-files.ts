// Damage to the small files of a single machine with further disks. The node either does without the file, or
// refuses to start and names a remedy that works.

import type { Context } from '../context.ts';
import { loseWhileOff, mirrorsOf } from '../faults.ts';
import { CONFIG_DIRECTORY, DATA_DIRECTORY } from '../host.ts';
import { ACCOUNTS } from '../workload/world.ts';
import { requireRefusedStart, start, stop, storesOf, type Case } from './steps.ts';
import { filesNamed, spoil } from './tampering.ts';

const RECOVER = /predastore recover/;

export const SMALL_FILE_CASES: Readonly<Record<string, Case>> = {
  'notes, labels, backups and copies of keys are corrupt': async (context) => {
    const { site, host } = context;
    await site.insist('kms', 'add', '--account', ACCOUNTS[0]);
    await site.insist('tasks', 'start', 'backups');
    await site.time.sleep(2_000);
    await stop(context);
    for (const directory of [DATA_DIRECTORY, ...host.disks])
      spoil(context, filesNamed(context, directory, /(\.copy|\/(maintenance|label|disk-positions)\.json)$/));
    await site.require(host, 'recover', '--rebuild');
    await start(context);
  },
  'the description and the mirror of a disk are corrupt': async (context) => {
    const { host, operator } = context;
    spoil(context, mirrorsOf(host));
    operator.unscrubbed.add(host);
    await operator.settle();
    await context.untilQuiet();
    await stop(context);
    spoil(context, [...mirrorsOf(host), ...descriptionsOf(context)]);
    await start(context);
  },
  'the list of disks and the layout are corrupt': async (context) => {
    const { site, host, operator } = context;
    await context.untilQuiet();
    await stop(context);
    spoil(context, [`${host.nodeDirectory}/disks.json`]);
    await requireRefusedStart(context, RECOVER);
    spoil(context, [`${host.nodeDirectory}/cluster.json`]);
    await site.require(host, 'recover', '--apply');
    spoil(context, [`${host.nodeDirectory}/recovery/request.json`]);
    await requireRefusedStart(context, RECOVER);
    await operator.recovery.recover([host]);
  },
  'the encryption key is wrong': async (context) => {
    const [{ files }, path] = [context.host.machine, `${CONFIG_DIRECTORY}/encryption.key`];
    const key = files.readFile(path);
    await stop(context);
    spoil(context, [path]);
    await requireRefusedStart(context, /different master key/);
    files.writeFile(path, key);
    context.checks.noteDamage(context.host.machine, 'corrupt');
    await start(context);
  },
  'only the layout is left in the data directory, and a description is corrupt': async (context) => {
    await context.untilQuiet();
    await stop(context);
    const { machine, nodeDirectory } = context.host;
    for (const name of machine.files.list(nodeDirectory))
      if (name !== 'cluster.json') loseWhileOff(context, `${nodeDirectory}/${name}`);
    spoil(context, descriptionsOf(context).slice(1, 2));
    await requireRefusedStart(context, RECOVER);
    await context.operator.recovery.recover([context.host]);
  },
  'the metadata is lost, and its backups are corrupt': async (context) => {
    const { site, host, operator } = context;
    await site.insist('tasks', 'start', 'backups');
    await context.untilQuiet();
    await stop(context);
    for (const name of ['view', 'nats']) loseWhileOff(context, `${host.nodeDirectory}/${name}`);
    spoil(context, [
      descriptionsOf(context)[0]!,
      ...filesNamed(context, DATA_DIRECTORY, /metadata-\d.*\.copy$/),
    ]);
    await requireRefusedStart(context, RECOVER);
    await operator.recovery.recover([host]);
  },
};

function descriptionsOf(context: Context): string[] {
  return storesOf(context).map((store) => `${store}/description.json`);
}
