// Parses the source of a rename: `[/][bucket/]key`, percent-encoded. As in a copy, a plus is a space.
//
// Clients send it with and without the bucket. The form is decided from the text alone, never from which
// keys exist, so a request always names the same object. Some texts can also be read as another key. The
// rename never moves that one, but is refused while it exists.

import { OBJECT_KEY_BYTES_MAX } from '../base/core/limits.ts';
import { decodedForm, decodedPath } from '../base/core/text.ts';
import { undefinedOn } from '../base/core/errors.ts';
import type { RequestOrigin } from '../base/core/request-origin.ts';
import { isMountpoint } from './mountpoint.ts';
import { invalidArgument, isS3Error, type S3Error } from './s3-errors.ts';

/** Returns the key. Throws S3's error for a source that names none. */
export function parseRenameSource(bucketName: string, text: string): string {
  if (text.includes('?versionId='))
    throw invalidSource('A version cannot be renamed. Name only the key.', text);
  const key = keyOf(bucketName, decoded(text));
  if (key === '') throw invalidSource('The rename source must name a key: bucket/key', text);
  return key;
}

/** The source key of a request. Undefined if it is no rename, or one that is refused for its source. */
export function renamedKeyOf(parameters: object): string | undefined {
  const { Bucket: bucket, RenameSource: source } = parameters as Readonly<Record<string, unknown>>;
  if (typeof source !== 'string' || typeof bucket !== 'string') return undefined;
  return undefinedOn(isS3Error, () => parseRenameSource(bucket, source));
}

export type LostBlanks = 'after' | 'around';

/**
 * Where the source key may have had blanks, which HTTP removes around a header. A sender that has encoded any
 * character has encoded its blanks too. Mountpoint encodes nothing, although the gateway does it afterwards.
 */
export function lostBlanksOf(parameters: object, origin: RequestOrigin | undefined): LostBlanks | undefined {
  const { Bucket: bucket, RenameSource: source } = parameters as Readonly<Record<string, unknown>>;
  if (origin === undefined || typeof source !== 'string') return undefined;
  if (isMountpoint(origin.userAgent)) return 'around';
  if (source.includes('%')) return undefined;
  return keyOf(String(bucket), source) === source ? 'around' : 'after';
}

/**
 * The other keys that the sender of a rename may have meant: with a plus that is no space, or with a slash at
 * the beginning. The new name is none of them.
 */
export function otherReadingsOf(parameters: object): readonly string[] {
  const key = renamedKeyOf(parameters);
  if (key === undefined) return [];
  // The source has a key, so these members are texts and the encoding is valid.
  const { Bucket, Key, RenameSource } = parameters as Readonly<
    Record<'Bucket' | 'Key' | 'RenameSource', string>
  >;
  const readings = [decodedForm(RenameSource), decodedPath(RenameSource)].flatMap((path) =>
    path.startsWith('/') ? [keyOf(Bucket, path), path] : [keyOf(Bucket, path)],
  );
  return [...new Set(readings)].filter(
    (other) => other !== key && other !== Key && Buffer.byteLength(other) <= OBJECT_KEY_BYTES_MAX,
  );
}

function keyOf(bucketName: string, path: string): string {
  const relative = path.replace(/^\//, '');
  return relative.startsWith(`${bucketName}/`) ? relative.slice(bucketName.length + 1) : relative;
}

function decoded(text: string): string {
  try {
    return decodedForm(text);
  } catch (error) {
    throw invalidSource('The rename source must be percent-encoded UTF-8.', text, error);
  }
}

export function invalidSource(message: string, value: string, cause?: unknown): S3Error {
  return invalidArgument(message, 'x-amz-rename-source', value, cause);
}
