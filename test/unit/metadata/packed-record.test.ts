// The form of a record on disk: nothing of it may ever change.

import { expect, test } from '@jest/globals';
import { packRecord, unpackRecord } from '../../../src/metadata/rows/packed-record.ts';

const RECORD = Buffer.from(
  '{"v":1,"size":4096,"etag":"fdb7ba256653b2f8e418e5413cf79bdf","modified":"2026-12-23T09:00:37.738Z","headers":{},"meta":{},' +
    '"blobs":[{"write":"01a2a2218dea0001113ee7dc4c0e1b05","size":4096,"k":2,"m":1,"cell":65536,"epoch":1,"nodes":[1,2,3]}],' +
    '"request":"53081E5950D8C418"}',
);
const PACKED =
  '0100010d0634303936070210fdb7ba256653b2f8e418e5413cf79bdf08044242c29239ea090f021001a2a2218dea0001113ee7dc4c0e1b05' +
  '113430393612321331143115312c322c3316030853081e5950d8c4187d';

test('a record is packed exactly as in the first version', () => {
  expect(packRecord(RECORD).toString('hex')).toBe(PACKED);
  expect(unpackRecord(Buffer.from(PACKED, 'hex')).toString()).toBe(RECORD.toString());
});

test('every code of a phrase keeps its text', () => {
  const phrases =
    '{"v":1,"size":,"etag":","modified":","headers":{},"meta":{},"headers":{"content-type":"},"meta":{}},"meta":{"' +
    ',"checksums":{"crc32":","checksums":{"crc64nvme":","blobs":[{"write":"},"blobs":[{"write":","size":,"k":,"m":' +
    ',"cell":65536,"epoch":,"nodes":[]}],"request":"]},{"write":","versionId":","upload":","parts":[{"number":' +
    '},{"number":,"checksum":"application/octet-stream"';
  const codes = Array.from({ length: 24 }, (_, at) => 6 + at);
  const packed = Buffer.from([1, 0, phrases.length >> 8, phrases.length & 0xff, ...codes]);
  expect(unpackRecord(packed).toString()).toBe(phrases);
});

test('a record that an earlier version wrote is read as it is', () => {
  expect(unpackRecord(RECORD).toString()).toBe(RECORD.toString());
});

test('a record of a future version is refused', () => {
  const later = Buffer.from(PACKED, 'hex');
  later[0] = 2;
  expect(() => unpackRecord(later)).toThrow(expect.objectContaining({ code: 'metadata-corrupt' }));
});

test('a long text is packed as short ones are, because all nodes must compute the same checksums', () => {
  const text = 'xyz'.repeat(10_000);
  const packed = packRecord(Buffer.from(`"${text}\x01${text}"${text}application/octet-stream"`));
  expect(packed.toString('latin1', 4)).toBe(`"${text}\x05\x01${text}"${text}\x1d`);
});
