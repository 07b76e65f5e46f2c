// The runs in which one machine with a small disk grows, with the commands of the manual and no `rs set`. The
// disks may be unequal, and the first one may be full. The runs assert that:
//   G1. A command is refused only if room is short or the sizes differ. It then names both choices.
//   G2. With `--no-parity`, a full store gets room.
//   G3. Otherwise every object gets parity, also those written during the growth and during a reboot.
//   G4. An object does not depend on a new disk or machine before it has parity.

import { MIB } from '../../../src/base/core/limits.ts';
import { needing, type Context } from './context.ts';
import { LOSSES, loseShardDisk } from './faults.ts';
import { DATA_DIRECTORY, MISUSE, type Host, type Outcome } from './host.ts';
import { SETUP_FLAGS } from './site.ts';
import { Violation } from './violation.ts';

const OBJECT_BYTES = MIB / 4;
const FEW_BYTES = 4 * OBJECT_BYTES;
/** The shares of the first disk that are used when the store grows. */
const FILLS = [0.1, 0.1, 0.5, 0.75, 1];
const ELECTION_MS = 60_000;
/** Both the repair sweep and the balancing of disks come within this time. */
const MOVES_MS = 150_000;

/** A disk or a machine that is about to be added. */
interface Newcomer {
  readonly bytes: number;
  add(...flags: readonly string[]): Promise<Outcome>;
  lose(): void;
}

export const GROWTH: Readonly<Record<string, (context: Context) => Promise<void>>> = {
  'a second disk brings parity': (context) => grow(context, newDisk, 1),
  'a second machine brings parity': needing({ weight: 0.3 }, (context) => grow(context, newMachine, 1)),
  'three machines bring parity': needing({ weight: 0.3 }, (context) => grow(context, newMachine, 2)),
  'a new disk is lost before it has its copies': (context) => loseEarly(context, newDisk),
  'a new machine is lost before it has its copies': needing({ weight: 0.2 }, (context) =>
    loseEarly(context, newMachine),
  ),
};

async function grow(context: Context, prepare: typeof newDisk, count: number): Promise<void> {
  const { site, clients, chance, checks } = context;
  const fill = chance.pick(FILLS);
  await store(context, fill);
  const newcomers = [await prepare(context)];
  if (!(await addOrChoose(context, newcomers[0]!, fill))) return;
  await writeSome(context);
  while (newcomers.length < count) {
    newcomers.push(await prepare(context));
    requireSuccess(await newcomers.at(-1)!.add());
    await writeSome(context);
  }
  await untilProtected(context);
  await clients.do((workload) => workload.addServers(site.natsUrls));
  for (const host of site.hosts) await reboot(context, host);
  const unit = site.hosts.length === 1 ? 'disks' : 'machines';
  if (checks.survival()[unit] < 1) throw new Violation(`some objects survive no failed ${unit}`);
  // The loss of the only metadata member needs a recovery, which disasters.ts runs.
  if (count > 1) LOSSES['the machine is lost']!({ ...context, host: chance.pick(site.hosts) });
  else newcomers[0]!.lose();
  await clients.do(({ filler }) => filler.read(1));
}

async function loseEarly(context: Context, prepare: typeof newDisk): Promise<void> {
  const { site, clients } = context;
  await store(context, 0.25);
  const newcomer = await prepare(context);
  requireSuccess(await newcomer.add('--parity'));
  const pause = async () => {
    while ((await site.run(site.hosts[0]!, 'rs', 'pause')).code !== 0) await site.time.sleep(10);
  };
  await site.within('re-encoding is paused', pause());
  await site.time.sleep(MOVES_MS);
  newcomer.lose();
  await clients.do(({ filler }) => filler.read(1));
}

async function store({ clients, operator }: Context, fill: number): Promise<void> {
  const { available_bytes: bytes } = (await operator.settle()).capacity!;
  await clients.do(({ filler }) => filler.begin(OBJECT_BYTES));
  await clients.do(({ filler }) => (fill === 1 ? filler.fill() : filler.write(fill * bytes!, 'new')));
  await clients.do(({ filler }) => (filler.patienceMs = ELECTION_MS));
}

/** Resolves with false if the operator has chosen space instead of parity. */
async function addOrChoose(context: Context, newcomer: Newcomer, fill: number): Promise<boolean> {
  const { site, clients, chance, operator } = context;
  const firstBytes = site.hosts[0]!.machine.files.diskAt(DATA_DIRECTORY).totalBytes;
  const ratio = Math.max(newcomer.bytes / firstBytes, firstBytes / newcomer.bytes);
  const outcome = await newcomer.add();
  if (outcome.code === 0 && (fill > 0.7 || ratio > 2.5))
    throw new Violation(
      `a store that is ${fill} full has grown by a size ratio of ${ratio} without a question`,
    );
  if (outcome.code === 0) return true;
  const namesChoices = /With --parity .* fit.* With --no-parity .* fit/.test(outcome.stderr);
  if (outcome.code !== MISUSE || !namesChoices || (fill <= 0.5 && ratio === 1)) requireSuccess(outcome);
  if (outcome.stderr.includes('with --parity or') && chance.chance(0.8)) {
    requireSuccess(await newcomer.add('--parity'));
    return true;
  }
  requireSuccess(await newcomer.add('--no-parity'));
  await operator.verdict();
  await site.time.sleep(10_000);
  if ((await writeSome(context)) < FEW_BYTES) throw new Violation('--no-parity has brought no room');
  await clients.do(({ filler }) => filler.read(1));
  return false;
}

function writeSome({ clients }: Context): Promise<number> {
  return clients.do(({ filler }) => filler.write(FEW_BYTES, 'new'));
}

async function untilProtected({ site }: Context): Promise<void> {
  await site.insist('status', '--wait');
  const statuses = [...(await site.statuses()).values()];
  if (statuses.some(({ lowest_parity: parity }) => parity !== 1))
    throw new Violation('"status --wait" has ended, although some objects have no parity');
}

async function reboot(context: Context, host: Host): Promise<void> {
  await context.site.within(`${host.name} stops`, host.stop());
  await writeSome(context);
  host.start();
  await context.site.until(`${host.name} is ready`, () => host.isReady);
  await untilProtected(context);
}

function newDisk(context: Context): Promise<Newcomer> {
  const { site, host } = context;
  const path = host.attachDisk();
  return Promise.resolve({
    bytes: host.machine.files.diskAt(path).totalBytes,
    add: async (...flags) => {
      const outcome = await site.run(host, 'disk', 'add', path, ...flags);
      if (outcome.code === 0) host.disks.push(path);
      else if (host.machine.files.list(path).length > 0) throw new Violation(`a refusal has changed ${path}`);
      return outcome;
    },
    lose: () => loseShardDisk(context, path),
  });
}

async function newMachine(context: Context): Promise<Newcomer> {
  const { site } = context;
  const host = site.newHost();
  const { token } = JSON.parse((await site.insist('token', 'add', '--json')).stdout);
  return {
    bytes: host.machine.files.diskAt(DATA_DIRECTORY).totalBytes,
    add: async (...flags) => {
      const outcome = await site.run(host, 'join', token, ...flags, ...SETUP_FLAGS);
      if (outcome.code === 0) await site.start(host);
      return outcome;
    },
    lose: () => LOSSES['the machine is lost']!({ ...context, host }),
  };
}

function requireSuccess({ code, stderr }: Outcome): void {
  if (code !== 0) throw new Violation(`the store cannot grow: ${stderr}`);
}
