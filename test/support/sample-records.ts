// Valid metadata records for tests, which override the fields that matter to them.

import type {
  BlobRecord,
  BucketRecord,
  ObjectRecord,
  PartRecord,
  UploadRecord,
} from '../../src/contracts/records.ts';
import { composeWriteId, nodeId } from '../../src/base/core/ids.ts';
import { systemRandom } from '../../src/base/platform/random.ts';

export function someBlob(overrides: Partial<BlobRecord> = {}): BlobRecord {
  return {
    write: composeWriteId(1_700_000_000_000, nodeId(1), systemRandom.bytes(8)),
    size: 5,
    k: 2,
    m: 1,
    cell: 65_536,
    epoch: 1,
    nodes: [nodeId(1), nodeId(2), nodeId(3)],
    ...overrides,
  };
}

export function someObject(overrides: Partial<ObjectRecord> = {}): ObjectRecord {
  return {
    v: 1,
    size: 5,
    etag: '5d41402abc4b2a76b9719d911017c592',
    modified: '2026-01-02T03:04:05.678Z',
    headers: { 'content-type': 'text/plain' },
    meta: { colour: 'blue' },
    blobs: [someBlob()],
    request: systemRandom.bytes(8).toString('hex'),
    ...overrides,
  };
}

export function someUpload(overrides: Partial<UploadRecord> = {}): UploadRecord {
  return {
    v: 1,
    id: systemRandom.bytes(16).toString('hex'),
    key: 'key',
    initiated: '2026-01-02T03:04:05.678Z',
    headers: { 'content-type': 'text/plain' },
    meta: { colour: 'blue' },
    account: '111122223333',
    request: systemRandom.bytes(8).toString('hex'),
    ...overrides,
  };
}

export function somePart(overrides: Partial<PartRecord> = {}): PartRecord {
  return {
    v: 1,
    number: 1,
    size: 5,
    etag: '5d41402abc4b2a76b9719d911017c592',
    modified: '2026-01-02T03:04:05.678Z',
    blobs: [someBlob()],
    request: systemRandom.bytes(8).toString('hex'),
    ...overrides,
  };
}

export function someBucket(name: string, overrides: Partial<BucketRecord> = {}): BucketRecord {
  return {
    v: 1,
    id: `id-${name}`,
    name,
    account: '111122223333',
    region: 'us-east-1',
    created: '2026-01-02T03:04:05.678Z',
    state: 'active',
    public: false,
    declared: false,
    ...overrides,
  };
}
