// Declares the operations on the tags of buckets and objects.

import { operation } from '../declaration.ts';
import { chosenVersion, ofBucket, ofObject, replicatedChange, storedVersion } from '../members.ts';
import { text, list, object } from '../shape.ts';
import {
  BUCKET_ERRORS,
  BUCKET_CHANGE_ERRORS,
  VERSION_READ_ERRORS,
  VERSION_CHANGE_ERRORS,
  tag,
} from './shared.ts';

const objectTag = object({
  Key: text(1024, 'Name, at most 128 characters.'),
  Value: text(2048, 'Value, at most 256 characters.'),
});

export const getBucketTagging = operation('GetBucketTagging', {
  kind: 'read-bucket-or-snapshot',
  about: 'Reads the tags of a bucket.',
  http: 'GET bucket?tagging',
  action: 's3:GetBucketTagging',
  errors: [...BUCKET_ERRORS, 'NoSuchTagSet'],
  request: ofBucket,
  replyDocument: 'Tagging',
  reply: { TagSet: list(1000, tag, 'The tags.').wrapping('Tag') },
});

export const putBucketTagging = operation('PutBucketTagging', {
  kind: 'edit',
  about: 'Replaces the tags of a bucket.',
  http: 'PUT bucket?tagging',
  action: 's3:PutBucketTagging',
  errors: [...BUCKET_CHANGE_ERRORS, 'BadRequest', 'InvalidRequest', 'InvalidTag', 'MalformedXML'],
  status: 204,
  request: {
    ...ofBucket,
    Tagging: object({ TagSet: list(1000, tag, 'The tags.').wrapping('Tag') }, 'The tags.').document(
      'Tagging',
    ),
  },
  reply: {},
});

export const deleteBucketTagging = operation('DeleteBucketTagging', {
  kind: 'change',
  about: 'Deletes the tags of a bucket; succeeds if there is none.',
  http: 'DELETE bucket?tagging',
  action: 's3:PutBucketTagging',
  errors: BUCKET_CHANGE_ERRORS,
  request: ofBucket,
  reply: {},
});

export const tagResource = operation('TagResource', {
  kind: 'edit',
  about: 'Adds tags to a bucket, or changes their values, and keeps its other tags.',
  support: { remark: 'S3 Control, like ListTagsForResource and UntagResource; for buckets only' },
  action: 's3:PutBucketTagging',
  errors: [...BUCKET_CHANGE_ERRORS, 'BadRequest', 'InvalidTag'],
  request: { ...ofBucket, Tags: list(1000, tag, 'The tags to set.').wrapping('Tag') },
  reply: {},
});

export const untagResource = operation('UntagResource', {
  kind: 'change',
  about: 'Removes some tags of a bucket; succeeds if it does not have them.',
  action: 's3:PutBucketTagging',
  errors: BUCKET_CHANGE_ERRORS,
  request: { ...ofBucket, TagKeys: list(50, text([1, 128], 'Name of a tag.'), 'The tags to remove.') },
  reply: {},
});

export const getObjectTagging = operation('GetObjectTagging', {
  kind: 'read-bucket-or-snapshot',
  about: 'Returns the tags of an object.',
  http: 'GET object?tagging',
  action: 's3:GetObjectTagging',
  errors: VERSION_READ_ERRORS,
  request: { ...ofObject, VersionId: chosenVersion },
  replyDocument: 'Tagging',
  reply: { TagSet: list(50, objectTag, 'Tags, each name once.').wrapping('Tag'), VersionId: storedVersion },
});

export const putObjectTagging = operation('PutObjectTagging', {
  kind: 'edit',
  about: 'Replaces the tags of an object.',
  http: 'PUT object?tagging',
  action: 's3:PutObjectTagging',
  errors: [...VERSION_CHANGE_ERRORS, 'BadRequest', 'InvalidTag'],
  request: {
    ...ofObject,
    ...replicatedChange,
    VersionId: chosenVersion,
    Tagging: object(
      { TagSet: list(50, objectTag, 'Tags, each name once.').wrapping('Tag') },
      'The new tags, which replace all current ones.',
    ).document('Tagging'),
  },
  reply: { VersionId: storedVersion },
});

export const deleteObjectTagging = operation('DeleteObjectTagging', {
  kind: 'change',
  about: 'Removes the tags of an object.',
  http: 'DELETE object?tagging',
  action: 's3:DeleteObjectTagging',
  errors: VERSION_CHANGE_ERRORS,
  request: { ...ofObject, ...replicatedChange, VersionId: chosenVersion },
  reply: { VersionId: storedVersion },
});
