// A server with a slow disk gives up the Raft groups that it leads, and does not take them back.

import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { keepLeadersTogether } from '../../../../src/net/bus/jetstream/leader-placement.ts';
import { TestClock } from '../../../support/test-clock.ts';

/** Server a is slow. Resolves with the handovers that the storage nodes ask for within 25 s. */
async function handovers({
  leaders,
  fasterServers = ['b', 'c'],
  unmeasured = [],
  behind = [],
  late = [],
  isReelected = false,
}) {
  const clock = new TestClock();
  const servers = ['a', 'b', 'c'];
  const asked = [];
  const state = (stream) => ({
    ...{ leader: leaders[stream], servers, behind },
    current: servers.filter((name) => ![leaders[stream], ...behind, ...late].includes(name)),
    replicas: { configured: 3, following: 3 - behind.length },
  });
  const ask = (subject, request) => {
    const [stream, { preferred }] = [subject.split('.').at(-1), JSON.parse(request).placement];
    asked.push(`${stream} to ${preferred}`);
    if (!isReelected) leaders[stream] = preferred;
    return Buffer.from('{}');
  };
  const system = { ask: () => Buffer.from('{"data":{"meta_cluster":{"leader":"b"}}}') };
  const common = { clock, logger: silentLogger, connection: { ask }, system, admin: { state }, main: 'main' };
  for (const name of servers.filter((server) => !unmeasured.includes(server))) {
    const own = {
      server: () => name,
      unmeasuredServers: () => unmeasured,
      pace: { isDiskSlow: name === 'a', fasterServers },
    };
    void keepLeadersTogether({ ...common, ...own, streams: () => Object.keys(leaders) }, undefined);
  }
  await clock.advance(25_000);
  return asked;
}

const withoutStorage = { leaders: { main: 'a' }, fasterServers: ['c'], unmeasured: ['b'] };

test.each([
  ['hands over to the fastest server', { leaders: { main: 'a', other: 'a' } }, ['main to b', 'other to b']],
  ['passes over one that lacks entries', { leaders: { main: 'a' }, late: ['b'] }, ['main to c']],
  [
    'gives up other streams while it lags',
    { leaders: { main: 'c', other: 'a' }, behind: ['a'] },
    ['other to c'],
  ],
  ['stays while a follower is down', { leaders: { main: 'a' }, behind: ['c'] }, []],
  [
    'stays without a faster quorum, and takes nothing',
    { leaders: { main: 'a', other: 'b' }, fasterServers: ['b'] },
    [],
  ],
  ['counts a server without storage towards the quorum', withoutStorage, ['main to c']],
  ['stays while that server is down', { ...withoutStorage, behind: ['b'] }, []],
  ['does not hand over to that server', { ...withoutStorage, late: ['c'] }, []],
  [
    'gives up other streams while that server leads',
    { ...withoutStorage, leaders: { main: 'b', other: 'a' } },
    ['other to c'],
  ],
  ['pauses if it is elected again', { leaders: { main: 'a' }, isReelected: true }, ['main to b']],
])('a slow leader %s', async (_what, situation, expected) => {
  expect(await handovers(structuredClone(situation))).toEqual(expected);
});
