import { expect, test } from '@jest/globals';
import { composeVersionId } from '../../../../src/base/core/ids.ts';
import type { GatewayRequest } from '../../../../src/s3/gateway/operation.ts';
import { listObjectVersions } from '../../../../src/s3/gateway/operations/listings.ts';

const idAt = (ms: number): string => composeVersionId(ms, Buffer.alloc(16), undefined);
const iso = (ms: number): string => new Date(ms).toISOString();

async function xmlOf(result: object): Promise<string> {
  const request = { bucket: 'b', headers: {}, query: new Map(), call: () => Promise.resolve({ result }) };
  const reply = await listObjectVersions(request as unknown as GatewayRequest);
  return String(reply.xml);
}

/** Kinds in the order of the page. */
async function kindsOf(result: object): Promise<readonly string[]> {
  return [...(await xmlOf(result)).matchAll(/<(Version|DeleteMarker)>/g)].map(([, kind = '']) => kind);
}

const entry = (ms: number, LastModified: number, IsLatest = false): object => ({
  Key: 'k',
  VersionId: idAt(ms),
  LastModified: iso(LastModified),
  IsLatest,
  ETag: '"x"',
  Size: 1,
  StorageClass: 'STANDARD',
  Owner: { ID: 'o' },
});

const page = { Name: 'b', Prefix: '', IsTruncated: false, MaxKeys: 1000 };

test('every version and every delete marker says whether it is the current one', async () => {
  for (const kind of ['Versions', 'DeleteMarkers']) {
    const xml = await xmlOf({ ...page, [kind]: [entry(20, 20, true), entry(10, 10)] });
    expect([...xml.matchAll(/<IsLatest>(\w+)</g)].map(([, is]) => is)).toEqual(['true', 'false']);
  }
});

test('versions and delete markers are ordered by id, although a slow upload has an older date', async () => {
  const result = { ...page, Versions: [entry(30, 5), entry(10, 10)], DeleteMarkers: [entry(20, 20)] };
  expect(await kindsOf(result)).toEqual(['Version', 'DeleteMarker', 'Version']);
  const latest = { ...result, DeleteMarkers: [entry(40, 4, true), entry(20, 20)] };
  expect(await kindsOf(latest)).toEqual(['DeleteMarker', 'Version', 'DeleteMarker', 'Version']);
});
