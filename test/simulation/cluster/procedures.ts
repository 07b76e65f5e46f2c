// The procedures that add and remove machines. Outages may interrupt them, and the operator then repeats or
// resumes them as docs/guide/maintenance.md says. In the end they have to succeed.

import { needing, type Action, type Context } from './context.ts';
import { LOSSES } from './faults.ts';
import { addDisks, mayLackParity } from './shapes.ts';

const MACHINES_MAX = 5;
const MEMBERS = 3;

/** Each returns undefined if earlier episodes have left a cluster to which it does not apply. */
export const PROCEDURES: Readonly<Record<string, Action<Promise<void> | undefined>>> = {
  join: needing({ fits: ({ machines }) => machines < MACHINES_MAX, weight: 0.4 }, (context) =>
    context.site.hosts.length < MACHINES_MAX ? join(context) : undefined,
  ),
  // The metadata moves from one server to three.
  'a third machine joins': needing({ fits: ({ machines }) => machines === 2, weight: 0.5 }, (context) =>
    context.site.hosts.length === 2 ? join(context) : undefined,
  ),
  'node replace': needing({ fits: ({ machines }) => machines >= MEMBERS, weight: 0.5 }, (context) =>
    context.operator.replace(context.host, { meanwhile: () => disturbDeparture(context) }),
  ),
  'a lost machine is replaced at once': needing(
    { fits: (shape) => shape.machines >= MEMBERS && !mayLackParity(shape), weight: 0.3 },
    (context) => {
      const { operator, host } = context;
      if (operator.tolerated === 0) return undefined;
      LOSSES['the machine is lost']!(context);
      return operator.replace(host, { mustBegin: true, meanwhile: () => disturbDeparture(context) });
    },
  ),
  'node retire': needing({ fits: ({ machines }) => machines === MEMBERS + 1, weight: 0.4 }, (context) =>
    context.site.hosts.length > MEMBERS ? retire(context) : undefined,
  ),
};

async function join(context: Context): Promise<void> {
  const { site, shape } = context;
  const { token } = JSON.parse((await site.insist('token', 'add', '--json')).stdout);
  const [host] = await Promise.all([site.join([], token), disturb(context)]);
  await addDisks(site, host, shape);
}

async function retire(context: Context): Promise<void> {
  const { site, operator, host, chance } = context;
  const stays = chance.pick(site.hosts.filter((other) => other !== host));
  // The remaining machines have to suffice for the code.
  await site.insist('rs', 'set', '2+1', '--force', '--wait');
  const { outcome } = stays.launch(['node', 'retire', String(host.id)]);
  await disturbDeparture(context);
  await operator.finishRetiring(host, stays, outcome);
}

/** One of several disks may need a remedy after an outage, and the operator is waiting for the drain. */
async function disturbDeparture(context: Context): Promise<void> {
  if (context.site.hosts.every(({ disks }) => disks.length === 0)) await disturb(context);
}

/** The steps of a procedure take from milliseconds to seconds. */
async function disturb({ site, chance, interrupt }: Context): Promise<void> {
  if (chance.chance(0.15)) return;
  await site.time.sleep(chance.pick([0, 300, 1_500, 4_000]) * chance.fraction());
  await interrupt();
}
