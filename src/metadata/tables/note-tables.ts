// Provides the tables for the cluster's own records ("notes"): the lease for running lifecycle rules,
// replication sites, snapshot schedules, the last uses of access keys, and the quotas and rate limits of
// accounts. The usage table also reports the usage of buckets.

import type { KeyUseTable } from '../../contracts/iam.ts';
import type { RateLimitTable } from '../../contracts/rate-limits.ts';
import type { LifecycleRecord } from '../../contracts/records.ts';
import type { UsageTable } from '../../contracts/usage.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { deletedBucketsIn } from '../quota/deleted-buckets.ts';
import type { CommitOutcome, Versioned } from '../log/commits.ts';
import {
  decoded,
  decodeKeyUses,
  decodeLifecycle,
  decodeSchedule,
  decodeSite,
  encodeRecord,
} from '../records/record-codec.ts';
import type { MetadataCapacity } from '../space/metadata-capacity.ts';
import {
  keyUsesSubject,
  LIFECYCLE_SUBJECT,
  quotaSubject,
  rateLimitSubject,
  scheduleSubject,
  siteSubject,
} from '../subjects.ts';
import { commitAndAwaitView, type TableParts } from './table-parts.ts';
import type { SiteTable } from '../../contracts/sites.ts';
import type { ScheduleTable } from '../../contracts/snapshot-schedules.ts';
import { PredastoreError } from '../../base/core/errors.ts';

/** How long a report waits for the stream before it answers from the view as it is. */
const USAGE_CATCH_UP_TIMEOUT_MS = 2_000;
const CHANGE_TRIES_MAX = 5;

export interface StoredLifecycle extends Versioned<LifecycleRecord> {
  /**
   * When it was written, by the clock of the stream's leader: milliseconds since 1970; 0: so long ago that it
   * has left the stream.
   */
  readonly storedMs: number;
}

export type LifecycleTable = ReturnType<typeof lifecycleTable>;

/** Who carries out lifecycle rules. maintenance/lifecycle-lease.ts interprets the record. */
export function lifecycleTable({ log, read }: TableParts) {
  return {
    /** Undefined if no node has held the lease yet. */
    get: async (): Promise<StoredLifecycle | undefined> => {
      // From the leader, which knows when it was written; the compare-and-set decides.
      const last = await log.last(LIFECYCLE_SUBJECT);
      if (last?.payload.length === 0) return undefined;
      const kept = last && { record: last.payload, revision: last.sequence };
      const found = decoded(kept ?? (await read(LIFECYCLE_SUBJECT)), decodeLifecycle);
      return found && { ...found, storedMs: last?.storedMs ?? 0 };
    },

    /** Replaces the record at `revision`, or writes the first one. */
    put: (record: LifecycleRecord, revision: number | undefined): Promise<CommitOutcome> => {
      const expected = revision === undefined ? 'absent' : { revision };
      return log.commit({ subject: LIFECYCLE_SUBJECT, record: encodeRecord(record), expected });
    },
  };
}

export function usageTable(parts: TableParts, clock: Clock): UsageTable {
  const { view, catchUp } = parts;
  return {
    of: (bucketId) => view.usage(bucketId),
    catchUp,
    tryCatchUp: () =>
      new Promise((resolve) => {
        const timer = clock.after(USAGE_CATCH_UP_TIMEOUT_MS, resolve);
        const end = (): void => {
          timer.cancel();
          resolve();
        };
        // An unavailable or fenced stream is reported by the node's status, not by every report.
        catchUp().then(end, end);
      }),
    buckets: () => [...view.decoded.buckets.records().values()],
    deletedBuckets: () => deletedBucketsIn(view.decoded),
    quotaOf: (account) => view.decoded.quotas.get(account)?.record,
    quotas: () => view.decoded.quotas.records(),
    setQuota: async (account, quota) => {
      const record = quota && encodeRecord({ v: 1, quota });
      await commitAndAwaitView(parts, { subject: quotaSubject(account), record, expected: 'any' });
    },
  };
}

export function rateLimitTable(parts: TableParts): RateLimitTable {
  const { view } = parts;
  return {
    bucket: (name) => view.decoded.buckets.get(name)?.record,
    buckets: () => [...view.decoded.buckets.records().values()],
    ofAccount: (account) => view.decoded.rateLimits.get(account)?.record,
    accounts: () => view.decoded.rateLimits.records(),
    setOfAccount: async (account, rateLimit) => {
      const record = rateLimit && encodeRecord({ v: 1, rateLimit });
      await commitAndAwaitView(parts, { subject: rateLimitSubject(account), record, expected: 'any' });
    },
  };
}

/** Replication sites that operators manage at run time. Older nodes keep these notes without reading them. */
export function siteTable(parts: TableParts): SiteTable {
  const { view } = parts;
  return {
    get: (name) => view.decoded.sites.get(name)?.record,
    list: () => [...view.decoded.sites.records().values()],
    buckets: () => [...view.decoded.buckets.records().values()],
    catchUp: parts.catchUp,
    change: (name, changed) => changeNote(parts, siteSubject(name), decodeSite, changed),
  };
}

export function scheduleTable(parts: TableParts, room: Pick<MetadataCapacity, 'require'>): ScheduleTable {
  const { view } = parts;
  return {
    viewedAll: () => [...view.decoded.schedules.values()].map(({ record }) => record),
    viewed: (account, name) => view.decoded.schedules.get(scheduleSubject(account, name))?.record,
    change: (account, name, changed) =>
      changeNote(parts, scheduleSubject(account, name), decodeSchedule, (before) => {
        const after = changed(before);
        // Commits of notes skip the capacity check, but tenants create these.
        if (before === undefined) room.require('change');
        return after;
      }),
  };
}

export function keyUseTable(parts: TableParts): KeyUseTable {
  return {
    read: async (group) => decoded(await parts.read(keyUsesSubject(group)), decodeKeyUses)?.record,
    change: (group, changed) => changeNote(parts, keyUsesSubject(group), decodeKeyUses, changed),
  };
}

/** Creates, replaces or removes a note by compare-and-set. The change is in the view when this resolves. */
export async function changeNote<Note extends Parameters<typeof encodeRecord>[0]>(
  parts: TableParts,
  subject: string,
  decode: (bytes: Uint8Array) => Note,
  changed: (before: Note | undefined) => Note | undefined,
): Promise<void> {
  for (let tries = 0; tries < CHANGE_TRIES_MAX; tries += 1) {
    const before = decoded(await parts.read(subject), decode);
    const after = changed(before?.record);
    if (after === before?.record) return;
    const expected = before === undefined ? 'absent' : { revision: before.revision };
    const outcome = await commitAndAwaitView(parts, {
      subject,
      record: after && encodeRecord(after),
      expected,
    });
    if (outcome.kind === 'committed') return;
  }
  throw new PredastoreError('metadata-unavailable', `the record ${subject} keeps changing`);
}
