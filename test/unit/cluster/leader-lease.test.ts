// Who may go on with the work of a node that is gone, and when.

import { expect, test } from '@jest/globals';
import { LeaderLease } from '../../../src/cluster/election/leader-lease.ts';
import { PredastoreError } from '../../../src/base/core/errors.ts';
import { TestClock } from '../../support/test-clock.ts';

test('a node takes its own lease at once after a restart, and that of another one when it has ended', async () => {
  const clock = new TestClock();
  let kept;
  const values = {
    read: () => Promise.resolve(kept),
    write: ({ value, expectedSequence }) => {
      if ((kept?.sequence ?? 0) !== expectedSequence) return Promise.resolve({ kind: 'conflict' });
      kept = { payload: value, sequence: expectedSequence + 1 };
      return Promise.resolve({ kind: 'written', sequence: kept.sequence });
    },
  };
  const take = (holder) => {
    const taking = { position: undefined };
    const { signal } = new AbortController();
    void new LeaderLease({ values, clock, holder })
      .take(signal)
      .then((position) => (taking.position = position));
    return taking;
  };
  const before = new LeaderLease({ values, clock, holder: 'n1.before' });
  expect(await before.hold({ active: true, sequence: 7 })).toBe(true);
  const other = take('n12.other');
  const again = take('n1.again');
  await clock.advance(0);
  expect([other.position, again.position]).toEqual([undefined, { active: true, sequence: 7 }]);
  expect(await before.hold({ active: true, sequence: 8 })).toBe(false);
  for (let second = 0; second < 30; second += 1) await clock.advance(1_000);
  expect(other.position).toEqual({ active: true, sequence: 7 });
});

test.each([
  ['is replaced within five seconds if it stops answering', [true, false], true],
  ['keeps the lease while it answers', [true, true], false],
  ['of an earlier release, which never answers, keeps the lease', [false, false], false],
])('a holder %s', async (_name, answers, isReplaced) => {
  const clock = new TestClock();
  let kept, isAnswering, position;
  const values = {
    read: async () => kept,
    write: async ({ value, expectedSequence }) => {
      kept = { payload: value, sequence: expectedSequence + 1 };
      return { kind: 'written', sequence: kept.sequence };
    },
  };
  const connection = {
    subscribe: () => ({ unsubscribe: () => undefined }),
    ask: async (_subject, _request, timeoutMs) => {
      if (isAnswering) return Buffer.alloc(0);
      await clock.sleep(timeoutMs);
      throw new PredastoreError('peer-unreachable', 'timeout');
    },
  };
  await new LeaderLease({ values, clock, holder: '1.first' }).hold({ active: true, sequence: 7 });
  void new LeaderLease({ values, clock, connection, holder: '2.other' })
    .take(new AbortController().signal)
    .then((taken) => (position = taken));
  for (isAnswering of answers) for (let tick = 0; tick < 20; tick += 1) await clock.advance(250);
  expect(position).toEqual(isReplaced ? { active: true, sequence: 7 } : undefined);
});

test('a holder whose work has failed is replaced without waiting for the expiry', async () => {
  const clock = new TestClock();
  let kept;
  const values = {
    read: async () => kept,
    write: async ({ value, expectedSequence }) => {
      kept = { payload: value, sequence: expectedSequence + 1 };
      return { kind: 'written', sequence: kept.sequence };
    },
  };
  const handlers = new Map();
  const connection = {
    subscribe: (subject, { onMessage }) => handlers.set(subject, onMessage),
    ask: (subject) =>
      new Promise((resolve) =>
        handlers.get(subject)({ data: Buffer.alloc(0), respond: (reply) => resolve(Buffer.from(reply)) }),
      ),
  };
  const { signal } = new AbortController();
  const [first, other] = ['1.a', '2.b'].map(
    (holder) => new LeaderLease({ values, clock, connection, holder }),
  );
  const taken = [];
  const pass = async () => {
    for (let tick = 0; tick < 12; tick += 1) await clock.advance(250);
  };
  await first.take(signal);
  void other.take(signal).then(() => taken.push('other'));
  await pass();
  expect(taken).toEqual([]);
  // A holder asks for the lease again after a failure.
  void first.take(signal).then(() => taken.push('first'));
  await pass();
  expect(taken).toEqual(['other']);
});

test('a lease with nothing to do is neither read nor written until there is work', async () => {
  const clock = new TestClock();
  let kept;
  let requests = 0;
  const values = {
    read: async () => ((requests += 1), kept),
    write: async ({ value, expectedSequence }) => {
      requests += 1;
      kept = { payload: value, sequence: expectedSequence + 1 };
      return { kind: 'written', sequence: kept.sequence };
    },
  };
  await new LeaderLease({ values, clock, holder: 'n1.gone' }).hold({ active: false, sequence: 7 });
  let committed = 7;
  let position;
  void new LeaderLease({ values, clock, holder: 'n2.other' })
    .take(new AbortController().signal, ({ sequence }) => committed <= sequence)
    .then((taken) => (position = taken));
  for (let second = 0; second < 60; second += 1) await clock.advance(1_000);
  expect({ requests, position }).toEqual({ requests: 2, position: undefined });
  committed = 8;
  for (let second = 0; second < 3; second += 1) await clock.advance(1_000);
  expect(position).toEqual({ active: false, sequence: 7 });
});

test.each([
  ['at once after it was idle', 7, { active: false, sequence: 7 }],
  ['only after its expiry if it failed, so that another node can take over', 8, undefined],
])('a process takes its lease again %s', async (_name, committedAtFirst, expected) => {
  const clock = new TestClock();
  let kept;
  const values = {
    read: async () => kept,
    write: async ({ value, expectedSequence }) => {
      kept = { payload: value, sequence: expectedSequence + 1 };
      return { kind: 'written', sequence: kept.sequence };
    },
  };
  const lease = new LeaderLease({ values, clock, holder: 'n1.own' });
  await lease.hold({ active: false, sequence: 7 });
  let committed = committedAtFirst;
  let position;
  void lease
    .take(new AbortController().signal, ({ sequence }) => committed === sequence)
    .then((taken) => (position = taken));
  committed = 8;
  for (let second = 0; second < 10; second += 1) await clock.advance(1_000);
  expect(position).toEqual(expected);
});
