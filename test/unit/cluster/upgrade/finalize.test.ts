// Where an upgrade stands, and when it may be finalized.

import { expect, test } from '@jest/globals';
import { finalizeUpgrade } from '../../../../src/cluster/upgrade/finalize-upgrade.ts';
import { upgradeStateOf } from '../../../../src/cluster/upgrade/upgrade-state.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { predastoreVersion } from '../../../../src/base/platform/version.ts';
import { StatusCache } from '../../../../src/cluster/health/status-cache.ts';
import { clockWithoutTimeouts } from '../../../support/test-clock.ts';

const OLDEST = { version: '0.1.0' };
const PREVIOUS = { version: '0.1.0', supports_reencoding: true };
const OURS = { version: predastoreVersion(), supports_reencoding: true, cluster_version_max: 6 };
const FINALIZED = { ...OURS, cluster_version: 6 };
const UPGRADED = { ...OURS, cluster_version: 4 };
const SAME_NUMBER = { ...UPGRADED, cluster_version_max: 4 };
const AT_5 = { ...OURS, cluster_version: 5 };
const RELEASE_8 = { ...AT_5, version: '0.8.0', cluster_version_max: 5 };

test.each([
  [[AT_5, AT_5], 'ready-to-finalize', 5, /go back to the previous release.$/],
  [[AT_5, RELEASE_8], 'in-progress', 5, /with cluster version 6 on node 2,/],
  [[UPGRADED, UPGRADED], 'ready-to-finalize', 4, /go back to the previous release.$/],
  [[UPGRADED, SAME_NUMBER], 'in-progress', 4, /with cluster version 6 on node 2,/],
  [[UPGRADED, undefined], 'unknown', 4, /Start node 2/],
  [[OURS, OURS], 'ready-to-finalize', 3, /upgrade finalize/],
  [[OURS, PREVIOUS], 'in-progress', 3, /Install release .* on node 2,/],
  [[PREVIOUS, OLDEST], 'in-progress', 2, /on nodes 1.*2,/],
  [[OURS, { ...OURS, earlier_nodes: [1] }], 'ready-to-finalize', 3, /upgrade finalize/],
  [[OURS, { ...OURS, earlier_nodes: [7] }], 'in-progress', 3, /Install release .* on node 7,/],
  [[OURS, undefined], 'unknown', undefined, /Start node 2/],
  [[FINALIZED, OURS, undefined], 'finalized', 6, /^$/],
  [[FINALIZED, PREVIOUS], 'finalized', 6, /Install release .* on node 2,/],
  [[OURS, { ...OURS, version: '0.4.0' }], 'in-progress', 3, /Install release .* on node 2,/],
  [[FINALIZED, { ...FINALIZED, version: '0.4.0' }], 'finalized', 6, /Install release .* on node 2,/],
  [[OURS, { ...OURS, version: '99.0.0' }], 'later-release', 3, /of that release/],
  [[FINALIZED, { ...FINALIZED, cluster_version_max: 7 }], 'later-release', 6, /of that release/],
])('the reports %j mean %s', (reports, state, clusterVersion, step) => {
  const found = upgradeStateOf(reports.map((status, at) => ({ id: at + 1, status })));
  expect(found).toMatchObject({ state, clusterVersion });
  expect(found.nextStep ?? '').toMatch(step);
});

/** Node 1 is in the file, node 2 only in the ring, and node 3 has only a member record. */
function cluster(answer, untilAllAreHeard = async () => undefined) {
  const records = [1, 3].map((id) => ({ id, startedAt: 'first' }));
  const members = {
    clusterVersion: 4,
    list: () => records,
    readRing: async () => ({ record: { nodes: [{ id: 2 }] } }),
  };
  const parts = {
    config: { nodes: [{ id: 1, storage: {} }] },
    metadata: { members, version: { finalize: async () => void (members.clusterVersion = 6) } },
    statuses: new StatusCache(async (id) => answer(id, records), clockWithoutTimeouts()),
    traffic: { untilAllAreHeard },
    logger: silentLogger,
  };
  return { members, finalize: () => finalizeUpgrade(parts) };
}

test.each([1, 2, 3])('node %i prevents it while it is silent or rolled back', async (node) => {
  for (const status of [undefined, PREVIOUS, SAME_NUMBER, RELEASE_8]) {
    const { members, finalize } = cluster((id) => (id === node ? status : OURS));
    await expect(finalize()).rejects.toThrow(`node ${node}`);
    expect(members.clusterVersion).toBe(4);
  }
});

test.each([
  ['starts again', (records) => (records[0].startedAt = 'second')],
  ['joins', (records) => records.push({ id: 4, startedAt: 'first' })],
])('a node that %s after the answers prevents it', async (_, change) => {
  const { members, finalize } = cluster((_id, records) => change(records) && OURS);
  await expect(finalize()).rejects.toThrow('started during the check');
  expect(members.clusterVersion).toBe(4);
});

test('it can be repeated, also while nodes are down', async () => {
  let status = OURS;
  const { finalize } = cluster(() => status);
  expect(await finalize()).toEqual({ cluster_version: 6, changed: true });
  status = undefined;
  expect(await finalize()).toEqual({ cluster_version: 6, changed: false });
});

test('an earlier gateway without storage prevents it, also right after a restart', async () => {
  let status = OURS;
  const hear = async () => void (status = { ...OURS, earlier_nodes: [7] });
  const { members, finalize } = cluster(() => status, hear);
  await expect(finalize()).rejects.toThrow('an earlier release runs on node 7');
  expect(members.clusterVersion).toBe(4);
});
