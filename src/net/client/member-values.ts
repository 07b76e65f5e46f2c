// Builds the members that S3 encodes as text or as a list, `Tagging`, `TagSet` and `CopySource`, from plain
// values.

import { percentEncoded } from '../../base/core/text.ts';
import { validationError } from '../../contracts/s3-errors.ts';
import { isEncodable, kindOf } from './checked-input.ts';

export type Tags = Readonly<Record<string, string>>;

export interface Tag {
  readonly Key: string;
  readonly Value: string;
}

export interface SourceObject {
  readonly Bucket: string;
  readonly Key: string;
  readonly VersionId?: string | undefined;
}

/** The `Tagging` of `putObject`, `copyObject` and `createMultipartUpload`. */
export function tagging(tags: Tags): string {
  return tagSet(tags)
    .map(({ Key, Value }) => `${encoded('The name of a tag', Key)}=${encoded(`The tag ${Key}`, Value)}`)
    .join('&');
}

/** The `TagSet` of `putObjectTagging` and `putBucketTagging`. */
export function tagSet(tags: Tags): Tag[] {
  if (kindOf(tags) !== 'Object')
    throw validationError(`Tags must be a plain object, but their type is ${kindOf(tags)}.`);
  return Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
}

/** Reads the `TagSet` of a reply. */
export function tagsOf(set: readonly Tag[]): Record<string, string> {
  return Object.fromEntries(set.map(({ Key, Value }) => [Key, Value]));
}

/** The `CopySource` of `copyObject` and `uploadPartCopy`. */
export function copySource({ Bucket, Key, VersionId }: SourceObject): string {
  const path = `${encoded('Bucket', Bucket)}/${encoded('Key', Key)}`;
  // The node would take a part of the key for the bucket, or the reverse.
  if (Bucket === '' || Bucket.includes('/'))
    throw validationError('The Bucket of a copy source is empty or has a slash.');
  if (VersionId === '') throw validationError('The VersionId of a copy source is empty.');
  return VersionId === undefined ? path : `${path}?versionId=${encoded('VersionId', VersionId)}`;
}

function encoded(name: string, text: unknown): string {
  if (typeof text === 'string' && isEncodable(text)) return percentEncoded(text);
  throw validationError(`${name} must be a string that UTF-8 can encode.`);
}
