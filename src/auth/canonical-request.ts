// Builds the canonical request of Signature Version 4 from the request as it was received.

import { createHmac } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { decodedForm, decodedPath, percentEncoded, textOfBytes, trimmed } from '../base/core/text.ts';

const CANONICAL_PATH = /^[A-Za-z0-9\-._~/]*$/;

/**
 * Brings a raw path to canonical form: every segment decoded once and encoded once, so that an encoded slash
 * stays one.
 */
export function canonicalPath(raw: string): string {
  if (CANONICAL_PATH.test(raw)) return raw;
  const segments = textOfBytes(raw).split('/');
  return segments.map((segment) => percentEncoded(decodedPath(segment))).join('/');
}

/** The query with every name and value in canonical encoding, sorted; `omitted` (canonical) is left out. */
export function canonicalQuery(raw: string, omitted?: string): string {
  if (raw === '') return '';
  const pairs: (readonly [name: string, value: string])[] = [];
  for (const part of raw.split('&')) {
    if (part === '') continue;
    const equals = part.indexOf('=');
    const name = canonicalPart(equals < 0 ? part : part.slice(0, equals));
    if (name !== omitted) pairs.push([name, equals < 0 ? '' : canonicalPart(part.slice(equals + 1))]);
  }
  if (pairs.length > 1) pairs.sort((a, b) => compareText(a[0], b[0]) || compareText(a[1], b[1]));
  return pairs.map(([name, value]) => `${name}=${value}`).join('&');
}

function canonicalPart(raw: string): string {
  return percentEncoded(decodedForm(textOfBytes(raw)));
}

/** By code unit, which for canonical text is by byte. */
export function compareText(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

/** The header lines, one for each signed name, values trimmed and their runs of spaces folded. */
export function canonicalHeaders(
  signedHeaders: readonly string[],
  headers: ReadonlyMap<string, string>,
): string {
  let lines = '';
  for (const name of signedHeaders) {
    const value = headers.get(name) ?? '';
    lines += `${name}:${trimmed(value.includes('  ') ? value.replace(/ +/g, ' ') : value)}\n`;
  }
  return lines;
}

export interface CanonicalParts {
  readonly method: string;
  readonly path: string;
  readonly query: string;
  readonly headers: string;
  readonly signedHeaders: string;
  readonly payload: string;
}

export function canonicalRequest(parts: CanonicalParts): string {
  return `${parts.method}\n${parts.path}\n${parts.query}\n${parts.headers}\n${parts.signedHeaders}\n${parts.payload}`;
}

// Derives the signing keys of Signature Version 4 and caches them, which saves four HMACs per request.

/** The cache has one key per access key, day and region. It fits a few thousand clients across midnight. */
const SIGNING_KEYS_MAX = 4096;

export function deriveSigningKey(secret: string, date: string, region: string, service = 's3'): Buffer {
  const hmac = (key: string | Buffer, text: string): Buffer =>
    createHmac('sha256', key).update(text).digest();
  return hmac(hmac(hmac(hmac(`AWS4${secret}`, date), region), service), 'aws4_request');
}

export class SigningKeyCache {
  readonly #keys = new LRUCache<string, { secret: string; key: Buffer }>({ max: SIGNING_KEYS_MAX });

  /** The key is derived again if the secret has changed. */
  keyFor(accessKeyId: string, secret: string, date: string, region: string): Buffer {
    const name = `${date}/${region}/${accessKeyId}`;
    const known = this.#keys.get(name);
    if (known?.secret === secret) return known.key;
    const key = deriveSigningKey(secret, date, region);
    this.#keys.set(name, { secret, key });
    return key;
  }
}
