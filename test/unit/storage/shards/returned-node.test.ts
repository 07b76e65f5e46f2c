// A node goes and comes back, and no connection tells the others.

import { beforeEach, expect, test } from '@jest/globals';
import { silentLogger as logger } from '../../../../src/base/platform/log.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { NodeConnection } from '../../../../src/storage/shards/client/node-connection.ts';
import { NodeLink } from '../../../../src/storage/shards/client/node-link.ts';
import { TestClock } from '../../../support/test-clock.ts';

const never = new Promise(() => undefined);
let clock;
let lose;
let settings;
let connection;
/** Which process of the node listens; undefined: none. */
let listening;

beforeEach(() => {
  clock = new TestClock();
  listening = 'first';
  const connect = async () => {
    const reached = listening ?? (await never);
    const closed = new Promise((resolve) => (lose = resolve));
    return { closed, close: async () => undefined, openStream: async () => reached };
  };
  settings = { node: 2, transport: { connect }, resolve: () => ({}), clock, logger };
  connection = new NodeConnection(settings);
});

test.each([
  ['is silent', false, 'second'],
  ['has just answered', true, 'first'],
])('a connection that %s', async (_, isHeard, used) => {
  await connection.ready();
  await clock.advance(1_000);
  listening = 'second';
  if (isHeard) connection.recordReply();
  connection.returned();
  expect(await connection.openStream()).toBe(used);
});

test('a client that dialled while the node was gone gets through', async () => {
  listening = undefined;
  const opening = connection.openStream();
  listening = 'second';
  connection.returned();
  await clock.advance(10_000);
  expect(await opening).toBe('second');
});

test('no client waits for a node that says it stops, and all may use it as soon as it is back', async () => {
  const link = new NodeLink({ ...settings, random: systemRandom, onCondition: () => undefined });
  listening = undefined;
  const opening = link.openStream();
  link.stopped();
  expect(() => link.enter()).toThrow('node 2 is down');
  await expect(opening).rejects.toMatchObject({ code: 'peer-unreachable' });
  link.returned();
  expect([link.enter(), link.enter()]).toEqual(['free', 'free']);
  await link.close();
});

test('a node counts as dialled again from the loss of its connection until it is back', async () => {
  const link = new NodeLink({ ...settings, random: systemRandom, onCondition: () => undefined });
  const first = link.ready();
  expect(link.isRedialled).toBe(false);
  await first;
  listening = undefined;
  lose(new Error('timed out'));
  await clock.advance(1);
  expect([link.isRedialled, link.condition]).toEqual([true, 'up']);
  link.returned();
  expect(link.isRedialled).toBe(false);
  await Promise.all([link.close(), clock.advance(10_000)]);
});
