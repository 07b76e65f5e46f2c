// The stored forms of disk kinds, moves and renames keep their meaning.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { encodeNote, TRANSITIONED } from '../../../../src/metadata/records/event-note.ts';
import { decodeCluster, decodeNode, decodeObject } from '../../../../src/metadata/records/record-codec.ts';
import { isSameObject } from '../../../../src/metadata/view/same-object.ts';
import {
  NOTE_HEADER,
  PAIR_ANNOUNCEMENT,
  PAIR_HEADER,
} from '../../../../src/net/bus/jetstream/stream-client.ts';
import { decodeRecord } from '../../../../src/s3/service/idempotency/idempotency-record.ts';
import { readDiskList } from '../../../../src/storage/disks/disk-records.ts';
import { decodeWholeRequest, encodeRequest } from '../../../../src/storage/shards/wire-format.ts';

const FOLDER = 'test/golden/storage-classes';
const golden = (name: string) => readFileSync(`${FOLDER}/${name}`);

test('the kinds in a member record and in a list of disks', async () => {
  const { diskKinds } = decodeNode(golden('member-v1.json'));
  expect(diskKinds).toEqual({
    ssd: { disks: 2, capacityBytes: 1e12 },
    hdd: { disks: 1, capacityBytes: 4e12 },
  });
  const { disks } = await readDiskList({ diskListFile: `${FOLDER}/disks-v1.json` });
  expect(disks.map(({ kind }) => kind)).toEqual(['ssd', 'hdd']);
});

test('an object whose protection a transition has lowered is not the object that a snapshot holds', () => {
  const [plain, lowered] = ['object-v1.json', 'lowered-v1.json'].map((name) => decodeObject(golden(name)));
  expect([lowered.loweredTo, isSameObject(plain, lowered)]).toEqual(['STANDARD_IA', false]);
});

test('paused moves without a re-encoding', () => {
  expect(decodeCluster(golden('cluster-paused-v1.json')).reencoding).toEqual({ paused: true });
});

test('moves that a rebuild has paused', () => {
  const { reencoding } = decodeCluster(golden('cluster-rebuilt-v1.json'));
  expect(reencoding).toEqual({ paused: true, rebuilt: '2026-01-03T04:05:06.789Z' });
});

test('the kind in the put of a shard', () => {
  const bytes = Buffer.from(String(golden('shard-put-v1.txt')), 'hex');
  const request = decodeWholeRequest(bytes);
  expect(request).toMatchObject({ kind: 'put', put: { key: { index: 2 }, lengthBytes: 5, diskKind: 'hdd' } });
  expect(encodeRequest(request).toString('hex')).toBe(bytes.toString('hex'));
});

test('the headers of a transition and of a rename', () => {
  const lines = `${NOTE_HEADER}: ${encodeNote(TRANSITIONED)}\n${PAIR_HEADER}: 1\n`;
  expect(lines).toBe(String(golden('headers-v1.txt')));
  expect([...golden('pair-guard-v1.txt')]).toEqual([PAIR_ANNOUNCEMENT]);
});

test('the reply to the token of a rename', () => {
  const answer = { result: {}, headers: { 'x-amz-object-size': '5' } };
  expect(decodeRecord(golden('token-v1.json'))).toMatchObject({ state: 'done', answer });
});
