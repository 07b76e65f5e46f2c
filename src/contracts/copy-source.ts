// Parses the source of a copy: `[/]bucket/key[?versionId=…]`, percent-encoded like a URL path, and
// the range that a part takes from it.

import { decodedPath } from '../base/core/text.ts';
import { invalidArgument, S3Error } from './s3-errors.ts';

const VERSION_MARK = '?versionId=';

export interface NamedSource {
  readonly bucketName: string;
  readonly key: string;
  readonly versionId: string | undefined;
}

/** Throws S3's error for a source that names no object. */
export function parseCopySource(text: string): NamedSource {
  // Split before decoding, because an encoded `?` belongs to the key.
  const [path, versionId] = splitVersion(text).map((part) => decoded(part, text));
  const source = (path ?? '').replace(/^\//, '');
  if (source.startsWith('arn:'))
    throw new S3Error('NotImplemented', 'Copying through an access point is not implemented.');
  const slash = source.indexOf('/');
  if (slash < 1)
    throw invalidSource('Copy Source must mention the source bucket and key: sourcebucket/sourcekey', text);
  const bucketName = source.slice(0, slash);
  const key = source.slice(slash + 1);
  if (key === '') throw invalidSource('Invalid copy source object key', text);
  return { bucketName, key, versionId };
}

/**
 * Unlike a Range header, both ends are needed and nothing is clamped. A malformed range is rejected, because
 * the client would mistake the whole object for a part.
 */
export function parseCopyRange(text: string | undefined): { start: number; end: number } | undefined {
  if (text === undefined) return undefined;
  const [, first = '', last = ''] = /^bytes=(\d{1,15})-(\d{1,15})$/.exec(text) ?? [];
  const range = { start: Number(first), end: Number(last) + 1 };
  if (first !== '' && range.start < range.end) return range;
  throw invalidArgument(
    'The x-amz-copy-source-range value must be of the form bytes=first-last where first and last are the zero-based offsets of the first and last bytes to copy',
    'x-amz-copy-source-range',
    text,
  );
}

function splitVersion(text: string): readonly string[] {
  const markAt = text.lastIndexOf(VERSION_MARK);
  return markAt < 0 ? [text] : [text.slice(0, markAt), text.slice(markAt + VERSION_MARK.length)];
}

function decoded(part: string, whole: string): string {
  try {
    return decodedPath(part);
  } catch (error) {
    throw invalidSource('Invalid copy source encoding', whole, error);
  }
}

export function invalidSource(message: string, value: string, cause?: unknown): S3Error {
  return invalidArgument(message, 'x-amz-copy-source', value, cause);
}
