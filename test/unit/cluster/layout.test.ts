// The stored forms of the cluster record, and the rules for weights and default failure domains.

import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { ringOfConfig } from '../../../src/cluster/cluster-ring.ts';
import { hasAutomaticCode } from '../../../src/cluster/layout/code-choice.ts';
import { readLayoutCopy, writeLayoutCopy } from '../../../src/cluster/layout/layout-copy.ts';
import { overlay } from '../../../src/cluster/layout/machines.ts';
import { byCapacity, reweighed, withGrowth } from '../../../src/cluster/layout/weights.ts';
import { natsUrls } from '../../../src/contracts/config/config.ts';
import { decodeCluster } from '../../../src/metadata/records/record-codec.ts';
import { fileOf } from '../../support/layout-files.ts';

const GOLDEN = { path: fileURLToPath(new URL('../../golden/cluster', import.meta.url)) };
const FILE = fileOf([1, 2, 3]);
let path;

beforeEach(async () => {
  path = await mkdtemp(join(tmpdir(), 'predastore-layout-'));
});
afterEach(() => rm(path, { recursive: true }));

test('version 1 of the record and of its copy keeps its meaning', async () => {
  const record = readLayoutCopy(GOLDEN, FILE);
  expect(decodeCluster(Buffer.from(JSON.stringify(record)))).toEqual(record);
  const config = overlay(fileOf([3], { rs: [], head: `cluster_id = "${record.id}"` }), record, 3);
  expect(config.erasure).toEqual({ dataShards: 1, parityShards: 1, writeFloor: 1, degradedWrites: true });
  expect(natsUrls(config)).toEqual(['nats://192.0.2.1:4222']);
  expect(config.nodes.map(({ id, storage }) => [id, storage.port])).toEqual([
    [1, 9991],
    [3, 9003],
  ]);
  await writeLayoutCopy({ path }, record);
  expect(await readFile(join(path, 'cluster.json'))).toEqual(
    await readFile(join(GOLDEN.path, 'cluster.json')),
  );
});

test.each([
  ['wants-parity-v1', { wantsParity: true, erasure: { parityShards: 0 } }],
  ['automatic-parity-v1', { erasure: { parityShards: 1 } }],
])('the stored record %s leaves the code to the cluster', async (name, fields) => {
  const record = decodeCluster(await readFile(join(GOLDEN.path, `${name}.json`)));
  expect(record).toMatchObject(fields);
  expect(hasAutomaticCode({ cluster: undefined, list: () => [] }, record)).toBe(true);
});

test('a copy that is damaged or of another cluster is refused with a remedy', async () => {
  const text = await readFile(join(GOLDEN.path, 'cluster.json'), 'utf8');
  for (const damaged of ['', text.slice(0, 100), text.replace('192.0.2.1', '192.0.2.7')]) {
    await writeFile(join(path, 'cluster.json'), damaged);
    expect(() => readLayoutCopy({ path }, FILE)).toThrow(/cannot be read.*predastore recover/);
  }
  expect(() => readLayoutCopy(GOLDEN, { ...FILE, clusterId: 'f'.repeat(32) })).toThrow('belongs to cluster');
});

test('only nodes that share a machine, in a cluster of several, get a default domain', () => {
  const domainsOf = (hosts) => ringOfConfig(fileOf([1, 2, 3], { hosts })).nodes.map(({ domain }) => domain);
  expect(domainsOf({})).toEqual([undefined, undefined, undefined]);
  expect(domainsOf({ 1: 'a', 2: 'a', 3: 'a' })).toEqual([undefined, undefined, undefined]);
  expect(domainsOf({ 1: 'a', 2: 'a' })).toEqual(['host:a', 'host:a', undefined]);
});

test('typical weights return to 1 when much larger machines become the majority', () => {
  const published = (...sizes) => sizes.map((capacityBytes, at) => ({ id: at + 1, capacityBytes, disks: 1 }));
  const small = reweighed(byCapacity(ringOfConfig(FILE)), published(1e11, 1e11, 2e13));
  expect(small.nodes.map(({ weight }) => weight)).toEqual([1, 1, 64]);
  const large = reweighed(small, published(1e11, 1e13, 2e13));
  expect(large.nodes.map(({ weight }) => weight)).toEqual([0.01, 1, 2]);
  expect(withGrowth(small, large, 5).map(({ grown }) => grown?.from)).toEqual([undefined, 0.01, 0.64]);
});
