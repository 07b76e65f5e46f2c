import { afterEach, expect, test } from '@jest/globals';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import {
  PEER_CHECK_MS,
  PEER_OPEN_TIMEOUT_MS,
  PEER_PROBE_MAX_MS,
  PEER_PROBE_MS,
  PEER_RECHECK_MS,
  PEER_RECHECKS_MAX,
  SHARD_IDLE_TIMEOUT_MS,
  SHARD_OPERATIONS_PER_NODE_MAX,
} from '../../../../src/base/core/limits.ts';
import { LagFreeClock } from '../../../../src/base/platform/clock.ts';
import { getReply, hang, honestPings, HOSTILE, HostileNode } from '../../../support/hostile-node.ts';
import { keyOf } from '../../../support/segment-stores.ts';

let node: HostileNode | undefined;
afterEach(async () => {
  await node?.close();
  node = undefined;
});

const RANGE = { start: 0, end: 10 };

async function startHonest(): Promise<HostileNode> {
  node = await HostileNode.start(honestPings((stream) => stream.end(getReply(10))));
  return node;
}

async function read(target: HostileNode): Promise<void> {
  const outcome = await target.client.get(HOSTILE, keyOf(1), RANGE);
  if (outcome.kind === 'absent') throw new Error('absent');
  for await (const _chunk of outcome.download.bytes);
}

/** The code with which `work` fails while the clock moves by `byMs`. */
async function failure(target: HostileNode, work: Promise<unknown>, byMs: number): Promise<unknown> {
  const ended = work.then(
    () => 'ok',
    (error: unknown) => (error as { code?: unknown }).code,
  );
  await target.clock.advance(byMs);
  return Promise.race([ended, new Promise((resolve) => setImmediate(() => resolve('pending')))]);
}

test('many first operations share one dial', async () => {
  const target = await startHonest();
  await Promise.all(Array.from({ length: 50 }, () => read(target)));
  expect(target.dials).toBe(1);
});

test('a node that cannot be dialled is down; calls fail at once, and probes find it when it is back', async () => {
  const target = await startHonest();
  await target.die();
  await expect(read(target)).rejects.toMatchObject({ code: 'peer-unreachable' });
  expect(target.client.condition(HOSTILE)).toBe('down');
  const dials = target.dials;
  await expect(read(target)).rejects.toMatchObject({ code: 'peer-unreachable' });
  expect(target.dials).toBe(dials);
  await target.listen();
  await target.clock.advance(PEER_PROBE_MS);
  expect(target.client.condition(HOSTILE)).toBe('suspect');
  await target.clock.advance(PEER_PROBE_MS);
  expect(target.client.condition(HOSTILE)).toBe('up');
  await read(target);
});

test('connecting shows an outage without an operation, and waits only for a node that nothing has tried', async () => {
  const target = await startHonest();
  await target.die();
  await target.client.connect([HOSTILE]);
  expect(target.client.condition(HOSTILE)).toBe('down');
  expect(target.client.connect([HOSTILE])).toBeUndefined();
  await target.listen();
  await target.clock.advance(PEER_PROBE_MS);
  await target.clock.advance(PEER_PROBE_MS);
  expect([target.client.condition(HOSTILE), target.client.connect([HOSTILE])]).toEqual(['up', undefined]);
});

test('a node that announces its start is contacted at once', async () => {
  const target = await startHonest();
  await target.die();
  await expect(read(target)).rejects.toMatchObject({ code: 'peer-unreachable' });
  await target.clock.advance(60_000);
  await target.listen();
  target.sayReturned();
  await target.clock.advance(0);
  expect(target.client.condition(HOSTILE)).toBe('suspect');
  await read(target);
  expect(target.client.condition(HOSTILE)).toBe('up');
});

test('probes of a dead node back off up to a maximum interval', async () => {
  const target = await startHonest();
  await target.die();
  await expect(read(target)).rejects.toMatchObject({ code: 'peer-unreachable' });
  const before = target.dials;
  await target.clock.advance(60_000);
  const probes = target.dials - before;
  expect(probes).toBeGreaterThanOrEqual(Math.floor(60_000 / PEER_PROBE_MAX_MS));
  expect(probes).toBeLessThanOrEqual(20);
});

test('a caller that needs a node that is back does not wait for its regular probe', async () => {
  const target = await startHonest();
  await target.die();
  await expect(read(target)).rejects.toMatchObject({ code: 'peer-unreachable' });
  await target.clock.advance(60_000);
  await target.listen();
  expect(await failure(target, target.client.recheck([HOSTILE]), 2 * PEER_CHECK_MS)).toBe('ok');
  expect(target.client.condition(HOSTILE)).toBe('up');
  await read(target);
});

test('a node counts as refused while it is down, and while a suspect one has an operation', async () => {
  const target = await startHonest();
  await target.die();
  await expect(read(target)).rejects.toMatchObject({ code: 'peer-unreachable' });
  expect(target.client.isRefused(HOSTILE)).toBe(true);
  await target.listen();
  await target.clock.advance(PEER_PROBE_MS);
  expect([target.client.condition(HOSTILE), target.client.isRefused(HOSTILE)]).toEqual(['suspect', false]);
  const trial = read(target);
  expect(target.client.isRefused(HOSTILE)).toBe(true);
  await trial;
  expect(target.client.isRefused(HOSTILE)).toBe(false);
});

test('callers that need a dead node share its probes, and their wait ends', async () => {
  const target = await startHonest();
  await target.die();
  await expect(read(target)).rejects.toMatchObject({ code: 'peer-unreachable' });
  const before = target.dials;
  const waits: Promise<void>[] = [];
  for (let caller = 0; caller < 100; caller += 1) {
    waits.push(target.client.recheck([HOSTILE]));
    await target.clock.advance(10);
  }
  expect(await failure(target, Promise.all(waits), PEER_RECHECK_MS)).toBe('ok');
  expect(target.dials - before).toBeLessThanOrEqual((1_000 + PEER_RECHECK_MS) / PEER_CHECK_MS + 1);
  expect(target.client.condition(HOSTILE)).toBe('down');
});

test('only a limited number of callers wait for a dead node', async () => {
  const target = await startHonest();
  await target.die();
  await expect(read(target)).rejects.toMatchObject({ code: 'peer-unreachable' });
  const waits = Array.from({ length: PEER_RECHECKS_MAX }, () => target.client.recheck([HOSTILE]));
  expect(await failure(target, target.client.recheck([HOSTILE]), 0)).toBe('ok');
  expect(await failure(target, Promise.race(waits), 0)).toBe('pending');
  expect(await failure(target, Promise.all(waits), PEER_RECHECK_MS)).toBe('ok');
  expect(await failure(target, target.client.recheck([HOSTILE]), 0)).toBe('pending');
});

test('a node without an address is down', async () => {
  node = new HostileNode(() => hang());
  await expect(read(node)).rejects.toMatchObject({ code: 'peer-unreachable' });
  expect(node.client.condition(HOSTILE)).toBe('down');
});

test('a dial that hangs times out', async () => {
  const target = await startHonest();
  target.faults.connect = () => hang();
  expect(await failure(target, read(target), PEER_OPEN_TIMEOUT_MS)).toBe('peer-unreachable');
});

test('a stream that never opens times out, and the connection is replaced', async () => {
  const target = await startHonest();
  await read(target);
  target.faults.openStream = () => hang();
  expect(await failure(target, read(target), SHARD_IDLE_TIMEOUT_MS)).toBe('peer-stalled');
  expect(target.client.condition(HOSTILE)).toBe('down');
  delete target.faults.openStream;
  await target.clock.advance(2 * PEER_PROBE_MS);
  await read(target);
  expect(target.dials).toBe(2);
});

test('a stream that fails to open is tried again on the same connection', async () => {
  const target = await startHonest();
  target.faults.openStream = () => {
    delete target.faults.openStream;
    return Promise.reject(new Error('the handshake took too long'));
  };
  expect([await failure(target, read(target), 1000), target.dials]).toEqual(['ok', 1]);
});

test('one stall is ignored if the node answers pings', async () => {
  const target = await startHonest();
  target.play = honestPings(() => hang());
  expect(await failure(target, read(target), SHARD_IDLE_TIMEOUT_MS)).toBe('peer-stalled');
  expect(target.arrived).toContain('ping');
  expect([target.client.condition(HOSTILE), target.dials]).toEqual(['up', 1]);
});

test('stalls of hard disks do not mark a node as down', async () => {
  const target = await startHonest();
  target.play = honestPings(() => hang());
  const reads = [1, 2, 3].map((key) => target.client.get(HOSTILE, { ...keyOf(key), diskKind: 'hdd' }, RANGE));
  expect(await failure(target, Promise.all(reads), SHARD_IDLE_TIMEOUT_MS)).toBe('peer-stalled');
  expect(target.client.condition(HOSTILE)).toBe('up');
});

test('two simultaneous stalls close the connection, and the node is dialled again', async () => {
  const target = await startHonest();
  target.play = honestPings(() => hang());
  const both = Promise.allSettled([read(target), read(target)]);
  await target.clock.advance(SHARD_IDLE_TIMEOUT_MS);
  await both;
  expect(target.client.condition(HOSTILE)).toBe('down');
  await target.clock.advance(PEER_PROBE_MS);
  expect([target.client.condition(HOSTILE), target.dials]).toEqual(['suspect', 2]);
});

test('a suspect node gets one operation at a time', async () => {
  const target = await startHonest();
  await target.die();
  await expect(read(target)).rejects.toMatchObject({ code: 'peer-unreachable' });
  await target.listen();
  await target.clock.advance(PEER_PROBE_MS);
  expect(target.client.condition(HOSTILE)).toBe('suspect');
  const [first, second] = await Promise.allSettled([read(target), read(target)]);
  expect([first.status, second.status]).toEqual(['fulfilled', 'rejected']);
  expect(target.client.condition(HOSTILE)).toBe('up');
});

test('a probe that finds no free stream keeps the connection of a node that has returned', async () => {
  const target = await startHonest();
  await target.die();
  await expect(read(target)).rejects.toMatchObject({ code: 'peer-unreachable' });
  await target.listen();
  await target.clock.advance(PEER_PROBE_MS);
  target.play = (stream) => stream.end(getReply(20_000));
  const { download } = await target.client.get(HOSTILE, keyOf(1), { start: 0, end: 20_000 });
  for await (const _chunk of download.bytes);
  target.faults.openStream = () => Promise.reject(new PredastoreError('overloaded', 'no free stream'));
  await target.clock.advance(PEER_PROBE_MS);
  expect(target.client.condition(HOSTILE)).toBe('up');
});

test('a lost connection is noticed and dialled again before the next operation needs it', async () => {
  const target = await startHonest();
  await read(target);
  await target.connection!.close();
  await target.clock.advance(1);
  expect([target.client.condition(HOSTILE), target.dials]).toEqual(['up', 2]);
  await read(target);
});

test('local event-loop lag is not counted against a node, but its timeout stays bounded', async () => {
  const target = await HostileNode.start(honestPings(hang));
  node = target;
  Object.assign(target.clock, { withoutLag: new LagFreeClock(target.clock) });
  let outcome = 'pending';
  read(target).catch((error: unknown) => (outcome = (error as { code: string }).code));
  const lateTurns = async (count: number): Promise<void> => {
    for (let turn = 0; turn < count; turn += 1) {
      await target.clock.advance(0);
      target.clock.skip(SHARD_IDLE_TIMEOUT_MS);
    }
  };
  await lateTurns(10);
  expect([outcome, target.client.condition(HOSTILE)]).toEqual(['pending', 'up']);
  await lateTurns(SHARD_IDLE_TIMEOUT_MS / 50);
  expect(outcome).toBe('peer-stalled');
});

test('operations beyond the bound are refused, not queued', async () => {
  const target = await startHonest();
  const uploads = Array.from({ length: SHARD_OPERATIONS_PER_NODE_MAX }, (_upload, i) =>
    target.client.put(HOSTILE, { key: keyOf(i), objectHash: Buffer.alloc(32), lengthBytes: 10 }),
  );
  const open = await Promise.all(uploads);
  await expect(read(target)).rejects.toMatchObject({ code: 'overloaded' });
  expect(target.client.condition(HOSTILE)).toBe('up');
  open[0]!.abort(new Error('room'));
  await read(target);
});

test('a closed client refuses, and leaves no timer behind', async () => {
  const target = await startHonest();
  await target.die();
  await expect(read(target)).rejects.toMatchObject({ code: 'peer-unreachable' });
  await target.client.close();
  await expect(read(target)).rejects.toMatchObject({ code: 'cancelled' });
  expect(target.clock.pending).toBe(0);
});
