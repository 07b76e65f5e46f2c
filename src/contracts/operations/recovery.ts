// Declares the admin operation with which an operator reviews and accepts a provisional recovery.

import { namedActions } from '../admin-actions.ts';
import { operation } from '../declaration.ts';
import { counter, flag, list, object, oneOf, text } from '../shape.ts';

const upload = {
  bucket: text([1, 255], 'The bucket.'),
  key: text([1, 1024], 'The key.'),
  upload_id: text([1, 64], 'The multipart upload.'),
};

export const adminRecovery = operation('AdminRecovery', {
  kind: 'change',
  about:
    'Reports what needs a decision after a recovery that may have lost changes, and carries those decisions out. Any node answers.',
  subject: 's3.admin.recovery',
  errors: ['InsufficientStorage', 'InvalidRequest', 'ServiceUnavailable'],
  actions: namedActions({
    deletions: 'read',
    node: 'read',
    uploads: 'read',
    complete: 'change',
    abort: 'change',
    resume: 'change',
    accept: 'change',
  }),
  request: {
    action: oneOf(
      ['deletions', 'node', 'uploads', 'complete', 'abort', 'resume', 'accept'],
      '`deletions` reports what the restored rules would delete, `node` what only the answering node knows, and `uploads` the reopened uploads. `complete` and `abort` end one of those. `resume` allows re-encoding. Before cluster version 5, send it and `accept` to every node. Absent: only the state.',
    ).optional(),
    upload: object(upload, 'The upload to end, or after which `uploads` continues.').optional(),
    force: flag(
      '`complete` disregards the `obstacle`, and `accept` leaves reopened uploads to the lifecycle rules. Default false.',
    ).optional(),
  },
  reply: {
    provisional: flag('A recovery awaits acceptance.'),
    since: text(64, 'When it took place.').optional(),
    up_to: counter('Records up to this revision come from it.').optional(),
    released: list(64, text(64), 'The steps that the operator has allowed separately.').optional(),
    counting: flag('The node is still collecting the findings. Repeat the request.').optional(),
    findings: list(
      32,
      object({
        kind: text(
          64,
          '`backup`, `buckets`, `unrestored`, `guessed`, `disabled-keys`, `unreferenced`, `held-disk`, `expiry`, `rules`, `snapshots` or `keys`.',
        ),
        count: counter('How many there are.'),
        names: list(20, text(2048), 'The first of them.'),
      }),
      'For `deletions` and `node`.',
    ).optional(),
    uploads: list(
      100,
      object({
        ...upload,
        parts: counter('Its parts.'),
        size: counter('The bytes of all parts.'),
        locked: flag('The object would have a retention or a legal hold.'),
        obstacle: text(1024, 'Why `complete` needs `force`.').optional(),
      }),
      'For `uploads`: those that were open at the recovery and have parts. Empty after the last one.',
    ).optional(),
    refusal: text(1024, 'Why `complete` or `abort` has changed nothing.').optional(),
  },
});
