// A node is back before the others have noticed that it was gone.

import { beforeEach, expect, test } from '@jest/globals';
import { silentLogger as logger } from '../../../src/platform/log.ts';
import { NodeConnection } from '../../../src/shards/node-connection.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const never = new Promise(() => undefined);
let clock;
let connection;
/** Which process of the node listens; undefined: none. */
let listening;

beforeEach(() => {
  clock = new ManualClock();
  listening = 'first';
  const connect = async () => {
    const reached = listening ?? (await never);
    return { closed: never, close: async () => undefined, openStream: async () => reached };
  };
  connection = new NodeConnection({ node: 2, transport: { connect }, resolve: () => ({}), clock, logger });
});

test.each([
  ['is silent', false, 'second'],
  ['has just answered', true, 'first'],
])('a connection that %s', async (_, isHeard, used) => {
  await connection.ready();
  await clock.advance(1_000);
  listening = 'second';
  if (isHeard) connection.heard();
  connection.returned();
  expect(await connection.openStream()).toBe(used);
});

test('who dialled while it was gone gets through', async () => {
  listening = undefined;
  const opening = connection.openStream();
  listening = 'second';
  connection.returned();
  await clock.advance(10_000);
  expect(await opening).toBe('second');
});
