// Declares the operations on a bucket's versioning state.

import { operation } from '../declaration.ts';
import { ofBucket } from '../members.ts';
import {
  ASK_LOSSES_HEADER,
  ASK_VERSION_HEADER,
  BUCKET_CREATED_HEADER,
  BUCKET_ID_HEADER,
  BUCKET_LOSSES_HEADER,
  VERSION_LOSS_HEADER,
} from '../replica.ts';
import { flag, text, oneOf, object } from '../shape.ts';
import { BUCKET_ERRORS, BUCKET_CHANGE_ERRORS } from './shared.ts';

export const getBucketVersioning = operation('GetBucketVersioning', {
  kind: 'read-bucket-or-snapshot',
  about: 'Reports whether a bucket is versioned.',
  http: 'GET bucket?versioning',
  action: 's3:GetBucketVersioning',
  errors: [...BUCKET_ERRORS, 'ServiceUnavailable'],
  request: {
    ...ofBucket,
    ReplicaLosses: flag('Asks whether the bucket has objects or versions that cannot be read.')
      .header(ASK_LOSSES_HEADER)
      .optional(),
    ReplicaLossOf: text(
      1500,
      'Asks that for one version: its id or `current`, a slash and its key in base64url.',
      '^[^/]{1,64}/[A-Za-z0-9_-]+$',
    )
      .header(ASK_VERSION_HEADER)
      .optional(),
  },
  replyHeaders: [BUCKET_ID_HEADER, BUCKET_CREATED_HEADER, BUCKET_LOSSES_HEADER, VERSION_LOSS_HEADER],
  replyDocument: 'VersioningConfiguration',
  reply: { Status: oneOf(['Enabled', 'Suspended'], 'Absent: the bucket was never versioned.').optional() },
});

export const putBucketVersioning = operation('PutBucketVersioning', {
  kind: 'change',
  about: 'Enables or suspends versioning of a bucket.',
  support: { partly: 'no MFA delete' },
  http: 'PUT bucket?versioning',
  action: 's3:PutBucketVersioning',
  errors: [
    ...BUCKET_CHANGE_ERRORS,
    'IllegalVersioningConfigurationException',
    'InvalidBucketState',
    'NotImplemented',
    'ServiceUnavailable',
  ],
  request: {
    ...ofBucket,
    VersioningConfiguration: object(
      {
        Status: oneOf(
          ['Enabled', 'Suspended'],
          'Enabled or Suspended; once set, a bucket never becomes unversioned again.',
        ).optional(),
        MFADelete: oneOf(['Enabled', 'Disabled'], 'Only Disabled: MFA delete is not supported.')
          .element('MfaDelete')
          .refused('Enabled')
          .optional(),
      },
      'The new versioning state.',
    ).document('VersioningConfiguration', { whenMissing: 'MalformedXML' }),
    MFA: text(256, 'MFA device and code; not supported.').header('x-amz-mfa').refused().optional(),
  },
  reply: {},
});
