// The situations that are about the requests of the clients. Each one lets some mixes of requests
// (workload/mixes.ts) meet each other, slow commits, a lagging node or missing shards.

import { Callers } from './calls/callers.ts';
import { needing, type Action, type Context } from './context.ts';
import { withFileFaults } from './damage/tampering.ts';
import { cutPower, endOutages, loseShardDisk, LOSSES_OF_SHARDS, OUTAGES } from './faults.ts';
import { headerOf } from './nats/message.ts';
import { natsServerIn } from './nats/server.ts';
import { mayLackParity, SECOND_CLASS, type Shape } from './shapes.ts';
import type { MixName } from './workload/mixes.ts';

/** A commit before it checks its conditions, and on its way to the stream. */
const COMMIT = /^MetadataLog\.commitAll/;
const APPEND = /^BusConnection\.request \$KV\.s3\.[ovup]\./;
const LOOKUP = /^MetadataLog\.(extent|readCurrent)/;
const READ_OR_VIEW = /^(DiskSet\.read|View\.apply)/;
const RACES: readonly MixName[] = [
  'conditions',
  'appends and renames',
  'versions',
  'locks',
  'uploads',
  'copies',
  'overwritten sources',
  'overtaken rewrites',
];
const LAGS = [
  'the machine is cut off from its peers',
  'one link is cut',
  'nats-server hangs',
  'the machine is paused',
  'a disk is slow',
  'the network is slow',
];
const FAILING_CHANGES = {
  commit: 0.35,
  barrier: 0.2,
  deletion: 0.5,
  'small write': 0.3,
  'streamed write': 0.3,
  read: 0.2,
};
const PROMPT_RULES = { lifecycle: { interval_seconds: 1 } };
const GRACES = { reclaim: { grace_seconds: 10 }, orphans: { grace_seconds: 10, interval_seconds: 3 } };
const RECLAIMED_MS = 16_500;
/** A shard is suspected after one grace, and collected after another. */
const COLLECTED_MS = 28_000;

const isSmall = ({ machines, furtherDisks }: Shape): boolean => machines + furtherDisks <= 2;
const hasFourDisks = (shape: Shape): boolean => shape.furtherDisks > 2 && !mayLackParity(shape);
const hasThreeNodes = (shape: Shape): boolean => shape.machines === 3 && shape.classLayouts === undefined;

export const TRAFFIC: Readonly<Record<string, Action<Promise<void>>>> = {
  'clients race for keys and uploads': needing(
    { fits: isSmall, weight: 2.5, comesFirst: true, hasSmallLimits: true },
    async (context) => {
      const { chance, host, checks } = context;
      // Shards of all sizes then share a batch.
      for (const disk of host.machine.files.disks) disk.slowness = 10;
      await checks.checkingEachShard(() => send(context, 'new objects', 50).then(() => finish(context)));
      endOutages(context);
      if (chance.chance(0.25)) context.site.callFaults.renew();
      slowDownCalls(context);
      for (const name of chance.shuffled(RACES)) await send(context, name, 60);
      await finish(context);
    },
  ),
  'lookups are slow or fail, and then a sync fails': needing(
    {
      fits: (shape) => shape.machines === 1 && isSmall(shape),
      weight: 1.5,
      comesFirst: true,
      hasSmallLimits: true,
      thorough: 0,
    },
    async (context) => {
      const { site, chance, checks } = context;
      const race = async () => {
        await send(context, 'undone writes', 70);
        for (const name of chance.shuffled(RACES).slice(0, 2)) await send(context, name, 30);
        await finish(context);
      };
      site.callFaults.delay((call) =>
        LOOKUP.test(call) && chance.chance(0.3) ? 300 * chance.fraction() : undefined,
      );
      await race();
      site.callFaults.failEachCaller({ 'metadata read': 0.4 });
      await race();
      await site.callFaults.stop();
      await checks.checkingEachShard(() =>
        withFileFaults(context, [[/\/segments\//, 'fdatasync', chance.integer(0, 10)]], () =>
          send(context, 'new objects', 30).then(() => finish(context)),
        ),
      );
    },
  ),
  'the power is cut while commits share a batch': needing(
    { fits: (shape) => shape.machines === 1 && isSmall(shape), weight: 0.5, thorough: 0 },
    async (context) => {
      for (const name of ['versions', 'appends and renames', 'conditions'] as const) {
        for (const disk of context.host.machine.files.disks) disk.slowness = 10;
        await cutPowerInGroup(context, send(context, name, 60));
        await finish(context);
        await context.operator.settle();
      }
    },
  ),
  'snapshots, buckets and expired objects are deleted': needing(
    { fits: isSmall, weight: 2.5, comesFirst: true, settings: PROMPT_RULES },
    async (context) => {
      // Nothing expires while the recovery of an earlier episode is provisional.
      await context.operator.recovery.endHolds();
      if (context.chance.chance(0.5)) context.site.callFaults.renew();
      slowDownCalls(context);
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
      comesFirst: true,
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
  'a download outlasts the graces': needing(
    { fits: (shape) => !mayLackParity(shape), weight: 0.4, settings: GRACES, limitChanges: ['SMALL_BODIES'] },
    async (context) => {
      await finish(context);
      await context.site.callFaults.stop();
      await context.operator.settle();
      await context.clients.do(({ rare }) => rare.readDeleted(COLLECTED_MS));
      await context.untilQuiet();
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
  "clients use MinIO's keys and forced deletions": needing(
    { fits: hasThreeNodes, weight: 0.4, thorough: 0, settings: { s3: { minio_dialect: true } } },
    async (context) => {
      const { site, chance, clients, operator } = context;
      await clients.do((workload) => workload.pause());
      await operator.settle();
      site.callFaults.delay((call) =>
        READ_OR_VIEW.test(call) && chance.chance(0.3) ? 300 * chance.fraction() : undefined,
      );
      const addresses = site.hosts.map(({ machine }) => machine.address);
      await clients.do((workload) => workload.spellKeys(addresses));
      await finish(context);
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
  'calls fail while objects are written and encoded again': needing(
    { fits: hasFourDisks, code: '2+1', weight: 1.5, comesFirst: true, thorough: 0.2 },
    async (context) => {
      const { site, chance, type } = context;
      await send(context, 'new objects', 20);
      site.callFaults.failEachCaller(FAILING_CHANGES);
      await type('rs', 'set', '2+2');
      for (const name of chance.shuffled<MixName>([...RACES, 'uploads', 'snapshots', 'rewrites'])) {
        await send(context, name, 25);
        await finish(context);
      }
      await context.readAll();
      // The reclaimer and the orphan collector meet failures too.
      await site.time.sleep(1.5 * site.graceMs);
      await site.callFaults.stop();
      await context.untilQuiet();
    },
  ),
  'objects are encoded again, and then rebuilt': needing(
    {
      fits: hasFourDisks,
      code: '2+1',
      weight: 1.5,
      comesFirst: true,
      settings: GRACES,
      hasSmallLimits: false,
      thorough: 0,
    },
    async (context) => {
      const { site, chance, operator } = context;
      await send(context, 'new objects', 30);
      await finish(context);
      pauseEachCaller(context);
      await Promise.all([site.insist('rs', 'set', '2+2'), send(context, chance.pick(RACES), 40)]);
      await site.time.sleep(3_000);
      await Promise.all([finish(context), site.time.sleep(COLLECTED_MS)]);
      await site.insist('rs', 'set', '2+2', '--wait');
      await operator.settle();
      LOSSES_OF_SHARDS['shards are corrupt']!(context);
      await operator.settle();
      await context.untilQuiet();
      loseShardDisk(context, chance.pick(context.host.disks));
      await context.readAll();
    },
  ),
};

function send({ site, clients }: Context, name: MixName, calls: number): Promise<void> {
  site.note(`the clients send ${name}`);
  return clients.do((workload) => workload.mix(name, calls));
}

/** Restarts the machine when its stream syncs the messages of several commits, unless `sending` ends first. */
async function cutPowerInGroup(context: Context, sending: Promise<void>): Promise<void> {
  const { site, host } = context;
  const raft = natsServerIn(host.natsServer)?.jetStream?.replicas.get('KV_s3')?.raft;
  const ended = sending.then(() => true);
  while (!(await Promise.race([ended, site.time.sleep(2)]))) {
    const messages = raft?.underway.flatMap((one) => (one.kind === 'append' ? one.messages : [])) ?? [];
    if (new Set(messages.map((message) => headerOf(message, 'Predastore-Batch'))).size < 2) continue;
    site.note(`the power is cut during a batch of ${messages.length} messages`);
    cutPower(context);
    break;
  }
  endOutages(context);
  await ended;
}

/** Other requests then come between the reads of a change and its commit, and the view lags behind the stream. */
function slowDownCalls({ site, chance }: Context): void {
  const share = chance.pick([0.1, 0.3]);
  const shareOf = (call: string): number =>
    READ_OR_VIEW.test(call) ? 0.4 : Number(COMMIT.test(call) || APPEND.test(call)) * share;
  site.callFaults.delay((call) => (chance.chance(shareOf(call)) ? 150 * chance.fraction() : undefined));
}

/** Two early commits or reads of each caller wait beyond the graces. The first one passes, so that work can begin. */
function pauseEachCaller({ site }: Context): void {
  const callers = new Callers();
  site.callFaults.delay((call) =>
    (COMMIT.test(call) || call.startsWith('DiskSet.read')) && [3, 6].includes(callers.count())
      ? COLLECTED_MS
      : undefined,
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
      ? chance.chance(keys ? 0.22 : 0.08)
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
