// Edits of the class definitions in a cluster record.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import {
  withApplied,
  withDefinition,
  withoutDefinition,
} from '../../../../src/features/storage-classes/definitions.ts';
import { decodeNote } from '../../../../src/metadata/records/event-note.ts';
import { decodeBucket, decodeCluster } from '../../../../src/metadata/records/record-codec.ts';
import { classLayoutsOf } from '../../../../src/storage/placement/wanted-layout.ts';

const erasure = { dataShards: 2, parityShards: 1, writeFloor: 2, degradedWrites: true };
const COLD = { kind: 'hdd', data_shards: 4, parity_shards: 2 };
const applied = withApplied(withDefinition({ erasure }, 'STANDARD_IA', COLD), 'STANDARD_IA');

test('a new kind or code makes a class pending again, and a new overflow does not', () => {
  const changes = [{}, { overflow: 'STANDARD' }, { kind: 'ssd' }, { data_shards: 3 }];
  const results = changes.map((change) => withDefinition(applied, 'STANDARD_IA', { ...COLD, ...change }));
  expect(results.map(({ storageClasses }) => storageClasses[0].pending)).toEqual([
    undefined,
    undefined,
    true,
    true,
  ]);
});

test('a new code of STANDARD is that of the cluster, and an earlier rs set does not apply it', () => {
  const record = { erasure, reencoding: { started: '2026-01-01T00:00:00.000Z', paused: true } };
  expect(withDefinition(record, 'STANDARD', COLD)).toEqual({
    erasure: { dataShards: 4, parityShards: 2, writeFloor: 5, degradedWrites: true },
    reencoding: { paused: true },
    storageClasses: [{ name: 'STANDARD', diskKind: 'hdd', pending: true }],
  });
  expect(withDefinition(record, 'STANDARD', { kind: 'ssd' })).toMatchObject(record);
});

test('an overflow needs a defined class and must not form a cycle', () => {
  const standard = (overflow) => withDefinition(applied, 'STANDARD', { kind: 'ssd', overflow });
  expect(() => standard('GLACIER_IR')).toThrow('GLACIER_IR has no definition');
  expect(() => standard('STANDARD')).toThrow('cycle');
  const linked = standard('STANDARD_IA');
  expect(() => withDefinition(linked, 'STANDARD_IA', { ...COLD, overflow: 'STANDARD' })).toThrow('cycle');
  expect(() => withoutDefinition(linked, 'STANDARD_IA')).toThrow('STANDARD overflows into STANDARD_IA');
});

test('the stored forms keep their meaning', () => {
  const golden = (name) => readFileSync(`test/golden/storage-classes/${name}`);
  expect(classLayoutsOf(decodeCluster(golden('cluster-v1.json')))).toEqual([
    { name: 'STANDARD', k: 2, m: 1, floor: 2, diskKind: 'ssd', overflow: 'STANDARD_IA' },
    { name: 'STANDARD_IA', k: 4, m: 2, floor: 5, diskKind: 'hdd', pending: true },
  ]);
  expect(decodeBucket(golden('bucket-v1.json')).settings).toEqual({ storageClass: 'STANDARD_IA' });
  expect(decodeNote('transitioned')).toEqual({ kind: 'transitioned' });
});
