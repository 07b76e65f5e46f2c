// The episodes in which days pass, or the clock of one machine is wrong. A node and its NATS server share
// that clock. The clients judge by the true time what is deleted meanwhile (workload/dated-items.ts).

import { DAY_MS } from '../../../src/base/platform/clock.ts';
import type { Context } from './context.ts';
import { cutPower, endOutages } from './faults.ts';

const MINUTE_MS = 60_000;
/** Without a majority, a deletion may be early by the sum of these (docs/reference/clocks.md). */
const DOWNTIME_MS_MAX = 3 * DAY_MS;
const SET_BACK_MS_MAX = DAY_MS;
const ERRORS_MS = [4 * MINUTE_MS, 20 * MINUTE_MS, 2 * DAY_MS, 400 * DAY_MS, 400 * DAY_MS, 5_000 * DAY_MS];
/** The nodes compare their clocks and apply the lifecycle rules within this time. */
const RULES_RUN_MS = 25_000;

export const CLOCKS: Readonly<Record<string, (context: Context) => Promise<void>>> = {
  'a clock is ahead': (context) => withWrongClock(context, [context.chance.pick(ERRORS_MS)]),
  'a clock is behind': (context) => withWrongClock(context, [-context.chance.pick(ERRORS_MS)]),
  // Each step looks like a weekend without power.
  'a clock gains days at every start': (context) =>
    withWrongClock(
      context,
      [2.5, 5, 7.5].map((days) => days * DAY_MS),
    ),
  'days pass': async (context) => {
    await context.clients.do((workload) => workload.dated.add());
    await passDays(context);
    await awaitRules(context);
  },
};

/** The machines are either off meanwhile, or their clocks advance without any event. */
export async function passDays(context: Context): Promise<void> {
  const { site, clients, chance, operator } = context;
  const [days, isOff] = [chance.pick([2.5, 3.5, 9]), chance.chance(0.5)];
  await clients.do((workload) => workload.pause());
  await clients.do((workload) => workload.dated.check());
  if (isOff) for (const host of site.hosts) cutPower({ ...context, host });
  site.note(`${days} days pass${isOff ? ' without power' : ''}`);
  if (isOff) operator.unconfirmedMs += days * DAY_MS;
  site.time.skippedMs += days * DAY_MS;
  endOutages(context);
  await operator.settle();
  await site.time.sleep(RULES_RUN_MS);
}

/** Once the operator has ended every hold, all that is overdue has to disappear. */
export async function awaitRules({ site, clients, operator }: Context): Promise<void> {
  // A weekend without power and a corrected clock need no operator, and neither do machines that agree.
  if (site.hosts.length === 1 && operator.unconfirmedMs > DOWNTIME_MS_MAX) await operator.confirmClock();
  await operator.recovery.endHolds();
  await clients.do((workload) => workload.dated.check({ awaitsRules: true }));
  await clients.check();
}

/** Gives a clock each of these errors in turn, and then corrects it. */
async function withWrongClock(drawn: Context, errorsMs: readonly number[]): Promise<void> {
  const { site, clients, chance, operator } = drawn;
  const context = chance.chance(0.6) ? await onLeader(drawn) : drawn;
  const earlyMsMax = site.hosts.length >= 3 ? 0 : DOWNTIME_MS_MAX + (errorsMs[0]! < 0 ? SET_BACK_MS_MAX : 0);
  await clients.do(({ dated }) => {
    dated.earlyMsMax = Math.max(dated.earlyMsMax, earlyMsMax);
    return dated.add();
  });
  for (const errorMs of errorsMs) {
    await setClock(context, errorMs, errorsMs.length > 1 || chance.chance(0.5));
    await site.time.sleep(RULES_RUN_MS);
    await clients.do(({ dated }) => dated.look());
  }
  // Without a majority, locks and dates follow a clock that is behind.
  if (chance.chance(0.3) && (errorsMs[0]! > 0 || site.hosts.length >= 3)) await leaveUnattended(context);
  await clients.do(({ dated }) => dated.add({ isClockWrong: true }));
  if (chance.chance(0.6)) await context.type('backups', 'start');
  await site.time.sleep(2_000);
  await setClock(context, 0, chance.chance(0.5));
  await clients.check();
  await operator.settle();
  if (chance.chance(0.6)) await CLOCKS['days pass']!(context);
}

async function onLeader(context: Context): Promise<Context> {
  const [host = context.host] =
    [...(await context.site.statuses())].find(([, status]) => status.is_leader) ?? [];
  return { ...context, host };
}

/** The rules have to run although no operator corrects the clock. */
async function leaveUnattended({ site, clients, operator }: Context): Promise<void> {
  // The recovery of an earlier episode would hold the rules.
  await operator.recovery.endHolds();
  await clients.do((workload) => workload.pause());
  site.note('9 days pass with the wrong clock');
  site.time.skippedMs += 9 * DAY_MS;
  await clients.do(({ dated }) => dated.check({ awaitsRules: true }));
  await clients.do((workload) => workload.run());
}

async function setClock(context: Context, errorMs: number, restarts: boolean): Promise<void> {
  const { site, clients, host, chance } = context;
  if (restarts && chance.chance(0.5)) cutPower(context);
  else if (restarts) await site.within(`${host.name} stops`, host.stop());
  if (site.hosts.length < 3) await clients.do((workload) => (workload.clockAheadMs = errorMs));
  site.note(`the clock of ${host.name} is off by ${errorMs / MINUTE_MS} minutes`);
  host.machine.skewMs = errorMs;
  host.machine.boot();
  host.start();
}
