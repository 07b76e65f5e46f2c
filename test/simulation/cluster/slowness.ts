// The situations in which links or disks are slow, but work. They assert docs/reference/availability.md: load costs
// no parity, no node counts as down, and no request fails. None lasts until a slow node counts as failed.

import { KIB } from '../../../src/base/core/limits.ts';
import { METADATA_STREAM } from '../../../src/metadata/subjects.ts';
import { needing, type Action, type Context, type Needs } from './context.ts';
import { loseShardDisk } from './faults.ts';
import type { Host } from './host.ts';
import { natsServerIn } from './nats/server.ts';
import { BYTES_PER_MBIT } from './os/link.ts';
import { SHAPES } from './shapes.ts';
import { Violation } from './violation.ts';
import { NATS } from './workload/load.ts';

/** The transfers of one burst need a link for so long, which is beyond the timeouts for a silent peer. */
const BURST_SECONDS = 12;
const SMALL_BYTES = 4 * KIB;
/** The cluster has adapted to a slow disk within this time, and is then watched for the second one. */
const ADAPTED_MS = 15_000;
const WATCHED_MS = 6_000;
const READ_MS_MAX = 2_000;

const THREE_NODES: Needs = { fits: (shape) => shape === SHAPES['three-machines'], code: '2+1' };

const addressOf = ({ machine }: Host) => machine.address;
const replicaOf = ({ natsServer }: Host) =>
  natsServerIn(natsServer)?.jetStream?.replicas.get(METADATA_STREAM)?.raft;
const termOf = ({ site }: Context) =>
  Math.max(...site.hosts.map((host) => replicaOf(host)?.log.ballot.term ?? 0));

export const SLOWNESS: Readonly<Record<string, Action>> = {
  'the links are full': underLoad(THREE_NODES, (context) => fillLinks(context, addressOf(context.host))),
  'NATS clients fill the links': underLoad(THREE_NODES, (context) => fillLinks(context, NATS)),
  'one link is slow': underLoad(THREE_NODES, slowDownLink),
  'a follower syncs slowly': underLoad(THREE_NODES, async (context) => {
    const { site, chance } = context;
    const follower = chance.pick(site.hosts.filter((host) => replicaOf(host)?.isLeader === false));
    await slowDownSyncs(context, [follower], { extraMs: chance.pick([200, 200, 500]), elections: 0 });
  }),
  'the leader syncs slowly': underLoad(THREE_NODES, async (context) => {
    const leader = context.site.hosts.find((host) => replicaOf(host)?.isLeader)!;
    await slowDownSyncs(context, [leader], { extraMs: context.chance.pick([100, 200, 500]), elections: 1 });
    if (replicaOf(leader)?.isLeader) throw new Violation(`${leader.name} still leads with its slow disk`);
  }),
  'all disks sync slowly': underLoad(THREE_NODES, async (context) => {
    const { site, chance, operator } = context;
    await slowDownSyncs(context, site.hosts, { extraMs: chance.pick([20, 100, 300]), elections: 0 });
    if ((await operator.verdict())?.state !== 'healthy')
      throw new Violation('the cluster is not healthy, although its disks are equally slow');
  }),
  'many clients write to one slow disk': underLoad(
    { fits: (shape) => shape === SHAPES['one-disk'] },
    writeFromMany,
  ),
  'shards are slow beside a failed disk': underLoad(
    { fits: (shape) => shape === SHAPES['four-disks'], code: '2+1' },
    readBesideFailedDisk,
  ),
};

function underLoad(needs: Needs, work: (context: Context) => Promise<void>): Action {
  return needing(needs, async (context) => {
    const { site, clients, operator } = context;
    await clients.do((workload) => workload.pause());
    await operator.settle();
    await clients.do(({ load }) => load.begin());
    await site.withoutHarm(() => work(context));
    await clients.check();
    site.network.colocated = undefined;
    site.drawSpeeds();
  });
}

/** A burst of uploads, and then one of downloads. Small requests run beside both. */
async function fillLinks(context: Context, route: string): Promise<void> {
  const { site, chance, clients } = context;
  const [rate, count] = [chance.pick([5, 10]), chance.pick([8, 16, 32])];
  const small = await clients.do(({ load }) => load.put(route, SMALL_BYTES));
  setRates(context, () => rate);
  let isOver = false;
  const bursts = putAll(context, route, count, (BURST_SECONDS * rate * BYTES_PER_MBIT) / count)
    .then((sizes) => getAll(context, route, sizes))
    .finally(() => (isOver = true));
  const beside = async (): Promise<void> => {
    await site.time.sleep(1_000);
    await Promise.all([putAll(context, route, 1, SMALL_BYTES), getAll(context, route, [small])]);
    if (!isOver) await beside();
  };
  await Promise.all([bursts, beside()]);
}

/** Writes wait for the slow node, and reads go around it once they have met it. */
async function slowDownLink(context: Context): Promise<void> {
  const { site, host, chance } = context;
  const route = addressOf(chance.pick(site.hosts.filter((other) => other !== host)));
  const [rate, count] = [chance.pick([2, 4]), 12];
  setRates(context, (one) => (one === host ? rate : 10 * rate));
  const sizes = await putAll(context, route, count, (2 * BURST_SECONDS * rate * BYTES_PER_MBIT) / count);
  for (const size of sizes) await getAll(context, route, [size]);
  const { link } = host.machine;
  link.sentBytes = 0;
  for (const size of sizes) await getAll(context, route, [size]);
  const percent = Math.round((100 * link.sentBytes) / (count * sizes[0]!));
  if (percent > 10) throw new Violation(`reads fetch ${percent} % of their bytes over the slow link`);
}

function setRates({ site, chance }: Context, mbitPerSecondOf: (host: Host) => number): void {
  for (const host of site.hosts) host.machine.link.mbitPerSecond = mbitPerSecondOf(host);
  if (chance.chance(0.75)) site.network.colocated = site.outside.machine;
  const clients = site.network.colocated ? 'beside the nodes' : 'on another machine';
  site.note(
    `the links have [${site.hosts.map(mbitPerSecondOf).join(', ')}] Mbit/s, and the clients run ${clients}`,
  );
}

/** Writes arrive faster than a slow follower can sync them one by one. */
async function slowDownSyncs(
  context: Context,
  slow: readonly Host[],
  { extraMs, elections }: Readonly<Record<'extraMs' | 'elections', number>>,
): Promise<void> {
  const { site, chance } = context;
  const { time, hosts } = site;
  const sound = slow.length === hosts.length ? hosts : hosts.filter((host) => !slow.includes(host));
  const [old] = await putAll(context, NATS, 1, SMALL_BYTES);
  const [term, endMs] = [termOf(context), time.nowMs + ADAPTED_MS + WATCHED_MS];
  for (const { machine } of slow) machine.files.extraMs.sync = extraMs;
  site.note(`syncs take ${extraMs} ms longer on ${slow.map(({ name }) => name).join(', ')}`);
  const repeat = async (everyMs: number, send: () => Promise<unknown>) => {
    const requests: Promise<unknown>[] = [];
    for (; time.nowMs < endMs; await time.sleep(everyMs)) requests.push(send());
    await Promise.all(requests);
  };
  await Promise.all([
    repeat(sound === hosts ? 300 : Math.max(130, extraMs / 2), () =>
      putAll(context, addressOf(chance.pick(sound)), 1, SMALL_BYTES),
    ),
    time.sleep(ADAPTED_MS).then(() => repeat(1_000, () => readEverywhere(context, sound, old!))),
  ]);
  if (termOf(context) > term + elections)
    throw new Violation(`slow syncs have caused ${termOf(context) - term} elections`);
}

/** Reads over NATS and through each node that is ready, as the `sound` ones must be. */
async function readEverywhere(context: Context, sound: readonly Host[], size: number): Promise<void> {
  const { site, clients } = context;
  const read = async (route: string) => {
    const [tookMs] = await getAll(context, route, [size]);
    if (tookMs! > READ_MS_MAX)
      throw new Violation(`a small read via ${route} takes ${Math.round(tookMs!)} ms`);
  };
  const throughNodes = site.hosts.map(async (host) => {
    if (await clients.do(({ load }) => load.isReady(addressOf(host)))) await read(addressOf(host));
    else if (sound.includes(host))
      throw new Violation(`${host.name} is not ready, although no node is faster`);
  });
  await Promise.all([read(NATS), ...throughNodes]);
}

/** One sync for each of these writes would take longer than the deadline of a commit. */
async function writeFromMany(context: Context): Promise<void> {
  const { site, host, chance } = context;
  const [extraMs, writers] = chance.pick([
    [50, 96],
    [100, 64],
  ] as const);
  host.machine.files.extraMs.sync = extraMs;
  site.note(`syncs take ${extraMs} ms longer, and ${writers} clients write`);
  const sizes = await putAll(context, addressOf(host), writers, SMALL_BYTES);
  await getAll(context, addressOf(host), sizes.slice(-8));
}

/** The only spare of a slow shard is on the failed disk. */
async function readBesideFailedDisk(context: Context): Promise<void> {
  const { site, host, chance } = context;
  const route = chance.pick([NATS, addressOf(host)]);
  const sizes = [
    ...(await putAll(context, route, 6, 1_200 * KIB)),
    ...(await putAll(context, route, 4, 40 * KIB)),
  ];
  host.machine.files.extraMs.read = chance.pick([1_200, 2_500]);
  loseShardDisk(context, chance.pick(host.disks));
  await site.time.sleep(chance.pick([0, 2_000]));
  await getAll(context, route, sizes);
  host.machine.files.extraMs.read = 0;
}

function putAll({ clients }: Context, route: string, count: number, bytes: number): Promise<number[]> {
  return clients.do(({ load }) =>
    Promise.all(Array.from({ length: count }, () => load.put(route, Math.round(bytes)))),
  );
}

function getAll({ clients }: Context, route: string, sizes: readonly number[]): Promise<number[]> {
  return clients.do(({ load }) => Promise.all(sizes.map((size) => load.get(route, size))));
}
