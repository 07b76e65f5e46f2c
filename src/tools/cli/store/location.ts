// Parses a command-line location, `photos/2026/cat.jpg` or `s3://photos/2026/cat.jpg`, into bucket and key.

import { basename } from 'node:path';
import { isReadableBucketName } from '../../../contracts/snapshot-buckets.ts';
import { bucketNameProblem } from '../../../base/core/bucket-name.ts';
import { misuse } from '../command.ts';

export interface Location {
  readonly bucket: string;
  /** Empty for the bucket itself. */
  readonly key: string;
}

export function parseLocation(text: string | undefined, what: string): Location {
  if (text === undefined || text === '') throw misuse(`name the ${what}: BUCKET/KEY`);
  const path = text.replace(/^s3:\/\//, '').replace(/^\//, '');
  const slash = path.indexOf('/');
  const bucket = slash < 0 ? path : path.slice(0, slash);
  if (!isReadableBucketName(bucket)) {
    const named = bucket === text ? `"${bucket}"` : `"${bucket}" in "${text}"`;
    throw misuse(`${named} is not the name of a bucket. A name ${bucketNameProblem(bucket) ?? ''}.`);
  }
  return { bucket, key: slash < 0 ? '' : path.slice(slash + 1) };
}

/**
 * For the commands that remove objects, or overwrite many. With an empty variable, `"$BUCKET/logs"` would
 * otherwise name the bucket `logs`.
 */
export function refuseLeadingSlash(text: string | undefined): void {
  if (text !== undefined && /^(s3:\/\/)?\//.test(text))
    throw misuse(
      `"${text}" has a slash where the name of the bucket belongs, perhaps because a variable is empty. Begin with the bucket: BUCKET/KEY`,
    );
}

/** A location that must have a key. */
export function parseObjectLocation(text: string | undefined, what: string): Location {
  const location = parseLocation(text, what);
  if (location.key === '')
    throw misuse(`name the ${what}: "${location.bucket}" is a bucket, the key is missing`);
  return location;
}

/** A location that must have none. */
export function parseBucket(text: string | undefined): string {
  const { bucket, key } = parseLocation(text, 'bucket');
  if (key !== '') throw misuse(`name a bucket: "${bucket}/${key}" is an object`);
  return bucket;
}

export function show({ bucket, key }: Location): string {
  return key === '' ? bucket : `${bucket}/${key}`;
}

/** `photos/` and `photos` take the name of the file. */
export function targetOf(file: string, location: Location): Location {
  const isFolder = location.key === '' || location.key.endsWith('/');
  return isFolder ? { ...location, key: `${location.key}${basename(file)}` } : location;
}

/** Scripts read one key from each line of a diff or restore, so a key with control characters is quoted. */
export function onOneLine(key: string): string {
  return /\p{Cc}/u.test(key) ? JSON.stringify(key) : key;
}
