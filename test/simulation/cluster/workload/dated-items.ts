// Checks the cases of dated-cases.ts and recovery-cases.ts by the true time, which is the clock of the clients:
// nothing disappears before its date, and what is due does disappear.

import { DAY_MS, systemClock } from '../../../../src/base/platform/clock.ts';
import { CaseBucket, FailedRequest } from './case-bucket.ts';
import { DATED_CASES, type Item, type Report } from './dated-cases.ts';
import { COPIED_OBJECTS, PROTECTIONS_AFTER_BACKUP, WRITES_AFTER_BACKUP } from './recovery-cases.ts';
import type { World } from './world.ts';

const HOUR_MS = DAY_MS / 24;
/** A rule is due at the next midnight, and the rules run once a day. */
const LATE_MS_MAX = 2 * DAY_MS;
const POLL_MS = 5_000;
const PATIENCE_MS = 150_000;

export class DatedItems {
  /** The most by which a deletion may be early. It grows when no majority can outvote a wrong clock. */
  earlyMsMax = 10 * 60_000;
  /** The tasks of the cluster must delete nothing, because a recovery awaits its acceptance. */
  isHeld = false;
  readonly #world: World;
  readonly #items = new Map<CaseBucket, Item>();
  readonly #afterBackup = new Map<CaseBucket, () => Promise<Item>>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Adds some cases. A node with a wrong clock may refuse a date, and what it stores may expire late. */
  async add({ isClockWrong = false } = {}): Promise<void> {
    for (const [bucket, create] of this.#draw(DATED_CASES, 0.4)) {
      const days = this.#world.chance.pick([1, 1, 4, 6, 90]);
      const item = await attempt(bucket, () => create(bucket, days), isClockWrong);
      if (item !== undefined) this.#items.set(bucket, isClockWrong ? { ...item, mayStay: true } : item);
    }
  }

  async addCopies(): Promise<void> {
    for (const [bucket, create] of [1, 2, 3].flatMap(() => this.#draw(COPIED_OBJECTS, 1))) {
      const item = await attempt(bucket, () => create(bucket));
      if (item !== undefined) this.#items.set(bucket, item);
    }
  }

  /** Later writes can return only if the loss `keepsShards`. */
  async prepareForBackup({ keepsShards }: { readonly keepsShards: boolean }): Promise<void> {
    const cases = { ...PROTECTIONS_AFTER_BACKUP, ...(keepsShards && WRITES_AFTER_BACKUP) };
    for (const [bucket, prepare] of this.#draw(cases, 0.85)) {
      const change = await attempt(bucket, () => prepare(bucket));
      if (change !== undefined) this.#afterBackup.set(bucket, change);
    }
  }

  async changeAfterBackup(): Promise<void> {
    for (const [bucket, change] of this.#afterBackup) {
      const item = await attempt(bucket, change);
      if (item !== undefined) this.#items.set(bucket, item);
    }
    this.#afterBackup.clear();
  }

  /** Repeats the changes to which the report points. */
  redo(report: Report): Promise<void> {
    return this.change(({ redo }) => redo?.(report));
  }

  /** Takes a step with every item. If the step fails, the state of the item is unknown. */
  async change(step: (item: Item) => Promise<unknown> | undefined): Promise<void> {
    for (const [bucket, item] of this.#items)
      if (!(await attempt(bucket, async () => step(item)?.then(() => true) ?? true)))
        this.#items.delete(bucket);
  }

  /** What the shards record must still last until its date, but the rules that would delete it are lost. */
  noteLossOfEveryBackup(): void {
    for (const [bucket, item] of this.#items) {
      if (item.isOnlyInMetadata) this.#items.delete(bucket);
      else this.#items.set(bucket, { ...item, mayStay: true });
    }
  }

  /** A recovery has reopened the uploads in these buckets, so they must stay. */
  keepUploads(buckets: ReadonlySet<string>): void {
    for (const [bucket, item] of this.#items)
      if (item.isUpload && buckets.has(bucket.name)) this.#items.set(bucket, { ...item, dueMs: Infinity });
  }

  excuse(name: string): void {
    for (const bucket of this.#items.keys()) if (bucket.name === name) this.#items.delete(bucket);
  }

  /** Reads every item once. The cluster need not answer. */
  async look(): Promise<void> {
    for (const bucket of this.#items.keys()) await this.#read(bucket);
  }

  /** Reads every item. With `awaitsRules`, it waits until those that are overdue have disappeared. */
  async check({ awaitsRules = false } = {}): Promise<void> {
    const deadlineMs = performance.now() + PATIENCE_MS;
    for (const [bucket, { dueMs, mayStay }] of this.#items) {
      const mustGo = awaitsRules && !mayStay && Date.now() > dueMs + LATE_MS_MAX;
      const isPending = (exists: boolean | undefined): boolean => exists === undefined || (exists && mustGo);
      let exists = await this.#read(bucket);
      while (isPending(exists) && performance.now() < deadlineMs) {
        await systemClock.sleep(POLL_MS);
        exists = await this.#read(bucket);
      }
      if (isPending(exists))
        bucket.report(
          exists ? `it remains ${hoursOf(Date.now() - dueMs)} after its date` : 'it cannot be read',
        );
    }
  }

  /** Returns whether the item exists, or undefined without an answer. */
  async #read(bucket: CaseBucket): Promise<boolean | undefined> {
    const item = this.#items.get(bucket)!;
    const exists = await attempt(bucket, item.exists, true);
    if (exists !== false) return exists;
    this.#items.delete(bucket);
    const earlyMs = item.dueMs - Date.now();
    if (earlyMs === Infinity) bucket.report('it is gone');
    else if (earlyMs > this.earlyMsMax) bucket.report(`it is gone ${hoursOf(earlyMs)} before its date`);
    else if (this.isHeld && !item.isDeletedByClient)
      bucket.report('it is gone before the recovery was accepted');
    return false;
  }

  #draw<Case>(cases: Readonly<Record<string, Case>>, share: number): (readonly [CaseBucket, Case])[] {
    return Object.entries(cases)
      .filter(() => this.#world.chance.chance(share))
      .map(([title, one]) => [new CaseBucket(this.#world, title), one]);
  }
}

/** Returns undefined if a request has failed. */
async function attempt<T>(
  bucket: CaseBucket,
  work: () => Promise<T>,
  mayBeRefused = false,
): Promise<T | undefined> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof FailedRequest)) throw error;
    if (error.isRefusal && !mayBeRefused) bucket.report(error.message);
    return undefined;
  }
}

function hoursOf(durationMs: number): string {
  return `${(durationMs / HOUR_MS).toFixed(1)} hours`;
}
