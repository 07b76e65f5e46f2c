// Signs requests and presigned URLs with Signature Version 4 in the browser.

import { bytesOf, hex, hmac, sha256 } from './sha256.ts';

export interface Keys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

export interface Unsigned {
  readonly method: string;
  /** As it goes over the wire, and as S3 signs it: `pathOf`. */
  readonly path: string;
  readonly query: Readonly<Record<string, string>>;
  readonly headers: Readonly<Record<string, string>>;
  /** SHA-256 of the body in hex, or `UNSIGNED-PAYLOAD`. */
  readonly payload: string;
}

export interface Signer {
  readonly keys: Keys;
  readonly region: string;
  /** `host:port` as the browser sends it. */
  readonly host: string;
  readonly nowMs: number;
}

const ALGORITHM = 'AWS4-HMAC-SHA256';

/** The headers of a signed request. Their names are lower case. */
export function signedHeaders(request: Unsigned, signer: Signer): Readonly<Record<string, string>> {
  const { time, scope } = scopeOf(signer);
  const headers = { ...request.headers, 'x-amz-content-sha256': request.payload, 'x-amz-date': time };
  const all = { ...headers, host: signer.host };
  const names = Object.keys(all).sort().join(';');
  const signature = signatureOf({ ...request, headers: all }, signer);
  const credential = `${signer.keys.accessKeyId}/${scope}`;
  const authorization = `${ALGORITHM} Credential=${credential}, SignedHeaders=${names}, Signature=${signature}`;
  return { ...headers, authorization };
}

/** Path and query that whoever has them can use, without a key of their own, for `lifeS` seconds. */
export function presigned(
  request: Omit<Unsigned, 'payload' | 'headers'>,
  signer: Signer,
  lifeS: number,
): string {
  const { time, scope } = scopeOf(signer);
  const query = {
    ...request.query,
    'X-Amz-Algorithm': ALGORITHM,
    'X-Amz-Credential': `${signer.keys.accessKeyId}/${scope}`,
    'X-Amz-Date': time,
    'X-Amz-Expires': String(lifeS),
    'X-Amz-SignedHeaders': 'host',
  };
  const unsigned = { ...request, query, headers: { host: signer.host }, payload: 'UNSIGNED-PAYLOAD' };
  const signature = signatureOf(unsigned, signer);
  return `${request.path}?${queryText({ ...query, 'X-Amz-Signature': signature })}`;
}

/** `/bucket/key` in percent-encoding. Browsers resolve `..`, so that slashes beside it have to hide. */
export function pathOf(bucket = '', key = ''): string {
  const segments = key.split('/').map(percentEncoded);
  const hasDots = segments.some((segment) => segment === '.' || segment === '..');
  return `/${percentEncoded(bucket)}${key === '' ? '' : `/${segments.join(hasDots ? '%2F' : '/')}`}`;
}

export function queryText(query: Readonly<Record<string, string>>): string {
  const pairs = Object.entries(query).map(([name, value]) => [percentEncoded(name), percentEncoded(value)]);
  return pairs
    .sort(([a = ''], [b = '']) => (a < b ? -1 : 1))
    .map((pair) => pair.join('='))
    .join('&');
}

function percentEncoded(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

function signatureOf({ method, path, query, headers, payload }: Unsigned, signer: Signer): string {
  const names = Object.keys(headers).sort();
  const lines = names.map((name) => `${name}:${(headers[name] ?? '').trim().replace(/ +/g, ' ')}\n`).join('');
  const canonical = [method, path, queryText(query), lines, names.join(';'), payload].join('\n');
  const { time, day, scope } = scopeOf(signer);
  const text = `${ALGORITHM}\n${time}\n${scope}\n${hex(sha256(bytesOf(canonical)))}`;
  const { keys, region } = signer;
  const start = bytesOf(`AWS4${keys.secretAccessKey}`);
  const signingKey = [day, region, 's3', 'aws4_request'].reduce<Uint8Array>(hmac, start);
  return hex(hmac(signingKey, text));
}

function scopeOf({ nowMs, region }: Signer): { time: string; day: string; scope: string } {
  const time = new Date(nowMs).toISOString().replace(/[-:]|\.\d+/g, '');
  const day = time.slice(0, 8);
  return { time, day, scope: `${day}/${region}/s3/aws4_request` };
}
