// Read errors of views and shard indexes, on one node or on several at once, at a start or under load. The
// stream is truncated, and the last metadata backup lacks copies, renames, deletions and a revoked key.
//
// Invariants:
//   1. If the errors pass, the nodes return without any remedy, and with every acknowledged change.
//   2. If they last, and another copy exists, the printed remedies restore every acknowledged change.
//      disasters.ts has the case in which no view is left.
//   3. A bad sector in a free page keeps no node from serving, and replaces no index.
//   4. No object counts as lost, and no request gets a wrong answer.

import { needing, type Action, type Context } from '../context.ts';
import { corrupt, cutPower } from '../faults.ts';
import type { Host } from '../host.ts';
import { mayLackParity } from '../shapes.ts';
import { PATIENCE_MS } from '../site.ts';
import { Violation } from '../violation.ts';
import { ACCOUNTS } from '../workload/world.ts';
import { endReadErrors, failPages, indexesOf, indexOf, viewOf, type PageKind } from './bad-sectors.ts';
import { kill, send, stop, storesOf } from './steps.ts';
import { filesNamed } from './tampering.ts';

const BACKED_UP_MS = 3_000;
/** Every node has written its view after this time, and the stream is truncated. */
const TRUNCATED_MS = 12_000;
const POLL_MS = 2_000;
const DURATIONS_MS = [100, 3_000, 3_000, 15_000, 45_000];
/** A node that waits for a silent peer prints this. */
const START_ALONE = 'predastore node start-alone';

type Key = Readonly<Record<'accessKeyId' | 'secretAccessKey', string>>;
type Failure = (context: Context) => unknown;

const anyKind = ({ chance }: Context): PageKind => chance.pick(['used', 'used', 'used', 'meta', 'all']);
const someOf = <T>({ chance }: Context, all: readonly T[]): T[] =>
  chance.shuffled(all).slice(0, chance.chance(0.6) ? all.length : chance.integer(1, all.length));

const failView: Failure = (context) => failPages(context, viewOf(context), anyKind(context));
const failIndexes: Failure = (context) => {
  for (const path of someOf(context, indexesOf(context))) failPages(context, path, anyKind(context));
};

const failIndexAndSidecar: Failure = (context) => {
  const store = context.chance.pick(storesOf(context));
  failPages(context, indexOf(store), anyKind(context));
  for (const path of context.chance.shuffled(filesNamed(context, store, /\.idx$/)).slice(0, 1))
    corrupt(context, path);
};

export const READ_ERRORS: Readonly<Record<string, Action>> = {
  'read errors of views pass': (context) => outlast(context, [failView]),
  'no view can be read during one start': async (context) => {
    const revoked = await changeAfterBackup(context);
    const running = await stopPeer(context);
    await restart(context, running, failView);
    await context.site.time.sleep(context.chance.pick(DURATIONS_MS.slice(1)));
    await requireReturn(context, running, revoked);
  },
  'read errors of indexes pass': (context) =>
    outlast(context, context.chance.chance(0.7) ? [failIndexes] : [failIndexes, failView]),
  'read errors of views last': needing(
    { fits: (shape) => shape.machines > 1 || !mayLackParity(shape) },
    (context) => {
      const { site, chance } = context;
      // One node keeps its view. A single machine has its mirror.
      const hosts =
        site.hosts.length === 1 ? site.hosts : someOf(context, chance.shuffled(site.hosts).slice(1));
      return remedy(context, hosts, failView);
    },
  ),
  'read errors of indexes last': (context) =>
    remedy(context, someOf(context, context.site.hosts), failIndexes),
  // Unless the errors pass, only the operator may give up the shards that a rebuilt index would lack.
  'an index cannot be read, and a sidecar is corrupt': needing(
    { fits: (shape) => !mayLackParity(shape), weight: 0.4 },
    (context) => remedy(context, [context.host], failIndexAndSidecar),
  ),
  'free pages cannot be read': needing({ weight: 0.4 }, failFreePages),
};

async function outlast(context: Context, failures: readonly Failure[]): Promise<void> {
  const { site, chance } = context;
  const revoked = await changeAfterBackup(context);
  const running = await stopPeer(context);
  await strike(context, someOf(context, running), (one) => failures.forEach((fail) => fail(one)));
  await site.time.sleep(chance.pick(DURATIONS_MS));
  await requireReturn(context, running, revoked);
}

/** The errors pass. A peer that is down stays down until the others serve again. */
async function requireReturn(context: Context, running: readonly Host[], revoked: Key): Promise<void> {
  const { site, chance } = context;
  await requireNoWrongAnswer(context, revoked);
  endReadErrors(context);
  if (chance.chance(0.3)) await restart(context, running, () => undefined);
  await untilServing(context, running);
  for (const host of site.hosts) if (!running.includes(host)) host.start();
  await untilHealthy(context);
  await requireEveryChange(context, revoked);
}

/** The errors last, and the operator does what the nodes print. */
async function remedy(context: Context, hosts: readonly Host[], fail: Failure): Promise<void> {
  const revoked = await changeAfterBackup(context);
  await strike(context, hosts, fail);
  await context.site.time.sleep(context.chance.pick(DURATIONS_MS));
  await requireNoWrongAnswer(context, revoked);
  // A page that no request has met is found by the next start.
  if (context.chance.chance(0.5)) await restart(context, hosts, () => undefined);
  await context.operator.settle();
  await requireEveryChange(context, revoked);
  await context.operator.settle();
  endReadErrors(context);
}

async function failFreePages(context: Context): Promise<void> {
  const { site } = context;
  const revoked = await changeAfterBackup(context);
  const oldIndexes = () =>
    site.hosts.flatMap((host) =>
      storesOf({ ...context, host }).flatMap((store) =>
        host.machine.files.list(store).filter((name) => name.startsWith('index.old')),
      ),
    ).length;
  const before = oldIndexes();
  await restart(context, someOf(context, site.hosts), (one) => {
    for (const path of [viewOf(one), ...indexesOf(one)]) failPages(one, path, 'free');
  });
  await untilHealthy(context);
  await requireEveryChange(context, revoked);
  if (oldIndexes() > before) throw new Violation('an index was replaced because of a free page');
  endReadErrors(context);
}

/** A recovery from the backup and the shards would undo these changes. Returns the revoked key. */
async function changeAfterBackup(context: Context): Promise<Key> {
  const { site, clients } = context;
  const name = `revoked-${Math.round(site.time.nowMs)}`;
  const added = JSON.parse(
    (await site.insist('key', 'add', '--account', ACCOUNTS[0], '--name', name, '--json')).stdout,
  );
  const key = { accessKeyId: added.access_key_id, secretAccessKey: added.secret_access_key };
  if ((await hostsThatAccept(context, key)).length === 0) throw new Violation('no node accepts a new key');
  await site.insist('tasks', 'start', 'backups');
  await site.time.sleep(BACKED_UP_MS);
  await site.insist('key', 'remove', key.accessKeyId);
  await send(context, 25, 'copies', 'appends and renames', 'versions', 'new objects');
  await clients.do((workload) => workload.pause());
  await site.time.sleep(TRUNCATED_MS);
  await clients.do((workload) => workload.allowInternalErrors());
  return key;
}

/** May stop a node, whose view then lacks the next changes. Returns the others. */
async function stopPeer(context: Context): Promise<readonly Host[]> {
  const { site, chance, operator, clients } = context;
  if (site.hosts.length === 1 || (operator.tolerated === 0 && site.hosts.length > 2) || chance.chance(0.5))
    return site.hosts;
  // Of two machines, only the first has the stream.
  const host = site.hosts.length === 2 ? site.hosts[1]! : chance.pick(site.hosts);
  site.note(`${host.name} is down`);
  await stop({ ...context, host });
  await send(context, 15, 'copies');
  await clients.do((workload) => workload.pause());
  return site.hosts.filter((other) => other !== host);
}

/** The errors begin while the nodes are stopped, or while they run. The clients then send requests. */
async function strike(context: Context, hosts: readonly Host[], fail: Failure): Promise<void> {
  const { clients, chance } = context;
  if (chance.chance(0.5)) await restart(context, hosts, fail);
  else {
    await clients.do((workload) => workload.work(10));
    for (const host of hosts) fail({ ...context, host });
    // A scrub reads the whole view.
    if (chance.chance(0.5)) await context.type('tasks', 'start', 'scrub');
  }
  await clients.do((workload) => workload.work(15));
}

/** Each node stops cleanly, is killed or loses its power. All are down when `meanwhile` runs for each. */
async function restart(context: Context, hosts: readonly Host[], meanwhile: Failure): Promise<void> {
  const contexts = hosts.map((host) => ({ ...context, host }));
  const cutPowerAndStop = (one: Context) => (cutPower(one), stop(one));
  await Promise.all(contexts.map((one) => context.chance.pick([stop, kill, cutPowerAndStop])(one)));
  for (const one of contexts) meanwhile(one);
  for (const host of hosts) {
    host.machine.boot();
    host.start();
  }
}

/** The only step that the operator may take is to confirm that a peer is down. */
async function untilServing(context: Context, hosts: readonly Host[]): Promise<void> {
  const { site, clients } = context;
  await byItself(context, 'serves', async () => {
    for (const host of hosts.length < site.hosts.length ? hosts : [])
      if (!host.isReady && host.recentLog.some((line) => line.includes(START_ALONE)))
        await site.run(host, 'node', 'start-alone');
    return hosts.every(({ isReady }) => isReady) && clients.do((workload) => workload.tryWrite());
  });
}

function untilHealthy(context: Context): Promise<void> {
  const { site, operator } = context;
  return byItself(
    context,
    'is healthy',
    async () => (await operator.verdict())?.state === 'healthy' && site.hosts.every(({ isReady }) => isReady),
  );
}

/** A disk that has returned errors is tried again only after five minutes. */
async function byItself({ site }: Context, what: string, holds: () => Promise<boolean>): Promise<void> {
  const deadlineMs = site.time.nowMs + 2 * PATIENCE_MS;
  while (!(await holds())) {
    if (site.time.nowMs > deadlineMs)
      throw new Violation(`the simulation waited in vain until the store ${what} without a remedy`);
    await site.time.sleep(POLL_MS);
  }
}

async function requireEveryChange(context: Context, revoked: Key): Promise<void> {
  await context.readAll();
  await requireNoWrongAnswer(context, revoked);
  if (await context.operator.recovery.isHeldBy('recovery'))
    throw new Violation('a recovery has guessed, although every change was on a disk');
}

/** The clients check their own answers. */
async function requireNoWrongAnswer(context: Context, revoked: Key): Promise<void> {
  const [host] = await hostsThatAccept(context, revoked);
  if (host !== undefined) throw new Violation(`${host.name} accepts a revoked key`);
  const { stdout = '' } = (await context.type('lost', 'list', '--json')) ?? {};
  const { objects = [] } = JSON.parse(stdout || '{}');
  // An entry without a size is a record that a snapshot has lost in an earlier recovery.
  if (objects.some(({ state, size }) => state !== 'unavailable' && size > 0))
    throw new Violation(
      `objects count as lost, although their shards are intact: ${JSON.stringify(objects)}`,
    );
}

async function hostsThatAccept({ site }: Context, key: Key): Promise<Host[]> {
  const { process, programs } = site.startOutside('key holder');
  const accepting: Host[] = [];
  for (const host of site.hosts.filter(({ isReady }) => isReady)) {
    const listBuckets = async () =>
      (await programs().httpsClient()).httpsRequest(
        { region: 'us-east-1', ...key },
        host.machine.address,
        '/',
      );
    const { failure } = await site.within(`${host.name} answers`, process.call(listBuckets));
    if (failure === undefined) accepting.push(host);
  }
  process.exit(0);
  return accepting;
}
