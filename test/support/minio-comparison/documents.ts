// Sends the documents of bucket settings in the forms of MinIO's SDKs, and compares what is read back.

import { hash } from 'node:crypto';
import { element as x } from '../../../src/s3/gateway/xml.ts';
import type { Dimension } from './comparison.ts';
import type { Store } from './stores.ts';

const ENABLED = x('Status', 'Enabled');
const PREFIX = x('Prefix', 'logs/');
const TAG = x('Tag', x('Key', 'k'), x('Value', 'v'));
const DAYS = x('Days', '30');
const EXPIRATION = x('Expiration', DAYS);
const ABORT = x('AbortIncompleteMultipartUpload', x('DaysAfterInitiation', '3'));

const FILTERS = [
  ...['', x('Prefix'), PREFIX, x('Filter'), x('Filter', x('Prefix')), x('Filter', PREFIX), x('Filter', TAG)],
  x('Filter', x('Tag', x('Key', 'k'))),
  x('Filter', x('And'), PREFIX, x('Tag')),
  x('Filter', x('And', x('Prefix'), TAG, x('ObjectSizeLessThan', '9'))),
  x('Filter', PREFIX, x('ObjectSizeLessThan', '0'), x('ObjectSizeGreaterThan', '0')),
  PREFIX + x('Filter'),
  PREFIX + x('Filter', TAG),
  PREFIX + x('Filter', x('And', x('Prefix'), TAG)),
  x('Prefix') + x('Filter', TAG),
];
const ACTIONS = [
  EXPIRATION,
  EXPIRATION + x('AbortIncompleteMultipartUpload'),
  x('Expiration', x('Date', '2100-01-01T00:00:00.0000000Z')),
  x('Expiration', DAYS, x('ExpiredObjectAllVersions', 'false')),
  x('Expiration', DAYS, x('DeleteMarker', 'false'), x('DeleteAll', 'false')),
  x('NoncurrentVersionExpiration', x('NewerNoncurrentVersions', '2')),
  x('NoncurrentVersionExpiration', x('MaxNoncurrentVersions', '2')),
  x('NoncurrentVersionExpiration', x('NoncurrentDays', '3'), x('NewerNoncurrentVersions', '0')),
];

type Document = readonly [subResource: string, body: string];

const rule = (...content: string[]): string => x('Rule', ENABLED, ...content);
const lifecycle = (...content: string[]): Document => [
  'lifecycle',
  x('LifecycleConfiguration', rule(...content)),
];
const versioning = (more: string): Document => ['versioning', x('VersioningConfiguration', ENABLED, more)];
const lock = (more: string): Document => [
  'object-lock',
  x('ObjectLockConfiguration', x('ObjectLockEnabled', 'Enabled'), more),
];

const ALIKE: readonly Document[] = [
  [
    'lifecycle',
    x('BucketLifecycleConfiguration', rule(EXPIRATION), x('ExpiryUpdatedAt', '2025-01-01T00:00:00Z')),
  ],
  ...[x('MFADelete', 'Disabled'), x('MfaDelete'), x('ExcludeFolders', 'false')].map(versioning),
  ...[TAG, x('Tag', x('Key', 'k'))].map((tag): Document => ['tagging', x('Tagging', x('TagSet', tag))]),
  ['tagging', x('Tagging')],
  ['notification', x('NotificationConfiguration')],
];

const DIFFERENT: Record<string, Document> = {
  'an element that MinIO does not know either': lifecycle(x('filter', PREFIX), EXPIRATION),
  'a lifecycle rule with two prefixes': lifecycle(
    PREFIX,
    x('Filter', x('And', x('Prefix', 'a'), TAG)),
    EXPIRATION,
  ),
  '`NewerNoncurrentVersions` above 100': lifecycle(
    x('NoncurrentVersionExpiration', x('NewerNoncurrentVersions', '101')),
  ),
  '`ExpiredObjectDeleteMarker` with a tag filter': lifecycle(
    x('Filter', TAG),
    x('Expiration', x('ExpiredObjectDeleteMarker', 'true')),
  ),
  '`AbortIncompleteMultipartUpload` with a tag filter': lifecycle(x('Filter', TAG), EXPIRATION, ABORT),
  '`AbortIncompleteMultipartUpload` alone': lifecycle(ABORT),
  'text in CDATA': lifecycle(x('Prefix', '<![CDATA[a]]>'), EXPIRATION),
  '`MFADelete` with `Enabled`': versioning(x('MFADelete', 'Enabled')),
  'CORS rules': [
    'cors',
    x('CORSConfiguration', x('CORSRule', x('AllowedMethod', 'GET'), x('AllowedOrigin', '*'))),
  ],
};

const UNSET = [
  ...['?lifecycle', '?tagging', '?replication', '?cors'].map((path) => [path, path]),
  ['reading the encryption of a new bucket', '?encryption'],
  ['reading an absent retention or legal hold', '/k?retention'],
  ['reading an absent retention or legal hold', '/k?legal-hold'],
];

async function put(store: Store, bucket: string, [query, body]: Document): Promise<string> {
  const headers = { 'content-md5': hash('md5', body, 'base64') };
  const reply = await store.send({ method: 'PUT', target: `/${bucket}?${query}`, headers, body });
  return reply.outcome;
}

/** The values that ask for something, without generated ids and whatever their nesting. */
async function readBack(store: Store, bucket: string, [query]: Document): Promise<string> {
  const { status, body } = await store.send({ method: 'GET', target: `/${bucket}?${query}` });
  const values = status === 404 ? [] : (body.replace(/\.0+Z/, 'Z').match(/<\w+>[^<]+/g) ?? []);
  return values
    .filter((one) => !/^<(ID|ExpiryUpdatedAt|MfaDelete)>|>false$/.test(one))
    .sort()
    .join('');
}

export const documents: Dimension = async (comparison, chance) => {
  const plain = await comparison.newBucket();
  const locked = await comparison.newBucket({ 'x-amz-bucket-object-lock-enabled': 'true' });
  const compare = (bucket: string, document: Document): Promise<void> =>
    comparison.compare(
      document[1],
      async (store) => `${await put(store, bucket, document)} ${await readBack(store, bucket, document)}`,
    );
  const id = (): string => chance.pick(['', x('ID'), x('ID', 'one')]);
  for (const filter of FILTERS) await compare(plain, lifecycle(id(), filter, chance.pick(ACTIONS)));
  for (const action of ACTIONS) await compare(plain, lifecycle(action, id(), chance.pick(FILTERS)));
  for (const document of ALIKE) await compare(plain, document);
  for (const more of [x('Rule', x('DefaultRetention', DAYS, x('Mode', 'GOVERNANCE'))), ''])
    await compare(locked, lock(more));
  await comparison.both((store) => store.send({ method: 'PUT', target: `/${locked}/k` }));
  for (const [name, path] of UNSET)
    await comparison.compare(name, async (store) => {
      const { outcome, body } = await store.send({ method: 'GET', target: `/${locked}${path}` });
      expect(body).not.toContain('BucketKeyEnabled');
      return outcome;
    });
  for (const [name, document] of Object.entries(DIFFERENT))
    await comparison.compare(name, (store) => put(store, plain, document));
};
