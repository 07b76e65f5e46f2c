// Versions whose copy failed for a reason that may pass. They stay PENDING in their records and wait here,
// outside the backlog, so they occupy no worker.
//
// A failure that a group of versions shares (a disabled KMS key, bad credentials) opens a circuit breaker for
// that group. One version at a time is tried as a probe, and the first success releases all others.
//
// A transfer that fails delays only transfers. A verification still asks the destination for those versions.

import { versionName } from '../../metadata/subjects.ts';
import type { Timer } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { backoffMs } from '../../base/platform/random.ts';
import type { QueuedKey } from './backlog.ts';
import type { CopyFailure } from './copy-failure.ts';
import { earlierKey, type ScanScope } from './site-scans.ts';
import type { VersionToCopy } from './version-to-copy.ts';

const TICK_MS = 1_000;
const GROUP_RETRY_MAX_MS = 60_000;
const VERSION_RETRY_MAX_MS = 300_000;
/** A scan of the bucket finds the versions and keys beyond these limits. */
const VERSIONS_MAX = 10_000;
const KEYS_PER_GROUP_MAX = 100;
/** With these delays, the tries of a verification take five to fifteen minutes. */
const VERIFICATION_TRIES_MAX = 10;
/** Some of the keys may have nothing left to send. */
const PROBES_PER_TICK = 4;
/**
 * An entry that has been due for this long without a new failure is about a version that no longer needs a
 * copy.
 */
const FORGET_AFTER_MS = 120_000;

export type ScheduledVersion = Pick<VersionToCopy, 'bucket' | 'key' | 'record' | 'rule'>;

export type ScheduledFailure = CopyFailure & Pick<Entry, 'isTransfer'>;

interface Entry {
  readonly bucketId: string;
  /** The keys to queue again, in the order in which they serve as probes, and whether to verify each. */
  readonly keys: Map<string, boolean>;
  /** The first of the keys that did not fit into `keys`. A scan from there finds the others. */
  firstOverflow: string | undefined;
  verifiesOverflow: boolean;
  /** The last failure was that of a transfer, so the destination does say which versions it has. */
  isTransfer: boolean;
  reason: string;
  failures: number;
  dueMs: number;
  isProbing: boolean;
}

type Cause = Pick<Entry, 'reason' | 'isTransfer'>;

export interface RetryScheduleParts extends Pick<Runtime, 'clock' | 'random'> {
  readonly requeue: (entry: QueuedKey) => void;
  /** `when`: `later` if the versions are likely to fail again. */
  readonly rescan: (bucketId: string, scope: ScanScope, when: 'now' | 'later') => void;
}

export class RetrySchedule {
  readonly #parts: RetryScheduleParts;
  readonly #groups = new Map<string, Entry>();
  readonly #versions = new Map<string, Entry>();
  #timer: Timer | undefined;

  constructor(parts: RetryScheduleParts) {
    this.#parts = parts;
  }

  /** Whether the verification of a key is still to be retried. */
  get isVerifying(): boolean {
    return this.#entries().some(awaitsVerification);
  }

  /** The reason of one failure that keeps versions waiting. */
  get problem(): string | undefined {
    return this.#entries().find(isWaiting)?.reason;
  }

  reasonFor(version: ScheduledVersion): string | undefined {
    return (this.#groups.get(groupName(version)) ?? this.#versions.get(versionEntryName(version)))?.reason;
  }

  /** Returns true if the version must not be tried yet. The schedule then queues it again in time. */
  defers(version: ScheduledVersion, verify: boolean): boolean {
    if (this.#groups.size + this.#versions.size === 0) return false;
    const nowMs = this.#parts.clock.monotonicMs();
    const entry = this.#entriesOf(version).find(
      ({ dueMs, isTransfer }) => nowMs < dueMs && !(verify && isTransfer),
    );
    if (entry !== undefined) remember(entry, version.key, verify);
    return entry !== undefined;
  }

  /** Whether a verification has asked for the version often enough. */
  isLastTry(version: ScheduledVersion): boolean {
    return this.#entriesOf(version).some(
      ({ isTransfer, failures }) => !isTransfer && failures + 1 >= VERIFICATION_TRIES_MAX,
    );
  }

  /**
   * Call before each attempt. If the group of the version has failed, this attempt is its only probe for now.
   */
  begin(version: ScheduledVersion): void {
    const group = this.#groups.get(groupName(version));
    if (group === undefined) return;
    group.isProbing = true;
    group.dueMs = this.#parts.clock.monotonicMs() + GROUP_RETRY_MAX_MS;
  }

  /**
   * `wasSent` is false if nothing had to be sent. Such a probe closes the breaker too, or a verification
   * would never end.
   */
  succeeded(version: ScheduledVersion, wasSent: boolean): void {
    this.#versions.delete(versionEntryName(version));
    const group = this.#groups.get(groupName(version));
    if (group === undefined || !(wasSent || group.isProbing)) return;
    this.#groups.delete(groupName(version));
    this.#release(group, wasSent ? 'now' : 'later');
  }

  /** The attempt ended without a result for its group, so another version may be the probe. */
  abandoned(version: ScheduledVersion): void {
    const group = this.#groups.get(groupName(version));
    if (group?.isProbing !== true) return;
    group.isProbing = false;
    group.dueMs = this.#parts.clock.monotonicMs();
  }

  /** Returns true for the first failure of the version or its group, unless the schedule is full. */
  failed(version: ScheduledVersion, verify: boolean, failure: ScheduledFailure): boolean {
    const { scope, reason, isTransfer } = failure;
    const failed = { bucketId: version.bucket.id, key: version.key, verify };
    if (scope !== 'group') {
      this.abandoned(version);
      return this.#addVersion(versionEntryName(version), failed, failure);
    }
    const known = this.#groups.get(groupName(version));
    const group = known ?? newEntry(failed.bucketId);
    this.#groups.set(groupName(version), group);
    remember(group, failed.key, verify);
    // Attempts that were already running when the group failed do not lengthen its delay.
    if (known === undefined || known.isProbing)
      this.#postpone(group, { reason, isTransfer }, GROUP_RETRY_MAX_MS);
    group.isTransfer &&= isTransfer;
    if (group.isTransfer && awaitsVerification(group)) this.#release(group, 'now');
    return known === undefined;
  }

  /** A key failed outside the copy of a version, for example because its records could not be read. */
  keyFailed(entry: QueuedKey, reason: string): void {
    this.#addVersion(`${entry.bucketId} ${entry.key}`, entry, { reason, isTransfer: false });
  }

  /** Queues everything of a bucket again at once. */
  retryNow(bucketId: string): void {
    for (const entries of [this.#groups, this.#versions])
      for (const [name, entry] of entries) {
        if (entry.bucketId !== bucketId) continue;
        entries.delete(name);
        this.#release(entry, 'now');
      }
  }

  close(): void {
    this.#timer?.cancel();
  }

  #addVersion(name: string, { bucketId, key, verify }: Omit<QueuedKey, 'origin'>, failure: Cause): boolean {
    const known = this.#versions.get(name);
    if (known === undefined && this.#versions.size >= VERSIONS_MAX) {
      this.#parts.rescan(bucketId, { verify }, 'later');
      return false;
    }
    const entry = known ?? newEntry(bucketId);
    this.#versions.set(name, entry);
    remember(entry, key, verify);
    this.#postpone(entry, failure, VERSION_RETRY_MAX_MS);
    return known === undefined;
  }

  #postpone(entry: Entry, { reason, isTransfer }: Cause, delayMaxMs: number): void {
    const { clock, random } = this.#parts;
    entry.reason = reason;
    entry.isTransfer = isTransfer;
    entry.isProbing = false;
    entry.dueMs = clock.monotonicMs() + TICK_MS + backoffMs(random, entry.failures, TICK_MS, delayMaxMs);
    entry.failures += 1;
    this.#timer ??= clock.after(TICK_MS, () => this.#tick());
  }

  #tick(): void {
    const { clock } = this.#parts;
    const nowMs = clock.monotonicMs();
    for (const entries of [this.#groups, this.#versions])
      for (const [name, entry] of entries) {
        if (nowMs < entry.dueMs) continue;
        if (entry.keys.size > 0) this.#requeue(entry, PROBES_PER_TICK);
        else if (isWaiting(entry)) this.#release(entry, 'now');
        else if (nowMs >= entry.dueMs + FORGET_AFTER_MS) entries.delete(name);
      }
    const isEmpty = this.#groups.size + this.#versions.size === 0;
    this.#timer = isEmpty ? undefined : clock.after(TICK_MS, () => this.#tick());
  }

  /** Queues all keys of the entry, and requests a scan for those that did not fit. */
  #release(entry: Entry, when: 'now' | 'later'): void {
    const { bucketId, verifiesOverflow: verify, firstOverflow } = entry;
    if (firstOverflow !== undefined) {
      entry.keys.set(firstOverflow, verify || entry.keys.get(firstOverflow) === true);
      entry.firstOverflow = undefined;
      entry.verifiesOverflow = false;
      this.#parts.rescan(bucketId, { verify, after: firstOverflow }, when);
    }
    this.#requeue(entry, Infinity);
  }

  #requeue(entry: Entry, keysMax: number): void {
    const { bucketId, keys } = entry;
    for (const [key, verify] of [...keys].slice(0, keysMax)) {
      keys.delete(key);
      this.#parts.requeue({ bucketId, key, origin: 'scan', verify });
    }
  }

  #entriesOf(version: ScheduledVersion): readonly Entry[] {
    const entries = [this.#groups.get(groupName(version)), this.#versions.get(versionEntryName(version))];
    return entries.filter((entry) => entry !== undefined);
  }

  #entries(): readonly Entry[] {
    return [...this.#groups.values(), ...this.#versions.values()];
  }
}

function newEntry(bucketId: string): Entry {
  const unset = {
    firstOverflow: undefined,
    verifiesOverflow: false,
    isTransfer: false,
    reason: '',
    failures: 0,
    dueMs: 0,
    isProbing: false,
  };
  return { bucketId, keys: new Map(), ...unset };
}

function remember(entry: Entry, key: string, verify: boolean): void {
  const { keys } = entry;
  if (keys.size < KEYS_PER_GROUP_MAX || keys.has(key)) {
    keys.set(key, verify || keys.get(key) === true);
    return;
  }
  entry.firstOverflow = earlierKey(entry.firstOverflow ?? key, key);
  entry.verifiesOverflow ||= verify;
}

function awaitsVerification({ keys, verifiesOverflow }: Entry): boolean {
  return verifiesOverflow || [...keys.values()].includes(true);
}

function isWaiting({ keys, firstOverflow }: Entry): boolean {
  return keys.size > 0 || firstOverflow !== undefined;
}

function groupName({ bucket, rule, record }: ScheduledVersion): string {
  return `${bucket.id} ${rule.Destination.Bucket} ${record.kms?.key ?? ''}`;
}

function versionEntryName(version: ScheduledVersion): string {
  return `${groupName(version)} ${versionName(version.record)} ${version.key}`;
}
