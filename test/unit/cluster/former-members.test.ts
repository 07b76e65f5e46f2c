// Nodes that come back with an outdated idea of the metadata members do not change the cluster.

import { expect, test } from '@jest/globals';
import type { ServerStanding } from '../../../src/net/bus/jetstream/server-admin.ts';
import { replaces } from '../../../src/cluster/layout/cluster-layout.ts';
import { removeReturnedServer } from '../../../src/cluster/members/returned-servers.ts';
import type { ClusterRecord } from '../../../src/contracts/cluster-record.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';

const nats = { port: 4222, clusterPort: 6222 };
/** Node 2 has left and was added again, node 3 is no member any more, and node 5 was removed. */
const GROWN = {
  epoch: 9,
  changed: '2026-01-01T00:00:00.000Z',
  machines: [{ id: 1, nats }, { id: 2, nats: { ...nats, incarnation: 2 } }, { id: 3 }, { id: 4, nats }],
  removed: [5],
  metadata: { excluded: [], departures: 3, carriedFrom: { node: 1, stream: 'first' } },
} as unknown as ClusterRecord;
const MEMBERS = {
  'predastore-1': 'following',
  'predastore-2-2': 'silent',
  'predastore-4': 'following',
} as const;

async function stepsWith(others: Readonly<Record<string, ServerStanding>>): Promise<readonly string[]> {
  const group: Readonly<Record<string, ServerStanding>> = { ...MEMBERS, ...others };
  const steps: string[] = [];
  const servers = {
    standings: async () => (name: string) => group[name] ?? 'absent',
    stepDown: async () => void steps.push('step down'),
    remove: async (name: string) => void steps.push(`remove ${name}`),
  };
  await removeReturnedServer(GROWN, servers, silentLogger);
  return steps;
}

test('a record of the single server never replaces that of the grown cluster, even if it is later', () => {
  const restored = { ...GROWN, epoch: 12, changed: '2026-02-01T00:00:00.000Z', metadata: undefined };
  expect([replaces(restored, GROWN), replaces(GROWN, restored)]).toEqual([false, true]);
});

test.each(['predastore-2', 'predastore-3', 'predastore-5-1'])(
  'the former server %s is removed',
  async (name) => {
    expect(await stepsWith({ [name]: 'silent' })).toEqual([`remove ${name}`]);
    expect(await stepsWith({ [name]: 'leader' })).toEqual(['step down']);
  },
);

test('members stay, and so do servers that a later record may have added', async () => {
  expect(await stepsWith({ 'predastore-3-3': 'silent', 'predastore-6': 'following' })).toEqual([]);
});
