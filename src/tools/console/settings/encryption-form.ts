// The form for the default encryption of a bucket.

import { textIn, withTexts, xml, type Xml } from '../xml.ts';
import { switchField, valueField, type SettingForm } from './form-model.ts';

const ALGORITHM = 'Rule/ApplyServerSideEncryptionByDefault/SSEAlgorithm';
const KEY = 'Rule/ApplyServerSideEncryptionByDefault/KMSMasterKeyID';
const SSE_S3 = 'AES256';

const usesKms = (encryption: Xml): boolean => textIn(encryption, ALGORITHM).startsWith('aws:kms');

export const ENCRYPTION_FORM: SettingForm = {
  title: 'Encryption',
  subresource: 'encryption',
  absentCode: 'ServerSideEncryptionConfigurationNotFoundError',
  empty: withTexts(xml('ServerSideEncryptionConfiguration'), ALGORITHM, SSE_S3),
  ignored: ['Rule/BucketKeyEnabled'],
  fields: [
    {
      ...valueField('Encrypt new objects with', ALGORITHM, {
        kind: 'select',
        options: {
          [SSE_S3]: 'The encryption key of the cluster (SSE-S3)',
          'aws:kms': 'A KMS key (SSE-KMS)',
          'aws:kms:dsse': 'A KMS key (DSSE-KMS)',
        },
      }),
      write: (encryption, algorithm) =>
        withTexts(algorithm === SSE_S3 ? withTexts(encryption, KEY) : encryption, ALGORITHM, algorithm),
    },
    {
      ...valueField('KMS key', KEY),
      hint: 'An id, ARN or alias/NAME. Empty: the default key of the account. Uploads fail if the key does not exist.',
      applies: usesKms,
    },
    switchField(
      'Refuse uploads with customer keys (SSE-C)',
      'Rule/BlockedEncryptionTypes/EncryptionType',
      'SSE-C',
      'NONE',
    ),
  ],
};
