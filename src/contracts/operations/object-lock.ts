// Declares the Object Lock operations: bucket defaults, and the retention and legal hold of a version.

import { operation } from '../declaration.ts';
import {
  bypassGovernance,
  chosenVersion,
  ofBucket,
  ofObject,
  replicatedChange,
  requestCharged,
} from '../members.ts';
import { text, oneOf, integer, object, INT32_MAX } from '../shape.ts';
import { BUCKET_ERRORS, BUCKET_CHANGE_ERRORS, VERSION_READ_ERRORS, VERSION_CHANGE_ERRORS } from './shared.ts';

const retentionMode = oneOf(
  ['GOVERNANCE', 'COMPLIANCE'],
  'GOVERNANCE can be lifted with s3:BypassGovernanceRetention. COMPLIANCE cannot be lifted.',
);

const defaultRetention = object(
  {
    Mode: retentionMode,
    Days: integer([-INT32_MAX - 1, INT32_MAX], '1 to 36500; others are InvalidArgument.').optional(),
    Years: integer(
      [-INT32_MAX - 1, INT32_MAX],
      '1 to 100, of 365 days each; others are InvalidArgument.',
    ).optional(),
  },
  'A mode, and either days or years.',
).lacking('DefaultEventHold');

const objectLockRule = object(
  { DefaultRetention: defaultRetention },
  'Default retention of new versions that specify none; optional.',
);

const lockConfiguration = {
  ObjectLockEnabled: oneOf(['Enabled'], 'Object Lock cannot be disabled.'),
  Rule: objectLockRule.optional(),
} as const;

export const getObjectLockConfiguration = operation('GetObjectLockConfiguration', {
  kind: 'read-bucket-or-snapshot',
  about: 'Returns the object lock configuration of a bucket.',
  http: 'GET bucket?object-lock',
  action: 's3:GetBucketObjectLockConfiguration',
  errors: [...BUCKET_ERRORS, 'ObjectLockConfigurationNotFoundError', 'ServiceUnavailable'],
  request: ofBucket,
  reply: {
    ObjectLockConfiguration: object(
      lockConfiguration,
      'The Object Lock configuration of the bucket.',
    ).document('ObjectLockConfiguration'),
  },
});

export const putObjectLockConfiguration = operation('PutObjectLockConfiguration', {
  kind: 'change',
  about: 'Enables Object Lock on a bucket and sets its default retention.',
  http: 'PUT bucket?object-lock',
  action: 's3:PutBucketObjectLockConfiguration',
  errors: [
    ...BUCKET_CHANGE_ERRORS,
    'InvalidArgument',
    'InvalidBucketState',
    'MalformedXML',
    'ServiceUnavailable',
  ],
  request: {
    ...ofBucket,
    ObjectLockConfiguration: object(
      lockConfiguration,
      'Enables Object Lock and sets the default retention. Versioning must be Enabled.',
    ).document('ObjectLockConfiguration'),
    Token: text(8192, 'Ignored. AWS used to require a token for existing buckets.')
      .header('x-amz-bucket-object-lock-token')
      .optional(),
  },
  reply: {},
});

export const getObjectRetention = operation('GetObjectRetention', {
  kind: 'read-bucket-or-snapshot',
  about: 'Returns the retention of a version.',
  http: 'GET object?retention',
  action: 's3:GetObjectRetention',
  errors: [...VERSION_READ_ERRORS, 'InvalidRequest', 'NoSuchObjectLockConfiguration'],
  request: { ...ofObject, VersionId: chosenVersion },
  reply: {
    Retention: object(
      {
        Mode: retentionMode,
        RetainUntilDate: text([1, 64], 'End of the retention period: ISO 8601.').trimmed(),
      },
      'The retention of the version, even if expired.',
    ).document('Retention'),
  },
});

export const putObjectRetention = operation('PutObjectRetention', {
  kind: 'change',
  about: 'Sets, extends or removes the retention of a version.',
  http: 'PUT object?retention',
  action: 's3:PutObjectRetention',
  errors: [...VERSION_CHANGE_ERRORS, 'InvalidRequest', 'MalformedXML'],
  request: {
    ...ofObject,
    ...replicatedChange,
    VersionId: chosenVersion,
    Retention: object(
      {
        Mode: retentionMode.optional(),
        RetainUntilDate: text([1, 64], 'End of the retention period: ISO 8601.').trimmed().optional(),
      },
      'Both fields, or neither to remove the retention.',
    )
      .lacking('EventHold', 'EventHoldDuration')
      .document('Retention', { whenMissing: 'MalformedXML' }),
    BypassGovernanceRetention: bypassGovernance,
  },
  reply: { RequestCharged: requestCharged },
});

export const getObjectLegalHold = operation('GetObjectLegalHold', {
  kind: 'read-bucket-or-snapshot',
  about: 'Reports whether a version has a legal hold.',
  http: 'GET object?legal-hold',
  action: 's3:GetObjectLegalHold',
  errors: [...VERSION_READ_ERRORS, 'InvalidRequest', 'NoSuchObjectLockConfiguration'],
  request: { ...ofObject, VersionId: chosenVersion },
  reply: {
    LegalHold: object(
      { Status: oneOf(['ON', 'OFF'], 'ON: the version cannot be deleted, whatever its retention.') },
      'OFF: one was lifted; a version that never had one is NoSuchObjectLockConfiguration.',
    ).document('LegalHold'),
  },
});

export const putObjectLegalHold = operation('PutObjectLegalHold', {
  kind: 'change',
  about: 'Places or lifts the legal hold of a version.',
  http: 'PUT object?legal-hold',
  action: 's3:PutObjectLegalHold',
  errors: [...VERSION_CHANGE_ERRORS, 'InvalidRequest'],
  request: {
    ...ofObject,
    ...replicatedChange,
    VersionId: chosenVersion,
    LegalHold: object(
      { Status: oneOf(['ON', 'OFF'], 'ON: the version cannot be deleted, whatever its retention.') },
      'Places or lifts a legal hold.',
    ).document('LegalHold', { whenMissing: 'MalformedXML' }),
  },
  reply: { RequestCharged: requestCharged },
});
