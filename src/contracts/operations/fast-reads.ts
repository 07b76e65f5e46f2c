// Declares the admin operation that shows, sets and removes the fast-read options of a bucket.

import { operation } from '../declaration.ts';
import { FAST_READ_LIMITS } from '../fast-read-limits.ts';
import { flag, integer, list, object, text } from '../shape.ts';

const { rulesMax, patternLengthMax, leaseMsMin, leaseMsDefault, leaseMsMax } = FAST_READ_LIMITS;

const bucket = text([1, 255], 'The bucket.');
const rule = object({
  keys: text([1, patternLengthMax], 'A pattern of keys. `*` is any run of characters, and `?` is one.'),
  write_once: flag('Reads of these keys use a lease instead of a quorum. Default false.').optional(),
  full_copy: flag('New objects are stored as full copies, without erasure coding. Default false.').optional(),
});

export const adminFastReads = operation('AdminFastReads', {
  about:
    'Shows, replaces or removes the fast-read options of a bucket. Setting them needs an answer from every node, to verify that its release supports them.',
  subject: 's3.admin.fastreads',
  errors: ['InsufficientStorage', 'InvalidRequest', 'NoSuchBucket', 'OperationAborted', 'ServiceUnavailable'],
  request: {
    bucket,
    rules: list(
      rulesMax,
      rule,
      'Replaces all rules; an empty list removes them. Absent: only show.',
    ).optional(),
    lease_ms: integer(
      [leaseMsMin, leaseMsMax],
      `With a \`write_once\` rule: the duration of a read lease. Default ${leaseMsDefault}.`,
    ).optional(),
  },
  reply: {
    bucket,
    rules: list(rulesMax, rule, 'A key has the options of every rule that matches it.'),
    lease_ms: integer(
      leaseMsMax,
      'The duration of a read lease; absent without a `write_once` rule.',
    ).optional(),
  },
});
