// The episodes of a run on small disks, which the clients fill. They assert that:
//   S1. What fits is within a tenth of what the verdict has promised.
//   S2. A full disk costs no write a shard, or a failure that it survives. The write gets 507 instead.
//   S3. Reads and deletions work on full disks.
//   S4. After a deletion, writes return within the grace and two minutes.

import { MIB } from '../../../src/base/core/limits.ts';
import { UNITS } from '../../support/durability/survival.ts';
import type { SeededChance } from '../../support/seeded-chance.ts';
import type { Context } from './context.ts';
import { cutPower, endOutages } from './faults.ts';
import { DATA_DIRECTORY, type Host } from './host.ts';
import type { Shape } from './shapes.ts';
import { DISK_SCALE } from './small-limits.ts';
import { Violation } from './violation.ts';

const SMALLEST_DISK_BYTES = (1024 * MIB) / DISK_SCALE;
const SHARD_BYTES = SMALLEST_DISK_BYTES / 128;
const PROMISE_TOLERANCE = 0.1;
const RETURN_MS = 120_000;
/** This share of the deleted bytes must fit again. The metadata and other programs may take the rest. */
const RETURNED_SHARE = 1 / 3;
/** Without holes, a little dead space is freed only as writes need it (docs/reference/disk-states.md). */
const ON_DEMAND_MS = 60_000;
const POLL_MS = 5_000;
/** The time in which a node notices a fault, or its end, and restarts its NATS server. */
const FAULT_PATIENCE_MS = 60_000;

/** Returns a function that gives the size of each new disk. In most runs the sizes differ. */
export function drawDiskSizes(chance: SeededChance, { machines, furtherDisks }: Shape): () => number {
  const factors = chance.shuffled(chance.pick([[1], [1, 3], [1, 1, 3], [1, 1.5, 2]]));
  const least = Math.min(...factors.slice(0, machines * (1 + furtherDisks)));
  let disks = 0;
  return () => (SMALLEST_DISK_BYTES * factors[disks++ % factors.length]!) / least;
}

/** Fills the empty cluster. */
export async function fillAsPromised(context: Context): Promise<void> {
  const { site, clients, operator, checks } = context;
  const [status] = (await site.statuses()).values();
  await clients.do(({ filler }) => filler.begin(SHARD_BYTES * status!.data_shards!));
  await clients.do(({ filler }) => filler.write(16 * SHARD_BYTES, 'new'));
  await site.time.sleep(POLL_MS);
  const promisedBytes = (await operator.settle()).capacity!.available_bytes!;
  const before = checks.survival();
  const storedBytes = await fill(context);
  const after = checks.survival();
  for (const unit of UNITS.filter((one) => after[one] < before[one]))
    throw new Violation(
      `on full disks, objects survive ${after[unit]} failed ${unit} instead of ${before[unit]}`,
    );
  const outcome = `the verdict has promised ${promisedBytes} bytes, and ${storedBytes} fit`;
  if (Math.abs(storedBytes - promisedBytes) > PROMISE_TOLERANCE * promisedBytes) throw new Violation(outcome);
  site.note(outcome);
}

export const SPACE: Readonly<Record<string, (context: Context) => Promise<void>>> = {
  'a tenth of the objects is deleted': async (context) => {
    await fill(context);
    await awaitRoom(context, await deleteShare(context, 0.1));
  },
  'all clients work on full disks': async (context) => {
    const { site, clients } = context;
    await fill(context);
    for (let bursts = 0; bursts < 3; bursts += 1) {
      await clients.do((workload) => workload.burst());
      await site.time.sleep(POLL_MS);
    }
    await clients.do((workload) => workload.pause());
    await fill(context);
    await awaitRoom(context, await deleteShare(context, 0.4));
  },
  'objects are overwritten': async (context) => {
    await fill(context);
    const deletedBytes = await deleteShare(context, 0.25);
    for (let rounds = 0; rounds < 8; rounds += 1) await awaitRoom(context, deletedBytes, 'existing');
    await requireAllShards(context);
  },
  'another program takes the remaining space': async (context) => {
    const { site, chance } = context;
    await fill(context);
    const host = fullestHost(context);
    await duringFaults(context, async () => {
      takeRemainingSpace({ ...context, host });
      await site.time.sleep(chance.pick([0, 20_000]));
      await awaitRoom(context, await deleteShare(context, 0.4));
    });
  },
  'outages come while space is freed': async (context) => {
    await fill(context);
    const deletedBytes = await deleteShare(context, 0.4);
    await duringFaults(context, async () => {
      await untilSegmentsChange(context);
      await context.interrupt();
      await context.clients.do((workload) => workload.pause());
    });
    await awaitRoom(context, deletedBytes);
  },
  'the power is cut while space is freed': async (context) => {
    const { site, chance } = context;
    await fill(context);
    const host = fullestHost(context);
    const deletedBytes = await deleteShare(context, 0.4);
    await duringFaults(context, async () => {
      if (chance.chance(0.3)) takeRemainingSpace({ ...context, host });
      for (let cuts = chance.integer(1, 4); cuts > 0; cuts -= 1) {
        if (!(await untilSegmentsChange({ ...context, host }))) break;
        site.note(`the power of ${host.name} is cut`);
        cutPower({ ...context, host });
        await site.time.sleep(1_000);
        host.boot();
      }
      await awaitRoom(context, deletedBytes);
    });
  },
};

/** Returns the bytes that have fitted. */
async function fill(context: Context): Promise<number> {
  const { clients, operator } = context;
  const storedBytes = await clients.do(({ filler }) => filler.fill());
  await requireAllShards(context);
  await operator.verdict();
  await clients.do(({ filler }) => filler.read(0.03));
  return storedBytes;
}

async function requireAllShards({ site, checks }: Context): Promise<void> {
  // The last shard of a write may arrive after its reply.
  await site.time.sleep(1_000);
  const [first] = checks.incompleteBlobs();
  if (first !== undefined) throw new Violation(`a write was acknowledged on full disks, and ${first}`);
}

function deleteShare({ clients }: Context, share: number): Promise<number> {
  return clients.do(({ filler }) => filler.delete(share));
}

/** The clients either keep trying, or write only at the end of the time. */
async function awaitRoom(
  { site, clients, chance }: Context,
  deletedBytes: number,
  keys: 'new' | 'existing' = 'new',
): Promise<void> {
  const { time } = site;
  const [startedMs, limitMs] = [time.nowMs, site.graceMs + RETURN_MS];
  let leftBytes = Math.ceil(RETURNED_SHARE * deletedBytes);
  const hasHoles = site.hosts.every(({ machine }) => machine.files.hasHoles);
  if (keys === 'new' && chance.chance(0.15)) await time.sleep(limitMs - (hasHoles ? 0 : ON_DEMAND_MS));
  for (;;) {
    leftBytes -= await clients.do(({ filler }) => filler.write(leftBytes, keys));
    await clients.do(({ filler }) => filler.read(0.01));
    const waitedMs = Math.round(time.nowMs - startedMs);
    if (leftBytes <= 0) return site.note(`writes have returned after ${waitedMs} ms`);
    const free = site.hosts.map((host) => disksOf(host).map(({ availableBytes }) => availableBytes));
    if (waitedMs >= limitMs)
      throw new Violation(
        `writes still fail ${waitedMs} ms after ${deletedBytes} bytes were deleted; the disks have ${free.join('; ')} bytes free`,
      );
    await time.sleep(Math.min(POLL_MS, limitMs - waitedMs));
  }
}

/** Requests may fail meanwhile, and writes may lack shards until the repair. */
async function duringFaults(context: Context, faults: () => Promise<void>): Promise<void> {
  const { site, clients, operator, checks } = context;
  await clients.do(({ filler }) => (filler.patienceMs = FAULT_PATIENCE_MS));
  await faults();
  endOutages(context);
  await operator.settle();
  await site.until('every blob has its shards', () => checks.incompleteBlobs().length === 0);
  await clients.do(({ filler }) => (filler.patienceMs = 0));
}

function takeRemainingSpace({ site, host, chance }: Context): void {
  const leftBytes = chance.pick([0, SMALLEST_DISK_BYTES / 64]);
  const hosts = chance.chance(0.5) ? site.hosts : [host];
  // Deleting cannot make up for the unused part of a large disk.
  for (const one of hosts)
    for (const disk of disksOf(one).filter(
      ({ availableBytes, totalBytes }) => availableBytes < totalBytes / 8,
    )) {
      disk.fill(leftBytes);
      site.note(`another program leaves ${leftBytes} bytes on ${disk.path} of ${one.name}`);
    }
}

/** Resolves between two steps of the node's work on its segments. False if it has no such work. */
async function untilSegmentsChange({ site, host, chance }: Context): Promise<boolean> {
  const { time } = site;
  const { files } = host.machine;
  const paths = [DATA_DIRECTORY, ...host.disks].flatMap((path) => files.filesBelow(path));
  const segments = paths.filter((path) => path.endsWith('.seg'));
  const [startVersion, endMs] = [files.version, time.nowMs + site.graceMs + RETURN_MS / 2];
  const isChanged = (path: string): boolean => (files.versionOf(path) || Infinity) > startVersion;
  for (let seen = startVersion; seen === files.version || !segments.some(isChanged); await time.sleep(2)) {
    if (time.nowMs > endMs) return false;
    seen = files.version;
  }
  await time.sleep(chance.pick([0, 10, 100]) * chance.fraction());
  return true;
}

function fullestHost({ site }: Context): Host {
  const freeBytesOf = (host: Host) => Math.min(...disksOf(host).map((disk) => disk.availableBytes));
  return site.hosts.toSorted((one, other) => freeBytesOf(one) - freeBytesOf(other))[0]!;
}

function disksOf({ machine, disks }: Host) {
  return [DATA_DIRECTORY, ...disks].map((path) => machine.files.diskAt(path));
}
