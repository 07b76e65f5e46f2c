// The states in which the verdict, readiness or a scrub can be wrong, and that random faults rarely bring about.
// Each case keeps its state for as long as a wrong report needs to show, and asserts docs/reference/health.md.

import { METADATA_STREAM } from '../../../src/metadata/subjects.ts';
import { SETTLED_MS } from '../../support/durability/verdict-check.ts';
import { needing, type Action, type Context } from './context.ts';
import { corrupt, endOutages, LOSSES, LOSSES_OF_SHARDS, mirrorsOf, OUTAGES } from './faults.ts';
import { DATA_DIRECTORY, type Host } from './host.ts';
import { natsServerIn } from './nats/server.ts';
import { mayLackParity, SECOND_CLASS, type Shape } from './shapes.ts';
import { Violation } from './violation.ts';

/** An idle stream is probed within 20 s, and a node whose commits have failed for 16 s is not ready. */
const NOT_READY_WITHIN_MS = 40_000;
/** A node looks at its NATS server every 5 s, and pauses for 10 s between the first two restarts. */
const LOOKED_WITHIN_MS = 7_000;
const RESTARTED_WITHIN_MS = 30_000;
/** A sweep that has made progress is repeated after a second. */
const CONFIRMED_WITHIN_MS = 10_000;
const SPACE_SEEN_WITHIN_MS = 2_000;
/** The first routine scrub begins a minute after the start. */
const FIRST_SCRUB_WITHIN_MS = 70_000;
/** The default interval, so that no periodic sweep takes the place of one that the node has to request. */
const RARE_SWEEPS = { repair: { interval_seconds: 600 } };
const STALL_MS = 8_000;
/** A case gives up waiting for its state after this time. */
const STEP_MS_MAX = 60_000;

const isPlainThree = ({ machines, classLayouts }: Shape) => machines === 3 && classLayouts === undefined;
const hasLogged = ({ recentLog }: Host, text: string) => recentLog.some((line) => line.includes(text));
const systemDiskOf = ({ machine }: Host) => machine.files.diskAt(DATA_DIRECTORY);
const jetStreamOf = ({ natsServer }: Host) => natsServerIn(natsServer)?.jetStream;
const replicaOf = (host: Host) => jetStreamOf(host)?.replicas.get(METADATA_STREAM)?.raft;
const runsReplica = (host: Host) => replicaOf(host) !== undefined && replicaOf(host)?.failure === undefined;

export const HEALTH_CASES: Readonly<Record<string, Action>> = {
  'the metadata stands still': needing({ fits: ({ machines }) => machines === 1 }, async (context) => {
    await calmDown(context);
    await delayViews(context);
    await stopCommits(context);
  }),
  'a write misses a node whose view stands still': needing(
    { fits: ({ machines }) => machines === 2, weight: 0.4, settings: RARE_SWEEPS },
    missStalledNode,
  ),
  'files are corrupted during a routine scrub': needing(
    { fits: (shape) => shape.machines === 1 && !mayLackParity(shape) },
    corruptDuringScrub,
  ),
  'a replica stops, and the leader is replaced': needing(
    { fits: isPlainThree, code: '2+1', settings: { ...RARE_SWEEPS, orphans: { grace_seconds: 60 } } },
    async (context) => {
      await calmDown(context);
      await stopFollower(context);
      await context.operator.settle();
      await replaceLeader(context);
    },
  ),
  'shards wait in a crowded failure domain': needing(
    { fits: isPlainThree, code: '1+1', settings: RARE_SWEEPS },
    crowdDomain,
  ),
  'a class gains parity while moves are paused': needing(
    { fits: (shape) => shape.machines >= 3 && mayLackParity(shape), classLayout: '--copies 1' },
    strengthenClass,
  ),
  'the removal of a metadata member stalls': needing(
    { fits: ({ machines }) => machines === 4 },
    stallEviction,
  ),
};

/** The manual's limits of time hold only while nothing else fails. */
async function calmDown({ clients, operator }: Context): Promise<void> {
  await clients.do((workload) => workload.pause());
  await operator.settle();
}

/** Resolves with whether the condition has come true in time. */
async function comesTrue({ site: { time } }: Context, holds: () => boolean, limitMs: number, pollMs = 50) {
  for (const endMs = time.nowMs + limitMs; !holds() && time.nowMs < endMs;) await time.sleep(pollMs);
  return holds();
}

/** Asks for verdicts, each of which is compared with the disks. Resolves with whether one was caught up. */
async function catchesUp({ site: { time }, operator }: Context, limitMs: number, pollMs = 1_000) {
  for (const endMs = time.nowMs + limitMs; time.nowMs < endMs; await time.sleep(pollMs))
    if ((await operator.verdict())?.caught_up === true) return true;
  return false;
}

/** Nodes that all lack a change of the layout agree with each other, but have not caught up. */
async function delayViews(context: Context): Promise<void> {
  const { site, host, type } = context;
  const stored = () =>
    Math.max(
      ...site.hosts.map((one) => jetStreamOf(one)?.replicas.get(METADATA_STREAM)?.copy.lastSequence ?? 0),
    );
  const before = stored();
  for (const one of site.hosts) OUTAGES['nats-server delays its consumers']!({ ...context, host: one });
  const command = type('node', 'set', String(host.id), '--weight', '2');
  if ((await comesTrue(context, () => stored() > before, 2_000)) && (await catchesUp(context, 2_000)))
    throw new Violation(`the cluster has caught up, although no view has change ${before + 1}`);
  endOutages(context);
  await command;
}

/** The repair journal does not have the write either, so no node knows that a shard is missing. */
async function missStalledNode(context: Context): Promise<void> {
  const { site, clients } = context;
  await calmDown(context);
  site.callFaults.delay((call) => (/^View\.apply|journal\.repair/.test(call) ? STALL_MS : undefined));
  await site.callFaults.failing([['RemotePeer.putSmall']], () =>
    clients.do((workload) => workload.tryWrite()),
  );
  if (await catchesUp(context, 1))
    throw new Violation('the cluster has caught up, although no view has the last write');
  site.callFaults.delay(undefined);
  await site.time.sleep(STALL_MS);
}

/** No client writes, so the nodes have to find out by themselves that the stream stores nothing. */
async function stopCommits(context: Context): Promise<void> {
  const { site } = context;
  const members = site.hosts.filter(runsReplica);
  await site.time.sleep(LOOKED_WITHIN_MS);
  for (const host of members) systemDiskOf(host).failWrites = true;
  await site.time.sleep(NOT_READY_WITHIN_MS);
  for (const [{ name }, { ready }] of await site.statuses())
    if (ready === true) throw new Violation(`${name} is ready, although no commit can succeed`);
  if (await catchesUp(context, 1))
    throw new Violation('the cluster has caught up, although no commit can succeed');
  endOutages(context);
  await requireRestart(context, members);
}

async function requireRestart(context: Context, members: readonly Host[]): Promise<void> {
  if (!(await comesTrue(context, () => members.every(runsReplica), RESTARTED_WITHIN_MS)))
    throw new Violation('a metadata replica stays stopped, although its disk takes writes again');
}

/** One write error stops a replica. Its node goes on serving, and the leader has heard from it just now. */
async function stopFollower(context: Context): Promise<void> {
  const { site, chance, clients, operator } = context;
  const host = chance.pick(site.hosts.filter((one) => replicaOf(one)?.isLeader === false));
  const { natsServer } = host;
  systemDiskOf(host).failWrites = true;
  const write = clients.do((workload) => workload.tryWrite());
  const hasStopped = await comesTrue(context, () => !runsReplica(host), 1_000, 0.1);
  endOutages(context);
  const [health, statuses] = await Promise.all([operator.verdict(), site.statuses()]);
  const { metadata_replicas: all = 1, metadata_replicas_following: following } = statuses.get(host) ?? {};
  if (hasStopped && host.natsServer === natsServer && (following === all || health?.caught_up === true))
    throw new Violation(`the stopped replica of ${host.name} counts as up to date`);
  await write;
  await requireRestart(context, [host]);
}

/** The replacement begins during the election. */
async function replaceLeader(context: Context): Promise<void> {
  const { site, operator } = context;
  const host = site.hosts.find((one) => replicaOf(one)?.isLeader);
  if (host === undefined || operator.tolerated === 0) return;
  // With the connections closed, no timeout delays the command until the election is over.
  host.node?.signal('SIGKILL');
  await site.time.sleep(10);
  LOSSES['the machine is lost']!({ ...context, host });
  await Promise.all([operator.replace(host, { mustBegin: true }), delaySuccessor(context)]);
}

/** The moves that the next machine begins before a removal commit after the sweeps of the other nodes. */
async function delaySuccessor(context: Context): Promise<void> {
  const { site } = context;
  const { length } = site.hosts;
  if (!(await comesTrue(context, () => site.hosts[length]?.isReady === true, STEP_MS_MAX, 5))) return;
  const disk = systemDiskOf(site.hosts[length]!);
  disk.slowness = 1000;
  await comesTrue(context, () => site.hosts.some((one) => hasLogged(one, '"action":"remove"')), STEP_MS_MAX);
  disk.hang();
  await site.time.sleep(9_000);
  endOutages(context);
  await catchesUp(context, STEP_MS_MAX);
}

/** The only node of a second domain is full for so long that the sweeps have become rare. */
async function crowdDomain(context: Context): Promise<void> {
  const { site, host, checks } = context;
  const isCrowded = () => checks.survival().domains === 0;
  await calmDown(context);
  systemDiskOf(host).fill(2 ** 30);
  await site.time.sleep(SPACE_SEEN_WITHIN_MS);
  for (const other of site.hosts)
    if (other !== host) await site.insist('node', 'set', String(other.id), '--domain', `not-${host.name}`);
  if ((await catchesUp(context, 35_000, 5_000)) && isCrowded())
    throw new Violation('the cluster has caught up, although an object is in one of two failure domains');
  endOutages(context);
  await site.time.sleep(SPACE_SEEN_WITHIN_MS);
  await site.insist('tasks', 'start', 'repair');
  await site.until('the shards are spread', () => !isCrowded());
  if (!(await catchesUp(context, CONFIRMED_WITHIN_MS)))
    throw new Violation('the shards are spread, but the cluster does not catch up');
  await site.insist('tasks', 'start', 'repair');
  await context.untilQuiet();
}

/** The row of the class has to describe its stored objects, whose layout is now that of another class. */
async function strengthenClass(context: Context): Promise<void> {
  const { site, checks, clients, operator } = context;
  const define = async (name: string, copies: string) => {
    await site.insist('class', 'set', name, '--kind', 'hdd', '--copies', copies, '--force');
    await site.insist('class', 'apply', name);
  };
  await comesTrue(context, () => checks.survival().shards === 0, STEP_MS_MAX, 500);
  await clients.do((workload) => workload.pause());
  await site.insist('rs', 'pause');
  await define('ONEZONE_IA', '1');
  await define(SECOND_CLASS, '2');
  await site.time.sleep(SETTLED_MS);
  await operator.settle();
  await site.insist('rs', 'resume');
  await site.insist('class', 'apply', SECOND_CLASS, '--wait');
}

/** A removed server reports that JetStream has stopped, as one with a full disk does. */
async function stallEviction(context: Context): Promise<void> {
  const { site, chance, type } = context;
  await calmDown(context);
  const spare = site.hosts.find(({ natsServer }) => natsServer === undefined);
  if (spare === undefined) return;
  const host = chance.pick(site.hosts.filter(runsReplica));
  const { natsServer } = host;
  const command = type('metadata', 'move', String(host.id), String(spare.id));
  if (await comesTrue(context, () => jetStreamOf(host) === undefined, STEP_MS_MAX, 5)) {
    for (const other of site.hosts) if (other !== host) other.machine.pause();
    if (await comesTrue(context, () => ![natsServer, undefined].includes(host.natsServer), LOOKED_WITHIN_MS))
      throw new Violation(`the NATS server of ${host.name} runs on its store again after its removal`);
    endOutages(context);
  }
  await command;
}

/** The operator's scrub has to find what the routine pass has read already, and every damaged mirror. */
async function corruptDuringScrub(context: Context): Promise<void> {
  const { site, host, clients, chance, operator } = context;
  const hasBegun = () => host.scrubbedMs > 0 || hasLogged(host, 'scrub pass started');
  await clients.do((workload) => workload.pause());
  await comesTrue(context, hasBegun, FIRST_SCRUB_WITHIN_MS);
  await site.time.sleep(chance.integer(0, 300));
  LOSSES_OF_SHARDS['shards are corrupt']!(context);
  for (const mirror of mirrorsOf(host)) corrupt(context, mirror);
  await operator.scrub();
}
