// Handles the operations on a bucket's default encryption, and UpdateObjectEncryption. Every object is
// encrypted at rest regardless of these settings.

import { changeBucket, notConfigured, onBucket, withSetting } from '../bucket-settings.ts';
import { untyped, type ServiceParts } from '../handler.ts';
import { checkedEncryption, withEncryptionRule, withoutEncryptionRule } from './rules.ts';
import { updateObjectEncryption } from './update-object-encryption.ts';

export const encryptionOperations = (parts: ServiceParts) => ({
  GetBucketEncryption: onBucket(parts, 'GetBucketEncryption', (bucket) => {
    const { encryption } = bucket.settings ?? {};
    // Made by an earlier version, which wrote no default down.
    if (encryption === undefined)
      throw notConfigured('ServerSideEncryptionConfigurationNotFoundError', bucket);
    const told = encryption.Rules.map((rule) => ({ BucketKeyEnabled: false, ...rule }));
    return { ServerSideEncryptionConfiguration: { Rules: told } };
  }),
  PutBucketEncryption: onBucket(parts, 'PutBucketEncryption', async (bucket, request) => {
    const rule = checkedEncryption(request.ServerSideEncryptionConfiguration);
    await changeBucket(parts, bucket, (current) =>
      withSetting(current, 'encryption', withEncryptionRule(current.settings?.encryption, rule)),
    );
    return {};
  }),
  // The bucket goes back to the default; its objects stay encrypted.
  DeleteBucketEncryption: onBucket(parts, 'DeleteBucketEncryption', async (bucket) => {
    if (bucket.settings?.encryption === undefined) return {};
    await changeBucket(parts, bucket, (current) =>
      withSetting(current, 'encryption', withoutEncryptionRule(current.settings?.encryption)),
    );
    return {};
  }),
  UpdateObjectEncryption: untyped(updateObjectEncryption(parts)),
});
