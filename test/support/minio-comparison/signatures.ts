// Varies what a client signs, and what a browser or a proxy changes afterwards. Each case is an upload, and what
// the store keeps of it counts too.

import { createHash, createHmac } from 'node:crypto';
import type { Comparison, Dimension } from './comparison.ts';
import { sha256, type RawRequest, type Signing } from './requests.ts';
import type { Store } from './stores.ts';

type Headers = NonNullable<RawRequest['headers']>;

interface Variation {
  readonly query?: string;
  readonly body?: string;
  readonly signed?: Headers;
  /** Headers that are added, changed or removed after the signing. */
  readonly later?: Headers;
  readonly signing?: Partial<Signing>;
  readonly ageMinutes?: number;
  readonly rewrite?: (request: RawRequest) => RawRequest;
}

const BODY = 'content';
const HASH = 'x-amz-content-sha256';
const PRESIGNED = { signing: { expiresSeconds: 600 } };
const CHUNKED = { 'content-length': undefined, 'transfer-encoding': 'chunked' };
const KEPT = ['x-amz-meta-name', 'x-amz-tagging-count'];

const inTarget = (from: string | RegExp, to: string) => (request: RawRequest) => ({
  ...request,
  target: request.target.replace(from, to),
});
const inAuthorization = (from: string | RegExp, to: string) => (request: RawRequest) => ({
  ...request,
  headers: {
    ...request.headers,
    authorization: String(request.headers?.['authorization']).replace(from, to),
  },
});
const withoutHash = (payload: string) => ({
  signed: { [HASH]: undefined },
  signing: { canonical: { payload } },
});

/** Both stores accept these in any combination, in headers and in URLs. */
const COMBINABLE: Record<string, Variation> = {
  'a proxy removes Expect': { signed: { expect: '100-continue' }, later: { expect: undefined } },
  'a CDN adds its ID': { later: { 'x-amz-cf-id': 'abc', 'x-amzn-trace-id': 'Root=1', via: '1.1 cdn' } },
  'a proxy speaks HTTP/1.0': { rewrite: (request) => ({ ...request, httpVersion: '1.0' }) },
  'an unsigned user agent': { later: { 'x-amz-user-agent': 'aws-sdk-js/2' } },
  'an unsigned ACL': { later: { 'x-amz-acl': 'public-read' } },
  'an unsigned default storage class': { later: { 'x-amz-storage-class': 'STANDARD' } },
  'an unsigned content type': { later: { 'content-type': 'text/plain' } },
  'an unsigned checksum': {
    later: { 'x-amz-checksum-sha1': createHash('sha1').update(BODY).digest('base64') },
  },
  'a header repeats the query': { query: '?x-amz-tagging=a%3Db', later: { 'x-amz-tagging': 'a=b' } },
  'a tab is signed as a space': {
    signed: { 'x-amz-meta-note': 'a, b' },
    later: { 'x-amz-meta-note': 'a,\t b' },
  },
  'a Unicode space is signed as a space': {
    signed: { 'content-disposition': 'inline; filename="à 9.41 AM.png"' },
    later: { 'content-disposition': 'inline; filename="à 9.41\u202FAM.png"' },
  },
  'a repeated header': { signed: { 'content-language': ['de', 'en'] } },
  'an empty signed header': { signed: { 'x-note': '' } },
  'an empty region': { signing: { region: '' } },
  'a clock that is ahead': { ageMinutes: -14 },
};

const OTHERS: Record<string, Variation | Variation[]> = {
  'no payload hash, as from curl 7': [withoutHash(sha256('')), { ...withoutHash(sha256('')), body: '' }],
  'a payload hash that is signed, but not sent': [withoutHash(sha256(BODY)), withoutHash('UNSIGNED-PAYLOAD')],
  'an unsigned payload': { signed: { [HASH]: 'UNSIGNED-PAYLOAD' } },
  'the hash of another body': [{ signed: { [HASH]: sha256('other') } }, { signed: { [HASH]: sha256('') } }],
  'only the host is signed': { signing: { unsigned: ['x-amz-date', HASH] } },
  'an empty upload without a length': [{}, { 'content-length': '0' }].map((signed) => ({
    body: '',
    signed,
    later: { 'content-length': undefined },
  })),
  'an upload in HTTP chunks, without a length': { ...PRESIGNED, body: '1\r\na\r\n0\r\n\r\n', later: CHUNKED },
  'a trailing checksum': {
    body: '1\r\na\r\n0\r\nx-amz-checksum-crc32:6Le+Qw==\r\n\r\n',
    signed: {
      ...{ [HASH]: 'STREAMING-UNSIGNED-PAYLOAD-TRAILER', 'content-encoding': 'aws-chunked' },
      ...{ 'x-amz-decoded-content-length': '1', 'x-amz-trailer': 'x-amz-checksum-crc32' },
    },
  },
  'unsigned metadata': { later: { 'x-amz-meta-name': 'a' } },
  'a signed header that is only in the query': {
    ...PRESIGNED,
    query: '?x-amz-meta-name=a',
    signed: { 'x-amz-meta-name': 'a' },
    later: { 'x-amz-meta-name': undefined },
  },
  'a presigned URL with a Bearer token': { ...PRESIGNED, later: { authorization: 'Bearer abc' } },
  'a URL with the login of a proxy': ['Basic YTpi', ''].map((authorization) => ({
    ...PRESIGNED,
    later: { authorization },
  })),
  'a URL with a date header': { ...PRESIGNED, later: { 'x-amz-date': '20200101T000000Z' } },
  'an empty session token': { signed: { 'x-amz-security-token': '' } },
  'other spaces in Authorization': [',', ' ,  '].map((comma) => ({ rewrite: inAuthorization(/, /g, comma) })),
  'a proxy decodes the query': { ...PRESIGNED, rewrite: inTarget(/%2F/g, '/') },
  'parameters of the application': { ...PRESIGNED, query: '?note=a+b&response-content-type=text/plain' },
  'an upload with an unknown parameter that has no value': { query: '?flag' },
  'a clock that is far behind': { ageMinutes: 16 },
  'a URL outside its time': [11, -16].map((ageMinutes) => ({ ...PRESIGNED, ageMinutes })),
  'a URL for more than a week': { signing: { expiresSeconds: 604_801 } },
  'a parameter is added to a URL': { ...PRESIGNED, rewrite: inTarget(/$/, '&t=1') },
  'a signed header is changed': {
    signed: { 'accept-encoding': 'identity' },
    later: { 'accept-encoding': 'gzip' },
  },
  'a tab or Unicode space in a standard header is signed as a space': ['\t', '\u00A0'].map((space) => ({
    signed: { 'cache-control': 'a, b' },
    later: { 'cache-control': `a,${space}b` },
  })),
  'an unknown key': { signing: { key: { accessKeyId: 'nobody', secretAccessKey: 'no-secret' } } },
  'unsigned tags or another storage class': [
    { later: { 'x-amz-tagging': 'a=b' } },
    { ...PRESIGNED, later: { 'x-amz-tagging': 'a=b' } },
    { ...PRESIGNED, query: '?x-amz-tagging=a%3Db', later: { 'x-amz-tagging': 'a=c' } },
    { ...PRESIGNED, later: { 'x-amz-storage-class': 'REDUCED_REDUNDANCY' } },
  ],
  'an unsigned host, or unsigned metadata with a presigned URL': [
    { signing: { unsigned: ['host'] } },
    { ...PRESIGNED, later: { 'x-amz-meta-name': 'a' } },
  ],
  'a signed header is missing': {
    signed: { 'content-type': 'text/plain' },
    later: { 'content-type': undefined },
  },
  'the signed payload hash is missing': { signed: { [HASH]: sha256('') }, later: { [HASH]: undefined } },
  'headers or repeated parameters are not sorted': [
    { rewrite: inAuthorization(/host;([^,]*)/, '$1;host') },
    { query: '?a=2&a=1', signing: { canonical: { query: 'a=2&a=1' } } },
  ],
  'a signature for another service': { signing: { service: 'execute-api' } },
};

function merged(one: Variation, other: Variation): Variation {
  return {
    ...one,
    ...other,
    signed: { ...one.signed, ...other.signed },
    later: { ...one.later, ...other.later },
    signing: { ...one.signing, ...other.signing },
  };
}

async function upload(store: Store, path: string, variation: Variation): Promise<string> {
  const { query = '', body = BODY, signed = {}, later, signing, ageMinutes = 0, rewrite } = variation;
  const timeMs = Date.now() - ageMinutes * 60_000;
  const request = store.sign(
    { method: 'PUT', target: `${path}${query}`, headers: signed, body },
    { timeMs, ...signing },
  );
  const changed = { ...request, headers: { ...request.headers, ...later } };
  return (await store.transmit(rewrite?.(changed) ?? changed)).outcome;
}

async function stored(store: Store, target: string): Promise<string> {
  const { body, headers } = await store.send({ method: 'GET', target });
  const anonymous = await store.transmit({ method: 'GET', target });
  return JSON.stringify([body, anonymous.outcome, ...KEPT.map((name) => headers[name])]);
}

/** boto3 presigns with this version unless it is told otherwise. */
async function compareVersionTwo(comparison: Comparison, path: string): Promise<void> {
  const expires = Math.floor(Date.now() / 1000) + 600;
  const read =
    (more: string, headers: Headers = {}) =>
    async (store: Store) => {
      const mac = createHmac('sha1', store.secretAccessKey)
        .update(`GET\n\n\n${expires}\n${path}`)
        .digest('base64');
      const query = `AWSAccessKeyId=${store.accessKeyId}&Expires=${expires}&Signature=${encodeURIComponent(mac)}`;
      return (await store.transmit({ method: 'GET', target: `${path}?${query}${more}`, headers })).outcome;
    };
  for (const more of ['', '&t=1', '&_=1&v=2', '&utm_source=mail', '&tagging=', '&t=1&acl='])
    await comparison.compare('a V2 URL', read(more), more);
  await comparison.compare('a V2 URL with a login', read('', { authorization: 'Basic YTpi' }));
  await comparison.compare('an unknown parameter is added to a V2 URL', read('&colour=red'));
}

async function comparePublicReads(comparison: Comparison, target: string): Promise<void> {
  const Statement = [
    { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: `arn:aws:s3:::${target.slice(1)}` },
  ];
  const body = JSON.stringify({ Version: '2012-10-17', Statement });
  await comparison.both((store) =>
    store.send({ method: 'PUT', target: target.replace(/\/\w+$/, '?policy'), body }),
  );
  const send = (name: string, more: Partial<RawRequest>) =>
    comparison.compare(
      name,
      async (store) => (await store.transmit({ method: 'GET', target, ...more })).outcome,
      more,
    );
  for (const method of ['GET', 'DELETE'])
    await send('a Bearer token', { method, headers: { authorization: 'Bearer abc' } });
  await send('a public read with a Basic login', { headers: { authorization: 'Basic YTpi' } });
  for (const query of ['?', '?1700000000', '?v=', '?v=1&download'])
    await send('a public link', { target: `${target}${query}` });
}

export const signatures: Dimension = async (comparison, chance) => {
  const bucket = await comparison.newBucket();
  const source = `/${bucket}/source`;
  await comparison.both((store) => upload(store, source, {}));
  const combinations = Array.from({ length: 10 }, () =>
    chance.shuffled(Object.values(COMBINABLE)).slice(0, 4).reduce(merged),
  );
  const accepted = Object.entries({ ...COMBINABLE, 'a combination': combinations });
  const cases = Object.entries<Variation | Variation[]>({
    ...Object.fromEntries(
      accepted.map(([name, all]) => [name, [all].flat().flatMap((one) => [one, merged(one, PRESIGNED)])]),
    ),
    ...OTHERS,
    'an unsigned x-amz-copy-source': { ...PRESIGNED, body: '', later: { 'x-amz-copy-source': source } },
  }).flatMap(([name, all]) => [all].flat().map((variation) => ({ name, variation })));
  const queue = cases.entries();
  const work = async (): Promise<void> => {
    for (const [at, { name, variation }] of queue) {
      const path = `/${bucket}/${at}`;
      const outcomes = await comparison.compare(name, (store) => upload(store, path, variation), variation);
      if (outcomes.every((outcome) => outcome === '200'))
        await comparison.compare(`the object after: ${name}`, (store) => stored(store, path), variation);
    }
  };
  await Promise.all(Array.from({ length: 4 }, work));
  await compareVersionTwo(comparison, source);
  await comparePublicReads(comparison, source);
};
