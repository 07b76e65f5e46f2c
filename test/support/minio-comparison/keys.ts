// Varies the spelling of a key in every place where a request can have one.

import { hash } from 'node:crypto';
import { BOUNDARY, formBody } from '../upload-form.ts';
import type { SeededChance } from '../seeded-chance.ts';
import type { Comparison, Dimension } from './comparison.ts';
import { encodePath, signatureOf, type Reply } from './requests.ts';
import type { Store } from './stores.ts';

const NAMES = [
  'a',
  'A',
  'b c',
  'd+e',
  'f%20g',
  'ü',
  'u\u0308',
  '日本',
  '.h',
  'i..',
  ' j ',
  'k?l#',
  'm\\n',
  '*:=@,;',
];
const FORCE = { 'x-minio-force-delete': 'true' };

const textsOf = ({ body }: Reply, name: string): string[] =>
  [...body.matchAll(new RegExp(`<${name}>(.*?)</`, 'g'))].map(([, text = '']) => text);
const shown = (reply: Reply): string =>
  [reply.outcome, ...(reply.status < 300 ? textsOf(reply, '(?:Key|CommonPrefixes><Prefix)') : [])].join(' ');

class Bucket {
  readonly store: Store;
  readonly name: string;

  constructor(store: Store, name: string) {
    this.store = store;
    this.name = name;
  }

  path(key: string): string {
    return `/${this.name}/${encodePath(key)}`;
  }

  send(method: string, key: string, query = '', { body = '', ...more } = {}): Promise<Reply> {
    const headers = { 'content-md5': hash('md5', body, 'base64'), ...more };
    return this.store.send({ method, target: this.path(key) + query, headers, body });
  }

  presigned(method: string, key: string): Promise<Reply> {
    return this.store.send({ method, target: this.path(key) }, { expiresSeconds: 60 });
  }

  async multipart(key: string, ofPart = {}): Promise<Reply[]> {
    const created = await this.send('POST', key, '?uploads');
    const open = await this.send('GET', '', `?uploads&prefix=${encodePath(key)}`);
    const query = `?uploadId=${textsOf(created, 'UploadId')[0]}`;
    const part = await this.send('PUT', key, `${query}&partNumber=1`, ofPart);
    const parts = await this.send('GET', key, query);
    const list = `<Part><PartNumber>1</PartNumber><ETag>${textsOf(parts, 'ETag')[0]}</ETag></Part>`;
    // The SDK for .NET gives the root this name.
    const body = `<CompleteMultipartUploadResult>${list}</CompleteMultipartUploadResult>`;
    return [created, open, part, parts, await this.send('POST', key, query, { body })];
  }

  post(key: string, prefix = key, status = '204'): Promise<Reply> {
    const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
    const scope = `${time.slice(0, 8)}/us-east-1/s3/aws4_request`;
    const fields = {
      ...{ bucket: this.name, success_action_status: status, 'x-amz-algorithm': 'AWS4-HMAC-SHA256' },
      ...{ 'x-amz-credential': `${this.store.accessKeyId}/${scope}`, 'x-amz-date': time },
    };
    const exact = Object.entries(fields).map(([name, value]) => ({ [name]: value }));
    const document = {
      expiration: '2999-01-01T00:00:00Z',
      conditions: [...exact, ['starts-with', '$key', prefix]],
    };
    const policy = Buffer.from(JSON.stringify(document)).toString('base64');
    const signed = { ...fields, key, policy, 'x-amz-signature': signatureOf(policy, scope, this.store) };
    const headers = { 'content-type': `multipart/form-data; boundary=${BOUNDARY}` };
    const body = formBody(signed, { bytes: Buffer.from('x') }).toString();
    return this.store.transmit({ method: 'POST', target: `/${this.name}`, headers, body });
  }
}

type Step = (bucket: Bucket, key: string) => Promise<Reply | Reply[]>;

const put: Step = (bucket, key) => bucket.send('PUT', key);
const copyPart: Step = async (bucket, key) =>
  (await bucket.multipart('c', { 'x-amz-copy-source': bucket.path(key) }))[2];
const listing =
  (query: string): Step =>
  (bucket, key) =>
    bucket.send('GET', '', query + encodePath(key.replace(/\/+/g, '/').replace(/[^/]*$/, '')));

const WRITES: Record<string, Step> = {
  PutObject: put,
  'a presigned upload': (bucket, key) => bucket.presigned('PUT', key),
  'a form': (bucket, key) => bucket.post(key),
  'a multipart upload': (bucket, key) => bucket.multipart(key.replace(/\/+/g, '/')),
};
const READS: Record<string, Step> = {
  GetObject: (bucket, key) => bucket.send('GET', key),
  'encoded slashes': ({ store, name }, key) =>
    store.send({ method: 'HEAD', target: `/${name}/${encodeURIComponent(key)}` }),
  'a presigned download': (bucket, key) => bucket.presigned('GET', key),
  GetObjectTagging: (bucket, key) => bucket.send('GET', key, '?tagging'),
  CopyObject: (bucket, key) => bucket.send('PUT', '/copy', '', { 'x-amz-copy-source': bucket.path(key) }),
  ListObjects: listing('?prefix='),
  ListObjectsV2: listing('?list-type=2&delimiter=%2F&prefix='),
  ListObjectVersions: listing('?versions&prefix='),
};
const DELETIONS: Record<string, Step> = {
  DeleteObject: (bucket, key) => bucket.send('DELETE', key),
  'a forced deletion': (bucket, key) => bucket.send('DELETE', key, '', FORCE),
  DeleteObjects: (bucket, key) =>
    bucket.send('POST', '', '?delete', { body: `<Delete><Object><Key>${key}</Key></Object></Delete>` }),
};

/** They run in this order in one bucket. */
const FIXED: readonly (readonly [name: string, step: Step, key: string])[] = [
  ['a folder', put, '/folder//'],
  ['the reply to a form with the key `/a/b`', (bucket, key) => bucket.post(key, key, '201'), '/a/b'],
  ['a form outside its prefix', (bucket, key) => bucket.post(key, 'a/'), '/a/b'],
  ['a marker', listing('?marker='), '/a/b'],
  ['`UploadPartCopy` from the key `/a/b`', copyPart, '/a/b'],
  ['the copy source `/a/../a/b`', READS['CopyObject'], '/a/../a/b'],
  ['a forced deletion of a folder with objects', DELETIONS['a forced deletion'], 'a'],
  ['the key `a//b` or `/`', put, 'a//b'],
  ['the key `a//b` or `/`', put, '/'],
  ['a key with the segment `.` or `..`', put, './a'],
  ['a key with the segment `.` or `..`', put, '/a/../b'],
  ['a key with a segment of over 255 bytes', put, 'n'.repeat(256)],
];

function spellingOf(names: readonly string[], chance: SeededChance): string {
  if (chance.chance(0.25)) return names.join('/');
  return names.map((name) => chance.pick(['/', '/', '//']) + name).join('');
}

async function compareAccess(comparison: Comparison): Promise<void> {
  const name = await comparison.newBucket();
  const Action = ['s3:GetObject', 's3:PutObject', 's3:DeleteObject'];
  const statement = (Effect: string, keys: string) => ({
    Effect,
    Principal: '*',
    Action,
    Resource: `arn:aws:s3:::${name}/${keys}`,
  });
  const Statement = [statement('Allow', '*'), statement('Deny', 'a/secret*')];
  const policy = JSON.stringify({ Version: '2012-10-17', Statement });
  await comparison.both(async (store) => {
    const bucket = new Bucket(store, name);
    await put(bucket, 'a/secret');
    await bucket.send('PUT', '', '?policy', { body: policy });
    for (const [key, status] of [
      ['/a/open', 200],
      ['/a/secret', 403],
      ['//a//secret', 403],
    ] as const) {
      const target = bucket.path(key);
      const copy = { method: 'PUT', target: bucket.path('copy'), headers: { 'x-amz-copy-source': target } };
      for (const request of [
        { method: 'PUT', target },
        { method: 'GET', target },
      ])
        expect([key, (await store.transmit(request)).status]).toEqual([key, status]);
      if (status === 403) expect((await store.transmit(copy)).status).toBe(403);
    }
  });
}

export const keys: Dimension = async (comparison, chance) => {
  const bucket = await comparison.newBucket();
  const compare = (name: string, step: Step, key: string): Promise<void> =>
    comparison.compare(
      name,
      async (store) => [await step(new Bucket(store, bucket), key)].flat().map(shown).join(', '),
      key,
    );
  const all = ['the stored keys', (one: Bucket) => one.send('GET', '')] as const;
  for (const write of Object.entries(WRITES))
    for (const deletion of Object.entries(DELETIONS)) {
      const names = Array.from({ length: chance.integer(1, 3) }, () => chance.pick(NAMES));
      const reads = Object.entries(READS).filter(() => chance.chance(0.4));
      for (const [name, step] of [write, all, ...reads, deletion])
        await compare(name, step, spellingOf(names, chance));
    }
  for (const [name, step, key] of FIXED) await compare(name, step, key);
  await compareAccess(comparison);
};
