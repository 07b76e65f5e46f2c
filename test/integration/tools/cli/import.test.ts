// The parts of `predastore import` that decide by themselves: version ids, policies and the local listing.

import { once } from 'node:events';
import { createServer } from 'node:http';
import { describe, expect, test } from '@jest/globals';
import { compareVersionIds, composeVersionId } from '../../../../src/base/core/ids.ts';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { BucketSettings } from '../../../../src/tools/cli/store/import/bucket-settings.ts';
import { SourceError, stopIfFatal } from '../../../../src/tools/cli/store/import/failures.ts';
import { LocalListing } from '../../../../src/tools/cli/store/import/local-listing.ts';
import { portablePolicy } from '../../../../src/tools/cli/store/import/portable-policy.ts';
import { S3Source } from '../../../../src/tools/cli/store/import/s3-source.ts';
import { withIds } from '../../../../src/tools/cli/store/import/version-ids.ts';

const TIME_MS = Date.UTC(2020);

describe('version ids', () => {
  async function idsOf(versions) {
    const ids = [];
    const entries = versions.map(([versionId, timeMs]) => ({ key: 'k', versionId, timeMs }));
    for await (const { id } of withIds(entries)) ids.push(id);
    return ids;
  }

  test('descend with the listing, whatever the times say', async () => {
    const tied = Array.from({ length: 2500 }, (_, number) => [`v${number}`, TIME_MS]);
    const ids = await idsOf([['newest', TIME_MS - 5], ...tied, ['null', TIME_MS + 9]]);
    expect(new Set(ids).size).toBe(2502);
    expect(ids).toEqual([...ids].sort((one, other) => compareVersionIds(other, one)));
  });

  test('stay when the source adds a version with the same time', async () => {
    const older = ['b', 'a'].map((name) => [name, TIME_MS]);
    expect((await idsOf([['c', TIME_MS], ...older])).slice(1)).toEqual(await idsOf(older));
  });

  test('of another Predastore are kept', async () => {
    const own = composeVersionId(TIME_MS + 3, Buffer.alloc(16, 7), undefined);
    expect(await idsOf([[own, TIME_MS]])).toEqual([own]);
  });
});

describe('a policy', () => {
  const allow = { Effect: 'Allow', Principal: { AWS: ['*'] }, Action: 's3:GetObject', Resource: '*' };
  const deny = { ...allow, Effect: 'Deny' };
  const keptOf = (...Statement) => {
    const { value = '{}', leftOut } = portablePolicy(JSON.stringify({ Statement }));
    return [JSON.parse(value).Statement, leftOut !== undefined];
  };

  test('that names no caller is copied whole', () => {
    expect(keptOf(allow, deny)).toEqual([[allow, deny], false]);
  });

  test.each([
    { Principal: { AWS: 'app' } },
    { Principal: undefined, NotPrincipal: { AWS: 'app' } },
    { Resource: 'arn:aws:s3:::b/${aws:username}/*' },
    { Condition: { StringNotEquals: { 'aws:PrincipalAccount': '111111111111' } } },
  ])('loses an Allow with %j, and every Allow if a Deny has it', (naming) => {
    expect(keptOf(allow, { ...allow, ...naming })).toEqual([[allow], true]);
    expect(keptOf(allow, { ...deny, ...naming })).toEqual([[{ ...deny, ...naming }], true]);
  });

  /** Returns a function that runs an import, always with the same journal and bucket. */
  function importer() {
    let Policy, blockHere;
    const noted = new Map();
    const store = {
      getBucketPolicy: async () => ({ Policy }),
      putBucketPolicy: async (request) => ({ Policy } = request),
      getBucketLifecycleConfiguration: async () => ({}),
      getPublicAccessBlock: async () =>
        blockHere ?? Promise.reject(new S3Error('NoSuchPublicAccessBlockConfiguration')),
      putPublicAccessBlock: async (request) => (blockHere = request),
      getBucketPolicyStatus: async () => ({ PolicyStatus: { IsPublic: false } }),
    };
    const journal = {
      setting: (_, name) => noted.get(name),
      noteSetting: async (_, name, copied) => noted.set(name, copied),
      paused: () => undefined,
      predatesRecovery: () => false,
    };
    return async (isBlockReadable, block, skipped = [], isMinio = false) => {
      const failed = [];
      const setting = async (_, query) => {
        if (query === 'publicAccessBlock' && !isBlockReadable)
          throw new SourceError(403, 'AccessDenied', 'denied');
        if (query === 'publicAccessBlock') return block;
        return query === 'policy' ? JSON.stringify({ Statement: [allow, deny] }) : undefined;
      };
      const report = { fail: async ({ Setting }) => failed.push(Setting), countSetting: () => undefined };
      const items = { list: ({ subject }) => report.fail(subject) };
      const settings = new BucketSettings(
        { source: { setting, isMinio }, journal, report, items, skipped },
        store,
        'b',
      );
      await settings.copyBeforeObjects();
      await settings.copyAfterObjects({ isComplete: true, own: 0, kept: 0, outdated: 0 });
      return [JSON.parse(Policy).Statement, failed];
    };
  }

  test('replaces an earlier translation, although it has not changed at the source', async () => {
    const runImport = importer();
    await runImport(true);
    const [statements] = await runImport(true, undefined, [], true);
    expect(statements.at(-1)).toMatchObject({
      Effect: 'Deny',
      Action: ['s3:GetObject', 's3:GetObjectVersion'],
    });
  });

  test('allows nothing while the Block Public Access of the source is unreadable, or skipped', async () => {
    const runImport = importer();
    expect(await runImport(false)).toEqual([[deny], ['public-access-block', 'policy']]);
    expect(await runImport(true)).toEqual([[allow, deny], []]);
    const restricts = '<RestrictPublicBuckets>true</RestrictPublicBuckets>';
    const block = `<PublicAccessBlockConfiguration>${restricts}</PublicAccessBlockConfiguration>`;
    expect(await runImport(true, block, ['public-access-block'])).toEqual([[deny], ['policy']]);
  });

  test('lists a Block Public Access that only this bucket still has', async () => {
    const runImport = importer();
    const blocks = '<BlockPublicAcls>true</BlockPublicAcls>';
    const block = `<PublicAccessBlockConfiguration>${blocks}</PublicAccessBlockConfiguration>`;
    expect((await runImport(true, block))[1]).toEqual([]);
    expect((await runImport(true))[1]).toEqual(['public-access-block']);
  });
});

describe('a listing of the source', () => {
  const TIME = `<LastModified>${new Date(TIME_MS).toISOString()}</LastModified>`;
  const ENCODED = '<EncodingType>url</EncodingType>';
  const version = (key) => `<Version><Key>${key}</Key>${TIME}<Size>1</Size></Version>`;

  /** `pageFor` gets the query, and returns the content of the page. */
  async function listed(pageFor) {
    const server = createServer(({ url }, response) => {
      const query = Object.fromEntries(new URL(url, 'http://host').searchParams);
      response.end(`<ListVersionsResult>${pageFor(query)}</ListVersionsResult>`);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const endpoint = new URL(`http://127.0.0.1:${server.address().port}`);
    const source = new S3Source({ endpoint, region: 'r', accessKeyId: 'a', secretAccessKey: 's' });
    const [keys, unreadable] = [[], []];
    try {
      for await (const { key } of source.versions('b', async ({ key }) => unreadable.push(key)))
        keys.push(key);
      return { keys, unreadable };
    } finally {
      source.close();
      server.close();
    }
  }

  test('has its keys and its key marker decoded if it says so, even at its end', async () => {
    const more = `<IsTruncated>true</IsTruncated><NextKeyMarker>a+b%2B</NextKeyMarker>
      <NextVersionIdMarker>v+%41</NextVersionIdMarker>`;
    const pages = {
      'undefined undefined': `${more}${version('%FF')}${version('a+b%2B')}${ENCODED}`,
      'a b+ v+%41': `${ENCODED}${version('c%20%01%2F')}`,
    };
    expect(await listed((query) => pages[`${query['key-marker']} ${query['version-id-marker']}`])).toEqual({
      keys: ['a b+', 'c \u0001/'],
      unreadable: ['%FF'],
    });
  });

  test('that is too long to hold back is requested again without encoding', async () => {
    const { keys } = await listed((query) =>
      query['encoding-type'] ? version('a%2B').repeat(10_001) + ENCODED : version('a+').repeat(10_001),
    );
    expect([keys.length, ...new Set(keys)]).toEqual([10_001, 'a+']);
  });
});

test('the local listing looks up the versions of a key that do not fit into a page', async () => {
  const LastModified = new Date(TIME_MS).toISOString();
  const version = (Key, number) => ({
    Key,
    VersionId: `v${number}`,
    IsLatest: number === 0,
    LastModified,
    ETag: '"e"',
    Size: 1,
  });
  const all = [...Array.from({ length: 2500 }, (_, number) => version('a', number)), version('b', 0)];
  const asked = [];
  const store = {
    listObjectVersions: async ({ VersionIdMarker: from = 0 }) => ({
      Versions: all.slice(from, from + 1000),
      IsTruncated: from + 1000 < all.length,
      NextVersionIdMarker: from + 1000,
    }),
    headObject: async ({ VersionId }) => {
      asked.push(VersionId);
      return { LastModified, ETag: '"e"', ContentLength: 1 };
    },
  };
  const listing = new LocalListing({ store, bucket: 'b', copiesVersions: true });
  const { find } = await listing.at('a');
  expect([await find('v999'), await find('v2400')]).toMatchObject([
    { versionId: 'v999' },
    { versionId: 'v2400' },
  ]);
  expect(await (await listing.at('b')).find('v1')).toBeUndefined();
  expect(asked).toEqual(['v2400']);
  expect(await listing.totals()).toEqual({ Objects: 2, Versions: 2501, DeleteMarkers: 0, Bytes: 2501 });
});

test('a full cluster stops the import, with a remedy', () => {
  expect(() => stopIfFatal(new S3Error('InsufficientStorage'))).toThrow(/is full.*Add a disk/);
});
