// Declares the admin operation with which an operator reviews and accepts a provisional recovery.

import { namedActions } from '../admin-actions.ts';
import { operation } from '../declaration.ts';
import { RELEASES_MAX } from '../deletion-holds.ts';
import { counter, flag, list, object, oneOf, text } from '../shape.ts';

const upload = {
  bucket: text([1, 255], 'The bucket.'),
  key: text([1, 1024], 'The key.'),
  upload_id: text([1, 64], 'The multipart upload.'),
};

const cursor = {
  bucket: text([1, 255], 'The bucket of the last version that was examined.'),
  key: text([1, 1024], 'Its key.'),
  version_id: text([1, 64], 'Its id.'),
  newer: counter('The noncurrent versions of that key so far.'),
  successor_ms: counter('The time from which the age of that version counts.'),
};

export const adminRecovery = operation('AdminRecovery', {
  kind: 'change',
  about:
    'Reports what needs a decision after a recovery that may have lost changes, and carries those decisions out. Any node answers.',
  subject: 's3.admin.recovery',
  errors: ['InsufficientStorage', 'InvalidRequest', 'ServiceUnavailable'],
  actions: namedActions({
    deletions: 'read',
    expiring: 'read',
    node: 'read',
    uploads: 'read',
    complete: 'change',
    abort: 'change',
    resume: 'change',
    accept: 'change',
  }),
  request: {
    action: oneOf(
      ['deletions', 'expiring', 'node', 'uploads', 'complete', 'abort', 'resume', 'accept'],
      '`deletions` reports what the restored rules would delete, `expiring` every recovered version that they will delete or hide, `node` what only the answering node knows, and `uploads` the reopened uploads. `complete` and `abort` end one of those. `resume` allows re-encoding. Absent: only the state.',
    ).optional(),
    upload: object(upload, 'The upload to end, or after which `uploads` continues.').optional(),
    after: object(cursor, 'For `expiring`: the `next` of the last reply.').optional(),
    force: flag(
      '`complete` disregards the `obstacle`, and `accept` leaves reopened uploads open. Default false.',
    ).optional(),
  },
  reply: {
    provisional: flag('A recovery awaits acceptance.'),
    since: text(64, 'When it took place.').optional(),
    up_to: counter('Records up to this revision come from it.').optional(),
    reported_by: counter('The node that has its report.').optional(),
    copied: flag(
      'A node has started from a copy of its data directory, without `predastore recover`.',
    ).optional(),
    sessions_ended: flag(
      'It has ended every session, and other sites notice it. False only with `copied`, or if it has kept the stream before cluster version 6.',
    ).optional(),
    released: list(
      RELEASES_MAX,
      text(64),
      'The steps that were allowed separately. `STEP:ID` allows one for a single bucket or webhook.',
    ).optional(),
    counting: flag('The node is still collecting the findings. Repeat the request.').optional(),
    findings: list(
      32,
      object({
        kind: text(
          64,
          '`backup`, `buckets`, `originals`, `original-versions`, `unrestored`, `guessed`, `disabled-keys`, `unreferenced`, `held-disk`, `expiry`, `expiring`, `rules`, `snapshots`, `keys`, `replication`, `webhooks`, `disclosures`, `removed-accounts`, `viperblock` or `locking-schedules`.',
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
        last_part: text(64, 'The date of its newest part.').optional(),
        left_open: oneOf(
          ['idle', 'replica', 'partial'],
          'Why it is not taken for a lost object. `partial`: its parts do not show that they are all there. Such an upload does not block `accept`.',
        ).optional(),
        abort_date: text(
          64,
          'Only from a node of 0.9.0: from when its lifecycle rules may abort it, once the recovery is accepted.',
        ).optional(),
      }),
      'For `uploads`: those that were open at the last recovery and have parts. No lifecycle rule aborts them. Empty after the last one.',
    ).optional(),
    expiring: list(
      500,
      object({
        bucket: upload.bucket,
        key: upload.key,
        version_id: text(64, 'Absent in a bucket that was never versioned.').optional(),
        modified: text(64, 'When the version was written.'),
        rule: text(1024, 'The id of the lifecycle rule.'),
        action: oneOf(['delete', 'hide'], '`hide`: the rule adds a delete marker, and the version stays.'),
        date: text(64, 'When the rule acts at the earliest. It may have passed.'),
      }),
      'For `expiring`, by bucket and key. It may be empty before the list ends.',
    ).optional(),
    next: object(cursor, 'For `expiring`. Absent at the end of the list.').optional(),
    refusal: text(1024, 'Why `complete` or `abort` has changed nothing.').optional(),
  },
});
