// The clusters that the simulation draws, and the steps of the manual that set them up.

import type { SeededChance } from '../../support/seeded-chance.ts';
import type { Host } from './host.ts';
import type { Operator } from './operator.ts';
import type { Settings, Site } from './site.ts';

export const SECOND_CLASS = 'STANDARD_IA';

export interface Shape {
  /** How often short runs have it, compared with the other shapes that fit. Each machine costs time. */
  readonly weight: number;
  readonly machines: number;
  /** The disks of each machine beside its data directory. */
  readonly furtherDisks: number;
  /** The erasure codes that fit. The cluster begins with any of them. */
  readonly codes: readonly string[];
  /** The failure domain of each machine. Absent: every machine is its own. */
  readonly domains?: readonly string[];
  /** The layouts that a second storage class may have. If each machine has two disks, it alone uses the second. */
  readonly classLayouts?: readonly string[];
}

export const SHAPES: Readonly<Record<string, Shape>> = {
  'one-disk': { weight: 12, machines: 1, furtherDisks: 0, codes: ['1+0'] },
  'two-disks': { weight: 20, machines: 1, furtherDisks: 1, codes: ['1+1'] },
  'four-disks': { weight: 30, machines: 1, furtherDisks: 3, codes: ['1+1', '2+1', '2+2'] },
  'four-disks-with-scratch': {
    weight: 8,
    ...{ machines: 1, furtherDisks: 3, codes: ['2+1', '2+2'] },
    classLayouts: ['--copies 1'],
  },
  'two-machines': { weight: 4, machines: 2, furtherDisks: 0, codes: ['1+1'] },
  'three-machines': { weight: 7, machines: 3, furtherDisks: 0, codes: ['2+1', '1+1', '1+2'] },
  'three-with-classes': {
    weight: 2,
    ...{ machines: 3, furtherDisks: 1, codes: ['2+1', '1+2'] },
    classLayouts: ['--copies 2', '--copies 3', '--code 2+1', '--code 2+1 --overflow STANDARD'],
  },
  'three-with-scratch': {
    weight: 1,
    ...{ machines: 3, furtherDisks: 0, codes: ['2+1', '1+2'] },
    classLayouts: ['--copies 1', '--copies 2'],
  },
  'four-machines': {
    weight: 1,
    machines: 4,
    furtherDisks: 0,
    codes: ['2+1', '3+1', '2+2'],
    classLayouts: ['--copies 2'],
  },
  'five-in-racks': {
    weight: 0.5,
    machines: 5,
    furtherDisks: 0,
    codes: ['3+2', '2+2'],
    domains: ['a', 'b', 'c', 'a', 'b'],
  },
};

/** Whether some objects may have no parity, so that any loss of a shard loses them. */
export function mayLackParity({ codes, classLayouts = [] }: Shape): boolean {
  return codes.includes('1+0') || classLayouts.includes('--copies 1');
}

/** Leaves only this code and this layout to draw from, if the shape has them. */
export function narrowed(shape: Shape, { code = '', classLayout = '' }): Shape {
  return {
    ...shape,
    ...(shape.codes.includes(code) && { codes: [code] }),
    ...(shape.classLayouts?.includes(classLayout) && { classLayouts: [classLayout] }),
  };
}

/** Intervals are short, so that every background task runs several times in a few minutes. */
export function drawSettings(chance: SeededChance, hasSmallLimits: boolean, needed: Settings = {}): Settings {
  const isPrompt = chance.chance(0.9);
  const drawn: Settings = {
    nats: { stream_messages: hasSmallLimits ? chance.pick([30, 100]) : 1000 },
    reclaim: { grace_seconds: isPrompt ? 10 : 30 },
    orphans: { grace_seconds: isPrompt ? 10 : chance.pick([10, 60]), interval_seconds: isPrompt ? 5 : 30 },
    repair: { interval_seconds: chance.pick([20, 20, 60]) },
    lifecycle: { interval_seconds: 10 },
    compaction: { interval_seconds: hasSmallLimits ? 10 : 300 },
    metadata_copies: { interval_seconds: chance.pick([60, 21_600]) },
  };
  const names = Object.keys({ ...drawn, ...needed });
  return Object.fromEntries(names.map((name) => [name, { ...drawn[name], ...needed[name] }]));
}

export async function setUp(
  site: Site,
  operator: Operator,
  shape: Shape,
  chance: SeededChance,
): Promise<void> {
  const { machines, domains, codes, classLayouts } = shape;
  await site.init();
  if (domains) await site.insist('node', 'set', '1', '--domain', domains[0]!);
  for (let at = 1; at < machines; at += 1)
    await site.join(['--parity', ...(domains ? ['--domain', domains[at]!] : [])]);
  await operator.settle();
  for (const host of site.hosts) await addDisks(site, host, shape);
  const code = chance.pick(codes);
  await site.insist('rs', 'set', code, '--wait');
  if (classLayouts === undefined) return;
  await site.insist('class', 'set', 'STANDARD', '--kind', shape.furtherDisks === 1 ? 'ssd' : 'hdd');
  await site.insist('class', 'apply', 'STANDARD');
  await site.insist(
    'class',
    'set',
    SECOND_CLASS,
    '--kind',
    'hdd',
    ...chance.pick(classLayouts).split(' '),
    '--force',
  );
  await site.insist('class', 'apply', SECOND_CLASS);
}

/** Gives a new machine the disks that the others have. */
export async function addDisks(site: Site, host: Host, { furtherDisks, classLayouts }: Shape): Promise<void> {
  const node = ['--node', String(host.id)];
  if (classLayouts) await site.insist(...kindCommand(host, furtherDisks));
  for (let count = 0; count < furtherDisks; count += 1) {
    const path = host.attachDisk();
    await site.insist('disk', 'add', path, '--parity', ...(classLayouts ? ['--kind', 'hdd'] : []), ...node);
    host.disks.push(path);
  }
}

/** Names the kind of the disk with the data directory. */
export function kindCommand({ id }: Host, furtherDisks: number): string[] {
  return ['disk', 'set', '1', '--kind', furtherDisks === 1 ? 'ssd' : 'hdd', '--node', String(id)];
}
