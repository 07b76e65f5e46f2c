// Declares the stored form of a snapshot schedule, and the limits of the snapshot operations.

import type { RequestOrigin } from '../base/core/request-origin.ts';
import { assumedRoleFields, type AssumedRole } from './sessions.ts';
import { anyFields, count, fields, flag, list, text, that } from './stored-fields.ts';

/** The owner of the snapshots and schedules that an operator creates without naming an account. */
export const OPERATOR_OWNER = 'operator';

/** The name of a snapshot or a schedule starts with a letter, so it is never mistaken for a number. */
export const SNAPSHOT_NAME = '[A-Za-z][A-Za-z0-9._-]{0,62}';
/** Buckets that one request or schedule names. Their names fit into a URL. */
export const NAMED_BUCKETS_MAX = 100;
export const SNAPSHOTS_PER_PAGE_MAX = 1000;
/** Buckets in one reply, over all of its snapshots. */
export const SNAPSHOT_BUCKETS_PER_PAGE_MAX = 2000;
/** Nothing can shorten a lock, so this bounds the cost of a mistake. */
export const LOCK_DAYS_MAX = 3650;
export const PERIOD_SECONDS_MAX = LOCK_DAYS_MAX * 86_400;
export const INTERVAL_SECONDS_MIN = 60;
export const SCHEDULES_PER_ACCOUNT_MAX = 50;
export const SCHEDULES_MAX = 10_000;

export interface ScheduleCreator {
  readonly principalArn?: string;
  /** Set if a session of a role created the schedule. Runs end when all sessions of the role do. */
  readonly role?: AssumedRole;
  /** The holder of that session (auth/sessions/holders.ts). Written from cluster version 4 on. */
  readonly holder?: string;
  /** The holder was revoked, so every run fails until the schedule is replaced. */
  readonly revoked?: boolean;
  /** How the creating request arrived. The conditions of policies see these values at every run. */
  readonly origin?: RequestOrigin;
}

export interface ScheduleRun {
  readonly at: string;
  /** The number of the snapshot; absent if none was taken. */
  readonly snapshot?: number;
  readonly error?: { readonly code: string; readonly message: string };
}

export interface ScheduleRecord {
  readonly v: 1;
  /** An account, or OPERATOR_OWNER. It also owns the snapshots. */
  readonly account: string;
  readonly name: string;
  /** When it was created or last replaced. */
  readonly changed: string;
  /** Bucket names; absent: all buckets. */
  readonly buckets?: readonly string[];
  readonly intervalSeconds: number;
  readonly keepCount?: number;
  readonly keepSeconds?: number;
  readonly lockSeconds?: number;
  /** Every run has the current permissions of this caller. Absent: an operator created the schedule. */
  readonly creator?: ScheduleCreator;
  /**
   * The schedule never deletes the snapshots up to this number. They belong to a deleted schedule of the same
   * name, or are from before a bucket left this one.
   */
  readonly after: number;
  readonly lastRun?: ScheduleRun;
}

const positive = that(count, (value) => value > 0);

export const scheduleFields = fields(
  { account: text, name: text, changed: text, intervalSeconds: positive, after: count },
  {
    buckets: list(text),
    keepCount: positive,
    keepSeconds: positive,
    lockSeconds: positive,
    creator: fields(
      {},
      { principalArn: text, role: assumedRoleFields, holder: text, revoked: flag, origin: anyFields },
    ),
    lastRun: fields({ at: text }, { snapshot: count, error: fields({ code: text, message: text }, {}) }),
  },
);
