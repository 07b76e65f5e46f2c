// Draws statements in MinIO's grammar, and the requests that they decide.

import { createHash } from 'node:crypto';
import { allow } from '../minio-export.ts';
import type { SeededChance } from '../seeded-chance.ts';
import type { RawRequest } from './requests.ts';

export const KEYS = ['open/a', 'open/b.jpg', 'closed/a', 'top'];
/** Stands for the id of a version, which differs between the stores. */
export const VERSION = 'VERSION';
const [SITE, OTHER_SITE] = ['https://app.example.test/page', 'https://other.example.test/'];

const words = (...lines: string[]): string[] => lines.join(' ').split(' ');
const OBJECT_ACTIONS = words(
  '* * * Get* Put* Delete* List* *Object *Object* GetObject* *Tagging *Version* GetObject GetObject PutObject',
  'DeleteObject GetObjectVersion DeleteObjectVersion GetObjectTagging PutObjectTagging DeleteObjectTagging',
  'GetObjectVersionTagging GetObjectAttributes GetObjectVersionAttributes AbortMultipartUpload',
  'ListMultipartUploadParts PutObjectRetention GetObjectRetention PutObjectLegalHold GetObjectLegalHold',
);
const BUCKET_ACTIONS = words(
  'ListBucket ListBucket ListBucket* ListBucketVersions ListBucketMultipartUploads GetBucketLocation',
  'GetBucketPolicy PutBucketPolicy GetBucket* PutBucket* *Configuration HeadBucket ListenBucketNotification',
);
/** `@` stands for the bucket. */
const OBJECTS = words('@/* @/* @/* @* * @/open/* @/closed/* @/*.jpg @/top */a @/t?p @/${aws:username}*');
const BUCKETS = words('@ @ @ @* * *@');
const PRINCIPALS = ['*', { AWS: '*' }, { AWS: ['*', 'ann'] }, { AWS: ['ann'] }, { AWS: ['?'] }];
const TEXTS = {
  'aws:Referer': ['', '*', SITE, SITE.toUpperCase(), 'https://app.example.test/*'],
  'aws:UserAgent': ['', '*', 'browser'],
  'aws:username': ['', 'ann', '${aws:username}'],
  'aws:principaltype': ['Anonymous', 'User'],
  's3:authType': ['', 'REST-HEADER'],
};
const OF_LISTINGS = { 's3:prefix': ['', '*', 'open/', 'open/*'], 's3:delimiter': ['', '/'] };
const OF_UPLOADS = { 's3:x-amz-storage-class': ['STANDARD'], 's3:RequestObjectTag/open': ['yes'] };
const OTHER_CONDITIONS = [
  ['IpAddress NotIpAddress', 'aws:SourceIp', '127.0.0.0/8 192.0.2.0/24'],
  ['Bool', 'aws:SecureTransport', 'true false'],
  ['DateLessThan DateGreaterThan', 'aws:CurrentTime', '2020-01-01T00:00:00Z 2999-01-01T00:00:00Z'],
  ['NumericLessThan NumericNotEquals NumericGreaterThanEquals', 's3:max-keys', '0 5 10'],
];

const some = <T>(chance: SeededChance, from: readonly T[]): T[] => [
  ...new Set(chance.shuffled(from).slice(0, chance.integer(1, 2))),
];

function conditionOf(chance: SeededChance, actions: readonly string[]) {
  if (chance.chance(0.25)) {
    const [operators, key, values] = chance.pick(OTHER_CONDITIONS);
    return { [chance.pick(words(operators))]: { [key]: [chance.pick(words(values))] } };
  }
  const isOf = (pattern: RegExp) => actions.every((one) => pattern.test(one)) && chance.chance(0.5);
  const own = (isOf(/^(\*$|List)/) && OF_LISTINGS) || (isOf(/^(\*$|Put)/) && OF_UPLOADS);
  const [key, values] = chance.pick(Object.entries(own || TEXTS));
  if (chance.chance(0.15)) return { Null: { [key]: [chance.chance(0.5)] } };
  const parts = [
    ['', '', 'ForAllValues:', 'ForAnyValue:'],
    ['String', 'StringNot'],
    ['Equals', 'Like', 'EqualsIgnoreCase'],
  ];
  return { [parts.map((one) => chance.pick(one)).join('')]: { [key]: some(chance, values) } };
}

/** MinIO refuses some of the results. */
export function randomStatements(chance: SeededChance, bucket: string) {
  // A Deny shows only where something is allowed.
  const base = chance.chance(0.35) ? [{ Principal: '*', ...allow('*', `${bucket} ${bucket}/*`) }] : [];
  const drawn = Array.from({ length: chance.integer(1, 4) }, (_, index) => {
    const isOfObjects = chance.chance(0.7);
    const actions = some(chance, isOfObjects ? OBJECT_ACTIONS : BUCKET_ACTIONS);
    const [own, other] = isOfObjects ? [OBJECTS, BUCKETS] : [BUCKETS, OBJECTS];
    const resources = new Set([...some(chance, own), ...(chance.chance(0.3) ? [chance.pick(other)] : [])]);
    const conditions = Array.from({ length: chance.pick([0, 0, 1, 1, 2]) }, () =>
      conditionOf(chance, actions),
    );
    return {
      Effect: base.length > 0 || (index > 0 && chance.chance(0.4)) ? 'Deny' : 'Allow',
      Principal: chance.chance(0.8) ? { AWS: ['*'] } : chance.pick(PRINCIPALS),
      [chance.chance(0.05) ? 'NotAction' : 'Action']: actions.map((name) => `s3:${name}`),
      [chance.chance(0.1) ? 'NotResource' : 'Resource']: [...resources].map(
        (one) => `arn:aws:s3:::${one.replace('@', bucket)}`,
      ),
      ...(conditions.length > 0 && { Condition: Object.assign({}, ...conditions) }),
    };
  });
  return [...base, ...drawn];
}

const TAGS = '<Tagging><TagSet><Tag><Key>open</Key><Value>yes</Value></Tag></TagSet></Tagging>';
const UNTIL = '2040-01-01T00:00:00Z';
const ATTRIBUTES = { 'x-amz-object-attributes': 'ETag' };
/** Each has a method and the target after the bucket, then headers and a body. None removes one of `KEYS`. */
const REQUESTS = [
  ...words('acl tagging retention legal-hold versionId=VERSION tagging&versionId=VERSION').map((query) => [
    `GET /KEY?${query}`,
  ]),
  ...['GET /KEY', 'GET /KEY', 'HEAD /KEY', 'PUT /KEY', 'POST /KEY?uploads', 'DELETE /KEY?tagging'].map(
    (line) => [line],
  ),
  ['DELETE /KEY-absent'],
  ['DELETE /KEY-absent?versionId=null'],
  ['GET /KEY?attributes', ATTRIBUTES],
  ['GET /KEY?attributes&versionId=VERSION', ATTRIBUTES],
  ['PUT /KEY?acl', { 'x-amz-acl': 'private' }],
  ['PUT /KEY?tagging', {}, TAGS],
  ['PUT /KEY?legal-hold', {}, '<LegalHold><Status>OFF</Status></LegalHold>'],
  [
    'PUT /KEY?retention',
    {},
    `<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>${UNTIL}</RetainUntilDate></Retention>`,
  ],
  ['PUT /KEY-tagged', { 'x-amz-tagging': 'open=yes', 'x-amz-storage-class': 'STANDARD' }],
  [
    'PUT /KEY-locked',
    { 'x-amz-object-lock-mode': 'GOVERNANCE', 'x-amz-object-lock-retain-until-date': UNTIL },
    'x',
  ],
  ['PUT /KEY-copy', { 'x-amz-copy-source': 'BUCKET/closed/a' }],
  ['POST ?delete', {}, '<Delete><Object><Key>KEY-absent</Key></Object></Delete>'],
  [
    'POST ?delete&x-id=version',
    {},
    '<Delete><Object><Key>KEY-absent</Key><VersionId>null</VersionId></Object></Delete>',
  ],
  ...words(
    'list-type=2 prefix=&delimiter= prefix=open/&delimiter=/ max-keys=5 versions&prefix=open/ uploads location',
    'acl tagging versioning lifecycle website',
  ).map((query) => [`GET ?${query}`]),
  ['HEAD '],
  ['PUT ?tagging', {}, TAGS],
  ['DELETE '],
];

/** One request of each kind. */
export function randomRequests(
  chance: SeededChance,
  bucket: string,
): (RawRequest & { kind: string; key: string })[] {
  return REQUESTS.map(([kind, more = {}, document = '']) => {
    const key = chance.pick(KEYS);
    const [method, rest] = kind.replace('KEY', key).split(' ');
    const body = document.replace('KEY', key);
    const headers = {
      ...chance.pick([{}, {}, { referer: SITE }, { referer: OTHER_SITE }]),
      ...chance.pick([{}, { 'user-agent': 'browser' }]),
      ...(/^P/.test(method) && { 'content-md5': createHash('md5').update(body).digest('base64') }),
      ...JSON.parse(JSON.stringify(more).replace('BUCKET', bucket)),
    };
    return { kind, key, method, target: `/${bucket}${rest}`, headers, body };
  });
}
