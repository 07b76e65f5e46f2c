// With millions of objects, counting shards takes so long that operators ask again or do something else meanwhile.

import { beforeEach, expect, test } from '@jest/globals';
import { RingChanges } from '../../../src/cluster/ring-changes.ts';
import { RecordChanges } from '../../../src/metadata/blobs/record-changes.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { TestClock } from '../../support/test-clock.ts';
import { someBlob } from '../../support/sample-records.ts';
import { unlimitedScheduler } from '../../support/scheduler.ts';
import { ringWith } from '../../support/placement.ts';
import { surveyOf } from '../../support/survey.ts';

const PAGES = 20;
let clock;
let ring;
let changes;
let pagesRead;
let viewChanges;
/** The nodes that records name, and those that they name once delayed moves are committed or refused. */
let named;
let namedAfterRevocation;

const ask = (request) => changes.answer(request).catch((error) => error);

beforeEach(() => {
  clock = new TestClock();
  pagesRead = 0;
  named = [1];
  namedAfterRevocation = [1];
  const nodes = [1, 2, 3].map((id) => ({ id, weight: 1, state: id === 3 ? 'draining' : 'active' }));
  ring = { epoch: 1, record: { epoch: 1, nodes }, members: new Map(nodes.map((node) => [node.id, node])) };
  Object.defineProperty(ring, 'recordWithKinds', { get: () => ring.record });
  viewChanges = new RecordChanges();
  const blobs = {
    changes: viewChanges,
    catchUp: async () => undefined,
    *pages() {
      for (let page = 0; page < PAGES; page += 1, pagesRead += 1)
        yield [{ blobs: [someBlob({ nodes: named })] }];
    },
  };
  const changeRing = async (record) => {
    ring.record = record;
    ring.epoch = record.epoch;
    ring.members = new Map(record.nodes.map((node) => [node.id, node]));
    return { kind: 'committed' };
  };
  const enforceRing = async () => void (named = namedAfterRevocation);
  const readRing = async () => ({ record: ring.record, revision: 1 });
  const members = { list: () => [], forget: async () => true, readRing, changeRing, enforceRing };
  const config = { nodes, nats: { urls: [] }, erasure: { dataShards: 1, parityShards: 0 } };
  const layout = { config, change: async () => undefined };
  const parts = { metadata: { blobs, members }, members: { release: async () => undefined } };
  changes = new RingChanges({
    ...parts,
    ring,
    layout,
    survey: surveyOf({ ...parts, ring: ringWith([1, 2, 3]), scheduler: unlimitedScheduler(clock), clock }),
    clock,
    logger: silentLogger,
  });
});

test('a removal does not undo what was changed while it counted', async () => {
  const removal = ask({ action: 'remove', node: 3 });
  await clock.advance(5);
  await ask({ action: 'drain', node: 2, force: true });
  await clock.advance(PAGES);
  expect((await removal).message).toContain('changed by a concurrent request');
  expect(ring.record.nodes.map(({ state }) => state)).toEqual(['active', 'draining', 'draining']);
});

test('callers that ask during a count share the next one', async () => {
  const asked = Array.from({ length: 10 }, () => ask({ count: true }));
  await clock.advance(3 * PAGES);
  for (const { nodes } of await Promise.all(asked)) expect(nodes[0].shards).toBe(PAGES);
  expect(pagesRead).toBe(2 * PAGES);
});

async function remove(node) {
  const removal = ask({ action: 'remove', node });
  await clock.advance(4 * PAGES);
  return removal;
}

test.each([2, 3])('node %i is left draining if a delayed move has put shards on it', async (node) => {
  namedAfterRevocation = [1, node];
  expect((await remove(node)).message).toContain(`shards are on node ${node}`);
  expect(ring.members.get(node).state).toBe('draining');
});

test('a node keeps draining if an upload commits between its count and its removal', async () => {
  const removal = ask({ action: 'remove', node: 3 });
  await clock.advance(5);
  namedAfterRevocation = [1, 3];
  await clock.advance(3 * PAGES);
  expect((await removal).message).toContain('shards arrived on node 3 during its removal');
  expect(ring.members.get(3).state).toBe('draining');
});

test('a removal does not rely on a count during which the view was replaced', async () => {
  const removal = ask({ action: 'remove', node: 3 });
  await clock.advance(5);
  viewChanges.announceReplacement();
  await clock.advance(3 * PAGES);
  expect([(await removal).code, ring.members.has(3)]).toEqual(['ServiceUnavailable', true]);
});

test('a forced removal refuses the commits that were decided before it', async () => {
  namedAfterRevocation = [2];
  await ask({ action: 'remove', node: 3, force: true });
  expect(named).toEqual([2]);
});

test('an active node is removed if it is empty, and left active if it is not', async () => {
  expect((await remove(1)).message).toContain('drain it first');
  expect(ring.record.epoch).toBe(1);
  await remove(2);
  expect([...ring.members.keys()]).toEqual([1, 3]);
});

test('every shard of a blob counts if a node holds several', async () => {
  named = [1, 2, 1];
  const asked = ask({ count: true });
  await clock.advance(3 * PAGES);
  expect((await asked).nodes.map(({ shards }) => shards)).toEqual([2 * PAGES, PAGES, 0]);
});
