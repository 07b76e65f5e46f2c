// The ways in which a store goes back in time, each with the commands of the guide.

import { cpSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { stampAsOriginal } from '../../../src/storage/data-directory/rollback-evidence.ts';
import { documentedSections } from '../documented-commands.ts';
import type { Machine } from '../machines.ts';
import { WAIT_MS } from '../recovery/deployment.ts';
import { until, untilValue } from '../until.ts';
import type { Source } from './row.ts';
import type { Store } from './store.ts';

export interface Way {
  readonly source: Source;
  readonly machines?: number;
  readonly hasSecondDisk?: boolean;
  /** Keeps the state to which the store will go back. */
  readonly save?: (store: Store) => Promise<void>;
  /** Ends when the store serves again. */
  readonly goBack: (store: Store) => Promise<void>;
}

const remove = (path: string) => rmSync(path, { recursive: true });
const copy = (from: string, to: string) => cpSync(from, to, { recursive: true, preserveTimestamps: true });

function replace(path: string, saved: string): void {
  remove(path);
  copy(saved, path);
}

async function whileStopped(
  { deployment }: Store,
  step: (machine: Machine) => unknown,
  machines?: Machine[],
) {
  await deployment.stop(machines);
  for (const machine of machines ?? deployment.members) await step(machine);
  await deployment.start(machines);
}

/** Does the damage to stopped machines, and follows "Recover a node or a cluster". */
async function recoverAfter(
  { deployment }: Store,
  step: (machine: Machine) => unknown,
  machines?: Machine[],
) {
  await deployment.stop(machines);
  for (const machine of machines ?? deployment.members) await step(machine);
  await deployment.recover(machines ?? deployment.members);
}

/**
 * The rollback of a virtual machine preserves the change times of files, which no copy does. Renaming their
 * directory does, so the originals become the snapshot and the node goes on with a copy, which is stamped as an
 * original.
 */
async function takeVmSnapshot(machine: Machine): Promise<void> {
  renameSync(machine.dataDir, `${machine.dataDir}.snapshot`);
  await machine.run(['cp', '-a', `${machine.dataDir}.snapshot`, machine.dataDir]);
  await stampAsOriginal({ view: join(machine.nodeDir, 'view') });
}

function rollBack({ dataDir }: Machine): void {
  remove(dataDir);
  renameSync(`${dataDir}.snapshot`, dataDir);
}

async function saveBackup({ here, shelf }: Store): Promise<void> {
  const directory = join(here.machine.nodeDir, 'metadata-copies');
  const finished = async () => readdirSync(directory).filter((name) => name.endsWith('.copy'));
  mkdirSync(directory, { recursive: true });
  const before = await finished();
  await here.run('tasks start backups');
  const isNew = (name: string) => !before.includes(name);
  const names = await untilValue(finished, (all) => all.some(isNew), WAIT_MS);
  copy(join(directory, names.find(isNew)!), join(shelf, 'FILE.copy'));
}

async function goBackToBackup({ deployment, shelf }: Store): Promise<void> {
  const [commands] = documentedSections('recovery.md').get('Go back to a backup')!;
  await deployment.stop();
  for (const machine of deployment.members)
    await deployment.run(machine, commands!.replaceAll('/backup/metadata', shelf));
  await deployment.start();
}

const ARCHIVE: Way = {
  source: 'files',
  save: (store) => whileStopped(store, (machine) => store.deployment.backUp(machine)),
  goBack: (store) => recoverAfter(store, (machine) => store.deployment.restore(machine)),
};

const ROLLBACK: Way = {
  source: 'files',
  save: (store) => whileStopped(store, takeVmSnapshot),
  goBack: (store) => recoverAfter(store, rollBack),
};

const BACKUP: Way = { source: 'backup', save: saveBackup, goBack: goBackToBackup };

const mirrorOf = ({ deployment }: Store) => join(deployment.disks[0]!, 'metadata-mirror');
const lastOf = ({ deployment }: Store) => deployment.members.slice(-1);

export const WAYS: Readonly<Record<string, Way>> = {
  'an archive of the data directory': ARCHIVE,
  'the rollback of a virtual machine': ROLLBACK,
  'a view that was behind': {
    source: 'view',
    save: (store) =>
      whileStopped(store, ({ nodeDir }) => copy(join(nodeDir, 'view'), join(store.shelf, 'view'))),
    goBack: (store) =>
      recoverAfter(store, ({ nodeDir }) => {
        remove(join(nodeDir, 'nats'));
        replace(join(nodeDir, 'view'), join(store.shelf, 'view'));
      }),
  },
  'a mirror that was behind': {
    source: 'view',
    hasSecondDisk: true,
    save: (store) => whileStopped(store, () => copy(mirrorOf(store), join(store.shelf, 'mirror'))),
    goBack: (store) =>
      recoverAfter(store, ({ dataDir }) => {
        remove(dataDir);
        mkdirSync(dataDir, { mode: 0o700 });
        replace(mirrorOf(store), join(store.shelf, 'mirror'));
      }),
  },
  'a named backup': BACKUP,
  'one backup for the second time': {
    ...BACKUP,
    save: async (store) => {
      await saveBackup(store);
      await goBackToBackup(store);
      await store.here.run('recovery accept --keep-uploads --yes');
    },
  },
  'only the shards': {
    source: 'shards',
    goBack: (store) =>
      recoverAfter(store, ({ nodeDir }) => {
        for (const name of ['nats', 'view', 'metadata-copies'])
          rmSync(join(nodeDir, name), { recursive: true, force: true });
      }),
  },
  'archives of three machines': { ...ARCHIVE, machines: 3 },
  'the rollback of three virtual machines': { ...ROLLBACK, machines: 3 },
  'a named backup on three machines': { ...BACKUP, machines: 3 },

  // These lose no metadata, so they must end no session and hold nothing.
  'the rollback of one machine while two serve': {
    source: 'current',
    machines: 3,
    save: async (store) => {
      await whileStopped(store, takeVmSnapshot, lastOf(store));
      await store.deployment.health();
    },
    goBack: (store) => recoverAfter(store, rollBack, lastOf(store)),
  },
  'the discard of a lost object': {
    source: 'current',
    goBack: async (store) => {
      const { here, shelf } = store;
      const [segments, saved] = [join(here.machine.nodeDir, 'segments'), join(shelf, 'segments')];
      await here.addBucket('damaged');
      await whileStopped(store, () => copy(segments, saved));
      await here.put('damaged', 'lost', { Body: 'x'.repeat(100_000) });
      await whileStopped(store, () => replace(segments, saved));
      await until(async () => (await here.run('lost list')).includes('damaged "lost"'), WAIT_MS);
      await here.run('lost discard --all --yes');
    },
  },
};
