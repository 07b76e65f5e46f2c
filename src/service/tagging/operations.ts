// Handles the operations that read, set and delete the tags of buckets and objects.

import { onBucket, storeSetting, requiredSetting } from '../bucket-settings.ts';
import { type ServiceParts, resultHandlers } from '../handler.ts';
import { reviseVersion, findVersion } from '../objects/object-version.ts';
import { versionFieldOf } from '../versioning/version-id.ts';
import { checkedBucketTags, checkedTags, tagListOf } from './tags.ts';

export const taggingOperations = (parts: ServiceParts) => ({
  ...onBucket(parts, {
    GetBucketTagging: (bucket) => ({ TagSet: requiredSetting(bucket, 'tags', 'NoSuchTagSet') }),
    PutBucketTagging: (bucket, { Tagging: { TagSet: tags } }) =>
      storeSetting(parts, bucket, 'tags', checkedBucketTags(tags)),
    DeleteBucketTagging: (bucket) => storeSetting(parts, bucket, 'tags', undefined),
  }),
  ...resultHandlers({
    GetObjectTagging: async (request, call) => {
      const { bucket, record } = await findVersion(parts, call, { request, action: 's3:GetObjectTagging' });
      return { TagSet: tagListOf(record), ...versionFieldOf(record, bucket, request.VersionId) };
    },
    PutObjectTagging: (request, call) => {
      const tags = checkedTags(request.Tagging.TagSet);
      const target = { request, action: 's3:PutObjectTagging' };
      return reviseVersion(parts, call, target, (now) => ({ ...now, tags }));
    },
    DeleteObjectTagging: (request, call) => {
      const target = { request, action: 's3:DeleteObjectTagging' };
      return reviseVersion(parts, call, target, ({ tags: _tags, ...rest }) => rest);
    },
  }),
});
