// What the operator does on purpose, also during faults. Any command may be refused or fail. None asks for
// less protection than the shape's codes have, unless it says `--force`.

import type { SeededChance } from '../../support/seeded-chance.ts';
import { needing, type Context } from './context.ts';
import { mayLackParity, SECOND_CLASS, type Shape } from './shapes.ts';

const DISKS_MAX = 3;

type Command = (context: Context) => Promise<unknown> | undefined;

const sometimes = (chance: SeededChance, flag: string): string[] => (chance.chance(0.5) ? [flag] : []);
/** The work that a command has begun may be running or done after this time. */
const drawPauseMs = (chance: SeededChance): number =>
  chance.pick([300, 3_000, 3_000, 20_000]) * chance.fraction();
const hasClasses = ({ classLayouts }: Shape): boolean => classLayouts !== undefined;
const atLeast = (count: number) => (shape: Shape) => shape.machines >= count;

const CHANGES_OF_CODE: Readonly<Record<string, Command>> = {
  // At least one of the two codes is new, and the second may come while the first is being applied.
  'rs set': needing(
    { fits: ({ codes }) => codes.length > 1, weight: 1.5 },
    async ({ type, shape, chance, site }) => {
      for (const code of chance.shuffled(shape.codes).slice(0, 2)) {
        await site.time.sleep(chance.integer(0, 400));
        await type(
          'rs',
          'set',
          code,
          ...(chance.chance(0.8) ? ['--force'] : []),
          ...sometimes(chance, '--wait'),
        );
      }
    },
  ),
  'class set': needing(
    { fits: ({ classLayouts = [] }) => classLayouts.length > 1, weight: 0.5 },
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
        .then(() => site.time.sleep(drawPauseMs(chance)))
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
    { fits: ({ furtherDisks }) => furtherDisks > 0, weight: 1.5 },
    ({ type, host, chance, site }) => {
      if (host.disks.length === 0) return undefined;
      const disk = [chance.pick(host.disks), '--node', String(host.id)];
      return type('disk', 'drain', ...disk)
        .then(() => site.time.sleep(drawPauseMs(chance)))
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
          .then(() => site.time.sleep(drawPauseMs(chance)))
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
  'start a task': needing({ weight: 0.5 }, ({ type, chance }) =>
    type('tasks', 'start', chance.pick(['repair', 'scrub', 'orphans', 'backups'])),
  ),
};
