// What an operator does to a cluster while clients use it, and what happens to its machines. Every choice is drawn from a seed.
//
// A step begins when `status --caught-up` has ended with 0, and harms one node at a time. It ends with every node started; the caller
// then waits for `status --caught-up` again. A step throws when it observes a broken promise itself.

import { rename } from 'node:fs/promises';
import { nodeId } from '../../../src/base/core/ids.ts';
import type { SeededChance } from '../seeded-chance.ts';
import { flipBit, type Area } from './bit-flip.ts';
import { pause, type CallLog } from './call-log.ts';
import type { ClientGroup } from './client-group.ts';
import { differencesOf, inventoryOf, type Entry } from './inventory.ts';
import { runEpisode, type FaultName } from './nemesis.ts';
import { GRACE_S, WAIT_LIMIT_MS, type Operator, type Remedy } from './operator.ts';

export interface StepContext {
  readonly operator: Operator;
  /** They run when the step begins and when it ends. */
  readonly clients: ClientGroup;
  /** For requests that belong to no history. */
  readonly calls: CallLog;
  readonly chance: SeededChance;
  readonly node: number;
  /** A second node. */
  readonly other: number;
}

const HOUR_MS = 3_600_000;
const DAYS_AWAY = 3;
/** Longer than the grace of orphans plus the passes that collect them. */
const FREEZE_MS = 4 * GRACE_S * 1000;
/** Longer than the reclaim grace plus one look of the reclaimer. */
const RECLAIMED_MS = 2 * GRACE_S * 1000;
/** Less than a PUT waits for a silent node. */
const SLOW_NODE_MS = 1_800;
const DISCARDED_CHANGES = 12;
const DIFFERENCES_SHOWN = 20;
const NETWORK_FAULTS: readonly FaultName[] = [
  'isolate-silent',
  'isolate-refused',
  'cut-one-way',
  'flapping',
  'kill-nats',
];

const REMEDIES: Readonly<Record<Area, readonly Remedy[]>> = {
  view: ['move-view'],
  index: ['rebuild-index', 'move-segments'],
  segments: ['rebuild-index', 'move-segments'],
  state: ['rebuild-index', 'move-segments'],
  nats: ['replace-node'],
  keys: ['replace-node'],
  other: ['replace-node'],
};

export const STEPS = {
  'restore-node': restoreNode,
  'restore-cluster': restoreCluster,
  'replace-disks': replaceDisks,
  'replace-node': replaceNode,
  'return-after-days': returnAfterDays,
  'clone-node': cloneNode,
  'pause-writer': pauseWriter,
  'flip-bit': flipOneBit,
  'network-fault': networkFault,
} as const satisfies Record<string, (context: StepContext) => Promise<void>>;
export type StepName = keyof typeof STEPS;
export const ALL_STEPS = Object.keys(STEPS) as readonly StepName[];

/** Stops all nodes, backs each one up, and starts them again. */
export async function backUpCluster(operator: Operator): Promise<void> {
  await whileAllStopped(operator, (node) => operator.backUp(node));
}

async function whileAllStopped(operator: Operator, work: (node: number) => Promise<unknown>): Promise<void> {
  const { cluster } = operator;
  await Promise.all(cluster.nodes.map((node) => cluster.stop(node)));
  for (const node of cluster.nodes) await work(node);
  for (const node of cluster.nodes) await cluster.launch(node);
  await operator.untilCaughtUp();
}

/** Stops a node in order or cuts its power. */
async function takeDown({ operator: { cluster }, chance }: StepContext, node: number): Promise<void> {
  if (chance.chance(0.5)) await cluster.powerOff(node);
  await cluster.stop(node);
}

async function restoreNode(context: StepContext): Promise<void> {
  const { operator, node } = context;
  await takeDown(context, node);
  const hasOtherKey = await operator.restore(node);
  if (hasOtherKey) await operator.accept(node);
  await operator.cluster.launch(node);
}

/** The changes between backup and restore are in no history, so every later check also expects the state of the backup. */
async function restoreCluster(context: StepContext): Promise<void> {
  const { operator, clients, calls, node } = context;
  await clients.stop();
  await backUpCluster(operator);
  const expected = await inventoryOf(calls, node);
  await makeDiscardedChanges(context, expected);
  await whileAllStopped(operator, (each) => operator.restore(each));
  for (const each of operator.cluster.nodes) {
    const differences = differencesOf(expected, await inventoryOf(calls, each));
    if (differences.length === 0) continue;
    const shown = differences.slice(0, DIFFERENCES_SHOWN).join('\n');
    throw new Error(`node ${each} differs from the backup in ${differences.length} entries:\n${shown}`);
  }
  await operator.acceptCopies();
  clients.start();
}

async function makeDiscardedChanges(
  { operator, calls, chance }: StepContext,
  entries: readonly Entry[],
): Promise<void> {
  const body = chance.bytes(20_000);
  const paths = entries.flatMap(({ bucket, key }) => (key === undefined ? [] : [`/${bucket}/${key}`]));
  await calls.insist({ by: 'discarded', gateway: 0 }, { method: 'PUT', path: '/discarded' });
  for (let gateway = 0; gateway < DISCARDED_CHANGES; gateway += 1) {
    const actor = { by: 'discarded', gateway };
    await calls.insist(actor, { method: 'PUT', path: `/discarded/${gateway}`, body });
    await calls.insist(actor, { method: 'PUT', path: chance.pick(paths), body });
    await calls.insist(actor, { method: 'DELETE', path: chance.pick(paths) });
  }
  if (chance.chance(0.5)) await operator.cluster.truncateStream(WAIT_LIMIT_MS);
}

/** Two disks in turn: objects are lost if `--caught-up` ends with 0 before the first disk is full again. */
async function replaceDisks(context: StepContext): Promise<void> {
  const { operator, node, other } = context;
  const replace = async (each: number): Promise<void> => {
    await takeDown(context, each);
    await operator.moveAside(each, operator.cluster.dataOf(each).segments);
    await operator.cluster.launch(each);
  };
  await replace(node);
  await operator.untilCaughtUp();
  await replace(other);
}

async function replaceNode(context: StepContext): Promise<void> {
  const { operator, node } = context;
  await takeDown(context, node);
  await operator.replaceNode(node);
  await operator.cluster.launch(node);
}

/** The others give the node up and truncate the stream past it. It returns with its clock days ahead, which a restart corrects later. */
async function returnAfterDays(context: StepContext): Promise<void> {
  const { operator, clients, node, other } = context;
  const { cluster } = operator;
  await takeDown(context, node);
  await clients.overwriteThrough(other);
  for (const each of cluster.nodes) if (each !== node) await cluster.clocks.elapse(each, HOUR_MS);
  await cluster.truncateStream(WAIT_LIMIT_MS, true);
  await cluster.clocks.setAhead(node, DAYS_AWAY * 24 * HOUR_MS);
  await cluster.launch(node);
  await operator.untilProtectedWithWrongClock(node);
  await clients.overwriteThrough(node);
  await pause(RECLAIMED_MS);
  await operator.untilProtectedWithWrongClock(node);
  await cluster.stop(node);
  await cluster.clocks.setAhead(node, 0);
  await cluster.launch(node);
}

/** As with the snapshot of a virtual machine: the original goes on writing after the copy, until the clone takes its place. */
async function cloneNode({ operator, clients, node }: StepContext): Promise<void> {
  const { cluster } = operator;
  await cluster.cluster.signalMachine(nodeId(node), 'SIGSTOP');
  const clone = await operator.clone(node);
  await cluster.cluster.signalMachine(nodeId(node), 'SIGCONT');
  await clients.overwriteThrough(node);
  await operator.untilCaughtUp();
  await cluster.powerOff(node);
  await cluster.stop(node);
  await operator.moveAside(node, cluster.dataOf(node).path);
  await rename(clone, cluster.dataOf(node).path);
  await cluster.launch(node);
}

/** The node is frozen while its writes wait for their last shard, until the others have collected the shards that they stored. */
async function pauseWriter({ operator, clients, chance, node, other }: StepContext): Promise<void> {
  const { cluster, clocks, nodes } = operator.cluster;
  await cluster.signal(nodeId(other), 'SIGSTOP');
  const writes = clients.overwriteThrough(node);
  await pause(SLOW_NODE_MS);
  await cluster.signalMachine(nodeId(node), 'SIGSTOP');
  await cluster.signal(nodeId(other), 'SIGCONT');
  await pause(FREEZE_MS);
  if (chance.chance(0.5)) {
    operator.tell('the stream is truncated past the frozen node');
    for (const each of nodes) if (each !== node) await clocks.elapse(each, HOUR_MS);
    await operator.cluster.truncateStream(WAIT_LIMIT_MS, true);
  }
  await cluster.signalMachine(nodeId(node), 'SIGCONT');
  await writes;
  await pause(RECLAIMED_MS);
}

/**
 * The scrub belongs to the step: an undetected corrupt shard, and a new disk elsewhere, would be two losses
 * at once.
 */
async function flipOneBit(context: StepContext): Promise<void> {
  const { operator, chance, node } = context;
  await takeDown(context, node);
  const { area, path, offset, bit } = await flipBit(operator.cluster.dataOf(node).path, chance);
  operator.tell(`flipped bit ${bit} of byte ${offset} in ${path}`);
  operator.expectDamage(node, REMEDIES[area]);
  operator.checker?.noteDamage({ node, kind: 'corrupt', isLasting: area === 'index' });
  const startedMs = performance.now();
  await operator.cluster.launch(node);
  await operator.untilCaughtUp();
  await operator.scrub(node);
  operator.checker?.noteScrubbed(node, startedMs);
}

async function networkFault({ operator, chance, node, other }: StepContext): Promise<void> {
  const episode = {
    fault: chance.pick(NETWORK_FAULTS),
    node,
    other,
    lastsMs: chance.integer(2_000, 15_000),
    calmMs: 500,
  };
  operator.tell(`${episode.fault} for ${episode.lastsMs} ms`);
  await runEpisode(operator.cluster, episode);
}
