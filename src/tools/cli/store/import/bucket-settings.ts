// Copies the settings of one bucket, and reports those that it cannot copy.
//
// Invariants:
//   1. A setting that a user made here is not replaced without --overwrite. The journal tells which
//      settings are the import's own.
//   2. No lifecycle rule is enabled while objects are copied or compared, because copies keep their old times
//      and arrive in any order. The source's rules are written only once both sides are equal.
//      They wait for --overwrite if this cluster has objects that no import has copied.
//   3. A policy allows nothing here if copying the Block Public Access that may restrict it has failed.
//   4. Its Allow statements wait for --overwrite if this cluster may have objects that the source has not.

import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../../../base/core/errors.ts';
import { isS3Error } from '../../../../contracts/s3-errors.ts';
import type { Store } from '../../../../net/client/index.ts';
import { absent, isTransientFailure, stopIfFatal } from './failures.ts';
import type { ImportReport } from './import-report.ts';
import type { Journal, LifecycleRules } from './journal.ts';
import { allowsAnything } from './portable-policy.ts';
import type { S3Source } from './s3-source.ts';
import { SETTINGS, type Parsed, type Setting } from './setting-table.ts';
import { absentSetting } from './target.ts';

export interface SettingsParts {
  readonly source: S3Source;
  readonly journal: Journal;
  readonly report: ImportReport;
  readonly overwrites: boolean;
  /** The names of the settings that are neither copied nor reported. */
  readonly skipped: readonly string[];
}

/** The result of comparing the objects of both sides. */
export interface ObjectsHere {
  /** Everything of the source is here. */
  readonly isComplete: boolean;
  /** The versions here that are not known to be copies from the source. */
  readonly own: number;
  /** The copies here whose originals were deleted at the source. */
  readonly kept: number;
}

interface Wanted extends Parsed<unknown> {
  readonly name: string;
  readonly setting: Setting;
  /** The digest of the source's document. */
  readonly source: string;
}

type Known = ReturnType<Journal['setting']>;

export class BucketSettings {
  readonly #parts: SettingsParts;
  readonly #store: Store;
  readonly #bucket: string;
  readonly #wanted: Wanted[] = [];
  /** The settings that could not be read or written. */
  readonly #failed = new Set<string>();

  constructor(parts: SettingsParts, store: Store, bucket: string) {
    this.#parts = parts;
    this.#store = store;
    this.#bucket = bucket;
  }

  /** A setting of the source, if it has one. Call it after `copyBeforeObjects`. */
  atSource(name: string): unknown {
    return this.#wanted.find((wanted) => wanted.name === name)?.value;
  }

  async copyBeforeObjects(): Promise<void> {
    for (const [name, setting] of Object.entries(SETTINGS)) {
      if (!this.#parts.skipped.includes(name)) await this.#reporting(name, () => this.#read(name, setting));
    }
    for (const wanted of this.#wanted.filter(({ setting }) => setting.precedesObjects === true))
      await this.#reporting(wanted.name, () => this.#copy(wanted));
    await this.#pauseLifecycle();
  }

  /** `objects` is undefined if the comparison did not finish. */
  async copyAfterObjects(objects: ObjectsHere | undefined): Promise<void> {
    await this.#reporting('lifecycle', () => this.#resumeLifecycle());
    for (const wanted of this.#wanted.filter(({ setting }) => setting.precedesObjects !== true))
      await this.#reporting(wanted.name, async () =>
        this.#copy(await this.#restricted(wanted, objects), this.#obstacleTo(wanted, objects)),
      );
  }

  #obstacleTo({ name }: Wanted, objects: ObjectsHere | undefined): string | undefined {
    if (name !== 'lifecycle') return undefined;
    if (objects?.isComplete !== true)
      return 'its rules could delete data, so they wait until all objects are copied';
    if (objects.own === 0 || this.#parts.overwrites) return undefined;
    return 'its rules could delete objects that exist only here; --overwrite applies them to those too';
  }

  async #restricted(wanted: Wanted, objects: ObjectsHere | undefined): Promise<Wanted> {
    const { name, value } = wanted;
    if (name !== 'policy' || typeof value !== 'string') return wanted;
    if (this.#failed.has('public-access-block'))
      return withoutGrants(
        wanted,
        'Block Public Access was not copied; correct that, or pass --skip public-access-block',
      );
    const hasOnlyCopies = objects?.own === 0 && objects.kept === 0;
    if (hasOnlyCopies || this.#parts.overwrites || !allowsAnything(value)) return wanted;
    const here = await this.#get(wanted);
    const known = this.#parts.journal.setting(this.#bucket, name);
    if (isWritten(wanted, here, known) || !this.#mayReplace(wanted, here, known)) return wanted;
    return withoutGrants(
      wanted,
      'they could give access to objects that exist only here; --overwrite applies them to those too',
    );
  }

  async #read(name: string, setting: Setting): Promise<void> {
    const text = await this.#parts.source.setting(this.#bucket, setting.query);
    const parsed = text === undefined ? { value: undefined } : parse(setting, text);
    this.#wanted.push({ name, setting, source: digestOf(parsed), ...parsed });
  }

  async #copy(wanted: Wanted, obstacle?: string): Promise<void> {
    const { name, value, leftOut } = wanted;
    const known = this.#parts.journal.setting(this.#bucket, name);
    if ((value ?? leftOut ?? known) === undefined) return;
    const here = await this.#get(wanted);
    if (!this.#mayReplace(wanted, here, known)) return this.#keep(wanted, known);
    const isNew = !isWritten(wanted, here, known);
    if (isNew) {
      if (obstacle !== undefined && value !== undefined) return this.#leave(name, obstacle);
      await this.#write(wanted, here);
      if (value !== undefined) this.#parts.report.countSetting(this.#bucket, name);
    }
    await this.#note(wanted, true);
    if (isNew) await this.#announceIfPublic(wanted);
    if (leftOut !== undefined) await this.#leave(name, leftOut);
  }

  /** The source may have blocked public access for its whole account, which no bucket setting shows. */
  async #announceIfPublic({ name, value }: Wanted): Promise<void> {
    if (name !== 'policy' || value === undefined) return;
    const request = { Bucket: this.#bucket };
    const status = await this.#store.getBucketPolicyStatus(request);
    if (!status.PolicyStatus.IsPublic) return;
    const block = await this.#store.getPublicAccessBlock(request).catch(absentSetting);
    if (block?.PublicAccessBlockConfiguration.RestrictPublicBuckets !== true)
      this.#parts.report.addPublicBucket(this.#bucket);
  }

  #mayReplace({ setting, value, leftOut }: Wanted, here: unknown, known: Known): boolean {
    if (here === undefined || setting.isBare?.(here) === true) return true;
    if (digestOf(here) === known?.here || isDeepStrictEqual(here, value)) return true;
    return (
      this.#parts.overwrites && value !== undefined && leftOut === undefined && known?.isComplete !== false
    );
  }

  /** Keeps a setting that a user made here. That is no failure if they replaced the import's result. */
  async #keep({ name, source, value, leftOut }: Wanted, known: Known): Promise<void> {
    if (known?.source === source || (value ?? leftOut) === undefined) return;
    await this.#leave(name, 'it was set here too, and differs; change it here, or pass --overwrite');
  }

  async #write(wanted: Wanted, here: unknown): Promise<void> {
    const { setting, value } = wanted;
    try {
      await this.#put(setting, value);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      // What an earlier import wrote may allow or delete more than the source does now.
      const substitutes = [value, here].map((one) => (one === undefined ? one : setting.narrow?.(one)));
      await this.#putFirstAccepted(setting, [...substitutes.filter((one) => one !== undefined), undefined]);
      await this.#note(wanted, false);
      throw error;
    }
  }

  async #putFirstAccepted(setting: Setting, values: readonly unknown[]): Promise<void> {
    for (const value of values) {
      try {
        await this.#put(setting, value);
        return;
      } catch (error) {
        if (!isRefusal(error) || value === undefined) throw error;
      }
    }
  }

  async #put(setting: Setting, value: unknown): Promise<void> {
    if (value === undefined) await setting.remove?.(this.#store, this.#bucket);
    else await setting.put?.(this.#store, this.#bucket, value);
  }

  async #get({ setting }: Wanted): Promise<unknown> {
    return setting.get?.(this.#store, this.#bucket).catch(absent);
  }

  async #note(wanted: Wanted, isComplete: boolean): Promise<void> {
    const here = digestOf(await this.#get(wanted));
    await this.#parts.journal.noteSetting(this.#bucket, wanted.name, {
      source: wanted.source,
      here,
      isComplete,
    });
  }

  async #pauseLifecycle(): Promise<void> {
    const rules = await this.#lifecycleRules();
    if (rules?.some(({ Status }) => Status === 'Enabled') !== true) return;
    await this.#parts.journal.notePaused(this.#bucket, rules);
    await this.#putLifecycle(disabled(rules));
    this.#parts.report.note(`${this.#bucket}: its lifecycle rules here are disabled until it is imported`);
  }

  /** Also enables the rules that an interrupted import disabled. */
  async #resumeLifecycle(): Promise<void> {
    const { journal } = this.#parts;
    const rules = journal.paused(this.#bucket);
    if (rules === undefined) return;
    const here = await this.#lifecycleRules();
    if (digestOf(here) === digestOf(disabled(rules))) await this.#putLifecycle(rules);
    await journal.notePaused(this.#bucket, undefined);
  }

  async #lifecycleRules(): Promise<LifecycleRules | undefined> {
    const request = { Bucket: this.#bucket };
    return (await this.#store.getBucketLifecycleConfiguration(request).catch(absentSetting))?.Rules;
  }

  #putLifecycle(Rules: LifecycleRules): Promise<unknown> {
    const request = { Bucket: this.#bucket, LifecycleConfiguration: { Rules } };
    return this.#store.putBucketLifecycleConfiguration(request, { idempotencyKey: 'auto' });
  }

  async #reporting(name: string, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      stopIfFatal(error);
      this.#failed.add(name);
      await this.#leave(name, reasonOf(error));
    }
  }

  #leave(name: string, reason: string): Promise<void> {
    return this.#parts.report.fail({ Bucket: this.#bucket, Setting: name }, reason);
  }
}

function withoutGrants({ name, setting, value }: Wanted, reason: string): Wanted {
  const parsed = {
    value: setting.narrow?.(value),
    leftOut: `its Allow statements were left out, because ${reason}`,
  };
  return { name, setting, source: digestOf(parsed), ...parsed };
}

/** A document that this cluster cannot read counts as no setting, so that an outdated copy is removed. */
function parse(setting: Setting, text: string): Parsed<unknown> {
  try {
    return setting.parse(text);
  } catch (error) {
    if (!isS3Error(error)) throw error;
    return { value: undefined, leftOut: reasonOf(error) };
  }
}

/** This cluster may normalize a document, so the journal is asked too. */
function isWritten({ source, value }: Wanted, here: unknown, known: Known): boolean {
  const isAsNoted = known?.source === source && known.isComplete && digestOf(here) === known.here;
  return isAsNoted || isDeepStrictEqual(here, value);
}

function reasonOf(error: unknown): string {
  const element = isS3Error(error) ? error.fields['Element'] : undefined;
  return element === undefined ? messageOf(error) : `it uses ${element}, which Predastore does not support`;
}

function isRefusal(error: unknown): boolean {
  return isS3Error(error) && error.status < 500 && !isTransientFailure(error);
}

function disabled(rules: LifecycleRules): LifecycleRules {
  return rules.map((rule) => ({ ...rule, Status: 'Disabled' }));
}

function digestOf(value: unknown): string {
  return createHash('sha256')
    .update(JSON.stringify(value ?? null))
    .digest('hex');
}
