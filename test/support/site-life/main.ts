// Takes a small site through its life. Run it with scripts/test/site-life.sh, which lists the options.
//
// The first quarter has the upgrade and the full disks, and the third the other events in a drawn order. The
// second and the fourth have only the applications' load, so their levels are comparable. A quarter whose events
// need more time makes the run longer. The nodes restart in the third quarter, so a slow leak shows only within
// the last one, which --last-minutes extends.

import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect, parseArgs } from 'node:util';
import { createNetwork } from '../growth/hosts.ts';
import { SeededChance } from '../seeded-chance.ts';
import { tell } from '../soak/supervised-run.ts';
import * as events from './events.ts';
import { growthProblems, leakProblems, meanOf, meansOfParts, PARTS, type Sample } from './growth.ts';
import { levelOf } from './levels.ts';
import { Operator } from './operator.ts';
import { drawMachines, setUp, type Site } from './site.ts';

const SAMPLE_MS = 15_000;
/** The rule has had several days by then. */
const EXPIRY_MS = 180_000;

const { values: options } = parseArgs({
  options: {
    from: { type: 'string' },
    to: { type: 'string' },
    machines: { type: 'string', default: '3' },
    minutes: { type: 'string', default: '60' },
    'last-minutes': { type: 'string' },
    only: { type: 'string', multiple: true },
    seed: { type: 'string', default: String(Date.now()) },
  },
});
const [from, to] = [options.only === undefined ? options.from : options.to, options.to];
assert(from && to, '--from and --to must each name a .deb');
const EVENTS = {
  upgrade: (site: Site) => events.upgrade(site, resolve(to)),
  'full-disks': events.fillUp,
  'power-cut': events.losePower,
  'lost-disk': events.loseDisk,
  'new-subnet': events.move,
};
/** No node can serve during these. A single machine may lose its metadata with a disk. */
const OUTAGES = ['power-cut', 'new-subnet', ...(options.machines === '1' ? ['lost-disk'] : [])];
for (const name of options.only ?? [])
  assert(Object.hasOwn(EVENTS, name), `--only takes one of these: ${Object.keys(EVENTS).join(', ')}`);
assert(['1', '3'].includes(options.machines), '--machines takes 1 or 3');
assert(Number(options.minutes) > 0, '--minutes takes a positive number');
const quarterMs = (Number(options.minutes) * 60_000) / 4;
const lastMs = options['last-minutes'] === undefined ? quarterMs : Number(options['last-minutes']) * 60_000;
assert(lastMs >= quarterMs, '--last-minutes takes at least a quarter of --minutes');
const work = process.env['SITE_DIRECTORY'];
const chance = new SeededChance(options.seed);
createNetwork();
const machines = drawMachines(Number(options.machines), work, chance.fork('machines'));
const problems: string[] = [];

async function live(): Promise<void> {
  tell(`seed ${options.seed} in ${work}: ${JSON.stringify(machines.map(({ plan }) => plan))}`);
  const site = await setUp(machines, resolve(from), work, chance.fork('applications'));
  const operator = new Operator(site);
  const failures = () => site.applications.reduce((sum, one) => sum + one.failures, 0);
  const verify = () => Promise.all(site.applications.map((application) => application.verify()));

  async function calm(name: string, endMs: number, samplesMin = 1): Promise<Sample[]> {
    const [levels, failuresBefore] = [[], failures()];
    do {
      await operator.look(name);
      levels.push(await levelOf(site));
      if (levels.length % 4 === 1) tell(`  ${JSON.stringify(meanOf(levels.slice(-1)))}`);
      await sleep(SAMPLE_MS);
    } while (Date.now() < endMs || levels.length < samplesMin);
    if (failures() > failuresBefore) problems.push(`applications have failed during ${name}`);
    return levels;
  }

  async function happen(names: readonly string[]): Promise<void> {
    for (const name of names) {
      tell(name);
      const run = () => EVENTS[name](site, chance.fork(name)).then(() => operator.settle(name));
      await (OUTAGES.includes(name) ? site.volume.duringOutage(run) : run());
      await verify();
    }
  }

  async function quarter(name: string, names: readonly string[] = []): Promise<Sample[]> {
    tell(name);
    const endMs = Date.now() + quarterMs;
    await happen(names);
    return calm(name, endMs);
  }

  async function allQuarters(): Promise<void> {
    await quarter('the first quarter', ['upgrade', 'full-disks']);
    const second = await quarter('the second quarter');
    await quarter('the third quarter', chance.shuffled(['power-cut', 'lost-disk', 'new-subnet']));
    tell('the last quarter');
    const last = await calm('the last quarter', Date.now() + lastMs, PARTS);
    // Both quarters follow restarts, so only periods of the same length are comparable.
    const beginning = last.slice(0, Math.ceil((last.length * quarterMs) / lastMs));
    const [before, after] = [meanOf(second), meanOf(beginning)];
    tell(`means of the second quarter and of as much of the last: ${JSON.stringify([before, after])}`);
    tell(`means of the parts of the last quarter: ${JSON.stringify(meansOfParts(last))}`);
    problems.push(...growthProblems(before, after));
    problems.push(...leakProblems(last).map((problem) => `within the last quarter, ${problem}`));
  }

  await (options.only === undefined ? allQuarters() : happen(options.only));
  await operator.settle('the end');
  await verify();
  const overdue = await site.records.countOverdue(Date.now() - EXPIRY_MS);
  if (overdue > 0) problems.push(`the lifecycle rule has left ${overdue} versions`);
  if (machines.some(({ clock }) => clock.wrongByDays !== 0))
    problems.push('no message named the wrong clock');
  for (const { bucket, steps, failures: failed, wrong } of site.applications) {
    tell(`${bucket}: ${steps} steps succeeded, and ${failed} failed`);
    problems.push(...wrong);
  }
  for (const { during, alert, action } of operator.calls) {
    tell(`during ${during}, after "${alert}", the operator ${action ?? 'found no remedy'}`);
    if (action === undefined) problems.push(`no remedy for: ${alert}`);
  }
}

await live().catch((error: unknown) => problems.push(inspect(error)));
for (const machine of machines.filter(({ isOn }) => isOn)) machine.saveLog();
tell(problems.length === 0 ? 'PASSED' : `FAILED:\n${problems.join('\n')}`);
// The applications and the machines are still running. They end with the namespace.
process.exit(problems.length === 0 ? 0 : 1);
