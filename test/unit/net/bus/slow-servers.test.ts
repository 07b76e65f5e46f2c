// Consumers and leader proofs avoid a slow NATS server.

import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { LeaderProof } from '../../../../src/net/bus/jetstream/leader-proof.ts';
import { slowServersOf } from '../../../../src/net/bus/jetstream/slow-servers.ts';
import { StreamSession } from '../../../../src/net/bus/jetstream/stream-session.ts';
import { StreamTail } from '../../../../src/net/bus/jetstream/stream-tail.ts';
import { TestClock } from '../../../support/test-clock.ts';

test('a tail leaves its own server while that is slow, and then returns', async () => {
  const clock = new TestClock();
  const placements = ['ours', 'ours', 'other', 'ours'];
  const existing = new Set();
  const consumers = {
    add: (_stream, { name }) => (
      existing.add(name),
      Promise.resolve({ cluster: { leader: placements.shift() } })
    ),
    delete: (_stream, name) => existing.delete(name),
  };
  const state = { subjects: [], servers: ['ours', 'other'], replicas: { configured: 3, following: 3 } };
  const nats = { info: { server_name: 'ours' }, publish: () => undefined };
  const connection = { nats, subscribe: () => ({ unsubscribe: () => undefined }) };
  const tail = new StreamTail({
    ...{ clock, connection, logger: silentLogger, random: systemRandom, stream: 'S', filter: 's', name: 'n' },
    admin: { state: () => state, manager: { consumers } },
    preferLocalConsumer: true,
    start: { applied: 0, safe: 0 },
    follower: { accept: (_state, position) => position },
  });
  void tail.run();
  await clock.advance(1_000);
  slowServersOf(connection).add('ours');
  state.replicas.following = 2;
  await clock.advance(500);
  expect(tail.awaitedServer).toBe('other');
  state.replicas.following = 3;
  await clock.advance(1_000);
  expect(tail.awaitedServer).toBe('other');
  slowServersOf(connection).clear();
  await clock.advance(500);
  expect(tail.awaitedServer).toBe('ours');
  expect(existing.size).toBe(1);
});

test('a consumer on a slow server is kept if its replacement lands on a silent one', async () => {
  const deleted = [];
  const consumers = {
    add: (_stream, { name }) =>
      name === 'first'
        ? Promise.resolve({ cluster: { leader: 'slow' } })
        : Promise.reject(new Error('timeout')),
    delete: (_stream, name) => deleted.push(name),
  };
  const connection = { nats: { publish: () => undefined }, subscribe: () => undefined };
  slowServersOf(connection).add('slow');
  const session = await StreamSession.open({
    ...{ clock: new TestClock(), connection, admin: { manager: { consumers } } },
    ...{ stream: 'S', filter: 's', subjects: [], consumer: 'first', startSequence: 1 },
  });
  expect([session.server, deleted]).toEqual(['slow', []]);
});

test('leader proofs ask a slow server only when the others are no quorum', async () => {
  const clock = new TestClock();
  let hear;
  let running = ['leader', 'far', 'slow'];
  let slowQuestions = 0;
  const publish = (subject, _question, { reply }) => {
    for (const name of running.filter((id) => [id, 'PING'].includes(subject.split('.')[3]))) {
      const G = { state: name === 'leader' ? 'LEADER' : 'FOLLOWER', term: 3, quorum_needed: 2 };
      const data = Buffer.from(JSON.stringify({ server: { name, id: name }, data: { A: { G } } }));
      if (name === 'slow') slowQuestions += 1;
      queueMicrotask(() => hear({ subject: reply, data }));
    }
  };
  const subscribe = (_subject, { onMessage }) => (hear = onMessage);
  const proof = new LeaderProof(
    { connected: true, subscribe, nats: { publish } },
    'A',
    clock,
    new Set(['slow']),
  );
  for (let round = 0; round < 300; round += 1) await proof.ask('G');
  expect(slowQuestions).toBe(1);
  running = ['leader', 'slow'];
  const asking = proof.ask('G');
  await clock.advance(200);
  expect(await asking).toMatchObject({ leader: 'leader' });
});
