// Reports the progress of an import, what it left behind, the comparison of both sides, and the summary.

import { open, type FileHandle } from 'node:fs/promises';
import { counted, bytesText } from '../../../../base/core/amounts.ts';
import { messageOf } from '../../../../base/core/errors.ts';
import { systemClock } from '../../../../base/platform/clock.ts';
import { writeLines, type Output } from '../output.ts';
import type { Outcome } from './copier.ts';
import type { Totals } from './local-listing.ts';
import { defaultsLines, type SourceDefaults } from './source-defaults.ts';

/** On a terminal the line is redrawn. Otherwise a line is printed periodically. */
const DRAWN_EVERY_MS = 200;
const LOGGED_EVERY_MS = 10_000;
/** Further failures of objects, and the flags with their keys, appear only in the file. */
const SHOWN_FAILURES_MAX = 20;
const LOCKS_DROPPED =
  'are locked at the source but NOT here: to keep locks, import into a bucket that has Object Lock';
/** What a comparison of listings does not cover, by its name in the JSON. */
const NOT_CHECKED = {
  'hidden-keys':
    'keys that MinIO hides, such as data/x behind an object or delete marker "data". They are NOT copied. ' +
    "Before you give up MinIO's disks, search them as in docs/guide/migrate-from-minio.md",
  accounts: 'buckets that the source lists only for other accounts or keys (--config, --accounts, --bucket)',
  immutable: 'the content of the objects that match --immutable and were here already',
  losses:
    'whether the objects here can be read, which needs s3:GetBucketVersioning  (run `predastore lost list`)',
  versions: 'old versions, delete markers and bucket settings (--objects-only)',
  tags: 'changed tags of the objects that were here already (--recheck-tags compares them)',
} as const;

/** What was left behind: a bucket, an object, or a setting of either. */
export interface Subject {
  readonly Bucket: string;
  readonly Setting?: string;
  readonly Key?: string;
  readonly VersionId?: string;
}

interface Comparison {
  readonly Bucket: string;
  readonly Source: Totals;
  readonly Here: Totals;
  /** The entries of the source that are missing, different or unreadable here. */
  readonly Differences: number;
}

/**
 * `gone`: deleted at the source after the listing. `updated`: its tags or its lock were changed. `vanished`:
 * deleted at the source after an earlier import, and kept here. `onlyHere`: neither the source nor the
 * journal has it.
 */
type Counted = 'unchanged' | 'updated' | 'gone' | 'removed' | 'vanished' | 'onlyHere' | 'compared';

export class ImportReport {
  readonly #output: Output;
  readonly #failures: FileHandle;
  readonly #failureFile: string;
  readonly #startedMs = systemClock.monotonicMs();
  readonly #counts = { unchanged: 0, updated: 0, gone: 0, removed: 0, vanished: 0, onlyHere: 0, compared: 0 };
  readonly #copied = { objects: 0, bytes: 0, markers: 0, settings: 0, droppedLocks: 0, changedEtags: 0 };
  readonly #failed = { all: 0, settings: 0, withKey: 0 };
  readonly #comparisons: Comparison[] = [];
  readonly #publicBuckets: string[] = [];
  readonly #objectsOnlyBuckets: string[] = [];
  readonly #leftOutBuckets: string[] = [];
  readonly #keptSettings: Required<Pick<Subject, 'Bucket' | 'Setting'>>[] = [];
  /** The values of --accept that would cover failures of this run. */
  readonly #acceptable = new Set<string>();
  /** The values of --accept that were given, with how many differences each covered. */
  readonly #accepted = new Map<string, number>();
  readonly #notChecked: (keyof typeof NOT_CHECKED)[] = [];
  #defaults: SourceDefaults | undefined;
  #activity = { bucket: '', step: 'copying' };
  #sentBytes = 0;
  #printedMs = systemClock.monotonicMs();

  private constructor(output: Output, failures: FileHandle, failureFile: string) {
    this.#output = output;
    this.#failures = failures;
    this.#failureFile = failureFile;
  }

  /** `failureFile` receives one JSON line for each thing that was not copied. */
  static async open(output: Output, failureFile: string): Promise<ImportReport> {
    return new ImportReport(output, await open(failureFile, 'a', 0o600).then(emptied), failureFile);
  }

  get failed(): number {
    return this.#failed.all;
  }

  /** The failures other than those of settings. */
  get failedObjects(): number {
    return this.#failed.all - this.#failed.settings;
  }

  begin(bucket: string, step: 'copying' | 'comparing'): void {
    this.#activity = { bucket, step };
    this.#counts.compared = 0;
  }

  count(what: Counted, change = 1): void {
    this.#counts[what] += change;
    this.#show();
  }

  countCopied(outcome: Exclude<Outcome, { readonly kind: 'unchanged' }>): void {
    const copied = this.#copied;
    copied[outcome.kind === 'marker' ? 'markers' : 'objects'] += 1;
    if (outcome.kind === 'copied') {
      copied.bytes += outcome.sizeBytes;
      copied.droppedLocks += Number(outcome.dropsLock);
      copied.changedEtags += Number(outcome.changesEtag);
    }
    this.#show();
  }

  /** Keeps the progress moving during a large object. */
  countSent(bytes: number): void {
    this.#sentBytes += bytes;
    this.#show();
  }

  countSetting(bucket: string, name: string): void {
    this.#copied.settings += 1;
    this.note(`${bucket}: copied the setting ${name}`);
  }

  addPublicBucket(bucket: string): void {
    this.#publicBuckets.push(bucket);
    this.note(publicNotice(bucket));
  }

  /** The caller did not pass --objects-only, but may not set times in this bucket. */
  addObjectsOnlyBucket(bucket: string): void {
    this.#objectsOnlyBuckets.push(bucket);
  }

  /** The source has the bucket, and --bucket or --accounts does not select it. */
  addLeftOutBucket(bucket: string): void {
    this.#leftOutBuckets.push(bucket);
  }

  /** A user has changed or deleted the setting here. */
  addKeptSetting(Bucket: string, Setting: string): void {
    this.#keptSettings.push({ Bucket, Setting });
  }

  addComparison(comparison: Comparison): void {
    this.#comparisons.push(comparison);
  }

  countAccepted(flag: string): void {
    this.#accepted.set(flag, (this.#accepted.get(flag) ?? 0) + 1);
  }

  /** Call it after the last bucket. */
  addNotChecked(what: keyof typeof NOT_CHECKED): void {
    const concernsEarlierCopies = what === 'tags' || what === 'immutable';
    if (!concernsEarlierCopies || this.#counts.unchanged + this.#counts.updated > 0)
      this.#notChecked.push(what);
  }

  /** This cluster has not said whether the copies in some bucket can be read. */
  noteUnknownLosses(): void {
    if (!this.#notChecked.includes('losses')) this.#notChecked.push('losses');
  }

  setDefaults(defaults: SourceDefaults): void {
    this.#defaults = defaults;
  }

  /** The buckets that were listed on both sides. */
  get comparedBuckets(): readonly string[] {
    return this.#comparisons.map(({ Bucket }) => Bucket);
  }

  note(line: string): void {
    if (this.#output.isTerminal) this.#output.draw('');
    this.#output.log(line);
  }

  /** `cause` is an error or a text. `Accept` is the value of --accept that would cover the failure. */
  async fail(subject: Subject, cause: unknown, Accept?: string): Promise<void> {
    const failed = this.#failed;
    failed.all += 1;
    if (subject.Setting !== undefined) failed.settings += 1;
    const Reason = messageOf(cause);
    if (subject.Key !== undefined) failed.withKey += 1;
    const isShown = subject.Key === undefined || failed.withKey <= SHOWN_FAILURES_MAX;
    if (isShown) this.note(`not copied: ${subjectText(subject)}: ${Reason}`);
    if (Accept !== undefined && (isShown || !Accept.includes('/'))) this.#acceptable.add(Accept);
    await this.#failures.write(`${JSON.stringify({ ...subject, Reason, Accept })}\n`);
  }

  async end(): Promise<void> {
    await this.#failures.close();
    if (this.#output.isTerminal) this.#output.draw('');
    await writeLines(this.#output, this.#output.json ? [JSON.stringify(this.#document())] : this.#lines());
  }

  #document(): object {
    const [counts, copied] = [this.#counts, this.#copied];
    return {
      Copied: copied.objects,
      Bytes: copied.bytes,
      Unchanged: counts.unchanged,
      Removed: counts.removed,
      LeftHere: counts.vanished,
      OnlyHere: counts.onlyHere,
      NotCopied: this.#failed.all,
      LocksNotCopied: copied.droppedLocks,
      DeleteMarkersCopied: copied.markers,
      Updated: counts.updated,
      ETagsChanged: copied.changedEtags,
      SettingsCopied: copied.settings,
      SettingsNotCopied: this.#failed.settings,
      SettingsKept: this.#keptSettings,
      LeftOut: this.#leftOutBuckets,
      MadePublic: this.#publicBuckets,
      ObjectsOnly: this.#objectsOnlyBuckets,
      Comparison: this.#comparisons,
      Acceptable: [...this.#acceptable],
      Accepted: [...this.#accepted.keys()],
      NotChecked: this.#notChecked,
      SourceDefaults: this.#defaults,
    };
  }

  #lines(): readonly string[] {
    const [counts, copied] = [this.#counts, this.#copied];
    const others = [
      [copied.markers, 'delete markers copied'],
      [copied.settings, 'bucket settings copied'],
      [counts.updated, 'got the new tags or lock of their original'],
      [copied.changedEtags, 'have another ETag here than at the source'],
      [counts.gone, 'were deleted there meanwhile'],
      [counts.removed, 'removed here, as there'],
      [counts.vanished, 'are gone there and stay here (--delete removes them)'],
      [counts.onlyHere, 'exist only here, and are not known as copies (--delete lists them)'],
      [copied.droppedLocks, LOCKS_DROPPED],
      [this.#failed.all, `NOT copied: ${this.#failureFile}`],
    ] as const;
    return [
      ...this.#comparisons.flatMap(comparisonLines),
      `${counted(copied.objects, 'object')} copied (${bytesText(copied.bytes)})`,
      `${counts.unchanged} were here already`,
      ...others.filter(([count]) => count > 0).map(([count, text]) => `${count} ${text}`),
      ...(this.#acceptable.size === 0 ? [] : ['Once you have handled an item, accept it with its flag:']),
      ...[...this.#acceptable].map((flag) => `  --accept ${flag}`),
      ...[...this.#accepted].map(([flag, count]) => `${count} NOT copied and accepted: ${flag}`),
      ...this.#keptSettings.map((one) => `${subjectText(one)} was changed or deleted here, and stays so`),
      ...this.#leftOutBuckets.map((bucket) => `${bucket}: NOT copied, because the options do not select it`),
      ...this.#publicBuckets.map((bucket) => `${bucket} is now PUBLIC`),
      ...this.#objectsOnlyBuckets.map((bucket) => `${bucket}: old versions, times and settings NOT copied`),
      ...this.#notChecked.map((what) => `Not checked: ${NOT_CHECKED[what]}`),
      ...(this.#defaults === undefined ? [] : defaultsLines(this.#defaults)),
    ];
  }

  #show(): void {
    const nowMs = systemClock.monotonicMs();
    if (nowMs - this.#printedMs < (this.#output.isTerminal ? DRAWN_EVERY_MS : LOGGED_EVERY_MS)) return;
    this.#printedMs = nowMs;
    const { bucket, step } = this.#activity;
    const { unchanged, compared } = this.#counts;
    const { objects } = this.#copied;
    const seconds = (nowMs - this.#startedMs) / 1000;
    const rates = `${bytesText(this.#sentBytes / seconds)}/s, ${Math.round(objects / seconds)} objects/s`;
    const line =
      step === 'comparing'
        ? `${bucket}: ${compared} compared`
        : `${bucket}: ${objects} copied, ${unchanged} unchanged, ${this.failed} failed; ${bytesText(this.#sentBytes)}, ${rates}`;
    if (this.#output.isTerminal) this.#output.draw(line);
    else this.#output.log(line);
  }
}

/** The file is opened for appending, so that concurrent writes do not overlap. */
async function emptied(file: FileHandle): Promise<FileHandle> {
  await file.truncate();
  return file;
}

function publicNotice(bucket: string): string {
  return `${bucket}: the copied policy makes this bucket PUBLIC. If the source blocked that for its whole account, delete the policy here and pass --skip policy`;
}

function subjectText({ Setting, ...owner }: Subject): string {
  if (Setting !== undefined) return `the setting ${Setting} of ${subjectText(owner)}`;
  const { Bucket, Key, VersionId } = owner;
  if (Key === undefined) return Bucket;
  return `${Bucket}/${Key}${VersionId === undefined ? '' : ` (version ${VersionId})`}`;
}

function comparisonLines({ Bucket, Source, Here, Differences }: Comparison): readonly string[] {
  const text = ({ Objects, Versions, DeleteMarkers, Bytes }: Totals): string =>
    `${counted(Objects, 'object')}, ${counted(Versions, 'version')}, ${counted(DeleteMarkers, 'delete marker')}, ${bytesText(Bytes)}`;
  return [
    `${Bucket}: ${Differences === 0 ? 'every object that the source lists is here' : `${Differences} missing or different`}`,
    `  source: ${text(Source)}`,
    `  here:   ${text(Here)}`,
  ];
}
