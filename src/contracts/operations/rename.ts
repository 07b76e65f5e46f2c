// Declares the operation that renames an object.

import { OBJECT_SIZE_HEADER } from '../access-log.ts';
import { operation } from '../declaration.ts';
import { ifMatch, KMS_ERRORS, ofObject, requestCharged } from '../members.ts';
import { text } from '../shape.ts';
import { OBJECT_ERRORS } from './shared.ts';

const tags = (header: string) =>
  text([1, 8192], 'For the source: one entity tag, a list of them, or `*`; quoted or bare.')
    .header(header)
    .optional();
const date = (header: string) => text([1, 64], 'HTTP date or ISO 8601.').header(header).optional();

export const renameObject = operation('RenameObject', {
  kind: 'create',
  needsAccount: 'Anonymous users cannot rename objects. Please authenticate.',
  about: 'Gives an object the name Key in the same bucket, atomically and without moving data.',
  support: { remark: 'in ordinary buckets that were never versioned' },
  http: 'PUT object?renameObject',
  action: 's3:PutObject',
  replyHeaders: [OBJECT_SIZE_HEADER],
  errors: [
    ...OBJECT_ERRORS,
    ...KMS_ERRORS,
    'ConditionalRequestConflict',
    'IdempotencyParameterMismatch',
    'InsufficientStorage',
    'InvalidRequest',
    'NoSuchKey',
    'PreconditionFailed',
    'QuotaExceeded',
  ],
  request: {
    ...ofObject,
    RenameSource: text(
      [1, 16_384],
      'The old name: `bucket/key` or `key`, percent-encoded; a plus is a space.',
    ).header('x-amz-rename-source'),
    DestinationIfMatch: ifMatch,
    DestinationIfNoneMatch: text([1, 8192], '`*`: only if no object has the new name.')
      .header('if-none-match')
      .optional(),
    DestinationIfModifiedSince: date('if-modified-since'),
    DestinationIfUnmodifiedSince: date('if-unmodified-since'),
    SourceIfMatch: tags('x-amz-rename-source-if-match'),
    SourceIfNoneMatch: tags('x-amz-rename-source-if-none-match'),
    SourceIfModifiedSince: date('x-amz-rename-source-if-modified-since'),
    SourceIfUnmodifiedSince: date('x-amz-rename-source-if-unmodified-since'),
    ClientToken: text([1, 64], 'An idempotency key: a retry with it gets the first reply.', '^[!-~]+$')
      .header('x-amz-client-token')
      .optional(),
  },
  reply: { RequestCharged: requestCharged },
});
