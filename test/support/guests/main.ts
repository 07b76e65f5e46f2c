// Measures what a client with one address feels of restarts, crashes and trouble on its node. Run it with
// `scripts/test/site-life.sh guests`, which lists the options.

import assert from 'node:assert/strict';
import { join, resolve } from 'node:path';
import { inspect, parseArgs } from 'node:util';
import { createNetwork, formatImage, mountImage } from '../growth/hosts.ts';
import { Machine } from '../site-life/machine.ts';
import { formCluster } from '../site-life/site.ts';
import { tell } from '../soak/supervised-run.ts';
import { EVENTS, type GuestEvent } from './events.ts';
import { BUCKET, GuestSite, type GuestReport } from './guest-site.ts';
import { checkPorts } from './port-checks.ts';

/** The chunks that the guest overwrites keep their space for ten minutes. */
const DISK_MIB = 12 * 1024;
/** Such a body travels together with its header, so not even a crash cuts it. */
const SMALL_READ_BYTES = 4096;

const { values: options } = parseArgs({
  options: {
    to: { type: 'string' },
    machines: { type: 'string', default: '3' },
    rounds: { type: 'string', default: '20' },
    only: { type: 'string', multiple: true },
    'without-core': { type: 'boolean' },
  },
});
assert(options.to, '--to must name a .deb');
assert(['1', '3', '4'].includes(options.machines), '--machines takes 1, 3 or 4');
assert(Number(options.rounds) > 0, '--rounds takes a positive number');
const isAlone = options.machines === '1';
const possible = Object.keys(EVENTS).filter(
  (name) => !isAlone || !(EVENTS[name].isTrouble ?? EVENTS[name].isOnLeader),
);
const names = options.only ?? ['ports', ...possible.filter((name) => !EVENTS[name].needsOwnRun)];
for (const name of names)
  assert(name === 'ports' || possible.includes(name), `--only takes ports, ${possible.join(', ')}`);

const work = process.env['SITE_DIRECTORY'];
createNetwork();
const machines = Array.from({ length: Number(options.machines) }, (_, at) => {
  // Each image has a file system of its own, so that an event can stop the writes to one disk.
  const images = [1, 2].map((disk) => join(work, `image${at + 1}-${disk}`));
  for (const directory of images) {
    formatImage(`${directory}.img`, `${2 * DISK_MIB}M`);
    mountImage(`${directory}.img`, directory);
  }
  const plan = { number: at + 1, disksMib: [DISK_MIB, DISK_MIB], images, linkMbit: Infinity, syncDelayMs: 0 };
  return new Machine(work, process.env['BARE_ROOT'], plan);
});
const problems: string[] = [];

async function setUp(): Promise<GuestSite> {
  const deb = resolve(options.to);
  const site = new GuestSite(machines, deb, await formCluster(machines, deb, work), work);
  await machines[0].run(`predastore bucket add ${BUCKET}`);
  for (const machine of options['without-core'] ? machines : [])
    await machine.run(
      'echo PREDASTORE_NATIVE=off >>/etc/predastore/environment; systemctl restart predastore',
    );
  return site;
}

async function round(site: GuestSite, event: GuestEvent): Promise<GuestReport> {
  await machines[0].run('predastore status --wait --timeout 5m');
  const leader = await site.leader();
  const machine = (event.isOnLeader ? leader : machines.findLast((one) => one !== leader)) ?? leader;
  const report = await site.withGuest(machine, () => event.happen(site, machine));
  await event.repair?.(site, machine);
  return report;
}

async function measure(site: GuestSite, name: string): Promise<void> {
  const event = EVENTS[name];
  const reports: GuestReport[] = [];
  while (reports.length < (event.isTrouble ? 1 : Number(options.rounds)))
    reports.push(await round(site, event));
  const waits = reports.map(({ longestMs }) => longestMs).sort((a, b) => a - b);
  const failures = reports.flatMap((report) => report.failures);
  const calls = reports.reduce((sum, report) => sum + report.calls, 0);
  const times = `${waits.at(-1)} ms; the median of the rounds is ${waits[waits.length >> 1]} ms`;
  tell(
    `${name}, ${reports.length} times: ${failures.length} of ${calls} calls failed. Longest wait: ${times}`,
  );
  const cut = reports.flatMap((report) => report.cutBytes);
  for (const bytes of new Set(cut)) {
    const line = `${name}: ${cut.filter((one) => one === bytes).length} reads of ${bytes / 1024} KiB were cut`;
    tell(line);
    if (event.mayCutReads !== true || bytes === SMALL_READ_BYTES) problems.push(line);
  }
  if (failures.length > 0) problems.push(`${name}: ${failures[0]}`);
  if (waits.at(-1) > event.limitMs) problems.push(`${name}: a call waited for ${waits.at(-1)} ms`);
}

async function run(): Promise<void> {
  const site = await setUp();
  for (const name of names) {
    if (name === 'ports') await checkPorts(site, machines.at(-1)).then(() => tell('ports: as promised'));
    else await measure(site, name);
  }
}

await run().catch((error: unknown) => problems.push(inspect(error)));
for (const machine of machines.filter(({ isOn }) => isOn)) machine.saveLog();
tell(problems.length === 0 ? 'PASSED' : `FAILED:\n${problems.join('\n')}`);
// The machines are still running. They end with the namespace.
process.exit(problems.length === 0 ? 0 : 1);
