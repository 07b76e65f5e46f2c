// A metadata member counts only while its own replica applies what the leader commits.

import { expect, test } from '@jest/globals';
import { ReplicaWatch } from '../../../src/metadata/log/replica-watch.ts';
import { TestClock } from '../../support/test-clock.ts';

function start() {
  const clock = new TestClock();
  const state = { own: { committed: 5, applied: 5 }, committed: 5, isRunning: true, answers: true };
  const servers = {
    runsJetStream: () => (state.answers ? Promise.resolve(state.isRunning) : Promise.reject(new Error('x'))),
    progress: (server) => Promise.resolve(server === 'own' ? state.own : { committed: state.committed }),
  };
  const stream = { leader: 'other', group: 'group', servers: ['own', 'other'] };
  const watch = new ReplicaWatch({
    servers,
    admin: { lastState: () => stream },
    ownServer: () => 'own',
    clock,
  });
  const after = (ms: number) => clock.advance(ms).then(() => watch.problem());
  return { state, stream, after };
}

test('a replica counts only after a first success', async () => {
  const { state, after } = start();
  state.committed = 6;
  expect(await after(0)).toMatch(/does not store/);
  state.own = { committed: 6, applied: 6 };
  expect(await after(0)).toBeUndefined();
});

test('a replica that stands still stops counting, and one that lags but advances does not', async () => {
  const { state, after } = start();
  expect(await after(0)).toBeUndefined();
  state.committed = 500;
  for (let applied = 6; applied < 16; applied += 1) {
    expect(await after(5_000)).toBeUndefined();
    state.own = { committed: applied, applied };
    expect(await after(5_000)).toBeUndefined();
  }
  expect(await after(5_000)).toBeUndefined();
  expect(await after(15_000)).toMatch(/does not store/);
});

test('a silent server stops counting only after a while', async () => {
  const { state, after } = start();
  await after(0);
  state.answers = false;
  expect(await after(60_000)).toBeUndefined();
  expect(await after(15_000)).toMatch(/does not answer/);
});

test('a server that has stopped its replica, or JetStream, stops counting at once', async () => {
  const { state, stream, after } = start();
  await after(0);
  state.own = undefined;
  expect(await after(0)).toMatch(/does not run its replica/);
  stream.servers = ['other'];
  expect(await after(0)).toBeUndefined();
  state.isRunning = false;
  expect(await after(0)).toMatch(/does not run JetStream/);
});
