// What the clients know of one bucket: its groups of keys, the history of its settings, and its deletion.

import { CUSTOMER_KEY_MARK } from './customer-keys.ts';
import { KeyGroup, type Span } from './key-group.ts';
import type { KeyEvent, Retention, Versioning } from './key-model.ts';

/** `versioned` begins without versioning. Only a `temporary` bucket is deleted during a run. */
export type BucketKind = 'plain' | 'versioned' | 'locked' | 'temporary';
/** Clients race for `hot` keys and append to `log` keys. The others are written once. */
export type GroupKind = 'hot' | 'log' | 'kept' | 'expiring';

export interface Place {
  readonly bucket: Bucket;
  readonly group: KeyGroup;
  readonly key: string;
}

interface Quota {
  readonly quota_objects?: number;
  readonly quota_bytes?: number;
}

interface SettingChange<Value> {
  readonly value: Value;
  readonly beganAt: number;
  endedAt: number;
}

/** A setting that requests change, some of them with unknown outcome. */
export class Setting<Value> {
  readonly #changes: Set<SettingChange<Value>>;
  readonly #attempts: SettingChange<Value>[] = [];

  constructor(initial: Value) {
    this.#changes = new Set([{ value: initial, beganAt: -Infinity, endedAt: -Infinity }]);
  }

  /** Runs a request that sets the value. */
  async change<Result extends { readonly endedAt: number; readonly mayHaveApplied: boolean }>(
    value: Value,
    beganAt: number,
    request: () => Promise<Result>,
  ): Promise<Result> {
    const change = { value, beganAt, endedAt: Infinity };
    this.#changes.add(change);
    this.#attempts.push(change);
    const result = await request();
    change.endedAt = result.endedAt;
    if (!result.mayHaveApplied) this.#changes.delete(change);
    return result;
  }

  /** Whether another value was sent beside or after this one, even if it was refused. */
  isContested(value: Value): boolean {
    const { beganAt } = this.#attempts.findLast((one) => one.value === value)!;
    return this.#attempts.some((other) => other.value !== value && other.endedAt >= beganAt);
  }

  /** The values that it may have had at some time in the span. */
  during({ beganAt, endedAt }: Omit<Span, 'by'>): Value[] {
    const changes = [...this.#changes];
    const isReplaced = (change: SettingChange<Value>): boolean =>
      changes.some((later) => later.beganAt > change.endedAt && later.endedAt < beganAt);
    const possible = changes.filter((change) => change.beganAt <= endedAt && !isReplaced(change));
    return [...new Set(possible.map(({ value }) => value))];
  }
}

/** The state of a watch that began before the first write to the bucket. */
export interface Watch {
  position: string;
  isPolling: boolean;
  /** The first delivery of each content to each group, in order. */
  readonly firsts: { readonly group: KeyGroup; readonly size: number }[];
}

export class Bucket {
  readonly name: string;
  readonly account: string;
  readonly kind: BucketKind;
  readonly groups = new Map<string, KeyGroup>();
  readonly versioning: Setting<Versioning>;
  readonly defaultRetention = new Setting<Retention>('');
  readonly quota = new Setting<Quota | undefined>(undefined);
  readonly exists = new Setting(true);
  hasTransitions = false;
  /** One of so many groups has objects with a customer key. */
  customerKeyPeriod = Infinity;
  /** When the first DeleteBucket began. Even one that fails may abort the open uploads. */
  deletionBeganAt = Infinity;
  /** The first reply that showed that the bucket is deleted. */
  gone: Span | undefined;
  /** The metadata went back in time. Clients only read the bucket, and it may be missing. */
  isForgotten = false;
  watch: Watch | undefined;
  /** The watch has ended, and can deliver nothing more. */
  isWatchOver = false;
  readonly #active = new Map<GroupKind, KeyGroup>();

  constructor(name: string, account: string, kind: BucketKind) {
    this.name = name;
    this.account = account;
    this.kind = kind;
    this.versioning = new Setting<Versioning>(kind === 'locked' ? 'Enabled' : 'Unversioned');
  }

  get isInUse(): boolean {
    return this.gone === undefined && !this.isForgotten;
  }

  newGroup(kind: GroupKind): KeyGroup {
    const number = this.groups.size + 1;
    const mark = number % this.customerKeyPeriod === 0 ? CUSTOMER_KEY_MARK : '';
    const group = new KeyGroup(`${kind}-${number}${mark}/`, kind === 'hot' ? ['a', 'b'] : ['a']);
    this.groups.set(group.prefix, group);
    return group;
  }

  /** The group of this kind that clients change at present. */
  activeGroup(kind: 'hot' | 'log'): KeyGroup {
    const active = this.#active.get(kind);
    const group = active === undefined || active.isRetired ? this.newGroup(kind) : active;
    this.#active.set(kind, group);
    return group;
  }

  groupOf(key: string): KeyGroup | undefined {
    const group = this.groups.get(key.slice(0, key.indexOf('/') + 1));
    return group?.keys.includes(key) === true ? group : undefined;
  }

  mayHaveQuota(span: Omit<Span, 'by'>): boolean {
    return this.quota.during(span).some((quota) => quota !== undefined);
  }

  /** Whether the quota had no room for a new object, if only the objects count that are kept for certain. */
  hadNoRoom(size: number, span: Span): boolean {
    const kept = [...this.groups.values()].filter(
      ({ prefix, isExcused }) => prefix.startsWith('kept-') && !isExcused,
    );
    const sizes = kept.flatMap(({ changes }) => {
      const writes = changes.flatMap(({ action, endedAt }) =>
        action.kind === 'write' ? { ...action, endedAt } : [],
      );
      return writes.some(({ endedAt }) => endedAt < span.beganAt)
        ? Math.min(...writes.map((one) => one.size))
        : [];
    });
    const bytes = size === 0 ? 0 : sizes.reduce((sum, other) => sum + other, size);
    const isExceeded = ({ quota_objects = Infinity, quota_bytes = Infinity }: Quota = {}): boolean =>
      sizes.length >= quota_objects || bytes > quota_bytes;
    return this.quota.during(span).every((quota) => isExceeded(quota));
  }

  /** Checks one of its groups; see `KeyGroup.check`. */
  check(group: KeyGroup, snapshotEvents: readonly KeyEvent[]): string | undefined {
    const { gone, deletionBeganAt } = this;
    const closing: KeyEvent[] =
      gone === undefined
        ? []
        : [{ action: { kind: 'close' }, beganAt: deletionBeganAt, endedAt: gone.endedAt, by: gone.by }];
    const settings = {
      versioning: (event: KeyEvent) => this.versioning.during(event),
      defaultRetention: (event: KeyEvent) => this.defaultRetention.during(event),
      ignoresClass: this.hasTransitions,
    };
    return group.check(settings, [...snapshotEvents, ...closing]);
  }

  /** The changes that the watch delivered after a change that began only when they had been acknowledged. */
  misorderedChanges(): string[] {
    const problems: string[] = [];
    let latest = { beganAt: -Infinity, name: '' };
    for (const { group, size } of this.watch?.firsts ?? []) {
      const { beganAt, endedAt } = group.spanOfWrites(size);
      const name = `${size} bytes in ${group.prefix}`;
      if (endedAt < latest.beganAt)
        problems.push(`the watch delivered ${name} after the later ${latest.name}`);
      if (beganAt > latest.beganAt) latest = { beganAt, name };
    }
    return problems;
  }
}
