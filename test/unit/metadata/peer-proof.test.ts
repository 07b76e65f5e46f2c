// When a read may rely on the other members, and what a node outside the members must do before it replies.

import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { noMetrics } from '../../../src/base/platform/metrics.ts';
import { Disclosures } from '../../../src/metadata/log/disclosures.ts';
import { PeerProof } from '../../../src/metadata/log/peer-proof.ts';
import { RevisionWaiters } from '../../../src/metadata/log/revision-waiters.ts';
import { TestClock } from '../../support/test-clock.ts';

const member = (id, capabilities = ['positions']) => ({
  id,
  peerId: `p${id}`,
  startedAt: 'now',
  capabilities,
});
const QUESTION = Buffer.from('created now');

/** Node 1, whose view and stream are at sequence 10. Its peers answer with `positions`. */
function bench(members = [member(1), member(2), member(3)]) {
  const clock = new TestClock();
  const state = { members, positions: { 2: 10, 3: 10 }, extent: 10, leaderQueries: 0, peerQueries: 0 };
  const decoded = { nodes: () => state.members };
  const view = { decoded, stream: 'created', fence: '', unusable: undefined };
  const feed = { position: 10, delivered: new RevisionWaiters(clock, 10), followers: new Set() };
  const hasReached = async (node, sequence) => state.positions[node] >= sequence;
  const disclosures = new Disclosures({ clock, view, feed, hasReached });
  const parts = { clock, logger: silentLogger, metrics: noMetrics, view, feed, disclosures };
  const proof = new PeerProof({ ...parts, connection: { connected: true } }, async () => {
    state.leaderQueries += 1;
    return state.extent;
  });
  proof.query = async (node) => {
    state.peerQueries += 1;
    const answer = Buffer.alloc(8);
    answer.writeBigUInt64BE(BigInt(await state.positions[node]));
    return answer;
  };
  const deliver = (sequence, next = state.members) => {
    for (const follower of feed.followers) follower.onBatch({ applied: sequence });
    feed.delivered.advance(sequence);
    if (next !== state.members) disclosures.noteMemberChange();
    state.members = next;
  };
  return { clock, state, view, disclosures, proof, deliver };
}

/** After its first read, which asks the leader. */
async function serving(members) {
  const node = bench(members);
  await node.disclosures.join(member(1), async () => undefined);
  await node.proof.ask();
  return node;
}

async function isPending(clock, work) {
  let isSettled = false;
  void work.then(() => (isSettled = true));
  await clock.advance(50);
  return !isSettled;
}

test('a read waits for the highest answer, and does not ask the leader', async () => {
  const { clock, state, proof, deliver } = await serving();
  state.positions[3] = 12;
  const reading = proof.ask();
  expect(await isPending(clock, reading)).toBe(true);
  deliver(12);
  expect(await reading).toBe(12);
  expect(state).toMatchObject({ leaderQueries: 1, peerQueries: 2 });
});

test('a single node sends nothing, until its leader proof is old', async () => {
  const { clock, state, proof } = await serving([member(1)]);
  await proof.ask();
  expect(state).toMatchObject({ leaderQueries: 1, peerQueries: 0 });
  await clock.advance(500);
  await proof.ask();
  expect(state.leaderQueries).toBe(2);
});

test('reads go on while the leader syncs, but stop before a clone may disclose anything', async () => {
  const { clock, state, proof } = await serving([member(1)]);
  state.extent = new Promise(() => undefined);
  await clock.advance(1_300);
  expect(await isPending(clock, proof.ask())).toBe(false);
  await clock.advance(150);
  expect(await isPending(clock, proof.ask())).toBe(true);
});

test('a read that learns of a new member asks the leader', async () => {
  const { clock, state, proof, deliver } = await serving();
  state.positions[2] = 11;
  state.extent = 15;
  const reading = proof.ask();
  await clock.advance(1);
  deliver(11, [...state.members, member(4)]);
  expect(await reading).toBe(15);
});

test.each([
  ['a member lacks the capability', [member(1), member(2, [])], () => undefined],
  ['there are six members', [1, 2, 3, 4, 5, 6].map((id) => member(id)), () => undefined],
  ['the node is fenced', undefined, (view) => (view.fence = 'recreated')],
])('only the leader is asked if %s', async (_, members, change) => {
  const { state, view, proof } = await serving(members);
  change(view);
  await proof.ask();
  expect(state).toMatchObject({ leaderQueries: 2, peerQueries: 0 });
});

test('a paused member delays one read, and is asked again after it has answered', async () => {
  const { clock, state, proof } = await serving();
  let resume;
  state.positions[3] = new Promise((resolve) => (resume = resolve));
  const delayed = proof.ask();
  await clock.advance(100);
  await delayed;
  const readTwice = () => proof.ask().then(() => proof.ask());
  await clock.advance(5_000);
  await readTwice();
  expect(state).toMatchObject({ leaderQueries: 4, peerQueries: 2 });
  resume(10);
  await clock.advance(1);
  await readTwice();
  expect(state).toMatchObject({ leaderQueries: 4, peerQueries: 6 });
});

test('a node answers only after it has joined, for its own stream, and while it is not fenced', async () => {
  const { view, disclosures, proof } = bench();
  expect(() => proof.answer(QUESTION)).toThrow(/does not serve/);
  await disclosures.join(member(1), async () => undefined);
  await disclosures.ofMessages(11, 12);
  expect(Buffer.from(proof.answer(QUESTION)).readBigUInt64BE()).toBe(12n);
  expect(() => proof.answer(Buffer.from('restored now'))).toThrow(/does not serve/);
  view.fence = 'recreated';
  expect(() => proof.answer(QUESTION)).toThrow(/does not serve/);
});

test('a connection to the earlier process of a member proves nothing', async () => {
  const earlier = await serving();
  const { state, proof } = await serving([member(1), member(2)]);
  proof.query = async (_node, question) => earlier.proof.answer(question);
  state.extent = 15;
  expect(await proof.ask()).toBe(10);
  const afterClone = await serving([member(1), { ...member(2), startedAt: 'later' }]);
  afterClone.proof.query = proof.query;
  afterClone.state.extent = 15;
  expect(await afterClone.proof.ask()).toBe(15);
});

test('a new node serves only after the view of a member has its registration', async () => {
  const { clock, state, disclosures } = bench([member(1, []), member(2), member(3)]);
  state.positions = { 2: 9, 3: 9 };
  const joining = disclosures.join(member(1), async () => undefined);
  expect(await isPending(clock, joining)).toBe(true);
  state.positions[3] = 10;
  expect(await isPending(clock, joining)).toBe(false);
});

test.each([
  ['removed', [member(2), member(3)]],
  ['replaced by a clone', [{ ...member(1), startedAt: 'later' }, member(2), member(3)]],
])('a node that was %s unawares acknowledges a commit only after a member has it', async (_, members) => {
  const { clock, state, disclosures, deliver } = await serving();
  const acknowledging = disclosures.ofMessages(12);
  expect(await isPending(clock, acknowledging)).toBe(true);
  deliver(11, members);
  expect(await isPending(clock, acknowledging)).toBe(true);
  state.positions[2] = 12;
  expect(await isPending(clock, acknowledging)).toBe(false);
});

test('the clone of a single node serves only after the reads of the original must have noticed it', async () => {
  const { clock, disclosures } = bench([member(1, [])]);
  const joining = disclosures.join(member(1), async () => undefined, true);
  expect(await isPending(clock, joining)).toBe(true);
  await clock.advance(2_000);
  expect(await isPending(clock, joining)).toBe(false);
});

test('a single node that a clone has replaced waits before it acknowledges a commit', async () => {
  const { clock, disclosures, deliver } = await serving([member(1)]);
  deliver(11, [{ ...member(1), startedAt: 'later' }]);
  const acknowledging = disclosures.ofMessages(12);
  expect(await isPending(clock, acknowledging)).toBe(true);
  await clock.advance(2_000);
  expect(await isPending(clock, acknowledging)).toBe(false);
});

test('the published answer changes in the same step as whatever it depends on', async () => {
  const { view, disclosures, proof, deliver } = bench();
  let published;
  const current = () => published && `${published.question}: ${published.answer.readBigUInt64BE()}`;
  proof.publishTo((next) => (published = next));
  expect(current()).toBeUndefined();
  await disclosures.join(member(1), async () => undefined);
  expect(current()).toBe('created now: 10');
  deliver(11);
  expect(current()).toBe('created now: 11');
  void disclosures.ofMessages(12);
  expect(current()).toBe('created now: 12');
  view.fence = 'recreated';
  view.onTrustChange();
  expect(current()).toBeUndefined();
});
