// A stream counts as absent only for as long as every answer has said that there is no such stream.

import { expect, test } from '@jest/globals';
import type { BusConnection } from '../../../../src/net/bus/connection.ts';
import { StreamAdmin } from '../../../../src/net/bus/jetstream/stream-admin.ts';
import { TestClock } from '../../../support/test-clock.ts';

const NOT_FOUND = { code: 404, err_code: 10059, description: 'stream not found' };

test.each([
  ['the servers are not ready', { code: 503, err_code: 10008, description: 'temporarily unavailable' }],
  ['the request is refused', { code: 400, err_code: 10003, description: 'bad request' }],
])('the absence begins again after %s', async (_what, other) => {
  const clock = new TestClock();
  let error = NOT_FOUND;
  const connection = {
    request: () => Promise.resolve({ data: Buffer.from(JSON.stringify({ error })) }),
    nats: { options: {} },
    outbox: { turn: () => Promise.resolve() },
  } as unknown as BusConnection;
  const admin = await StreamAdmin.open(connection, clock);
  const absentMsAfter = async (answer) => {
    error = answer;
    await clock.advance(10_000);
    await admin.look('KV_s3');
    return Math.max(0, clock.monotonicMs() - admin.absentSinceMs('KV_s3'));
  };
  const absentMs = [];
  for (const answer of [NOT_FOUND, NOT_FOUND, other, NOT_FOUND]) absentMs.push(await absentMsAfter(answer));
  expect(absentMs).toEqual([0, 10_000, 0, 0]);
});
