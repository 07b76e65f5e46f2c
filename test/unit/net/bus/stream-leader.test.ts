// STREAM.INFO is answered by any server that considers itself entitled: only what the leader says counts.

import { expect, test } from '@jest/globals';
import type { BusConnection } from '../../../../src/net/bus/connection.ts';
import { StreamAdmin } from '../../../../src/net/bus/jetstream/stream-admin.ts';
import { StreamClient } from '../../../../src/net/bus/jetstream/stream-client.ts';
import { TestClock } from '../../../support/test-clock.ts';

/** To a stream whose servers answer with `cluster`, as nats-server 2.15 writes it; they never hear the first questions. */
function connectionTo(cluster?: object, lost = 0) {
  const info = {
    type: 'io.nats.jetstream.api.v1.stream_info_response',
    created: '2026-12-18T17:37:05.1Z',
    config: { name: 'KV_s3', subjects: ['$KV.s3.>'] },
    state: { messages: 29, bytes: 20_301_266, first_seq: 1, last_seq: 29 },
    ...(cluster && { cluster }),
  };
  let asked = 0;
  const request = () => {
    asked += 1;
    if (asked <= lost) return new Promise(() => undefined);
    return Promise.resolve({ data: Buffer.from(JSON.stringify(info)) });
  };
  return {
    request,
    nats: { options: {} },
    outbox: { turn: () => Promise.resolve() },
  } as unknown as BusConnection;
}

const clientOf = (cluster?: object) => new StreamClient(connectionTo(cluster), 'KV_s3');

const peers = (...names: string[]) => names.map((name) => ({ name, current: true, active: 0 }));
const believed = { kind: 'extent', created: '2026-12-18T17:37:05.1Z', lastSequence: 29 };

test('the leader leaves itself out of its replicas', async () => {
  const leader = clientOf({ name: 'c', raft_group: 'S-R3F', leader: 'n1', replicas: peers('n2', 'n3') });
  expect(await leader.extent(1)).toMatchObject(believed);
});

test('a server that knows no leader proves nothing: it may lack what was acknowledged', async () => {
  const follower = clientOf({ name: 'c', raft_group: 'S-R3F', replicas: peers('n1', 'n2', 'n3') });
  expect(await follower.extent(1)).toMatchObject({ kind: 'unanswered', leaderless: true });
});

test('a server that names another server as leader proves nothing', async () => {
  const follower = clientOf({ name: 'c', raft_group: 'S-R3F', leader: 'n2', replicas: peers('n2', 'n3') });
  expect(await follower.extent(1)).toMatchObject({ kind: 'unanswered' });
});

test('a single server is the leader, with or without cluster information', async () => {
  expect(await clientOf({ leader: 'n1' }).extent(1)).toMatchObject(believed);
  expect(await clientOf().extent(1)).toMatchObject(believed);
});

test('a request that servers drop during an election does not delay the next one', async () => {
  const clock = new TestClock();
  const admin = await StreamAdmin.open(connectionTo(undefined, 2), clock);
  const state = admin.state('KV_s3');
  await clock.advance(1_000);
  expect(await state).toMatchObject({ lastSequence: 29 });
});
