// Parses the source of a copy: `[/]bucket/key[?versionId=…]`, percent-encoded like a URL path.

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
