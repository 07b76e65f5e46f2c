// Storage nodes without an S3 port, and gateways without storage.

import { expect, test } from '@jest/globals';
import { parseConfig } from '../../../../src/contracts/config/load-config.ts';
import { nodeConfigText } from '../../../../src/contracts/config/node-config-file.ts';

const CLUSTER_ID = 'a'.repeat(32);
const HEAD = `version = 1\nregion = "r"\ncluster_id = "${CLUSTER_ID}"\n`;
const storage = (id, more = '') => `[[storage]]\nid = ${id}\nhost = "192.0.2.${id}"\nport = 9991\n${more}\n`;
const gateway = (id, more = '') => `[[gateway]]\nid = ${id}\nhost = "192.0.2.${id}"\n${more}\n`;
const HOST = '[[host]]\nid = 1\naddr = "192.0.2.1"\n[[host.node]]\nid = 1\nrole = "blob"\nport = 9991\n';

const parse = (text) =>
  parseConfig(text, { file: 'cluster.toml', directory: '/', overrides: {}, readSecret: () => '' });
const portsOf = (text) => parse(text).nodes.map((node) => [node.storage?.port, node.gateway?.port]);

test('a storage node serves S3 unless its entry says otherwise', () => {
  expect(portsOf(HEAD + storage(1) + storage(2, 's3 = false') + gateway(3, 'port = 443'))).toEqual([
    [9991, 8443],
    [9991, undefined],
    [undefined, 443],
  ]);
});

test('[s3] enabled is the default of storage nodes, and does not affect gateways', () => {
  const s3 = '[s3]\nenabled = false\nport = 9443\n';
  expect(portsOf(HEAD + s3 + storage(1) + storage(2, 's3 = true') + gateway(3))).toEqual([
    [9991, undefined],
    [9991, 9443],
    [undefined, 9443],
  ]);
});

test('the admin port listens on the address of the node', () => {
  const [node] = parse(HEAD + storage(1, 's3 = false\nadmin_port = 8660')).nodes;
  expect(node.adminListener).toEqual({ host: '192.0.2.1', port: 8660 });
});

test.each([
  [storage(1) + gateway(1), /1 also has a \[\[storage\]\] or \[\[db\]\] entry/],
  [`[s3]\nenabled = false\nport = 9443\n${storage(1)}`, /port.*no node of this file serves S3/],
  [`[repair]\nworkers = 2\n${gateway(1)}`, /\[repair\].*no effect on a gateway without storage/],
  [HOST + gateway(2), /conflicts with \[\[gateway\]\]/],
  [`[s3]\nenabled = false\n${HOST}`, /no effect on \[\[host\]\] entries/],
])('a contradiction or a setting without effect is refused: %#', (text, message) => {
  expect(() => parse(HEAD + text)).toThrow(message);
});

test.each([true, false])('a generated file has the roles of its node, with enabled = %s', (enabled) => {
  const settings = { version: 1, region: 'r', s3: { enabled, port: 1443, host: '0.0.0.0' } };
  const own = { clusterId: CLUSTER_ID, id: 2, host: '192.0.2.2' };
  for (const [shardPort, s3Port] of [
    [9991, 9443],
    [9991, undefined],
    [undefined, 9443],
  ])
    expect(portsOf(nodeConfigText(settings, { ...own, shardPort, s3Port }))).toEqual([[shardPort, s3Port]]);
});
