// The commands of each row of "Messages of success" in docs/internals/reliability.md, and what they must say in each
// state of scenes.ts. They run in this order.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Outcome } from '../machines.ts';
import { untilValue } from '../until.ts';
import { WAIT_MS, type Scenes, type State } from './scenes.ts';

/** It matches the exit code, a colon, and the output. */
type Expected = RegExp;

export interface Check extends Readonly<Record<State, Expected>> {
  readonly run: (scenes: Scenes, state: State) => Promise<Outcome>;
}

const always = (expected: Expected) => ({ empty: expected, sealed: expected, lost: expected });
const KEY_DISABLED = /^1: .*KMS.DisabledException/s;

/** `STATE` stands for the state. `empty` has the words for an empty selection, if they are others. */
const typed =
  (words: string, empty = words) =>
  ({ here }: Scenes, state: State) =>
    here.attempt((state === 'empty' ? empty : words).replaceAll('STATE', state));

/** For a command that waits for what cannot happen. It exits with 124 then. */
const patiently =
  (words: string) =>
  ({ here }: Scenes, state: State) =>
    here.machine.run([...(state === 'lost' ? ['timeout', '10'] : []), 'predastore', ...words.split(' ')]);

/** Runs `undo` after the command, whatever came of that. */
const undone = (run: Check['run'], undo: string) => async (scenes: Scenes, state: State) => {
  const outcome = await run(scenes, state);
  await scenes.here.run(undo);
  return outcome;
};

export const ROWS: Readonly<Record<string, readonly Check[]>> = {
  '`import`': [
    {
      run: ({ here, there }, state) => {
        const { accessKeyId, secretAccessKey, region } = here.machine.access;
        const from = [
          '--from',
          here.machine.endpoint,
          '--from-ca',
          join(here.machine.configDir, 'ca.pem'),
          '--region',
          region,
        ];
        const words = [
          'import',
          ...from,
          '--bucket',
          state,
          '--objects-only',
          '--overwrite',
          '--state',
          join(there.machine.directory, 'journal'),
        ];
        const script = `read -r AWS_SECRET_ACCESS_KEY; export AWS_SECRET_ACCESS_KEY AWS_ACCESS_KEY_ID=${accessKeyId}; exec predastore "$@"`;
        return there.machine.run(['sh', '-c', script, 'sh', ...words], `${secretAccessKey}\n`);
      },
      empty: /^0: .*source: 0 objects.*NOT copied, because the options do not select it/s,
      sealed: /^1: .*20 NOT copied/s,
      lost: /^1: .*20 NOT copied/s,
    },
  ],
  '`import --iam`': [
    {
      run: ({ here }) => here.machine.predastore('import', '--iam', '-'),
      ...always(/^1: .*Nothing was changed/),
    },
  ],
  '`put -r`, `get -r`': [
    {
      run: (scenes, state) => scenes.here.attempt(`get -r ${state} ${scenes.path(state)}`),
      empty: /^0: .*warning: there is nothing to/s,
      sealed: /^1: .*0 objects fetched .*20 left out/s,
      lost: /^5: .*0 objects fetched .*20 left out/s,
    },
    {
      run: typed('cp -r STATE STATE-copy'),
      empty: /^0: .*warning: there is nothing to/s,
      sealed: KEY_DISABLED,
      lost: /^5: (?!.*may have taken effect).*The data of the object is lost/s,
    },
    {
      run: (scenes, state) => scenes.here.attempt(`put -r ${scenes.path(state)} ${state}/put/`),
      empty: /^0: .*warning: there is nothing to/s,
      sealed: KEY_DISABLED,
      lost: /^0: .*20 files stored/s,
    },
  ],
  '`replication status --caught-up`': [
    {
      run: typed('replication status --caught-up --site there'),
      empty: /^1: .*no enabled rule names this site/s,
      sealed: /^1: .*20 versions excluded/s,
      lost: /^1: .*20 keys wait/s,
    },
  ],
  '`replication verify --refill --lost`': [
    {
      run: async (scenes, state) => {
        const { Versions = [] } = await scenes.here.call('ListObjectVersions', {
          Bucket: state,
          Prefix: 'key-0',
        });
        const common = { bucket: `${state}-replica`, state: 'lost', held_by: 'current' };
        const objects = Versions.map(({ Key, VersionId }) => ({
          ...common,
          key: Key,
          version_id: VersionId,
        }));
        writeFileSync(scenes.path('lost.json'), JSON.stringify({ objects }));
        return scenes.here.attempt(
          `replication verify --refill --site there --lost ${scenes.path('lost.json')}`,
        );
      },
      empty: /^0: .*Queued 0 versions/s,
      sealed: /^1: .*1 cannot be sent/s,
      lost: /^0: .*20 keys wait.*Queued 1 version/s,
    },
  ],
  '`snapshot restore`: "It equals"': [
    {
      run: typed('snapshot restore STATE STATE-restored --yes'),
      empty: /^0: (?!.*It equals).*warning: there is nothing to restore/s,
      sealed: /^1: .*0 removed, 20 failed\nIt still differs/,
      lost: /^1: .*0 removed, 20 failed\nIt still differs/,
    },
  ],
  '`node remove`': [
    {
      run: typed('node remove 2', 'node remove 9'),
      empty: /^3: .*not in the ring/,
      sealed: /^2: .*drain it first/,
      lost: /^2: .*drain it first/,
    },
  ],
  '`reset`': [
    { run: ({ second }) => second.predastore('reset', '--yes'), ...always(/^1: .*nothing was deleted/) },
  ],
  '`node retire --force`, `node replace --force`': [
    {
      run: async (scenes, state) => {
        const retire = () => typed('node retire 2 --force', 'node retire 9 --force')(scenes, state);
        if (state === 'empty') return retire();
        let outcome;
        await scenes.whileStopped(async () => (outcome = await retire()), [scenes.second]);
        return outcome;
      },
      empty: /^3: .*there is no node 9/,
      sealed: /^1: .*cannot be read without node 2/s,
      lost: /^1: .*cannot be read without node 2/s,
    },
  ],
  '`status --wait`': [
    {
      run: patiently('status --wait --allow-unprotected'),
      empty: /^0: Healthy.*Stored: 0 objects/s,
      sealed: /^0: Healthy/,
      lost: /^124: /,
    },
  ],
  '`disk drain`, `disk remove`': [
    {
      run: async (scenes, state) => {
        if (state === 'empty') return scenes.here.attempt('disk remove 9');
        mkdirSync(scenes.path(`${state}-disk`));
        await scenes.here.run(`disk add ${scenes.path(`${state}-disk`)} --no-parity`);
        await scenes.here.run(`disk drain ${scenes.path(`${state}-disk`)}`);
        const remove = () => scenes.here.attempt(`disk remove ${scenes.path(`${state}-disk`)}`);
        return untilValue(remove, ({ code }) => code === 0, WAIT_MS);
      },
      empty: /^3: .*has no disk 9/,
      sealed: /^0: .*was removed/,
      lost: /^0: .*was removed/,
    },
  ],
  '`node drain --wait`, `node retire`, `node replace`': [
    {
      run: (scenes, state) =>
        state === 'empty'
          ? scenes.here.attempt('node drain 9 --wait')
          : undone(patiently('node drain 2 --wait'), 'node add 2')(scenes, state),
      empty: /^3: .*not in the ring/,
      sealed: /^0: .*node 2 +draining[^\n]* 0 shards/s,
      lost: /^124: /,
    },
  ],
  '`rs set --wait`': [
    {
      run: undone(patiently('rs set 1+1 --wait'), 'rs set 1+0 --force --wait'),
      empty: /^0: .*Re-encoding is done/s,
      sealed: /^0: .*Re-encoding is done/s,
      lost: /^124: (?!.*is done)/s,
    },
  ],
  '`class apply --wait`': [
    {
      run: async (scenes, state) => {
        if (state === 'empty') return scenes.here.attempt('class apply GLACIER_IR --wait');
        for (const node of [1, 2]) await scenes.here.run(`disk set 1 --kind ssd --node ${node}`);
        await scenes.here.run('class set STANDARD_IA --kind ssd --code 1+1');
        return undone(
          patiently('class apply STANDARD_IA --wait'),
          'class remove STANDARD_IA --apply --force --wait',
        )(scenes, state);
      },
      empty: /^2: .*has no definition/,
      sealed: /^0: STANDARD_IA is applied\. That moves \d\d objects/,
      lost: /^(1|124): /,
    },
  ],
  '`s3d rotate-key`': [
    { run: ({ here }) => here.machine.run(['s3d', 'rotate-key']), ...always(/^0: .*the key is in use/) },
  ],
  '`kms rotate`': [
    {
      run: typed('kms rotate alias/sealed'),
      empty: /^3: .*there is no key/,
      sealed: /^0: .*disabled +rotated/,
      lost: /^0: .*rotated/,
    },
  ],
  '`upgrade finalize`': [{ run: typed('upgrade finalize'), ...always(/^0: .*finalized already/) }],
  'backups: "N kept"': [
    {
      run: async ({ here }) => {
        await here.run('tasks start backups');
        return untilValue(
          () => here.attempt('tasks status backups'),
          ({ stdout }) => /^node 1 .* kept/.test(stdout),
          WAIT_MS,
        );
      },
      ...always(/^0: node 1 .*\d kept/),
    },
  ],
  '`webhook test`, `webhook list`': [
    {
      run: typed('webhook test hook', 'webhook test none'),
      empty: /^3: .*no webhook none/,
      sealed: /^0: The endpoint accepted/,
      lost: /^0: The endpoint accepted/,
    },
  ],
  revocations: [
    {
      run: async ({ here }, state) =>
        here.attempt(
          `key remove ${state === 'empty' ? 'PDSKNONE' : (await here.json('key add --admin')).access_key_id}`,
        ),
      empty: /^3: .*there is no key/,
      sealed: /^0: .*is revoked/,
      lost: /^0: .*is revoked/,
    },
  ],
  '`recovery accept`': [
    {
      run: async (scenes, state) => {
        if (state !== 'empty') await scenes.whileStopped((machine) => machine.json('recover', '--apply'));
        return scenes.here.attempt('recovery accept --yes');
      },
      empty: /^0: No recovery awaits/,
      sealed: /^0: The recovery is accepted/,
      lost: /^0: The recovery is accepted/,
    },
  ],
  '`lost discard`': [
    {
      run: typed('lost discard --all --yes'),
      empty: /^0: Discarded 0 objects/,
      sealed: /^0: Discarded 0 objects/,
      lost: /^0: .*Discarded 40 objects; 0 kept/s,
    },
  ],
};
