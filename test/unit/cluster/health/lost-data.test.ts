// The verdict tells lost objects from unavailable ones, from a repair, and from crowded shards.

import { expect, test } from '@jest/globals';
import { clusterOverviewOf } from '../../../../src/tools/console/cluster/cluster-overview.ts';
import { validateReply } from '../../../../src/contracts/validators.ts';
import { healthOf } from '../../../../src/cluster/health/verdict.ts';

const IDS = [1, 2, 3];
const SOUND = {
  state: 'Follower',
  ready: true,
  parity_shards: 1,
  lowest_parity: 1,
  metadata_replicas: 3,
  metadata_replicas_following: 3,
  repairs_owed: 0,
  shards_missing: 0,
  unreachable_ports: [],
  caught_up: true,
};

function verdict(...changes) {
  const members = IDS.map((node) => ({ node, state: 'active', domain: '', address: '' }));
  const nodes = IDS.map((id, at) => ({ id, status: { ...SOUND, ...changes[at] } }));
  const health = healthOf({
    membership: { source: 'configuration', epoch: 1, changed: '', nodes: members },
    nodes,
  });
  expect(validateReply('AdminHealth', health)).toBeUndefined();
  return health;
}

test('lost objects have a summary of their own within the released states, and are counted once', () => {
  expect(verdict({ shards_missing: 2 }).state).toBe('degraded');
  const health = verdict({ shards_missing: 2, lost_objects: 2 }, { shards_missing: 2, lost_objects: 2 });
  expect(health).toMatchObject({ state: 'unavailable', lost_objects: 2, caught_up: false });
  expect(clusterOverviewOf(health)).toMatchObject({
    tone: 'bad',
    sentence: 'Data lost: 2 objects are unreadable.',
  });
});

test('objects on a disk that may return are not called lost', () => {
  const health = verdict({ shards_missing: 1, unavailable_objects: 1 });
  expect(health).toMatchObject({ state: 'unavailable', unavailable_objects: 1, caught_up: false });
  expect(health.lost_objects).toBeUndefined();
});

test('crowded shards delay --caught-up, but cost no tolerated node failure', () => {
  expect(verdict().caught_up).toBe(true);
  expect(verdict({ shards_to_spread: 3 })).toMatchObject({
    state: 'degraded',
    caught_up: false,
    failures_tolerated: 1,
  });
});

test.each(['shards_to_spread', 'shards_missing'])('a full disk is named as the cause of %s', (field) => {
  expect(verdict({ [field]: 3 }).reasons.join()).not.toContain('full');
  expect(verdict({}, { [field]: 3, shards_without_room: 3 }).reasons).toContainEqual(
    expect.stringMatching(/^Node 2 could not store 3 shards because its disk is full.*disk add/),
  );
});
