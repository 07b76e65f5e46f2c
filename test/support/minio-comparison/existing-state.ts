// Sends the requests of set-up and clean-up scripts to buckets in different states, and repeats each one.

import { hash } from 'node:crypto';
import { element as x } from '../../../src/s3/gateway/xml.ts';
import type { Comparison } from './comparison.ts';
import type { Store } from './stores.ts';

/** In the headers and the body, `BUCKET` stands for the name of the bucket. */
type Step = readonly [method: string, path: string, body?: string, headers?: Record<string, string>];

const versioning = (status: string): Step => [
  'PUT',
  '?versioning',
  x('VersioningConfiguration', x('Status', status)),
];
const TAGS = x('Tagging', x('TagSet', x('Tag', x('Key', 'k'), x('Value', 'v'))));
const RULE = x('Rule', x('Status', 'Enabled'), x('Filter'), x('Expiration', x('Days', '30')));
const Statement = [
  { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::BUCKET/*' },
];
const SETTINGS = Object.entries({
  tagging: TAGS,
  lifecycle: x('LifecycleConfiguration', RULE),
  policy: JSON.stringify({ Version: '2012-10-17', Statement }),
});

const CREATE: Step = ['PUT', ''];
const CREATE_LOCKED: Step = ['PUT', '', '', { 'x-amz-bucket-object-lock-enabled': 'true' }];
const WRITE: Step = ['PUT', '/k', 'text'];
const DELETE: Step = ['DELETE', '/k'];

const STATES: Record<string, readonly Step[]> = {
  'no bucket': [],
  'an empty bucket': [CREATE],
  'Object Lock': [CREATE_LOCKED],
  'an object and settings': [
    CREATE,
    WRITE,
    ...SETTINGS.map(([name, body]): Step => ['PUT', `?${name}`, body]),
  ],
  'a delete marker': [CREATE, versioning('Enabled'), WRITE, DELETE],
  'an unfinished upload': [CREATE, ['POST', '/k?uploads']],
};

const REQUESTS: readonly (readonly [name: string, Step])[] = [
  ['creating a bucket again', CREATE],
  ['creating a bucket again', CREATE_LOCKED],
  ['HeadBucket', ['HEAD', '']],
  ['DeleteBucket', ['DELETE', '']],
  ['enabling versioning', versioning('Enabled')],
  ['suspending versioning', versioning('Suspended')],
  [
    'enabling Object Lock later',
    ['PUT', '?object-lock', x('ObjectLockConfiguration', x('ObjectLockEnabled', 'Enabled'))],
  ],
  ...SETTINGS.flatMap(([name, body]) =>
    ['PUT', 'GET', 'DELETE'].map(
      (method) => [`${method} ?${name}`, [method, `?${name}`, method === 'PUT' ? body : '']] as const,
    ),
  ),
  ['creating a folder', ['PUT', '/k/']],
  ['an upload with If-None-Match', ['PUT', '/k', 'text', { 'if-none-match': '*' }]],
  ['an upload with If-Match', ['PUT', '/k', 'text', { 'if-match': `"${hash('md5', 'text')}"` }]],
  ['CopyObject', ['PUT', '/copy', '', { 'x-amz-copy-source': '/BUCKET/k' }]],
  ['GetObject', ['GET', '/k']],
  ['PutObjectTagging', ['PUT', '/k?tagging', TAGS]],
  ['DeleteObject', DELETE],
  ['aborting an absent upload', ['DELETE', '/k?uploadId=absent']],
];

async function send(store: Store, bucket: string, step: Step): Promise<string> {
  const [method, path, body = '', more]: Step = JSON.parse(JSON.stringify(step).replaceAll('BUCKET', bucket));
  const headers = { ...more, ...(body !== '' && { 'content-md5': hash('md5', body, 'base64') }) };
  return (await store.send({ method, target: `/${bucket}${path}`, headers, body })).outcome;
}

let buckets = 0;

export async function existingState(comparison: Comparison): Promise<void> {
  for (const [state, steps] of Object.entries(STATES)) {
    const compare = async ([name, request]: (typeof REQUESTS)[number]): Promise<void> => {
      const bucket = `state-${(buckets += 1)}`;
      for (const step of steps)
        for (const outcome of await comparison.both((store) => send(store, bucket, step)))
          expect(outcome).toMatch(/^20/);
      for (const time of ['first', 'repeated'])
        await comparison.compare(name, (store) => send(store, bucket, request), { state, time });
    };
    await Promise.all(REQUESTS.map(compare));
  }
}
