// Handles the operations that read, set and delete the tags of buckets and objects.

import { denialOf } from '../../../auth/authorize.ts';
import type { Tag } from '../../../contracts/bucket-settings.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import { accessDenied } from '../access/access-denied.ts';
import { refusalOnKey } from '../access/access.ts';
import { changeBucket, onBucket, storeSetting, requiredSetting, withSetting } from '../bucket-settings.ts';
import { type ServiceParts, resultHandlers } from '../handler.ts';
import { reviseVersion, findVersion } from '../objects/object-version.ts';
import { versionFieldOf } from '../versioning/version-id.ts';
import { checkedBucketTags, checkedTags, tagListOf } from './tags.ts';

export const taggingOperations = (parts: ServiceParts) => ({
  ...onBucket(parts, {
    GetBucketTagging: async (bucket, _request, call) => {
      if (call.context.origin?.listsResourceTags === true)
        await refuseIfDenied(parts, call, bucket, 's3:ListTagsForResource');
      return { TagSet: requiredSetting(bucket, 'tags', 'NoSuchTagSet') };
    },
    PutBucketTagging: (bucket, { Tagging: { TagSet: tags } }) =>
      storeSetting(parts, bucket, 'tags', checkedBucketTags(tags)),
    DeleteBucketTagging: (bucket) => storeSetting(parts, bucket, 'tags', undefined),
    TagResource: (bucket, { Tags: added }, call) =>
      changeTags(parts, call, bucket, { added, removed: added.map(({ Key }) => Key) }),
    UntagResource: (bucket, { TagKeys: removed }, call) =>
      changeTags(parts, call, bucket, { added: [], removed }),
  }),
  ...resultHandlers({
    GetObjectTagging: async (request, call) => {
      const { bucket, record } = await findVersion(parts, call, { request, action: 's3:GetObjectTagging' });
      return { TagSet: tagListOf(record), ...versionFieldOf(record, bucket, request.VersionId) };
    },
    PutObjectTagging: (request, call) => {
      const tags = checkedTags(request.Tagging.TagSet);
      const target = { request, action: 's3:PutObjectTagging', property: 'tags' } as const;
      return reviseVersion(parts, call, target, (now) => ({ ...now, tags }));
    },
    DeleteObjectTagging: (request, call) => {
      const target = { request, action: 's3:DeleteObjectTagging', property: 'tags' } as const;
      return reviseVersion(parts, call, target, ({ tags: _tags, ...rest }) => rest);
    },
  }),
});

/** Merges into the record that the commit replaces, so that concurrent changes of other tags are kept. */
async function changeTags(
  parts: ServiceParts,
  call: OperationCall,
  bucket: BucketRecord,
  { added, removed }: { readonly added: readonly Tag[]; readonly removed: readonly string[] },
): Promise<Record<string, never>> {
  await refuseIfDenied(parts, call, bucket, `s3:${call.operation}`);
  await changeBucket(parts, bucket, (current) => {
    const kept = (current.settings?.tags ?? []).filter(({ Key }) => !removed.includes(Key));
    const tags = checkedBucketTags([...kept, ...added]);
    return withSetting(current, 'tags', tags.length === 0 ? undefined : tags);
  });
  return {};
}

/** An operation of S3 Control needs no Allow for AWS's action of its own name, but a Deny applies. */
async function refuseIfDenied(
  parts: ServiceParts,
  call: OperationCall,
  bucket: BucketRecord,
  action: string,
): Promise<void> {
  const refusal = await refusalOnKey(parts, call, bucket, { action });
  if (refusal !== undefined && denialOf(refusal).endsWith('-deny')) throw accessDenied(refusal);
}
