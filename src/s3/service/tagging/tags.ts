// Validates the tags of buckets and objects as AWS does, and parses the `x-amz-tagging` header.

import type { ObjectProperties, ObjectRecord } from '../../../contracts/records.ts';
import { invalidArgument, S3Error } from '../../../contracts/s3-errors.ts';
import {
  OBJECT_TAGS_MAX,
  BUCKET_TAGS_MAX,
  TAG_KEY_CHARACTERS_MAX,
  TAG_VALUE_CHARACTERS_MAX,
} from '../../../base/core/limits.ts';
import { decodedForm } from '../../../base/core/text.ts';
import type { Tag } from '../../../contracts/bucket-settings.ts';

type Tags = NonNullable<ObjectProperties['tags']>;

const MALFORMED =
  "The header 'x-amz-tagging' shall be encoded as UTF-8 then URLEncoded URL query parameters without tag name duplicates.";

/** Validates object tags and returns the form to store. Throws AWS's errors. */
export function checkedTags(tags: readonly Tag[]): Tags {
  if (tags.length > OBJECT_TAGS_MAX)
    throw new S3Error('BadRequest', `Object tags cannot be greater than ${OBJECT_TAGS_MAX}`);
  requireTags(tags);
  return Object.fromEntries(tags.map(({ Key, Value }) => [Key, Value]));
}

/**
 * Parses and validates a `Tagging` field (`name=value&…`, percent-encoded). Empty pairs are skipped, as on
 * AWS. The tags are sorted by name.
 */
export function taggingOf(text: string | undefined): { readonly tags?: Tags } {
  const tags = parseTagging(text ?? '');
  if (text === undefined || tags.length === 0) return {};
  if (new Set(tags.map(({ Key }) => Key)).size < tags.length) throw malformed(text);
  tags.sort((one, other) => (one.Key < other.Key ? -1 : 1));
  return { tags: checkedTags(tags) };
}

/** Parses a `Tagging` field without validating the tags. */
export function parseTagging(text: string): Tag[] {
  const pairs = text.split('&').filter((pair) => pair !== '');
  return pairs.map((pair) => {
    const at = pair.indexOf('=');
    const name = at < 0 ? pair : pair.slice(0, at);
    if (name === '') throw malformed(text);
    return { Key: decoded(name, text), Value: at < 0 ? '' : decoded(pair.slice(at + 1), text) };
  });
}

export function tagListOf({ tags = {} }: ObjectProperties): Tag[] {
  return Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
}

export function tagCountOf({ tags }: Pick<ObjectRecord, 'tags'>): { TagCount?: number } {
  const count = Object.keys(tags ?? {}).length;
  return count === 0 ? {} : { TagCount: count };
}

function decoded(part: string, whole: string): string {
  try {
    return decodedForm(part);
  } catch {
    throw malformed(whole);
  }
}

function malformed(value: string): S3Error {
  return invalidArgument(MALFORMED, 'x-amz-tagging', value);
}

/** AWS: letters, digits and white space of any language, and `+ - = . _ : / @`. */
const TAG_TEXT = /^[\p{L}\p{N}\p{Z}+\-=._:/@]*$/u;
const SYSTEM_PREFIX = /^aws:/i;

/** Validates bucket tags and returns the form to store. Throws AWS's errors. */
export function checkedBucketTags(tags: readonly Tag[]): readonly Tag[] {
  if (tags.length > BUCKET_TAGS_MAX)
    throw new S3Error('BadRequest', `Bucket tag count cannot be greater than ${BUCKET_TAGS_MAX}`);
  requireTags(tags);
  return tags;
}

/** Throws AWS's error for invalid tags of a bucket or an object. */
function requireTags(tags: readonly Tag[]): void {
  const names = new Set<string>();
  for (const { Key: name, Value: value } of tags) {
    if (SYSTEM_PREFIX.test(name)) throw invalid('System tags cannot be added/updated by requester', name);
    if (name === '' || !isTagText(name, TAG_KEY_CHARACTERS_MAX))
      throw invalid('The TagKey you have provided is invalid', name);
    if (!isTagText(value, TAG_VALUE_CHARACTERS_MAX))
      throw invalid('The TagValue you have provided is invalid', name, value);
    if (names.has(name)) throw invalid('Cannot provide multiple Tags with the same key', name);
    names.add(name);
  }
}

export function isTagText(text: string, charactersMax: number): boolean {
  return text.length <= charactersMax && TAG_TEXT.test(text);
}

function invalid(message: string, name: string, value?: string): S3Error {
  const fields = { TagKey: name, ...(value === undefined ? {} : { TagValue: value }) };
  return new S3Error('InvalidTag', message, { fields });
}
