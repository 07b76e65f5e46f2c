// Clients write while a machine is away. Their objects must have all their parity at once, so that they
// survive the loss of another machine, and must get the whole code when the machine is back.

import { needing, type Action, type Context } from './context.ts';
import { endOutages, LOSSES, OUTAGES } from './faults.ts';
import type { Shape } from './shapes.ts';
import { Violation } from './violation.ts';

/** By then every node has noticed the outage, even without a request. Earlier writes find it out themselves. */
const NOTICED_WITHIN_MS = 35_000;
const CALLS = 60;
const ABSENCES = ['the power is cut', 'the machine is paused', 'the machine is cut off'];

const NEEDS = {
  fits: ({ machines, classLayouts }: Shape) => machines === 3 && classLayouts === undefined,
  code: '2+1',
};

export const REBOOTS: Readonly<Record<string, Action>> = {
  'a machine is lost after writes during a reboot': needing(NEEDS, async (context) => {
    const { site, chance, host, operator } = context;
    await writeDuringAbsence(context);
    LOSSES['the machine is lost']!({
      ...context,
      host: chance.pick(site.hosts.filter((one) => one !== host)),
    });
    endOutages(context);
    await operator.settle();
    await requireWidening(context);
  }),
  'a machine is away again and again': needing(NEEDS, async (context) => {
    const { site, chance, clients } = context;
    await writeDuringAbsence(context);
    // The clients and further outages meet the widening.
    for (let round = chance.integer(1, 3); round > 0; round -= 1) {
      endOutages(context);
      await clients.do((workload) => workload.run());
      await site.time.sleep(chance.pick([2_000, 5_000, 10_000]) * chance.fraction());
      OUTAGES[chance.pick(ABSENCES)]!(context);
      await site.time.sleep(chance.pick([500, 5_000]));
    }
    endOutages(context);
    await requireWidening(context);
  }),
};

async function writeDuringAbsence(context: Context): Promise<void> {
  const { site, chance, clients, checks, operator } = context;
  await clients.do((workload) => workload.pause());
  await operator.settle();
  const absence = chance.pick(ABSENCES);
  site.note(`${absence} (${context.host.name})`);
  OUTAGES[absence]!(context);
  await site.time.sleep(chance.pick([0, NOTICED_WITHIN_MS]));
  await clients.do((workload) => workload.work(CALLS));
  await clients.do((workload) => workload.pause());
  const [incomplete] = checks.incompleteBlobs();
  if (incomplete !== undefined) throw new Violation(`a write during an outage lacks parity: ${incomplete}`);
}

async function requireWidening({ site, clients, checks }: Context): Promise<void> {
  await clients.do((workload) => workload.pause());
  await site.until('every blob has the whole code', () => checks.narrowedBlobs().length === 0);
}
