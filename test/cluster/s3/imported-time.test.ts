// An import chooses the time and the ETag of an object, which other writers must not be able to do.

import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { connectStore, optionsFrom } from '../../../src/net/client/index.ts';
import { TestCluster } from '../../support/cluster.ts';
import { callsOf } from '../../support/import-sources.ts';
import { clientEnvironment } from '../../support/tenants/two-sites.ts';

const DAY_MS = 86_400_000;
jest.setTimeout(180_000);
let cluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
});
afterAll(() => cluster?.close());

describe('the time and the ETag of an object', () => {
  const Bucket = 'forged';
  const dated = { ImportedAs: 'current', ReplicaModified: '2001-01-01T00:00:00.000Z' };
  const write = { Bucket, Key: 'k', Body: 'v', ReplicaETag: `${'0'.repeat(32)}-2` };

  async function putAs(keyOptions, request) {
    const { text } = await cluster.predastore('key', 'add', '--bucket', Bucket, ...keyOptions);
    const exported = [...text.matchAll(/^export (AWS_\w+_KEY\w*)='?([^'\n]*)/gm)].map((match) =>
      match.slice(1),
    );
    const signer = { ...(await clientEnvironment(cluster)), ...Object.fromEntries(exported) };
    const store = await connectStore(optionsFrom(signer));
    try {
      await store.putObject(request);
      return (await store.headObject({ Bucket, Key: 'k' })).LastModified;
    } catch (error) {
      return error.code;
    } finally {
      await store.close();
    }
  }

  test('can be chosen only with a policy that names s3:ReplicateObject, and not in the future', async () => {
    await callsOf(cluster.s3(1))('CreateBucket', { Bucket });
    expect(await putAs([], { ...write, ...dated })).toBe('AccessDenied');
    expect(await putAs(['--replication'], { ...write, ...dated })).toBe(dated.ReplicaModified);
    const ReplicaModified = new Date(Date.now() + DAY_MS).toISOString();
    expect(await putAs(['--replication'], { ...write, ...dated, ReplicaModified })).toBe('InvalidArgument');
  });
});
