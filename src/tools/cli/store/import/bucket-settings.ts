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
//   6. Access is withdrawn before objects are copied, and granted afterwards. If a withdrawal fails or is
//      skipped, the objects are not copied.
//   7. After this cluster has gone back, no difference counts as a user's decision. An earlier copy is
//      replaced, and any other difference is listed.
//   8. No object is copied while the policy here may allow more than the source's, even if a user set it,
//      unless the operator has accepted that pair of policies.

import { isDeepStrictEqual } from 'node:util';
import { isS3Error } from '../../../../contracts/s3-errors.ts';
import type { Store } from '../../../../net/client/index.ts';
import { absent, isTransientFailure, stopIfFatal } from './failures.ts';
import type { ImportReport } from './import-report.ts';
import { interimPolicy } from './interim-policy.ts';
import type { Journal, LifecycleRules } from './journal.ts';
import { ITEM, NotAcceptedError, type ListedItems } from './listed-items.ts';
import { allowsAnything } from './portable-policy.ts';
import type { S3Source } from './s3-source.ts';
import {
  digestOf,
  isFrom,
  isRefusal,
  isWritten,
  reasonOf,
  SettingCopies,
  type Known,
  type Wanted,
} from './setting-copies.ts';
import { SETTINGS, type Parsed, type Setting } from './setting-table.ts';
import { absentSetting } from './target.ts';
import { OUTDATED, withdrawAccess } from './withdraw-access.ts';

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
  /** The objects here that differ from the source's, or may do so. */
  readonly outdated: number;
}

const BLOCK = 'public-access-block';
const AWAITS_OBJECTS = 'its rules could delete data, so they wait until all objects are copied';
const SET_HERE = 'it was set or deleted here, and differs; change it here, or pass --overwrite';
const RECOVERED =
  "it differs from the source's, and a recovery of this cluster may have undone a change; change it here, or pass --overwrite";
const WIDER_HERE = "no objects are copied while its policy here may allow more than the source's";
/** In place of a policy that the key of the import may not read. */
const HIDDEN_POLICY = Symbol('hidden policy');
const ONLY_HERE = 'objects that exist only here; --overwrite applies them to those too';

export class BucketSettings {
  readonly #parts: SettingsParts;
  readonly #store: Store;
  readonly #bucket: string;
  readonly #copies: SettingCopies;
  /** By name, in the order of the table. */
  readonly #wanted = new Map<string, Wanted>();
  /** The settings that could not be read or written. */
  readonly #failed = new Set<string>();
  /** What was last listed as `access`, if the policy here allows more than the source's. */
  #widerAccess: { readonly state: string; readonly isAccepted: boolean } | undefined;

  constructor(parts: SettingsParts, store: Store, bucket: string) {
    this.#parts = parts;
    this.#store = store;
    this.#bucket = bucket;
    this.#copies = new SettingCopies(parts, store, bucket);
  }

  /** A setting of the source, if it has one. Call it after `copyBeforeObjects`. */
  atSource(name: string): unknown {
    return this.#find(name)?.value;
  }

  /** Throws if the objects must not be copied. */
  async copyBeforeObjects(): Promise<void> {
    for (const [name, setting] of Object.entries(SETTINGS)) {
      await this.#copies.recognize(name, setting);
      if (!this.#isSkipped(name) || setting.whenSkipped !== undefined)
        await this.#reporting(name, () => this.#read(name, setting));
    }
    for (const wanted of this.#toCopy().filter(({ setting }) => setting.order === 'before-objects'))
      await this.#reporting(wanted.name, () => this.#copy(wanted));
    for (const [name, setting] of Object.entries(SETTINGS)) await this.#withdraw(name, setting);
    await this.#requireAcceptedAccess();
    await this.#pauseLifecycle();
  }

  /** Call it while objects are copied. Throws if no further ones may be copied. */
  async followWithdrawals(): Promise<void> {
    if (!(await this.#mayGrant())) return;
    for (const { name, setting } of await this.#readGrantsAgain()) await this.#withdraw(name, setting);
    await this.#requireAcceptedAccess();
  }

  /** For a run that copies no settings. Throws if the policy here allows too much. */
  static async requireCurrentPolicy(parts: SettingsParts, store: Store, bucket: string): Promise<void> {
    const settings = new BucketSettings({ ...parts, skipped: Object.keys(SETTINGS) }, store, bucket);
    const deciding = Object.entries(SETTINGS).filter(([, one]) => decidesGrants(one));
    for (const [name, setting] of deciding) await settings.#copies.recognize(name, setting);
    if (!(await settings.#mayGrant())) return;
    for (const [name, setting] of deciding) {
      await settings.#reporting(name, () => settings.#read(name, setting));
      await settings.#withdraw(name, setting);
    }
    await settings.#requireAcceptedAccess();
  }

  /** `objects` is undefined if the comparison did not finish. */
  async copyAfterObjects(objects: ObjectsHere | undefined): Promise<void> {
    await this.#requiring('lifecycle', () => this.#resumeLifecycle());
    await this.#readGrantsAgain();
    const remaining = this.#toCopy().filter(({ setting }) => setting.order !== 'before-objects');
    for (const wanted of remaining)
      await this.#reporting(wanted.name, async () =>
        this.#copy(await this.#restricted(wanted, objects), this.#obstacleTo(wanted, objects)),
      );
    await this.#requiring('lifecycle', () => this.#checkLifecycle());
    await this.#requiring('policy', () => this.#checkPolicy());
  }

  /** The source may withdraw access during a run. Resolves with the settings that it has tried to read. */
  async #readGrantsAgain(): Promise<readonly Wanted[]> {
    const earlier = [...this.#wanted.values()].filter(({ setting }) => decidesGrants(setting));
    for (const { name, setting } of earlier) {
      await this.#reporting(name, () => this.#read(name, setting));
      if (this.#failed.has(name)) this.#wanted.delete(name);
    }
    return earlier;
  }

  #find(name: string): Wanted | undefined {
    return this.#wanted.get(name);
  }

  #isSkipped(name: string): boolean {
    return this.#parts.skipped.includes(name);
  }

  #toCopy(): readonly Wanted[] {
    return [...this.#wanted.values()].filter(
      ({ name, setting }) => !this.#isSkipped(name) || setting.whenSkipped === 'copied',
    );
  }

  #obstacleTo({ name }: Wanted, objects: ObjectsHere | undefined): string | undefined {
    if (name === BLOCK) return this.#exposure('lifting its limits', objects);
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
    const exposure = this.#exposure('they', objects);
    if (exposure === undefined || !allowsAnything(value)) return wanted;
    const here = await this.#copies.get(wanted.setting);
    const known = this.#copies.known(name);
    if (isWritten(wanted, here, known) || !this.#copies.mayReplace(wanted, here, known)) return wanted;
    return withoutGrants(wanted, exposure);
  }

  /** Why new access could reach data that the source does not serve. `grant` is the subject of the text. */
  #exposure(grant: string, objects: ObjectsHere | undefined): string | undefined {
    if (this.#parts.overwrites) return undefined;
    if (objects === undefined) return `${grant} could give access to objects that this run has not compared`;
    if (objects.own !== 0 || objects.kept > 0) return `${grant} could give access to ${ONLY_HERE}`;
    if (objects.outdated === 0) return undefined;
    return `${grant} could give access to outdated copies; run the import again, or pass --overwrite`;
  }

  async #withdraw(name: string, setting: Setting): Promise<void> {
    const findWanted = async (): Promise<Wanted | undefined> => {
      const wanted = this.#find(name);
      return wanted && this.#withinBlock(wanted);
    };
    if (await withdrawAccess(this.#copies, { name, setting, isSkipped: this.#isSkipped(name), findWanted }))
      this.#parts.report.countSetting(this.#bucket, name);
  }

  async #withinBlock(wanted: Wanted): Promise<Wanted> {
    const isPolicy = wanted.name === 'policy' && wanted.value !== undefined;
    const missingBlock = isPolicy ? await this.#missingBlock() : undefined;
    return missingBlock === undefined ? wanted : withoutGrants(wanted, missingBlock);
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
    this.#wanted.set(name, { name, setting, document, sources: [document, digestOf(parsed)], ...parsed });
  }

  async #copy(wanted: Wanted, obstacle?: string): Promise<void> {
    const { name, value, leftOut } = wanted;
    const known = this.#copies.known(name);
    if ((value ?? leftOut ?? known) === undefined) return;
    const here = await this.#copies.get(wanted.setting);
    if (!this.#copies.mayReplace(wanted, here, known)) return this.#keep(wanted, known);
    const isNew = !isWritten(wanted, here, known);
    if (isNew) {
      const hindrance = hindranceTo(wanted, here, obstacle);
      if (hindrance !== undefined) return this.#leave(name, hindrance);
      await this.#write(wanted, here);
      if (value !== undefined) this.#parts.report.countSetting(this.#bucket, name);
    }
    await this.#copies.note(wanted, true);
    if (leftOut !== undefined) await this.#leave(name, leftOut);
    // This comes last, because the new policy may refuse its requests.
    if (isNew) await this.#announceIfPublic(wanted);
  }

  /** The source may have blocked public access for its whole account, which no bucket setting shows. */
  async #announceIfPublic({ name, value }: Wanted): Promise<void> {
    if (name !== 'policy' || typeof value !== 'string' || !allowsAnything(value)) return;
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
    const known = this.#copies.known('lifecycle');
    if (known === undefined) return;
    const here = await this.#lifecycleRules();
    if (here !== undefined && digestOf(here) === known.here && !this.#isCurrent('lifecycle', here, known))
      await this.#fail('lifecycle', OUTDATED);
  }

  async #checkPolicy(): Promise<void> {
    const known = this.#copies.known('policy');
    const here = await this.#grantsHere();
    if (typeof here !== 'string' || digestOf(here) !== known?.here) await this.#listWiderAccess();
    else if ((await this.#missingBlock()) !== undefined || !this.#isCurrent('policy', here, known))
      await this.#fail('policy', OUTDATED);
  }

  /** The policy here, unless it allows nothing. */
  async #grantsHere(): Promise<string | typeof HIDDEN_POLICY | undefined> {
    try {
      const here = (await this.#store.getBucketPolicy({ Bucket: this.#bucket }).catch(absent))?.Policy;
      return here !== undefined && allowsAnything(here) ? here : undefined;
    } catch (error) {
      if (isS3Error(error) && error.status === 403) return HIDDEN_POLICY;
      throw error;
    }
  }

  async #mayGrant(): Promise<boolean> {
    return this.#copies.wasCopied('policy') || (await this.#grantsHere()) !== undefined;
  }

  async #requireAcceptedAccess(): Promise<void> {
    await this.#listWiderAccess();
    if (this.#widerAccess?.isAccepted === false) throw new NotAcceptedError();
  }

  async #listWiderAccess(): Promise<void> {
    const here = await this.#grantsHere();
    const wanted = this.#find('policy');
    const theirs = (wanted && (await this.#withinBlock(wanted)).value) as string | undefined;
    if (
      here === undefined ||
      (here !== HIDDEN_POLICY && interimPolicy(here, theirs, this.#bucket) === here)
    ) {
      this.#widerAccess = undefined;
      return;
    }
    // `theirs` is no part of it, because MinIO sends its lists in another order each time.
    const state = digestOf([
      here === HIDDEN_POLICY ? '' : here,
      wanted?.document,
      await this.#missingBlock(),
    ]);
    if (state === this.#widerAccess?.state) return;
    const difference = { subject: { Bucket: this.#bucket }, item: ITEM.access, state };
    const isAccepted = await this.#parts.items.list(difference, await this.#reasonForAccess(here));
    this.#widerAccess = { state, isAccepted };
  }

  async #reasonForAccess(here: string | typeof HIDDEN_POLICY): Promise<string> {
    if (here === HIDDEN_POLICY) return `${WIDER_HERE}; allow your key for this cluster s3:GetBucketPolicy`;
    const isPublic = await this.#isPublic().catch(absentSetting);
    return `${WIDER_HERE}${isPublic === true ? ', and makes the bucket PUBLIC' : ''}; change that policy`;
  }

  /** Whether the setting here is, or has replaced, a copy of what the source has now. */
  #isCurrent(name: string, here: unknown, known: Known): boolean {
    const wanted = this.#find(name);
    return wanted !== undefined && (isFrom(wanted, known) || isDeepStrictEqual(here, wanted.value));
  }

  /** Keeps what a user set or deleted here. That is no failure if they replaced the import's result. */
  async #keep(wanted: Wanted, known: Known): Promise<void> {
    if (wanted.name === 'policy' && this.#widerAccess !== undefined) return;
    if (this.#copies.predatesRecovery(known)) return this.#leave(wanted.name, RECOVERED);
    if (isFrom(wanted, known) || isEmpty(wanted)) {
      this.#parts.report.addKeptSetting(this.#bucket, wanted.name);
      return;
    }
    await this.#leave(wanted.name, SET_HERE);
  }

  async #write(wanted: Wanted, here: unknown): Promise<void> {
    const { setting, value } = wanted;
    try {
      await this.#copies.put(wanted, value);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      // What an earlier import wrote may allow or delete more than the source does now.
      const substitutes = [value, here].map((one) => (one === undefined ? one : setting.narrow?.(one)));
      await this.#putFirstAccepted(wanted, [...substitutes.filter((one) => one !== undefined), undefined]);
      await this.#copies.note(wanted, false);
      throw error;
    }
  }

  async #putFirstAccepted(wanted: Wanted, values: readonly unknown[]): Promise<void> {
    for (const value of values) {
      try {
        await this.#copies.put(wanted, value);
        return;
      } catch (error) {
        if (!isRefusal(error) || value === undefined) throw error;
      }
    }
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

/** The policy, and the Block Public Access that may restrict it. */
function decidesGrants({ order, whenSkipped }: Setting): boolean {
  return typeof order !== 'string' && whenSkipped === 'read';
}

function isEmpty({ value, leftOut }: Wanted): boolean {
  return (value ?? leftOut) === undefined;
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

function disabled(rules: LifecycleRules): LifecycleRules {
  return rules.map((rule) => ({ ...rule, Status: 'Disabled' }));
}
