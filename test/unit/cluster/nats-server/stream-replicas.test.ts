import { expect, test } from '@jest/globals';
import { parseConfig } from '../../../../src/contracts/config/load-config.ts';
import {
  replicaNotices,
  spreadOf,
  streamReplicas,
} from '../../../../src/cluster/nats-server/stream-replicas.ts';

/** Seven storage nodes. The first `servers` of them have a NATS server; `domains` has one letter for each. */
function layout(servers: number, parity: number, { domains = '', nats = '' } = {}) {
  const entries = [1, 2, 3, 4, 5, 6, 7].flatMap((id) => [
    `[[storage]]\nid = ${id}\nhost = "127.0.0.${id}"\nport = 9991`,
    id <= domains.length ? `domain = "${domains[id - 1]}"` : '',
    id <= servers ? `[[db]]\nid = ${id}\nhost = "127.0.0.${id}"\nport = 4222` : '',
  ]);
  const head = `version = 1\nregion = "r1"\n[rs]\ndata = 1\nparity = ${parity}\n[nats]\n${nats}`;
  return parseConfig([head, ...entries].join('\n'), {
    file: 'cluster.toml',
    directory: '.',
    overrides: {},
    readSecret: () => '',
  });
}

test.each([
  [1, 0, 1, undefined],
  [1, 1, 1, /tolerates only 0 of its 1 /],
  [2, 1, 2, /tolerates only 0 of its 2 /],
  [3, 0, 3, undefined],
  [7, 1, 3, undefined],
  [3, 2, 3, /tolerates only 1 of its 3 .*5 NATS servers/],
  [4, 2, 4, /tolerates only 1 of its 4 /],
  [5, 2, 5, undefined],
  [7, 3, 5, /tolerates only 2 of its 5 .*no more than 5/],
])('%i servers with parity %i have %i replicas', (servers, parity, replicas, notice) => {
  const config = layout(servers, parity);
  expect(streamReplicas(config)).toBe(replicas);
  expect(replicaNotices(config)).toEqual(notice === undefined ? [] : [expect.stringMatching(notice)]);
});

test('[nats] replicas is honoured, or the log says why not', () => {
  expect(streamReplicas(layout(5, 1, { nats: 'replicas = 5' }))).toBe(5);
  expect(streamReplicas(layout(5, 2, { nats: 'replicas = 3' }))).toBe(3);
  expect(replicaNotices(layout(3, 1, { nats: 'replicas = 1' }))).toEqual([
    expect.stringContaining('replicas = 1, but the metadata has 3'),
  ]);
  const external = 'urls = ["nats://127.0.0.1:4222"]\nsync_interval_always = true\n';
  expect(streamReplicas(layout(0, 2, { nats: external }))).toBe(1);
  expect(streamReplicas(layout(0, 2, { nats: `${external}replicas = 5` }))).toBe(5);
});

test('replicas go to different failure domains, and a domain that holds a quorum is named', () => {
  const even = layout(6, 1, { domains: 'aabbcc' });
  expect(spreadOf(even)?.holders.map(({ id }) => id)).toEqual([1, 3, 5]);
  expect(replicaNotices(even)).toEqual([]);
  expect(spreadOf(layout(6, 1))).toBeUndefined();
  expect(replicaNotices(layout(3, 1, { domains: 'aab' }))).toEqual([expect.stringContaining('nodes 1, 2:')]);
  expect(replicaNotices(layout(5, 1, { domains: 'aaabc' }))).toEqual([
    expect.stringContaining('nodes 1, 2, 3:'),
  ]);
});
