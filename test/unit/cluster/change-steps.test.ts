// A change of the metadata members while a second member is down.

import { expect, test } from '@jest/globals';
import { advanceChange, type StepParts } from '../../../src/cluster/members/change-steps.ts';
import { OWN_STREAMS } from '../../../src/cluster/nats-server/nats-permissions.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { leaderWatch } from '../../../src/tools/cli/commands/member-wait.ts';

const since = '2026-01-01T00:00:00.000Z';
const nameOf = (id: number): string => `predastore-${id}`;
/** Node 6 has replaced the lost node 1, and node 2 is lost as well. */
const REPLACED = {
  members: [2, 3, 4, 5, 6],
  down: [2],
  change: { adding: [6], removing: [] as number[], since, force: true },
  holders: [2, 3, 4, 5, 6],
  behind: [2],
  replicas: 5,
  isPlaced: false,
};

/** `others` are the fields in which the other streams differ from the metadata stream. */
async function stepWith(differences: Partial<typeof REPLACED>, others: object | Error = {}) {
  const { members, down, change, holders, behind, replicas, isPlaced } = { ...REPLACED, ...differences };
  const state = {
    servers: holders.map(nameOf),
    behind: behind.map(nameOf),
    replicas: { configured: replicas, following: holders.length - behind.length },
    isPlaced,
  };
  const unplaced: string[] = [];
  const layout = {
    config: {
      nodes: members.map((id) => ({ id, natsServer: {} })),
      nats: { urls: [] },
      erasure: { parityShards: 2 },
    },
    record: { metadata: { excluded: [], departures: 1, change } },
    change: async (edit) => void (layout.record = edit(layout.record)),
  };
  const parts = {
    layout,
    streams: {
      state: async (stream: string) => {
        if (others instanceof Error) throw others;
        return stream === 'KV_s3' ? state : { ...state, ...others };
      },
      look: async () => state,
      dropPlacement: async (stream: string) => void unplaced.push(stream),
    },
    servers: {
      standings: async () => (name: string) => (down.map(nameOf).includes(name) ? 'silent' : 'following'),
    },
    clock: { nowMs: () => Date.parse(since) },
    logger: silentLogger,
  };
  const waiting = await advanceChange(parts as unknown as StepParts, change);
  return { waiting, change: layout.record.metadata.change, unplaced };
}

test('the change ends without the member that it neither adds nor removes', async () => {
  expect(await stepWith({})).toEqual({ waiting: undefined, change: undefined, unplaced: [] });
});

test('the change ends although a stream that was created on first use has too few replicas', async () => {
  const small = { servers: [2, 4, 5].map(nameOf), replicas: { configured: 3, following: 2 } };
  expect(await stepWith({}, small)).toMatchObject({ waiting: undefined, change: undefined });
});

test.each([
  ['has no replica yet', { holders: [2, 3, 4, 5] }],
  ['is not up to date', { behind: [2, 6] }],
  ['has not replaced the removed one yet', { holders: [1, 2, 3, 4, 5], behind: [1, 2] }],
])('the change waits while the new member %s', async (_, differences) => {
  expect(await stepWith(differences)).toMatchObject({
    waiting: 'waiting until the replicas of stream KV_s3 are up to date',
    change: REPLACED.change,
  });
});

test.each([
  ['it adds', { change: { ...REPLACED.change, adding: [2, 6] } }],
  ['a running member leaves', { change: { ...REPLACED.change, removing: [3] } }],
  ['the streams must grow', { holders: [2, 3, 4], replicas: 3 }],
])('the change names the stopped member that it needs because %s', async (_, differences) => {
  expect(await stepWith(differences)).toMatchObject({
    waiting: 'waiting for the NATS server of node 2',
    change: { since },
  });
});

test('streams lose their placement before a lost member is removed', async () => {
  const change = { ...REPLACED.change, removing: [1] };
  const step = await stepWith({ members: [1, 2, 3, 4, 5, 6], down: [1, 2], change, isPlaced: true });
  expect(step).toMatchObject({ change: { evicting: 1 }, unplaced: OWN_STREAMS });
});

test('a command gives up on a stream that stays without a leader, but not on a long copy', async () => {
  const { message } = await stepWith({}, new Error('no leader')).catch((error) => error);
  const { waiting: copying } = await stepWith({ behind: [2, 6] });
  let minutes = 0;
  const watch = leaderWatch({ monotonicMs: () => minutes * 60_000 });
  for (const reason of [message, copying, copying, copying, message, undefined]) {
    watch(reason);
    minutes += 2;
  }
  expect(() => watch(message)).toThrow(/no leader\. Start the metadata members.*status --wait/);
});
