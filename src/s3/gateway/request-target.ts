// Parses bucket, key and query from the raw request target.
//
// Keys are opaque: the path is percent-decoded exactly once and never normalized, so `//`, `..`, `+` and a
// trailing slash are part of the key.

import { S3Error } from '../../contracts/s3-errors.ts';
import { decodedForm, decodedPath, textOfBytes } from '../../base/core/text.ts';
import { OBJECT_KEY_BYTES_MAX } from '../../base/core/limits.ts';

export interface RequestTarget {
  readonly level: 'service' | 'bucket' | 'object';
  /** Empty at the service level. */
  readonly bucket: string;
  /** Empty unless the level is `object`. */
  readonly key: string;
  /** Decoded. The first value of a repeated name is used. */
  readonly query: ReadonlyMap<string, string>;
  /** Path and query as received, for the signature. */
  readonly raw: string;
  /** The bucket, when the host names it and not the path. */
  readonly hostBucket?: string;
}

/** Matches text that needs no decoding in a path or a query. */
const PLAIN = /^[A-Za-z0-9\-._~/!$'()*,:;=@]*$/;
const ABSOLUTE_FORM = /^https?:\/\/[^/?]*/i;
const EMPTY_QUERY: ReadonlyMap<string, string> = new Map();

/** `hostBucket` is the bucket that the Host header names (host-names.ts). */
export function parseTarget(url: string, hostBucket?: string): RequestTarget {
  const raw = originForm(url);
  const queryAt = raw.indexOf('?');
  const path = queryAt < 0 ? raw : raw.slice(0, queryAt);
  const query = queryAt < 0 ? EMPTY_QUERY : parseQuery(raw.slice(queryAt + 1));
  const resource = decoded(path.slice(1), decodedPath);
  const slash = resource.indexOf('/');
  const bucket = hostBucket ?? (slash < 0 ? resource : resource.slice(0, slash));
  const key = hostBucket === undefined ? (slash < 0 ? '' : resource.slice(slash + 1)) : resource;
  if (bucket === '') {
    if (key !== '') throw new S3Error('InvalidBucketName');
    return { level: 'service', bucket, key, query, raw };
  }
  checkKey(key);
  const inHost = hostBucket === undefined ? {} : { hostBucket };
  return { level: key === '' ? 'bucket' : 'object', bucket, key, query, raw, ...inHost };
}

export function checkKey(key: string): void {
  // A UTF-16 unit is at most three bytes, so that short keys need no counting.
  if (key.length * 3 <= OBJECT_KEY_BYTES_MAX) return;
  const size = Buffer.byteLength(key);
  if (size <= OBJECT_KEY_BYTES_MAX) return;
  throw new S3Error('KeyTooLongError', undefined, {
    fields: { Size: String(size), MaxSizeAllowed: String(OBJECT_KEY_BYTES_MAX) },
  });
}

/** Removes the scheme and host of an absolute-form target, which HTTP requires servers to accept. */
function originForm(url: string): string {
  if (url.startsWith('/')) return url;
  const prefix = ABSOLUTE_FORM.exec(url)?.[0];
  if (prefix === undefined) throw new S3Error('InvalidURI', undefined, { fields: { URI: url } });
  const rest = url.slice(prefix.length);
  return rest.startsWith('/') ? rest : `/${rest}`;
}

function parseQuery(raw: string): ReadonlyMap<string, string> {
  const query = new Map<string, string>();
  for (const part of raw.split('&')) {
    if (part === '') continue;
    const equals = part.indexOf('=');
    const name = decoded(equals < 0 ? part : part.slice(0, equals), decodedForm);
    const value = equals < 0 ? '' : decoded(part.slice(equals + 1), decodedForm);
    if (!query.has(name)) query.set(name, value);
  }
  return query;
}

/** Decodes a part of the target, and rejects the request if the decoder fails. */
function decoded(raw: string, decoder: (text: string) => string): string {
  if (PLAIN.test(raw)) return raw;
  try {
    return decoder(textOfBytes(raw));
  } catch (error) {
    throw new S3Error('InvalidURI', undefined, { fields: { URI: raw } }, error);
  }
}
