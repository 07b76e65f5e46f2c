// Copies the settings of one bucket, and reports those that it cannot copy.
//
// Invariants:
//   1. A setting that a user made or deleted here is not replaced without --overwrite. The journal tells
//      which settings are the import's own.
//   2. No lifecycle rule is enabled while objects are copied or compared, because copies keep their old times
//      and arrive in any order. The source's rules are written only once both sides are equal.
//      They wait for --overwrite if this cluster has objects that no import has copied.
//   3. A policy allows nothing here if copying the Block Public Access that may restrict it has failed.
//   4. Its Allow statements wait for --overwrite if this cluster may have objects that the source has not.
//   5. Neither --skip nor --accept hides a failure to copy versioning, or an outdated copy of a policy or of
//      lifecycle rules. They would lose versions, or allow or delete more than the source does.

import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../../../base/core/errors.ts';
import { isS3Error } from '../../../../contracts/s3-errors.ts';
import type { Store } from '../../../../net/client/index.ts';
import { absent, isTransientFailure, stopIfFatal } from './failures.ts';
import type { ImportReport } from './import-report.ts';
import type { Journal, LifecycleRules } from './journal.ts';
import type { ListedItems } from './listed-items.ts';
import { allowsAnything, withSortedLists } from './portable-policy.ts';
import type { S3Source } from './s3-source.ts';
import { SETTINGS, type Parsed, type Setting } from './setting-table.ts';
import { absentSetting } from './target.ts';

export interface SettingsParts {
  readonly source: S3Source;
  readonly journal: Journal;
  readonly report: ImportReport;
  readonly items: ListedItems;
  readonly overwrites: boolean;
  /** The values of --skip. `whenSkipped` of a setting says what is still done for it. */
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
  readonly document: string;
  /** What the journal has for a copy of it: as this release notes it, and as earlier ones did. */
  readonly sources: readonly [string, string];
}

const BLOCK = 'public-access-block';
const AWAITS_OBJECTS = 'its rules could delete data, so they wait until all objects are copied';
const SET_HERE = 'it was set or deleted here, and differs; change it here, or pass --overwrite';
const PUBLIC_HERE =
  "the policy that was set here makes the bucket PUBLIC, and is not based on the source's current one; change it here";
const OUTDATED =
  'an earlier run copied it, and it may now allow or delete more than at the source; let the import copy it ' +
  'again (without --skip), or replace it here';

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
    return this.#find(name)?.value;
  }

  async copyBeforeObjects(): Promise<void> {
    for (const [name, setting] of Object.entries(SETTINGS)) {
      if (!this.#isSkipped(name) || setting.whenSkipped !== undefined)
        await this.#reporting(name, () => this.#read(name, setting));
    }
    for (const wanted of this.#toCopy().filter(({ setting }) => setting.precedesObjects === true))
      await this.#reporting(wanted.name, () => this.#copy(wanted));
    await this.#pauseLifecycle();
  }

  /** `objects` is undefined if the comparison did not finish. */
  async copyAfterObjects(objects: ObjectsHere | undefined): Promise<void> {
    await this.#requiring('lifecycle', () => this.#resumeLifecycle());
    for (const wanted of this.#toCopy().filter(({ setting }) => setting.precedesObjects !== true))
      await this.#reporting(wanted.name, async () =>
        this.#copy(await this.#restricted(wanted, objects), this.#obstacleTo(wanted, objects)),
      );
    await this.#requiring('lifecycle', () => this.#checkLifecycle());
    await this.#requiring('policy', () => this.#checkPolicy());
  }

  #find(name: string): Wanted | undefined {
    return this.#wanted.find((wanted) => wanted.name === name);
  }

  #isSkipped(name: string): boolean {
    return this.#parts.skipped.includes(name);
  }

  #toCopy(): readonly Wanted[] {
    return this.#wanted.filter(
      ({ name, setting }) => !this.#isSkipped(name) || setting.whenSkipped === 'copied',
    );
  }

  #obstacleTo({ name }: Wanted, objects: ObjectsHere | undefined): string | undefined {
    if (name !== 'lifecycle') return undefined;
    if (objects?.isComplete !== true) return AWAITS_OBJECTS;
    if (objects.own === 0 || this.#parts.overwrites) return undefined;
    return 'its rules could delete objects that exist only here; --overwrite applies them to those too';
  }

  async #restricted(wanted: Wanted, objects: ObjectsHere | undefined): Promise<Wanted> {
    const { name, value } = wanted;
    if (name !== 'policy' || typeof value !== 'string') return wanted;
    const missingBlock = await this.#missingBlock();
    if (missingBlock !== undefined) return withoutGrants(wanted, missingBlock);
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

  /** Why the source may restrict a public policy in a way that this bucket does not. */
  async #missingBlock(): Promise<string | undefined> {
    if (this.#failed.has(BLOCK) && !this.#isSkipped(BLOCK))
      return `Block Public Access was not copied; correct that, or pass --skip ${BLOCK} if the source has none`;
    const theirs = this.atSource(BLOCK) as { readonly RestrictPublicBuckets?: boolean } | undefined;
    if (theirs?.RestrictPublicBuckets !== true || (await this.#isRestrictedHere())) return undefined;
    return 'Block Public Access restricts them at the source, but not here; set it here too';
  }

  async #read(name: string, setting: Setting): Promise<void> {
    const { source } = this.#parts;
    const text = await source.setting(this.#bucket, setting.query);
    const parsed = text === undefined ? { value: undefined } : parse(setting, text, source, this.#bucket);
    const document = digestOf(text === undefined ? text : (setting.normalize?.(text) ?? text));
    this.#wanted.push({ name, setting, document, sources: [document, digestOf(parsed)], ...parsed });
  }

  async #copy(wanted: Wanted, obstacle?: string): Promise<void> {
    const { name, value, leftOut } = wanted;
    const known = this.#parts.journal.setting(this.#bucket, name);
    if ((value ?? leftOut ?? known) === undefined) return;
    const here = await this.#get(wanted);
    if (!this.#mayReplace(wanted, here, known)) return this.#keep(wanted, known);
    const isNew = !isWritten(wanted, here, known);
    if (isNew) {
      const hindrance = hindranceTo(wanted, here, obstacle);
      if (hindrance !== undefined) return this.#leave(name, hindrance);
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
    if (await this.#isPublic()) this.#parts.report.addPublicBucket(this.#bucket);
  }

  async #isPublic(): Promise<boolean> {
    const status = await this.#store.getBucketPolicyStatus({ Bucket: this.#bucket });
    return status.PolicyStatus.IsPublic && !(await this.#isRestrictedHere());
  }

  async #isRestrictedHere(): Promise<boolean> {
    const block = await this.#store.getPublicAccessBlock({ Bucket: this.#bucket }).catch(absentSetting);
    return block?.PublicAccessBlockConfiguration.RestrictPublicBuckets === true;
  }

  async #checkLifecycle(): Promise<void> {
    const known = this.#parts.journal.setting(this.#bucket, 'lifecycle');
    if (known === undefined) return;
    const here = await this.#lifecycleRules();
    if (here !== undefined && digestOf(here) === known.here && !this.#isCurrent('lifecycle', here, known))
      await this.#fail('lifecycle', OUTDATED);
  }

  async #checkPolicy(): Promise<void> {
    const known = this.#parts.journal.setting(this.#bucket, 'policy');
    const wanted = this.#find('policy');
    // A policy that only this bucket ever had is no difference that the import has caused.
    if (known === undefined && wanted !== undefined && isEmpty(wanted) && !this.#isSkipped('policy')) return;
    const here = (await this.#store.getBucketPolicy({ Bucket: this.#bucket }).catch(absentSetting))?.Policy;
    if (here === undefined || !allowsAnything(here)) return;
    await this.#checkGrants(here, known, wanted);
  }

  async #checkGrants(here: string, known: Known, wanted: Wanted | undefined): Promise<void> {
    const missingBlock = await this.#missingBlock();
    if (missingBlock === undefined && this.#isCurrent('policy', here, known)) return;
    if (digestOf(here) === known?.here) return this.#fail('policy', OUTDATED);
    if (!(await this.#isPublic())) return;
    const state = [wanted?.document, missingBlock].join('');
    const subject = { Bucket: this.#bucket, Setting: 'policy' };
    await this.#parts.items.list({ subject, item: 'policy', state }, PUBLIC_HERE);
  }

  /** Whether the setting here is, or has replaced, a copy of what the source has now. */
  #isCurrent(name: string, here: unknown, known: Known): boolean {
    const wanted = this.#find(name);
    return wanted !== undefined && (isFrom(wanted, known) || isDeepStrictEqual(here, wanted.value));
  }

  #mayReplace({ setting, value, leftOut }: Wanted, here: unknown, known: Known): boolean {
    if (digestOf(here) === known?.here || isDeepStrictEqual(here, value)) return true;
    if (wasNeverSet(setting, here, known)) return true;
    return (
      this.#parts.overwrites && value !== undefined && leftOut === undefined && known?.isComplete !== false
    );
  }

  /** Keeps what a user set or deleted here. That is no failure if they replaced the import's result. */
  async #keep(wanted: Wanted, known: Known): Promise<void> {
    if (isFrom(wanted, known) || isEmpty(wanted)) {
      this.#parts.report.addKeptSetting(this.#bucket, wanted.name);
      return;
    }
    // `#checkPolicy` lists a public one.
    if (wanted.name !== 'policy' || !(await this.#isPublic())) await this.#leave(wanted.name, SET_HERE);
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
      source: wanted.sources[0],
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
      const isRequired = name === 'versioning' || (isTransientFailure(error) && !this.#isSkipped(name));
      await (isRequired ? this.#fail(name, reasonOf(error)) : this.#leave(name, reasonOf(error)));
    }
  }

  /** For work whose failure no flag covers. */
  async #requiring(name: string, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      stopIfFatal(error);
      await this.#fail(name, reasonOf(error));
    }
  }

  /** Lists a difference that --accept and --skip cover. */
  async #leave(name: string, reason: string): Promise<void> {
    const wanted = this.#find(name);
    const losesVersions = name === 'versioning' && wanted?.value === undefined;
    // Rules that wait need no decision: the run that completes the objects copies them.
    if (losesVersions || reason === AWAITS_OBJECTS) return this.#fail(name, reason);
    if (this.#isSkipped(name)) return;
    const subject = { Bucket: this.#bucket, Setting: name };
    await this.#parts.items.list({ subject, item: name, state: wanted?.document ?? '' }, reason);
  }

  #fail(name: string, reason: string): Promise<void> {
    return this.#parts.report.fail({ Bucket: this.#bucket, Setting: name }, reason);
  }
}

/** A setting without `remove` protects the bucket, so only an operator removes it. */
function hindranceTo(
  { setting, value }: Wanted,
  here: unknown,
  obstacle: string | undefined,
): string | undefined {
  if (value !== undefined) return obstacle;
  const stays = here !== undefined && setting.remove === undefined && setting.isPermanent !== true;
  return stays ? 'the source has removed it; remove it here too, or accept that it stays' : undefined;
}

function withoutGrants({ name, setting, value, document }: Wanted, reason: string): Wanted {
  const parsed = {
    value: setting.narrow?.(value),
    leftOut: `its Allow statements were left out, because ${reason}`,
  };
  return { name, setting, document, sources: [digestOf([document, reason]), digestOf(parsed)], ...parsed };
}

/** A setting that an import has written, and that is missing now, was deleted by a user. */
function wasNeverSet(setting: Setting, here: unknown, known: Known): boolean {
  const wasWritten = known !== undefined && known.here !== digestOf(undefined);
  if (here === undefined) return !wasWritten || setting.isPermanent === true;
  return !wasWritten && setting.isBare?.(here) === true;
}

function isEmpty({ value, leftOut }: Wanted): boolean {
  return (value ?? leftOut) === undefined;
}

/** Whether the import's last copy was made from this document. */
function isFrom({ sources }: Wanted, known: Known): boolean {
  return known !== undefined && sources.includes(known.source);
}

/** A document that this cluster cannot read counts as no setting, so that an outdated copy is removed. */
function parse(setting: Setting, text: string, { isMinio }: S3Source, bucket: string): Parsed<unknown> {
  try {
    return isMinio && setting.fromMinio ? setting.fromMinio(text, bucket) : setting.parse(text);
  } catch (error) {
    if (!isS3Error(error)) throw error;
    return { value: undefined, leftOut: reasonOf(error) };
  }
}

/** This cluster may normalize a document, so the journal is asked too. */
function isWritten(wanted: Wanted, here: unknown, known: Known): boolean {
  // A policy is stored verbatim, and an earlier release may have translated the same one too widely.
  if (wanted.name === 'policy' && typeof here === 'string')
    return typeof wanted.value === 'string' && withSortedLists(here) === withSortedLists(wanted.value);
  const isAsNoted = isFrom(wanted, known) && known?.isComplete === true && digestOf(here) === known.here;
  return isAsNoted || isDeepStrictEqual(here, wanted.value);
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
