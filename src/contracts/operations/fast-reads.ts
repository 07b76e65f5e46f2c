// Declares the admin operations that manage the fast-read options of a bucket and of the cluster.

import { changeIfPresent } from '../admin-actions.ts';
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
  actions: changeIfPresent('rules', 'set'),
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
    cluster_lease_ms: integer(
      leaseMsMax,
      'The duration of the read lease for all keys of the cluster; absent if there is none.',
    ).optional(),
  },
});

export const adminClusterLeases = operation('AdminClusterLeases', {
  kind: 'change',
  about: 'Shows, turns on or turns off read leases for all keys of all buckets, including future ones.',
  subject: 's3.admin.clusterleases',
  errors: ['InsufficientStorage', 'InvalidRequest', 'ServiceUnavailable'],
  actions: changeIfPresent('enabled', 'set'),
  request: {
    enabled: flag('Whether reads use leases. Absent: only show.').optional(),
    lease_ms: integer(
      [leaseMsMin, leaseMsMax],
      `With \`enabled\`: the duration of a read lease. Default ${leaseMsDefault}.`,
    ).optional(),
  },
  reply: {
    enabled: flag('Whether all keys are read under a lease. Buckets may have rules of their own.'),
    lease_ms: integer(leaseMsMax, 'The duration of a read lease; absent unless `enabled`.').optional(),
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
    converted_bytes: integer(Number.MAX_SAFE_INTEGER, 'Bytes of the blobs that this pass has converted.'),
    failures: integer(Number.MAX_SAFE_INTEGER, 'Failures of this pass. Another pass tries again.'),
    problem: text(1024, 'Why the conversion waits, or its last failure.').optional(),
  },
});
