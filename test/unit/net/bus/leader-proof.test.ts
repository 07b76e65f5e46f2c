// A leader is proven by a quorum that is in its term, the leader among them.

import { expect, test } from '@jest/globals';
import { LeaderProof, leadershipOf } from '../../../../src/net/bus/jetstream/leader-proof.ts';
import { TestClock } from '../../../support/test-clock.ts';

const server = (state, term) => ({ state, term, quorum_needed: 2, pindex: 9, applied: 9 });
const led = (leader, term) => ({ leader, term, logEnd: 9, isApplied: true });
const heard = (servers) => new Map(Object.entries(servers));

test.each([
  ['a leader and a follower', { a: server('LEADER', 3), b: server('FOLLOWER', 3) }, led('a', 3)],
  ['a leader alone', { a: server('LEADER', 3) }, undefined],
  ['followers without their leader', { b: server('FOLLOWER', 3), c: server('FOLLOWER', 3) }, undefined],
  ['a leader whose followers went on', { a: server('LEADER', 3), b: server('FOLLOWER', 4) }, undefined],
  [
    'an old leader beside the new one',
    { a: server('LEADER', 3), b: server('LEADER', 4), c: server('FOLLOWER', 4) },
    led('b', 4),
  ],
])('%s', (_what, servers, leadership) => {
  expect(leadershipOf(heard(servers))).toEqual(leadership);
});

test('only the voters of the leader count, while replicas are added and removed', () => {
  const leader = { ...server('LEADER', 3), id: 'A', peers: { B: { known: true }, D: { known: false } } };
  const follower = (id) => ({ ...server('FOLLOWER', 3), id });
  expect(leadershipOf(heard({ a: leader, c: follower('C'), d: follower('D') }))).toBeUndefined();
  expect(leadershipOf(heard({ a: leader, b: follower('B') }))).toEqual(led('a', 3));
});

test('a leader that has not applied its whole log reports this', () => {
  const leader = { ...server('LEADER', 3), applied: 8 };
  expect(leadershipOf(heard({ a: leader, b: server('FOLLOWER', 3) }))).toMatchObject({ isApplied: false });
});

test('the remaining servers confirm the leader when one server is gone', async () => {
  let hear;
  const asked = [];
  const connection = {
    connected: true,
    inboxPrefix: '_INBOX',
    subscribe: (_subject, { onMessage }) => (hear = onMessage),
    nats: { publish: (subject, _question, { reply }) => asked.push({ subject, reply }) },
  };
  const proof = new LeaderProof(connection, 'A', new TestClock({ startMs: 1_000_000 }));
  const asking = proof.ask('G');
  const [{ subject, reply }] = asked;
  expect(subject).toBe('$SYS.REQ.SERVER.PING.RAFTZ');
  const answer = (name, state) => {
    const text = JSON.stringify({ server: { name, id: name }, data: { A: { G: server(state, 3) } } });
    hear({ subject: reply, data: Buffer.from(text) });
  };
  hear({ subject: reply, data: Buffer.alloc(0) });
  answer('a', 'LEADER');
  answer('b', 'FOLLOWER');
  expect(await asking).toEqual(led('a', 3));
});

test('an unanswered request is retried with backoff', async () => {
  const clock = new TestClock();
  const askedMs = [];
  const nats = { publish: () => askedMs.push(clock.monotonicMs()) };
  const asking = new LeaderProof(
    { connected: true, inboxPrefix: '_INBOX', subscribe: () => undefined, nats },
    'A',
    clock,
  ).ask('G');
  await clock.advance(2_000);
  expect(await asking).toBeUndefined();
  expect(askedMs.map((atMs) => atMs - askedMs[0])).toEqual([0, 45, 135, 315]);
});

test('our own server is asked again after it was slow once', async () => {
  let hear;
  let order = ['leader', 'far', 'ours'];
  const asked = [];
  const publish = (subject, _question, { reply }) => {
    const wanted = subject.split('.')[3];
    asked.push(wanted);
    for (const name of wanted === 'PING' ? order : [wanted]) {
      const G = server(name === 'leader' ? 'LEADER' : 'FOLLOWER', 3);
      const data = Buffer.from(JSON.stringify({ server: { name, id: name }, data: { A: { G } } }));
      queueMicrotask(() => hear({ subject: reply, data }));
    }
  };
  const subscribe = (_subject, { onMessage }) => (hear = onMessage);
  const nats = { publish, info: { server_id: 'ours' } };
  const proof = new LeaderProof(
    { connected: true, inboxPrefix: '_INBOX', subscribe, nats },
    'A',
    new TestClock({ startMs: 1_000_000 }),
  );
  await proof.ask('G');
  order = ['ours', 'leader', 'far'];
  for (let round = 0; round < 100; round += 1) expect(await proof.ask('G')).toEqual(led('leader', 3));
  expect(asked.slice(0, 3)).toEqual(['PING', 'leader', 'far']);
  expect(new Set(asked.slice(-100))).toEqual(new Set(['leader', 'ours']));
});
