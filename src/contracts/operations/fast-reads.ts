// Declares the admin operations that manage the fast-read options of a bucket.

import { operation } from '../declaration.ts';
import { FAST_READ_LIMITS } from '../fast-read-limits.ts';
import { flag, integer, list, object, oneOf, text } from '../shape.ts';

const { rulesMax, patternLengthMax, leaseMsMin, leaseMsDefault, leaseMsMax } = FAST_READ_LIMITS;

const bucket = text([1, 255], 'The bucket.');
const rule = object({
  keys: text([1, patternLengthMax], 'A pattern of keys. `*` is any run of characters, and `?` is one.'),
  write_once: flag('Reads of these keys use a lease instead of a quorum. Default false.').optional(),
  full_copy: flag('New objects are stored as full copies, without erasure coding. Default false.').optional(),
});

export const adminFastReads = operation('AdminFastReads', {
  kind: 'change',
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

export const adminConvertBucket = operation('AdminConvertBucket', {
  kind: 'change',
  about:
    'Converts the stored objects of a bucket to full copies or to the erasure code, as its fast-read options say. Repeat the request to the same node until the state is `done`; without requests the conversion stops after 15 s.',
  subject: 's3.admin.convertbucket',
  errors: ['InvalidRequest', 'NoSuchBucket', 'ServiceUnavailable'],
  request: { bucket },
  reply: {
    state: oneOf(['running', 'waiting', 'done'], 'After `done`, the next request starts another pass.'),
    converted_blobs: integer(Number.MAX_SAFE_INTEGER, 'Blobs that this pass has converted.'),
    converted_bytes: integer(Number.MAX_SAFE_INTEGER, 'Their bytes.'),
    failures: integer(Number.MAX_SAFE_INTEGER, 'Failures of this pass. Another pass tries again.'),
    problem: text(1024, 'Why the conversion waits, or its last failure.').optional(),
  },
});
