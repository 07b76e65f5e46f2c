// The episodes in which days pass, or the clocks of machines are wrong. A node and its NATS server share
// a clock. The clients judge by the true time what is deleted meanwhile (workload/dated-items.ts).

import { DAY_MS } from '../../../src/base/platform/clock.ts';
import type { Context } from './context.ts';
import { cutPower, endOutages } from './faults.ts';
import type { Host } from './host.ts';

const MINUTE_MS = 60_000;
/** The limits of docs/reference/clocks.md. */
const AT_ONCE_MS = 3 * DAY_MS;
const ORDINARY_MS_MAX = 31 * DAY_MS;
const CATCH_UP_RATE = 3;
const SET_BACK_MS_MAX = DAY_MS;
const UNATTENDED_MS = 9 * DAY_MS;
/** The machines of a site share their power and their time server. */
const SHARED_ERRORS_MS = [-200 * DAY_MS, -200 * DAY_MS, 200 * DAY_MS, 20 * DAY_MS];
const ERRORS_MS = [4 * MINUTE_MS, 20 * MINUTE_MS, 2 * DAY_MS, 400 * DAY_MS, 400 * DAY_MS, 5_000 * DAY_MS];
/** The nodes compare their clocks and apply the lifecycle rules within this time. */
const RULES_RUN_MS = 25_000;

export const CLOCKS: Readonly<Record<string, (context: Context) => Promise<void>>> = {
  'a clock is ahead': (context) => withWrongClock(context, [context.chance.pick(ERRORS_MS)]),
  'a clock is behind': (context) => withWrongClock(context, [-context.chance.pick(ERRORS_MS)]),
  'all clocks have the same error': (context) =>
    withWrongClock(context, [context.chance.pick(SHARED_ERRORS_MS)], context.site.hosts),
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
  if (isOff) operator.downtimeMs += days * DAY_MS;
  site.time.skippedMs += days * DAY_MS;
  endOutages(context);
  await operator.settle();
  await site.time.sleep(RULES_RUN_MS);
}

/** Once the operator has ended every hold, all that is overdue has to disappear. */
export async function awaitRules(context: Context): Promise<void> {
  const { clients, operator } = context;
  // Days without power need no operator, because the running nodes catch up.
  if (operator.downtimeMs > AT_ONCE_MS) {
    await runIdle(context, (operator.downtimeMs - AT_ONCE_MS) / CATCH_UP_RATE);
    operator.downtimeMs = AT_ONCE_MS;
  }
  const wasHeld = await operator.recovery.isHeldBy('recovery');
  await operator.recovery.endHolds();
  // What the rules wrongly delete shows only once they have run.
  if (wasHeld) await context.site.time.sleep(RULES_RUN_MS);
  await checkDueItems(context);
  await clients.check();
}

async function checkDueItems({ clients, operator }: Context): Promise<void> {
  await clients.do(({ dated }) => dated.keepUploads(operator.recovery.keptUploads));
  await clients.do(({ dated }) => dated.check({ awaitsRules: true }));
}

/** The nodes run for that long without any event. */
export async function runIdle({ site, clients }: Context, durationMs: number): Promise<void> {
  await clients.do((workload) => workload.pause());
  await site.time.sleep(RULES_RUN_MS);
  site.note(`the nodes run for ${durationMs / DAY_MS} days`);
  site.time.skippedMs += Math.ceil(durationMs);
  await site.time.sleep(RULES_RUN_MS);
}

/** Gives some clocks, by default one, each of these errors in turn, and then corrects them. */
async function withWrongClock(
  drawn: Context,
  errorsMs: readonly number[],
  all?: readonly Host[],
): Promise<void> {
  const { site, clients, chance, operator } = drawn;
  const context = chance.chance(0.6) ? await onLeader(drawn) : drawn;
  const [hosts, lastMs] = [all ?? [context.host], errorsMs.at(-1)!];
  const limits = limitsOf(site.hosts.length, all !== undefined, lastMs);
  const isUnattended = chance.chance(0.3) && limits.rulesRun;
  const allowEarly = (earlyMs: number) =>
    clients.do(({ dated }) => (dated.earlyMsMax = Math.max(dated.earlyMsMax, earlyMs)));
  await allowEarly(limits.earlyMs);
  await clients.do(({ dated }) => dated.add());
  for (const errorMs of errorsMs) {
    await setClocks(context, hosts, errorMs, errorsMs.length > 1 || chance.chance(0.5));
    await site.time.sleep(RULES_RUN_MS);
    await clients.do(({ dated }) => dated.look());
  }
  const isCaughtUp = isUnattended && limits.isOrdinary;
  if (isCaughtUp) await allowEarly(lastMs);
  if (isUnattended) await leaveUnattended(context);
  await clients.do(({ dated }) => dated.add({ isClockWrong: true }));
  if (chance.chance(0.6)) await context.type('tasks', 'start', 'backups');
  await site.time.sleep(2_000);
  await setClocks(context, hosts, 0, chance.chance(0.5));
  await site.time.sleep(RULES_RUN_MS);
  await clients.do(({ dated }) => dated.look());
  await clients.check();
  await operator.settle();
  // The trusted time has caught up with the wrong clocks, and does not go back by itself.
  if (isCaughtUp) await operator.confirmClock();
  if (chance.chance(0.6)) await CLOCKS['days pass']!(context);
}

/** How early the error of one clock, or of all clocks, may make a deletion within an episode. */
function limitsOf(machines: number, isShared: boolean, errorMs: number) {
  // Without a majority, locks and dates follow a clock that is behind.
  const rulesRun = errorMs > 0 || (!isShared && machines >= 3);
  // An error of all machines looks like downtime, and the nodes catch up during the episode.
  if ((isShared || machines === 1) && errorMs > 0 && errorMs <= ORDINARY_MS_MAX)
    return { rulesRun, isOrdinary: true, earlyMs: AT_ONCE_MS + CATCH_UP_RATE * 60 * MINUTE_MS };
  if (isShared || machines >= 3) return { rulesRun, isOrdinary: false, earlyMs: 0 };
  return { rulesRun, isOrdinary: false, earlyMs: AT_ONCE_MS + (errorMs < 0 ? SET_BACK_MS_MAX : 0) };
}

async function onLeader(context: Context): Promise<Context> {
  const [host = context.host] =
    [...(await context.site.statuses())].find(([, status]) => status.is_leader) ?? [];
  return { ...context, host };
}

/** The rules have to run although no operator corrects the clock. */
async function leaveUnattended(context: Context): Promise<void> {
  const { site, clients, operator } = context;
  // The recovery of an earlier episode would hold the rules.
  await operator.recovery.endHolds();
  await clients.do((workload) => workload.pause());
  site.note('9 days pass with the wrong clock');
  site.time.skippedMs += UNATTENDED_MS;
  await checkDueItems(context);
  await clients.do((workload) => workload.run());
}

async function setClocks(
  context: Context,
  hosts: readonly Host[],
  errorMs: number,
  restarts: boolean,
): Promise<void> {
  const { site, clients, chance } = context;
  for (const host of restarts ? hosts : []) {
    if (chance.chance(0.5)) cutPower({ ...context, host });
    else await site.within(`${host.name} stops`, host.stop());
  }
  if (site.hosts.length < 3 || hosts.length > 1)
    await clients.do((workload) => (workload.clockAheadMs = errorMs));
  for (const host of hosts) {
    site.note(`the clock of ${host.name} is off by ${errorMs / MINUTE_MS} minutes`);
    host.machine.skewMs = errorMs;
    host.machine.boot();
    host.start();
  }
}
