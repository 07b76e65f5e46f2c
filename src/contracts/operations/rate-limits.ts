// Declares the admin operations that set and list the rate limits of accounts and buckets.

import { operation } from '../declaration.ts';
import { integer, list, object, text } from '../shape.ts';
import { RATE_LIMIT_BYTES_MIN, USAGE_PER_PAGE_MAX } from '../../base/core/limits.ts';

const COUNT = Number.MAX_SAFE_INTEGER;
const bucket = text([1, 255], 'The bucket.');
const account = text(12, 'The account: twelve digits.', '^[0-9]{12}$');

const limit = {
  requests_per_second: integer([1, COUNT], 'Requests, across all nodes; absent: unlimited.').optional(),
  bytes_per_second: integer(
    [RATE_LIMIT_BYTES_MIN, COUNT],
    'Bytes of objects uploaded, downloaded and copied, across all nodes; absent: unlimited.',
  ).optional(),
};

export const adminSetRateLimit = operation('AdminSetRateLimit', {
  kind: 'change',
  about: 'Replaces the rate limit of a bucket or an account. A request without numbers lifts it.',
  subject: 's3.admin.setratelimit',
  errors: ['InsufficientStorage', 'InvalidRequest', 'NoSuchBucket', 'OperationAborted', 'ServiceUnavailable'],
  request: { bucket: bucket.optional(), account: account.optional(), ...limit },
  reply: {},
});

export const adminRateLimits = operation('AdminRateLimits', {
  kind: 'read',
  about: 'Lists the rate limits of accounts and buckets. Any node answers, from its own view.',
  subject: 's3.admin.ratelimits',
  errors: ['ServiceUnavailable'],
  request: { after: text(512, '`next` of the previous page.').optional() },
  reply: {
    limits: list(
      USAGE_PER_PAGE_MAX,
      object({ account: account.optional(), bucket: bucket.optional(), ...limit }),
      'Each names an account or a bucket. Accounts come first.',
    ),
    next: text(512, 'Where the next page begins; empty on the last page.'),
  },
});
