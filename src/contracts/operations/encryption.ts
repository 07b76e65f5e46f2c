// Declares the operations on a bucket's default encryption, and UpdateObjectEncryption.

import { operation } from '../declaration.ts';
import { chosenVersion, KMS_ERRORS, ofBucket, ofObject, requestCharged } from '../members.ts';
import { text, oneOf, flag, list, object, type Members } from '../shape.ts';
import { BUCKET_ERRORS, BUCKET_CHANGE_ERRORS, BUCKET_RULES_ERRORS, VERSION_CHANGE_ERRORS } from './shared.ts';

const BLOCKED_TYPES = '`SSE-C` blocks them (AccessDenied); `NONE` allows them.';

/** A request is checked less strictly than a reply, so each has its own members for the rule. */
const configurationOf = <const Rule extends Members>(rule: Rule) =>
  object(
    { Rules: list(100, object(rule, 'A rule.'), 'Exactly one.').element('Rule') },
    'The configuration.',
  ).document('ServerSideEncryptionConfiguration');

export const getBucketEncryption = operation('GetBucketEncryption', {
  kind: 'read-bucket-or-snapshot',
  about: 'Reads the default encryption of a bucket.',
  http: 'GET bucket?encryption',
  action: 's3:GetEncryptionConfiguration',
  errors: [...BUCKET_ERRORS, 'ServerSideEncryptionConfigurationNotFoundError'],
  request: ofBucket,
  reply: {
    ServerSideEncryptionConfiguration: configurationOf({
      ApplyServerSideEncryptionByDefault: object(
        {
          SSEAlgorithm: oneOf(
            ['AES256', 'aws:kms', 'aws:kms:dsse'],
            'AES-256 applies to every object; the others add a KMS key.',
          ),
          KMSMasterKeyID: text(2048, 'The KMS key, as set.').optional(),
        },
        'Default encryption.',
      ).optional(),
      BucketKeyEnabled: flag(
        'The value that PutBucketEncryption stored; it has no effect on cost.',
      ).optional(),
      BlockedEncryptionTypes: object(
        {
          EncryptionType: list(100, oneOf(['SSE-C', 'NONE']), BLOCKED_TYPES),
        },
        'Whether writes may use customer keys (SSE-C).',
      ).optional(),
    }),
  },
});

export const putBucketEncryption = operation('PutBucketEncryption', {
  kind: 'change',
  about: 'Sets the default encryption of a bucket. Every object is encrypted with AES-256 in any case.',
  http: 'PUT bucket?encryption',
  action: 's3:PutEncryptionConfiguration',
  errors: [...BUCKET_RULES_ERRORS, 'NotImplemented'],
  request: {
    ...ofBucket,
    ServerSideEncryptionConfiguration: configurationOf({
      ApplyServerSideEncryptionByDefault: object(
        {
          SSEAlgorithm: text(64, '`AES256`, `aws:kms` or `aws:kms:dsse`.'),
          KMSMasterKeyID: text(
            2048,
            'KMS key id, ARN or alias. Absent: the default key of the account.',
          ).optional(),
        },
        'Default encryption.',
      ).optional(),
      BucketKeyEnabled: flag('Stored and returned; has no effect on cost.').optional(),
      BlockedEncryptionTypes: object(
        {
          EncryptionType: list(100, text(64), BLOCKED_TYPES),
        },
        'Whether writes may use customer keys (SSE-C). Absent: unchanged.',
      ).optional(),
    }),
  },
  reply: {},
});

export const deleteBucketEncryption = operation('DeleteBucketEncryption', {
  kind: 'change',
  about: 'Deletes the default encryption of a bucket; succeeds if there is none.',
  support: { remark: 'SSE-C stays blocked if it was' },
  http: 'DELETE bucket?encryption',
  action: 's3:PutEncryptionConfiguration',
  errors: BUCKET_CHANGE_ERRORS,
  request: ofBucket,
  reply: {},
});

export const updateObjectEncryption = operation('UpdateObjectEncryption', {
  kind: 'edit',
  about: 'Re-encrypts a version under another KMS key. Its ETag, time and other metadata are kept.',
  support: { remark: 'an object without a KMS key is rewritten on the server' },
  http: 'PUT object?encryption',
  action: 's3:UpdateObjectEncryption',
  errors: [...VERSION_CHANGE_ERRORS, ...KMS_ERRORS, 'InvalidRequest', 'MalformedXML', 'NotImplemented'],
  request: {
    ...ofObject,
    VersionId: chosenVersion,
    ObjectEncryption: object(
      {
        SSEKMS: object(
          {
            KMSKeyArn: text(2048, 'ARN of the key, which belongs to the account of the bucket.').optional(),
            BucketKeyEnabled: flag('Stored and returned; has no effect on cost.').optional(),
          },
          'A KMS key.',
        )
          .element('SSE-KMS')
          .optional(),
      },
      'The new encryption.',
    ).document('ObjectEncryption', { whenMissing: 'MalformedXML' }),
  },
  reply: { RequestCharged: requestCharged },
});
