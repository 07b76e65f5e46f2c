// Signs requests and presigned URLs with Signature Version 4 in the browser.
//
// Browsers provide SHA-256 only to pages on HTTPS or localhost, and the console is also served over plain
// HTTP. The build copies the modules of `@noble/hashes` next to this file, and index.html maps their names.

import { hmac } from '@noble/hashes/hmac.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex as hex, hexToBytes, utf8ToBytes as bytesOf } from '@noble/hashes/utils.js';

export type Keys = {
  readonly accessKeyId: string;
  /** Only temporary credentials have one. */
  readonly sessionToken?: string;
} & (
  | { readonly secretAccessKey: string }
  /** The first step of the key derivation for some days, in hex. Each signs only requests of its day. */
  | { readonly dayKeys: Readonly<Record<string, string>> }
);

export interface Unsigned {
  readonly method: string;
  /** The encoded path that is sent and signed; see `pathOf`. */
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
  /** The default is `s3`. */
  readonly service?: 's3' | 'iam' | undefined;
}

const ALGORITHM = 'AWS4-HMAC-SHA256';

/** The headers of a signed request. Their names are lower case. */
export function signedHeaders(request: Unsigned, signer: Signer): Readonly<Record<string, string>> {
  const { time, scope } = scopeOf(signer);
  const { sessionToken } = signer.keys;
  const headers = {
    ...request.headers,
    'x-amz-content-sha256': request.payload,
    'x-amz-date': time,
    ...(sessionToken !== undefined && { 'x-amz-security-token': sessionToken }),
  };
  const all = { ...headers, host: signer.host };
  const names = Object.keys(all).sort().join(';');
  const signature = signatureOf({ ...request, headers: all }, signer);
  const credential = `${signer.keys.accessKeyId}/${scope}`;
  const authorization = `${ALGORITHM} Credential=${credential}, SignedHeaders=${names}, Signature=${signature}`;
  return { ...headers, authorization };
}

/** The path and query of a presigned URL that is valid for `lifeS` seconds. */
export function presigned(
  request: Omit<Unsigned, 'payload' | 'headers'>,
  signer: Signer,
  lifeS: number,
): string {
  const { time, scope } = scopeOf(signer);
  const { sessionToken } = signer.keys;
  const query = {
    ...request.query,
    ...(sessionToken !== undefined && { 'X-Amz-Security-Token': sessionToken }),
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

/** `/bucket/key` in percent-encoding. Browsers resolve `..`, so the slashes of such a key are encoded. */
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

/** The SHA-256 of a body, by the browser's faster implementation where it is available. */
export async function digestOf(bytes: Uint8Array<ArrayBuffer>): Promise<Uint8Array> {
  const subtle = (crypto as Partial<Crypto>).subtle;
  return subtle === undefined ? sha256(bytes) : new Uint8Array(await subtle.digest('SHA-256', bytes));
}

export function base64(bytes: Uint8Array): string {
  return btoa(String.fromCharCode(...bytes));
}

export function percentEncoded(text: string): string {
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
  const { keys, region, service = 's3' } = signer;
  const start = dayKeyOf(keys, day);
  const steps = [region, service, 'aws4_request', text];
  return hex(steps.reduce<Uint8Array>((key, step) => hmac(sha256, key, bytesOf(step)), start));
}

/** Replaces the secret with the keys that sign between two times, which are at most a day apart. */
export function withDayKeys(keys: Keys, fromMs: number, untilMs: number): Keys {
  const { accessKeyId, sessionToken } = keys;
  const days = [fromMs, untilMs].map((timeMs) => timeOf(timeMs).slice(0, 8));
  const dayKeys = Object.fromEntries(days.map((day) => [day, hex(dayKeyOf(keys, day))]));
  return { accessKeyId, dayKeys, ...(sessionToken !== undefined && { sessionToken }) };
}

function dayKeyOf(keys: Keys, day: string): Uint8Array {
  if ('secretAccessKey' in keys) return hmac(sha256, bytesOf(`AWS4${keys.secretAccessKey}`), bytesOf(day));
  const key = keys.dayKeys[day];
  if (key === undefined) throw new Error('Your session has expired. Sign in again.');
  return hexToBytes(key);
}

function timeOf(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/[-:]|\.\d+/g, '');
}

function scopeOf({ nowMs, region, service = 's3' }: Signer): { time: string; day: string; scope: string } {
  const time = timeOf(nowMs);
  const day = time.slice(0, 8);
  return { time, day, scope: `${day}/${region}/${service}/aws4_request` };
}
