// Declares the fields in which a node reports that its snapshot schedules or its access logs have stopped.

import { counter, object, text } from './shape.ts';

export const STOP_REASON_MAX = 512;

export const accessLogProblem = text(
  STOP_REASON_MAX,
  'Why it does not write all lines of `[access_log]`; absent if it does.',
).optional();

export const protectionStatus = {
  access_log_problem: accessLogProblem,
  failing_bucket_logs: object(
    {
      count: counter('The number of such buckets.'),
      bucket: text(255, 'The first of these buckets.'),
      target: text(255, 'The target of its log.'),
      reason: text(STOP_REASON_MAX, 'Why the log is not delivered.'),
    },
    'The buckets whose access log it cannot deliver; absent if there are none.',
  ).optional(),
  failing_schedules: object(
    {
      count: counter('The number of such schedules.'),
      owner: text(64, 'The owner of the first of them: an account or `operator`.'),
      name: text(64, 'The name of that schedule.'),
      reason: text(STOP_REASON_MAX, 'Why it fails.'),
    },
    'The snapshot schedules whose last run has failed or is overdue; absent if there are none.',
  ).optional(),
};
