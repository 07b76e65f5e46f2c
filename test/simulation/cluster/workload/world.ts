// The state that all clients share: the buckets, snapshots and uploads that they know, and the violations that
// they have found. It judges the errors that mean the same for every operation.

import { systemClock } from '../../../../src/base/platform/clock.ts';
import type { OperationName, ReplyOf, RequestOf } from '../../../../src/contracts/operations.ts';
import { NOT_DECIDED } from '../../../support/consistency/linearizability.ts';
import type { SeededChance } from '../../../support/seeded-chance.ts';
import type { Bucket, Place } from './bucket.ts';
import type { Answer, Caller, Sending } from './caller.ts';
import { Contents, md5Of } from './contents.ts';
import type { KeyGroup, Span } from './key-group.ts';
import type { Snapshot, View } from './snapshot.ts';
import type { Upload } from './upload.ts';

export type { Place };

export const ACCOUNTS = ['111111111111', '222222222222'] as const;
const SPREAD_GROUPS = 4;

/** A request in which a member may be undefined instead of absent. */
export type Request<Name extends OperationName> = {
  readonly [Member in keyof RequestOf<Name>]: RequestOf<Name>[Member] | undefined;
};

export interface Asking extends Sending {
  /** The refusals that the caller judges itself. Any other is a violation. */
  readonly expects?: readonly string[] | 'any';
  /** The keys whose loss excuses a violation. */
  readonly group?: KeyGroup | undefined;
}

export class World {
  readonly chance: SeededChance;
  readonly caller: Caller;
  readonly contents: Contents;
  readonly classes: readonly string[];
  readonly buckets: Bucket[] = [];
  readonly snapshots: Snapshot[] = [];
  readonly views: View[] = [];
  readonly uploads: Upload[] = [];
  /** The bucket of each snapshot schedule, and when its creation began. */
  readonly schedules = new Map<string, { readonly bucket: Bucket; readonly beganAt: number }>();
  /** The ARN of a KMS key of each account. */
  readonly kmsKeys = new Map<string, string>();
  readonly violations: string[] = [];
  /** The share of the writes that use each option in this run, or in the current burst. */
  shares: Readonly<Record<'conditional' | 'kept' | 'kms' | 'readBack' | 'selfCopy' | 'spread', number>>;
  /** The bucket that most requests go to at the moment, so that they race. */
  focus: Bucket | undefined;
  allowsInternalErrors = false;
  /** The most by which a clock is ahead that no majority outvotes. */
  clockAheadMs = 0;
  /** The number of groups for which the last check gave up. */
  undecided = 0;
  /** It lets several runs use one cluster. */
  readonly #suffix: string;
  #names = 0;

  constructor(chance: SeededChance, caller: Caller, classes: readonly string[]) {
    this.chance = chance;
    this.caller = caller;
    this.classes = classes;
    this.#suffix = chance.bytes(2).toString('hex');
    this.contents = new Contents(chance.fork('contents'));
    this.shares = {
      conditional: chance.pick([0.1, 0.2, 0.5]),
      kept: chance.pick([0.15, 0.3, 0.5]),
      kms: chance.pick([0, 0.2, 0.4]),
      readBack: chance.pick([0.1, 0.3]),
      selfCopy: 0.3,
      spread: 0.1,
    };
  }

  newName(kind: string): string {
    this.#names += 1;
    return `${kind}-${this.#names}-${this.#suffix}`;
  }

  /** The span of a request that begins now. */
  fromNow(by = 'a request without a reply'): Span {
    return { beganAt: this.caller.now(), endedAt: Infinity, by };
  }

  pickAny<Item>(items: readonly Item[]): Item | undefined {
    return items.length === 0 ? undefined : this.chance.pick(items);
  }

  /** Begins the steps within the time of a few commits. */
  async race(...steps: readonly (() => Promise<unknown>)[]): Promise<void> {
    const spreadMs = this.chance.pick([1, 5, 20, 60]);
    await Promise.all(steps.map((step) => systemClock.sleep(spreadMs * this.chance.fraction()).then(step)));
  }

  pickBucket(fits: (bucket: Bucket) => boolean = () => true): Bucket | undefined {
    const usable = this.buckets.filter((bucket) => bucket.isInUse && fits(bucket));
    const hasFocus = this.focus !== undefined && usable.includes(this.focus) && this.chance.chance(0.85);
    return hasFocus ? this.focus : this.pickAny(usable);
  }

  placeIn(bucket: Bucket, group: KeyGroup): Place {
    return { bucket, group, key: this.chance.pick(group.keys) };
  }

  /** The group that clients race for, or for the share `spread` of the requests, one of a few. */
  changingGroup(bucket: Bucket, kind: 'hot' | 'log'): KeyGroup {
    if (!this.chance.chance(this.shares.spread)) return bucket.activeGroup(kind);
    const groups = [...bucket.groups.values()].filter((one) => one.prefix.startsWith(kind) && !one.isRetired);
    return groups.length < SPREAD_GROUPS ? bucket.newGroup(kind) : this.chance.pick(groups);
  }

  /** A key that clients race for. */
  hotPlace(bucket: Bucket): Place {
    const group = this.changingGroup(bucket, 'hot');
    return { bucket, group, key: group.keys[this.chance.chance(0.75) ? 0 : 1] };
  }

  /** A key to store an object under. */
  targetPlace(bucket: Bucket): Place {
    const isKept = bucket.kind !== 'temporary' && this.chance.chance(this.shares.kept);
    return isKept ? this.placeIn(bucket, bucket.newGroup('kept')) : this.hotPlace(bucket);
  }

  /** A key to read. */
  anyPlace(bucket: Bucket): Place {
    const group = this.chance.chance(0.5) ? this.pickAny([...bucket.groups.values()]) : undefined;
    return group === undefined ? this.hotPlace(bucket) : this.placeIn(bucket, group);
  }

  /** If possible, a key with this prefix that has an object and may still be changed. */
  storedPlace(bucket: Bucket, prefix = ''): Place {
    const places = [...bucket.groups.values()].flatMap((group) =>
      [...group.lastSizes].flatMap(([key, size]) =>
        size >= 0 && key.startsWith(prefix) ? { bucket, group, key } : [],
      ),
    );
    const place = this.pickAny(places);
    return place === undefined || place.group.isRetired ? this.hotPlace(bucket) : place;
  }

  async ask<Name extends OperationName>(
    name: Name,
    request: Request<Name>,
    asking: Asking,
  ): Promise<Answer<ReplyOf<Name>>> {
    const answer = await this.caller.call(name, request, asking);
    const { expects = [], group } = asking;
    const { refusal, error } = answer;
    const isUnexpected = refusal !== undefined && expects !== 'any' && !expects.includes(refusal);
    if (isUnexpected || (error?.code === 'InternalError' && !this.allowsInternalErrors))
      this.report(
        answer,
        `${JSON.stringify(request)} was answered with ${error?.code}: ${error?.message}`,
        group,
      );
    return answer;
  }

  /** Asks as the owner of the bucket, and judges the refusals that depend on the bucket alone. */
  async askIn<Name extends OperationName>(
    bucket: Bucket,
    name: Name,
    request: Omit<Request<Name>, 'Bucket'>,
    asking: Asking = {},
  ): Promise<Answer<ReplyOf<Name>>> {
    const { expects = [], group, body } = asking;
    // Object Lock requires a digest of the body.
    const digest = bucket.kind === 'locked' && body && { ContentMD5: md5Of(body, 'base64') };
    const answer = await this.ask(
      name,
      { Bucket: bucket.name, ...digest, ...request } as unknown as Request<Name>,
      {
        ...asking,
        account: bucket.account,
        expects: expects === 'any' ? expects : [...expects, 'NoSuchBucket', 'QuotaExceeded'],
      },
    );
    this.judgeRefusal(bucket, answer, group);
    return answer;
  }

  judgeRefusal(bucket: Bucket, answer: Answer, group?: KeyGroup): void {
    if (answer.refusal === 'QuotaExceeded' && !bucket.isForgotten && !bucket.mayHaveQuota(answer))
      this.report(answer, `${bucket.name} has no quota, but it is exceeded`);
    if (answer.refusal !== 'NoSuchBucket') return;
    if (bucket.isForgotten && group?.isForgotten !== false) return;
    if (!bucket.exists.during(answer).includes(false)) this.report(answer, `${bucket.name} has disappeared`);
    else if (!bucket.isForgotten) bucket.gone ??= answer;
  }

  report({ by }: Pick<Span, 'by'>, problem: string, group?: KeyGroup): void {
    (group?.problems ?? this.violations).push(`${by}: ${problem}`);
  }

  /**
   * The changes after `since` may be undone, so clients stop writing to the present buckets. Only the groups
   * that `continues` selects, and earlier snapshots and forks, must still agree with their histories.
   */
  endHistories(since: number, continues: (group: KeyGroup) => boolean): void {
    for (const bucket of this.buckets) {
      bucket.isForgotten = bucket.isWatchOver = true;
      for (const group of bucket.groups.values())
        group.isForgotten ||= group.changes.length === 0 || !continues(group);
    }
    const isKept = ({ readyAt, isFork, snapshot }: View): boolean =>
      readyAt < since && (isFork || !snapshot.mayBeGone(this.fromNow()));
    this.views.splice(0, Infinity, ...this.views.filter(isKept));
    for (const snapshot of this.snapshots) snapshot.mayVanish ||= snapshot.seenAt >= since;
    this.schedules.clear();
    this.kmsKeys.clear();
  }

  /** Everything that is wrong with the replies so far. */
  check(): string[] {
    const snapshotEvents = this.snapshots.map((snapshot) => snapshot.events());
    const found = [...this.violations];
    this.undecided = 0;
    for (const bucket of this.buckets) {
      found.push(...bucket.misorderedChanges().map((problem) => `${bucket.name}: ${problem}`));
      for (const group of bucket.groups.values()) {
        if (group.isExcused) continue;
        const verdict = bucket.check(
          group,
          snapshotEvents.flatMap((events) => events.get(group) ?? []),
        );
        if (verdict === NOT_DECIDED) this.undecided += 1;
        const problems = verdict === undefined || verdict === NOT_DECIDED ? [] : [verdict];
        found.push(
          ...[...group.problems, ...problems].map((text) => `${bucket.name}/${group.prefix}: ${text}`),
        );
      }
    }
    return found;
  }
}
