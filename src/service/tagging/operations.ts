// Handles the operations that read, set and delete the tags of buckets and objects.

import { authorizeBucket } from '../access/access.ts';
import { notConfigured, onBucket, storeSetting } from '../bucket-settings.ts';
import { untyped, type ServiceParts } from '../handler.ts';
import { requireKey } from '../objects/object-headers.ts';
import { reviseVersion } from '../objects/object-revision.ts';
import { readErrorOf } from '../reading/object-reading.ts';
import { versionFieldOf, versionOf } from '../versioning/version-id.ts';
import { checkedBucketTags } from './bucket-tags.ts';
import { checkedTags, tagListOf } from './object-tags.ts';

export const taggingOperations = (parts: ServiceParts) => ({
  GetBucketTagging: onBucket(parts, 'GetBucketTagging', (bucket) => {
    const { tags } = bucket.settings ?? {};
    if (tags === undefined) throw notConfigured('NoSuchTagSet', bucket);
    return { TagSet: tags };
  }),
  PutBucketTagging: onBucket(parts, 'PutBucketTagging', (bucket, { Tagging: { TagSet: tags } }) =>
    storeSetting(parts, bucket, 'tags', checkedBucketTags(tags)),
  ),
  DeleteBucketTagging: onBucket(parts, 'DeleteBucketTagging', (bucket) =>
    storeSetting(parts, bucket, 'tags', undefined),
  ),

  GetObjectTagging: untyped<'GetObjectTagging'>(async (request, call) => {
    const { Key: key, VersionId: asked } = request;
    requireKey(key);
    const version = versionOf(asked);
    const bucket = await authorizeBucket(parts, call, request, 's3:GetObjectTagging');
    const outcome = await parts.objects.head({ bucket, key, ...version, conditions: {} });
    if (outcome.kind !== 'found') throw readErrorOf(outcome, request);
    const { record } = outcome;
    return { result: { TagSet: tagListOf(record), ...versionFieldOf(record, bucket, asked) } };
  }),
  PutObjectTagging: untyped<'PutObjectTagging'>(async (request, call) => {
    const tags = checkedTags(request.Tagging.TagSet);
    const target = { request, action: 's3:PutObjectTagging' };
    return { result: await reviseVersion(parts, call, target, (now) => ({ ...now, tags })) };
  }),
  DeleteObjectTagging: untyped<'DeleteObjectTagging'>(async (request, call) => {
    const target = { request, action: 's3:DeleteObjectTagging' };
    return { result: await reviseVersion(parts, call, target, ({ tags: _tags, ...rest }) => rest) };
  }),
});
