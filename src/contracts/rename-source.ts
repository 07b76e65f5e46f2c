// Parses the source of a rename: `[/][bucket/]key`, percent-encoded. As in a copy, a plus is a space.
//
// Clients send it with and without the bucket. The form is decided from the text alone, never from which
// keys exist, so a request always names the same object.

import { decodedForm } from '../base/core/text.ts';
import { invalidArgument, isS3Error, type S3Error } from './s3-errors.ts';

/** Returns the key. Throws S3's error for a source that names none. */
export function parseRenameSource(bucketName: string, text: string): string {
  if (text.includes('?versionId='))
    throw invalidSource('A version cannot be renamed. Name only the key.', text);
  const path = decoded(text).replace(/^\//, '');
  const key = path.startsWith(`${bucketName}/`) ? path.slice(bucketName.length + 1) : path;
  if (key === '') throw invalidSource('The rename source must name a key: bucket/key', text);
  return key;
}

/** The source key of a request. Undefined if it is no rename, or one that is refused for its source. */
export function renamedKeyOf(parameters: object): string | undefined {
  const { Bucket: bucket, RenameSource: source } = parameters as Readonly<Record<string, unknown>>;
  if (typeof source !== 'string' || typeof bucket !== 'string') return undefined;
  try {
    return parseRenameSource(bucket, source);
  } catch (error) {
    if (isS3Error(error)) return undefined;
    throw error;
  }
}

function decoded(text: string): string {
  try {
    return decodedForm(text);
  } catch (error) {
    throw invalidSource('The rename source must be percent-encoded UTF-8.', text, error);
  }
}

function invalidSource(message: string, value: string, cause?: unknown): S3Error {
  return invalidArgument(message, 'x-amz-rename-source', value, cause);
}
