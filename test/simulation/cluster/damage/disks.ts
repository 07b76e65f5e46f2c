// Disks that are read-only or unmounted, and changes of disks that fail (docs/reference/disk-states.md).

import type { Context } from '../context.ts';
import { endOutages } from '../faults.ts';
import { Violation } from '../violation.ts';
import { disksOf, kill, NOTICED_MS, send, start, stop, type Case } from './steps.ts';
import { filesNamed, withFileFaults, type FileFault } from './tampering.ts';

const LIST_FAULT: FileFault = [/disks\.json\./, 'open'];
/** They spare the other disks, which may be moving shards and would rightly become read-only. */
const openingFaults = (path: string): readonly FileFault[] => [
  [new RegExp(`^${path}/(.*/)?probe$`), 'write'],
  [new RegExp(`^${path}/.*/data\\.mdb$`), 'open'],
  [new RegExp(`^${path}/index$`), 'write'],
  [new RegExp(`^${path}/state\\.new$`), 'write'],
  LIST_FAULT,
];

const START_FAULTS: readonly FileFault[] = [
  LIST_FAULT,
  [/maintenance\.json\./, 'open'],
  [/metadata-copies$/, 'scandir'],
  [/metadata-copies\/./, 'write'],
  [/^\/mnt\/disk\d+$/, 'statfs'],
];
/** They hit the header of a new segment, and the first row of a new sidecar. */
const WRITE_FAULTS: readonly FileFault[] = [
  [/^\/mnt\/.*\.seg$/, 'write'],
  [/^\/mnt\/.*\.idx$/, 'write', 2],
];

function anyDisk({ host, chance }: Context) {
  return host.machine.files.diskAt(chance.pick(host.disks));
}

export const DISK_CASES: Readonly<Record<string, Case>> = {
  'a disk is read-only at a start': async (context) => {
    const disk = anyDisk(context);
    await send(context, 10, 'new objects');
    await context.chance.pick([stop, kill])(context);
    disk.isReadOnly = true;
    await start(context);
    await requireState(context, disk.path, 'read-only');
    await send(context, 20, 'reads');
    await stop(context);
    await withFileFaults(context, [[new RegExp(`^${disk.path}/.*\\.seg$`), 'open']], () => start(context));
    endOutages(context);
  },
  'a disk is unmounted': async (context) => {
    const { host, checks, chance } = context;
    const disk = anyDisk(context);
    await send(context, 10, 'new objects');
    if (chance.chance(0.5)) await stop(context);
    disk.unmount();
    checks.noteDamage(host.machine, 'lost');
    await start(context);
    await send(context, 20, 'new objects');
    await context.site.time.sleep(NOTICED_MS);
    await requireState(context, disk.path, 'failed');
    const written = host.machine.files.list(disk.path);
    if (written.length > 0)
      throw new Violation(`the bare mount point ${disk.path} has got ${written.join()}`);
    disk.remount();
  },
  'changes of disks fail': async (context) => {
    const { site, host, chance } = context;
    const path = host.attachDisk();
    for (const fault of chance.shuffled(openingFaults(path)))
      await requireNoChange(context, fault, 'add', path);
    await withFileFaults(context, [[/^\/mnt$/, 'open']], () => site.require(host, 'disk', 'add', path));
    await requireNoChange(context, LIST_FAULT, 'set', path, '--kind', 'ssd');
    await requireNoChange(context, LIST_FAULT, 'drain', path);
    await send(context, 15, 'new objects');
    await site.require(host, 'disk', 'drain', path);
    await site.within(`${path} is drained`, untilDrained(context, path));
    await requireNoChange(context, LIST_FAULT, 'remove', path);
    await site.require(host, 'disk', 'remove', path);
  },
  'single calls on segments fail': async (context) => {
    await stop(context);
    const newest = filesNamed(context, anyDisk(context).path, /\.idx$/).slice(-1);
    // A start opens the newest sidecar a third time, to look for a torn row.
    const tails = newest.map((path): FileFault => [new RegExp(path), 'open', 2]);
    await withFileFaults(context, tails, () => start(context));
    await context.operator.settle();
    for (const fault of WRITE_FAULTS)
      await withFileFaults(context, [fault], () => send(context, 25, 'new objects'));
  },
  'single files fail at a start': async (context) => {
    await stop(context);
    await withFileFaults(context, START_FAULTS, async () => {
      await start(context);
      for (const task of ['scrub', 'backups']) await context.type('tasks', 'start', task);
      await context.site.time.sleep(1_000);
    });
  },
};

async function untilDrained(context: Context, path: string): Promise<void> {
  while (!(await disksOf(context)).some((disk) => disk.path === path && disk.state === 'drained'))
    await context.site.time.sleep(1_000);
}

async function requireState(context: Context, path: string, wanted: string): Promise<void> {
  const disk = (await disksOf(context)).find((one) => one.path === path);
  if (disk?.state !== wanted) throw new Violation(`${path} is not ${wanted}: ${JSON.stringify(disk)}`);
}

async function requireNoChange(
  context: Context,
  fault: FileFault,
  ...args: readonly string[]
): Promise<void> {
  const { site, host } = context;
  const list = async () => JSON.stringify(await disksOf(context), ['path', 'state', 'kind']);
  const before = await list();
  // The node may also write its list in the background.
  const { code } = await withFileFaults(context, Array(99).fill(fault), () =>
    site.run(host, 'disk', ...args),
  );
  const after = await list();
  if (code === 0 || after !== before)
    throw new Violation(
      `"disk ${args.join(' ')}" ends with ${code} after an error, and turns ${before} into ${after}`,
    );
}
