// The situations that are about the requests of the clients. Each one lets some mixes of requests
// (workload/mixes.ts) meet each other, slow commits, a lagging node or missing shards.

import { needing, type Action, type Context } from './context.ts';
import { endOutages, loseShardDisk, OUTAGES } from './faults.ts';
import { mayLackParity, SECOND_CLASS, type Shape } from './shapes.ts';
import type { MixName } from './workload/mixes.ts';

/** A commit before it checks its conditions, and on its way to the stream. */
const COMMIT = /^MetadataLog\.commitAll/;
const APPEND = /^BusConnection\.request \$KV\.s3\.[ovup]\./;
const RACES: readonly MixName[] = [
  'conditions',
  'appends and renames',
  'versions',
  'locks',
  'uploads',
  'copies',
];
const LAGS = [
  'the machine is cut off from its peers',
  'one link is cut',
  'nats-server hangs',
  'the machine is paused',
  'a disk is slow',
  'the network is slow',
];
const PROMPT_RULES = { lifecycle: { interval_seconds: 1 } };
const GRACES = { reclaim: { grace_seconds: 10 }, orphans: { grace_seconds: 18, interval_seconds: 3 } };
const RECLAIMED_MS = 16_500;
const COLLECTED_MS = 27_000;

const isSmall = ({ machines, furtherDisks }: Shape): boolean => machines + furtherDisks <= 2;
const hasThreeNodes = (shape: Shape): boolean => shape.machines === 3 && shape.classLayouts === undefined;

export const TRAFFIC: Readonly<Record<string, Action<Promise<void>>>> = {
  'clients race for keys and uploads': needing({ fits: isSmall, weight: 3 }, async (context) => {
    slowDownCommits(context);
    for (const name of context.chance.shuffled(RACES)) await send(context, name, 60);
    await finish(context);
  }),
  'snapshots, buckets and expired objects are deleted': needing(
    { fits: isSmall, weight: 2.5, settings: PROMPT_RULES },
    async (context) => {
      slowDownCommits(context);
      await send(context, 'snapshots', 90);
      // The cluster collects the records of deleted snapshots once a second.
      await context.site.time.sleep(1_200);
      await send(context, 'snapshots', 50);
      await send(context, 'deletions of buckets', 40);
      await context.clients.do((workload) => Promise.all([workload.expire(), workload.expire()]));
      await finish(context);
    },
  ),
  // A truncation of the stream or a collection of orphans would refuse every late commit, for its own reason.
  'clients send invalid requests': needing({ fits: isSmall, weight: 0.4, thorough: 0 }, ({ clients }) =>
    clients.do((workload) => workload.sendInvalid()),
  ),
  'commits arrive after the graces': needing(
    {
      fits: ({ machines, furtherDisks }) => machines === 1 && furtherDisks < 2,
      weight: 2,
      settings: GRACES,
      hasSmallLimits: false,
    },
    async (context) => {
      await sendLate(context, 'vanishing sources', { durationMs: RECLAIMED_MS, keys: 'kept-' });
      await sendLate(context, context.chance.pick([...RACES, 'snapshots', 'rewrites']), {
        durationMs: COLLECTED_MS,
        keys: '',
      });
    },
  ),
  'clients read through a node that lags': needing(
    { fits: hasThreeNodes, weight: 1.5, thorough: 0 },
    async (context) => {
      const { site, chance } = context;
      for (const name of ['reads', 'leased reads'] as const) {
        await send(context, name, 40);
        const [lag, host] = [chance.pick(LAGS), chance.pick(site.hosts)];
        site.note(`${lag} (${host.name})`);
        OUTAGES[lag]!({ ...context, host });
        await send(context, 'reads', 60);
        await site.time.sleep(chance.pick([0, 6_000]));
        await send(context, 'reads', 20);
        endOutages(context);
        await send(context, 'reads', 20);
        await finish(context);
      }
    },
  ),
  'objects are rewritten during an outage': needing(
    { fits: hasThreeNodes, code: '2+1', weight: 1.5, thorough: 0 },
    async (context) => {
      await send(context, 'new objects', 40);
      await finish(context);
      OUTAGES['the shard port is blocked']!(context);
      // The first requests wait until the nodes have noticed the outage.
      await send(context, 'rewrites', 12);
      await finish(context);
      await send(context, 'rewrites', 50);
      await finish(context);
      endOutages(context);
    },
  ),
  'objects move between classes': needing(
    { fits: ({ classLayouts }) => classLayouts !== undefined, weight: 1.5, settings: PROMPT_RULES },
    async (context) => {
      const { site, type } = context;
      await send(context, 'new objects', 30);
      await send(context, 'shared blobs', 50);
      await type('class', 'apply', SECOND_CLASS, '--wait');
      await send(context, 'shared blobs', 25);
      await send(context, 'transitions', 20);
      await site.time.sleep(1_000);
      await Promise.all([type('class', 'apply', SECOND_CLASS, '--wait'), send(context, 'copies', 20)]);
    },
  ),
  'objects are encoded again, and then rebuilt': needing(
    { fits: (shape) => shape.furtherDisks > 2 && !mayLackParity(shape), code: '2+1', weight: 1.5 },
    async (context) => {
      const { site, chance, operator } = context;
      await send(context, 'new objects', 30);
      slowDownCommits(context);
      await Promise.all([site.insist('rs', 'set', '2+2', '--wait'), send(context, chance.pick(RACES), 50)]);
      await finish(context);
      await operator.settle();
      loseShardDisk(context, chance.pick(context.host.disks));
      await context.readAll();
    },
  ),
};

function send({ site, clients }: Context, name: MixName, calls: number): Promise<void> {
  site.note(`the clients send ${name}`);
  return clients.do((workload) => workload.mix(name, calls));
}

/** Other requests then come between the decision of a change and its commit. In half of the runs, calls also fail. */
function slowDownCommits({ site, chance }: Context): void {
  if (chance.chance(0.5)) site.callFaults.renew();
  const share = chance.pick([0.1, 0.3]);
  site.callFaults.delay((call) =>
    (COMMIT.test(call) || APPEND.test(call)) && chance.chance(share) ? 150 * chance.fraction() : undefined,
  );
}

/** Some commits wait for a long time. If they wait on their way to the stream, their keys contain `keys`. */
async function sendLate(
  context: Context,
  name: MixName,
  { durationMs, keys }: { readonly durationMs: number; readonly keys: string },
): Promise<void> {
  const { site, chance } = context;
  const isLate = (call: string): boolean =>
    COMMIT.test(call)
      ? chance.chance(0.08)
      : APPEND.test(call) && call.includes(keys) && chance.chance(keys ? 0.5 : 0.2);
  await finish(context);
  site.callFaults.delay((call) => (isLate(call) ? durationMs : undefined));
  await send(context, name, 90);
  await Promise.all([finish(context), site.time.sleep(durationMs)]);
}

function finish({ site, clients }: Context): Promise<void> {
  site.callFaults.delay(undefined);
  return clients.do((workload) => workload.pause());
}
