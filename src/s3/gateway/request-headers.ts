// Limits the size of request headers, and presents them for signature verification and for operations. `raw`
// holds alternating names and values, as received.

import type { IncomingHttpHeaders } from 'node:http';
import { S3Error } from '../../contracts/s3-errors.ts';
import { bytesOfText, lowerCased, trimmed } from '../../base/core/text.ts';
import { HTTP_HEADER_BYTES_MAX } from '../../base/core/limits.ts';

/** The bytes of a header line in addition to its name and value: a colon, a space and CRLF. */
const LINE_BYTES = 4;

/**
 * Node bounds only the whole head, with the request line in it; a presigned URL may be long without its
 * headers being so.
 */
export function requireHeaderSize(raw: readonly string[]): void {
  let bytes = 0;
  for (let at = 0; at < raw.length; at += 2)
    bytes += (raw[at] ?? '').length + (raw[at + 1] ?? '').length + LINE_BYTES;
  if (bytes <= HTTP_HEADER_BYTES_MAX) return;
  const fields = { MaxSizeAllowed: String(HTTP_HEADER_BYTES_MAX) };
  throw new S3Error('RequestHeaderSectionTooLarge', undefined, { fields });
}

/** Returns the headers as signatures cover them, with repeated headers joined. */
export function signedHeaders(raw: readonly string[]): ReadonlyMap<string, string> {
  const headers = new Map<string, string>();
  for (let at = 0; at + 1 < raw.length; at += 2) {
    const name = (raw[at] ?? '').toLowerCase();
    const value = raw[at + 1] ?? '';
    const before = headers.get(name);
    headers.set(name, before === undefined ? value : `${trimmed(before)},${trimmed(value)}`);
  }
  return headers;
}

/** The headers of a request, together with those in its query, as operations read them. */
export function readableHeaders(
  headers: IncomingHttpHeaders,
  raw: readonly string[],
  query: ReadonlyMap<string, string>,
): IncomingHttpHeaders {
  return withQueryHeaders(withJoinedMetadata(headers, raw), query);
}

const METADATA = 'x-amz-meta-';

/** S3 joins the values of repeated metadata with a comma, Node with a comma and a space. */
function withJoinedMetadata(headers: IncomingHttpHeaders, raw: readonly string[]): IncomingHttpHeaders {
  let all: IncomingHttpHeaders | undefined;
  for (const name in headers) {
    if (!name.startsWith(METADATA) || headers[name]?.includes(', ') !== true) continue;
    const values = valuesOf(name, raw);
    if (values.length < 2) continue;
    all ??= { ...headers };
    all[name] = values.join(',');
  }
  return all ?? headers;
}

function valuesOf(name: string, raw: readonly string[]): readonly string[] {
  return raw.filter((_, at) => at % 2 === 1 && raw[at - 1]?.toLowerCase() === name);
}

const MOVED_HEADER = /^x-amz-/i;
/**
 * Query parameters that do not become headers: those of the signature, and checksums, which S3 ignores in a
 * query because SDKs put the checksum of an empty body there.
 */
const NOT_A_HEADER =
  /^x-amz-(algorithm|credential|date|expires|signedheaders|signature|security-token|content-sha256|sdk-.*|checksum-(?!algorithm|type|mode).*)$/i;

/**
 * Signers of presigned URLs move `x-amz-*` headers into the query, where S3 treats them as headers. Ignoring
 * them would store an object without its metadata, or an empty one in place of a copy. A real header takes
 * precedence.
 */
function withQueryHeaders(
  headers: IncomingHttpHeaders,
  query: ReadonlyMap<string, string>,
): IncomingHttpHeaders {
  if (query.size === 0) return headers;
  let all: IncomingHttpHeaders | undefined;
  for (const [parameter, value] of query) {
    if (!MOVED_HEADER.test(parameter) || NOT_A_HEADER.test(parameter)) continue;
    const name = lowerCased(parameter);
    if (headers[name] !== undefined) continue;
    all ??= { ...headers };
    // Header values have one character for each byte.
    all[name] = bytesOfText(value);
  }
  return all ?? headers;
}
