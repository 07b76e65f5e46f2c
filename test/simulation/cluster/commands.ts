// What the operator does on purpose, also during faults. Any command may be refused or fail. None asks for
// less protection than the shape's codes have, unless it says `--force`.

import type { SeededChance } from '../../support/seeded-chance.ts';
import { needing, type Context } from './context.ts';
import { LOSSES } from './faults.ts';
import { addDisks, mayLackParity, SECOND_CLASS, type Shape } from './shapes.ts';

const MACHINES_MAX = 5;
const DISKS_MAX = 3;

type Command = (context: Context) => Promise<unknown> | undefined;

const sometimes = (chance: SeededChance, flag: string): string[] => (chance.chance(0.5) ? [flag] : []);
const hasClasses = ({ classLayouts }: Shape): boolean => classLayouts !== undefined;
const atLeast = (count: number) => (shape: Shape) => shape.machines >= count;

const CHANGES_OF_CODE: Readonly<Record<string, Command>> = {
  'rs set': needing({ fits: ({ codes }) => codes.length > 1, weight: 5 }, ({ type, shape, chance }) =>
    type(
      'rs',
      'set',
      chance.pick(shape.codes),
      ...sometimes(chance, '--force'),
      ...sometimes(chance, '--wait'),
    ),
  ),
  'class set': needing(
    { fits: hasClasses, weight: 2 },
    ({ type, shape: { classLayouts }, chance }) =>
      classLayouts &&
      type(
        'class',
        'set',
        SECOND_CLASS,
        '--kind',
        'hdd',
        ...chance.pick(classLayouts).split(' '),
        ...sometimes(chance, '--force'),
      ).then(() => type('class', 'apply', SECOND_CLASS, ...sometimes(chance, '--wait'))),
  ),
};

/** Each returns undefined if it does not apply to the cluster. */
export const COMMANDS: Readonly<Record<string, Command>> = {
  ...CHANGES_OF_CODE,
  // The blobs of STANDARD lose their kind of disk and get it again, while new ones spread over all disks.
  'class remove': needing(
    { fits: hasClasses },
    ({ type, shape: { classLayouts, furtherDisks }, chance, site }) =>
      classLayouts &&
      type('class', 'remove', 'STANDARD', '--apply')
        .then(() => site.time.sleep(chance.integer(1_000, 20_000)))
        .then(() => type('class', 'set', 'STANDARD', '--kind', furtherDisks === 1 ? 'ssd' : 'hdd'))
        .then(() => type('class', 'apply', 'STANDARD', ...sometimes(chance, '--wait'))),
  ),
  'rs pause': needing({ fits: ({ codes }) => codes.length > 1 }, (context) => {
    const { type, shape, chance, operator } = context;
    if (shape.codes.length === 1) return undefined;
    const isLimit = chance.chance(0.25);
    return type('rs', ...(isLimit ? ['limit', '1'] : ['pause'])).then(() => {
      operator.hasPaused ||= !isLimit;
      return CHANGES_OF_CODE[shape.classLayouts && chance.chance(0.7) ? 'class set' : 'rs set']!(context);
    });
  }),
  status: ({ type, chance, site }) =>
    site.time
      .sleep(chance.integer(0, 10_000))
      .then(() => type('status', chance.pick(['--wait', '--caught-up']))),
  'disk add': needing(
    { fits: (shape) => shape.furtherDisks < DISKS_MAX && !hasClasses(shape) && !mayLackParity(shape) },
    ({ type, host, shape }) => {
      if (host.disks.length >= DISKS_MAX || shape.classLayouts || shape.codes[0] === '1+0') return undefined;
      const path = host.attachDisk();
      return type('disk', 'add', path, '--node', String(host.id)).then(
        (outcome) => outcome?.code === 0 && host.disks.push(path),
      );
    },
  ),
  'disk drain': needing(
    { fits: ({ furtherDisks }) => furtherDisks > 0, weight: 3 },
    ({ type, host, chance, site }) => {
      if (host.disks.length === 0) return undefined;
      const disk = [chance.pick(host.disks), '--node', String(host.id)];
      return type('disk', 'drain', ...disk)
        .then(() => site.time.sleep(chance.integer(1_000, 30_000)))
        .then(() => type('disk', 'add', ...disk));
    },
  ),
  'node set': needing({ fits: atLeast(2) }, ({ type, host, chance, site }) =>
    site.hosts.length > 1
      ? type('node', 'set', String(host.id), '--weight', chance.pick(['0.2', '1', '4']))
      : undefined,
  ),
  'node drain': needing({ fits: atLeast(4) }, ({ type, host, chance, site }) =>
    site.hosts.length > 3
      ? type('node', 'drain', String(host.id))
          .then(() => site.time.sleep(chance.integer(1_000, 40_000)))
          .then(() => type('node', 'add', String(host.id)))
      : undefined,
  ),
  'metadata move': needing({ fits: ({ machines }) => machines === 4 }, ({ type, host, chance, site }) =>
    site.hosts.length === 4
      ? type('metadata', 'move', String(host.id), String(chance.pick(site.hosts).id))
      : undefined,
  ),
  // The machine may be lost meanwhile, and by default the command waits longer than an episode may last.
  restart: ({ type, host }) => type('restart', '--node', String(host.id), '--timeout', '60s'),
  'start a task': needing({ weight: 3 }, ({ type, chance }) =>
    type(chance.pick(['repair', 'scrub', 'orphans', 'backups']), 'start'),
  ),
};

/** These have to succeed, so they run beside clients but not beside faults. */
export const PROCEDURES: Readonly<Record<string, Command>> = {
  join: ({ site, shape }) =>
    site.hosts.length < MACHINES_MAX ? site.join().then((host) => addDisks(site, host, shape)) : undefined,
  'node replace': needing({ fits: atLeast(3) }, ({ site, operator, host }) =>
    site.hosts.length >= 3 ? operator.replace(host) : undefined,
  ),
  'a lost machine is replaced at once': needing({ fits: atLeast(3) }, (context) => {
    const { site, operator, host } = context;
    if (site.hosts.length < 3 || operator.tolerated === 0) return undefined;
    LOSSES['the machine is lost']!(context);
    return operator.replace(host, { mustBegin: true });
  }),
  'node retire': needing({ fits: atLeast(4) }, (context) =>
    context.site.hosts.length > 3 ? retire(context) : undefined,
  ),
};

/** The command has to refuse if the code has more shards than there would be machines. */
async function retire({ site, operator, host }: Context): Promise<void> {
  const command = ['node', 'retire', String(host.id)];
  const { code, stderr } = await site.run(site.console!, ...command);
  if (stderr.includes('the node failures tolerated would fall')) return;
  if (code !== 0) await site.insist(...command);
  operator.remove(host);
}
