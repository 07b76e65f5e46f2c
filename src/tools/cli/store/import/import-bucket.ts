// Imports one bucket: creates it if necessary, copies its settings and objects, and compares both sides. An
// object that cannot be copied is reported and does not stop the import.

import type { Store } from '../../../../net/client/index.ts';
import { NULL_VERSION } from '../../../../base/core/ids.ts';
import { systemClock } from '../../../../base/platform/clock.ts';
import { Limiter } from '../../../../base/platform/limiter.ts';
import { inParallel } from '../../../../base/platform/parallel.ts';
import type { ObjectLockSettings } from '../../../../contracts/bucket-settings.ts';
import { isS3Error } from '../../../../contracts/s3-errors.ts';
import { given } from '../../../../s3/gateway/header-text.ts';
import { AdaptiveLimit } from '../../../../base/platform/adaptive-limit.ts';
import { BucketLosses, type LossParts } from './bucket-losses.ts';
import { BucketSettings, type ObjectsHere, type SettingsParts } from './bucket-settings.ts';
import { copyObject, DIFFERS, knownCopy, MISSING, objectDifference, type CopierParts } from './copier.ts';
import { copyVersion, hasCopy, servesAlike, versionDifference } from './copy-version.ts';
import { handleVanishedCopies, reportUnknownObjects, type DeletionParts } from './deleted-at-source.ts';
import {
  absent,
  needsCustomerKey,
  retrying,
  SourceError,
  SourceUnreachableError,
  stopIfFatal,
} from './failures.ts';
import type { Subject } from './import-report.ts';
import type { Journal } from './journal.ts';
import type { ListedEntry, UnreadableEntry } from './listed-entries.ts';
import { ITEM, NotAcceptedError } from './listed-items.ts';
import { addTo, LocalListing, noTotals, type LocalKey } from './local-listing.ts';
import { ObjectAcls } from './object-acls.ts';
import { ObjectTags } from './object-tags.ts';
import { abortUpload } from './send-object.ts';
import { servedVersions, type ListingProblems, type Unsettled } from './served-versions.ts';
import { targetOf, type Target } from './target.ts';
import { maySetTimes } from './time-permission.ts';
import { updateLock, updateTags } from './update-attributes.ts';
import { withIds, type SourceVersion } from './version-ids.ts';

const SMALL_BYTES_MAX = 64 * 1024;
const ACCESS_CHECK_INTERVAL_MS = 1000;
const LISTED_BUT_GONE = 'the source lists it, but answers that it does not exist';
const SERVES_OTHER = 'the source serves something else under this key than this cluster does';
const OBJECTS_ONLY =
  'old versions, times and settings are NOT copied, as with --objects-only, because this key may not set the ' +
  'time of an object. To copy them, import into an empty bucket with a key from ' +
  '`predastore key add --read-write --replication`.';

export interface ImportParts extends Omit<CopierParts, 'losses'>, SettingsParts, DeletionParts {
  readonly lossParts: LossParts;
  /** How many objects are copied concurrently. At most `min` of them exceed SMALL_BYTES_MAX. */
  readonly atOnce: { readonly min: number; readonly max: number };
  /** Copies no settings, versions or times. */
  readonly objectsOnly: boolean;
  /** Compares the tags of the objects that were copied before, and has the nodes check their shards. */
  readonly rechecksTags: boolean;
  /** Called when the bucket exists here, before anything is copied. */
  readonly onOpened: (bucket: string) => Promise<void>;
  /** Called for a bucket that the import has created, or in which it has found nothing but copies. */
  readonly onOnlyCopies: (bucket: string) => Promise<void>;
}

type EntryParts = ImportParts & Pick<CopierParts, 'losses'> & { readonly tags: ObjectTags };

/** An entry of the source's listing, and what this cluster has under its key. */
interface Pair {
  readonly entry: ListedEntry | SourceVersion;
  readonly local: LocalKey;
}

export async function importBucket(name: string, store: Store, asked: ImportParts): Promise<void> {
  const fail = async (error: unknown): Promise<false> => {
    stopIfFatal(error);
    if (!(error instanceof NotAcceptedError)) await asked.report.fail({ Bucket: name }, error);
    return false;
  };
  const parts = await openBucket(name, store, asked).catch(fail);
  if (parts === false) return;
  const settings = parts.objectsOnly ? undefined : new BucketSettings(parts, store, name);
  const target = await prepare(name, store, parts, settings).catch(fail);
  if (target === false) return;
  const objects = await importObjects(target, parts, settings).catch(fail);
  await settings?.copyAfterObjects(objects === false ? undefined : objects);
}

/** Creates the bucket if necessary. A caller that may not set times imports as with --objects-only. */
async function openBucket(name: string, store: Store, parts: ImportParts): Promise<ImportParts> {
  const { source, report } = parts;
  report.begin(name, 'copying');
  await source.requireBucket(name);
  if ((await store.headBucket({ Bucket: name }).catch(absent)) === undefined) {
    await parts.journal.forgetSettings(name);
    await createBucket(name, store, parts);
    await parts.onOnlyCopies(name);
  }
  await parts.onOpened(name);
  await parts.journal.noteBucket(name);
  if (parts.objectsOnly || (await maySetTimes(store, source, name))) return parts;
  report.note(`${name}: ${OBJECTS_ONLY}`);
  report.addObjectsOnlyBucket(name);
  return { ...parts, objectsOnly: true };
}

/** MinIO removes abandoned uploads by itself, so its buckets bring no rule for them. */
async function createBucket(Bucket: string, store: Store, { source, report }: ImportParts): Promise<void> {
  const options = { idempotencyKey: 'auto' } as const;
  try {
    await store.createBucket({ Bucket, ...(source.isMinio && { AbortAbandonedUploads: true }) }, options);
  } catch (error) {
    // Release 0.9.0 refuses that member below cluster version 5.
    if (!source.isMinio || !isS3Error(error) || error.code !== 'ValidationError') throw error;
    await store.createBucket({ Bucket }, options);
    report.note(`${Bucket}: unlike MinIO, it needs a lifecycle rule to remove abandoned uploads`);
  }
}

async function prepare(
  name: string,
  store: Store,
  parts: ImportParts,
  settings: BucketSettings | undefined,
): Promise<Target> {
  await (settings?.copyBeforeObjects() ?? BucketSettings.requireCurrentPolicy(parts, store, name));
  return targetOf(store, name, {
    keepsTimes: settings !== undefined,
    isVersioned: settings?.atSource('versioning') !== undefined,
    lock: settings?.atSource('object-lock') as ObjectLockSettings | undefined,
  });
}

async function importObjects(
  target: Target,
  parts: ImportParts,
  settings: BucketSettings | undefined,
): Promise<ObjectsHere> {
  const { journal, report, atOnce } = parts;
  const failedBefore = report.failedObjects;
  for (const upload of journal.uploads(target.bucket)) await abortUpload(journal, target, upload);
  const pairs = pairsOf(target, parts, new LocalListing(target), {
    onUnreadable: (entry) => failUnreadable(target, entry, parts),
  });
  const acls = lists(parts, ITEM.objectAcl) ? new ObjectAcls(parts, target.bucket) : undefined;
  const losses = await BucketLosses.open(parts.lossParts, target, parts.rechecksTags);
  const entryParts = { ...parts, losses, tags: new ObjectTags(parts, target.bucket) };
  const large = new Limiter(atOnce.min, atOnce.max);
  const small = new AdaptiveLimit(systemClock, atOnce.min, atOnce.max);
  await inParallel(
    withAccessChecked(withVisibilityChecked(pairs, target, entryParts), settings),
    async (pair) => {
      const copy = (): Promise<void> => importEntry(target, pair, entryParts);
      await (pair.entry.sizeBytes > SMALL_BYTES_MAX ? large.run(copy) : small.run(copy));
      await acls?.check(pair.entry);
    },
    atOnce.max,
  );
  await journal.written();
  const keptCopies = await handleVanishedCopies(target, parts);
  const { surplus, outdated } = await compare(target, parts);
  await reportUnknownObjects(target, parts);
  const own = Math.max(0, surplus - keptCopies);
  if (own === 0) await parts.onOnlyCopies(target.bucket);
  return { isComplete: report.failedObjects === failedBefore, own, kept: keptCopies, outdated };
}

function lists({ objectsOnly, skipped }: ImportParts, setting: string): boolean {
  return !objectsOnly && !skipped.includes(setting);
}

async function* pairsOf(
  { bucket, copiesVersions }: Target,
  { source }: ImportParts,
  here: LocalListing,
  problems: ListingProblems,
): AsyncGenerator<Pair> {
  const entries = copiesVersions
    ? withIds(servedVersions(source, bucket, problems))
    : source.objects(bucket, problems.onUnreadable);
  for await (const entry of entries) yield { entry, local: await here.at(entry.key) };
}

/** The journal keeps --delete from removing the copies of that key. */
async function failUnreadable(
  { bucket }: Target,
  { key, problem }: UnreadableEntry,
  { journal, items }: ImportParts,
): Promise<void> {
  if (journal.failureOf(bucket, key, undefined) === 'reported') return;
  await journal.noteFailed(bucket, key, undefined, 'reported');
  await items.list(
    { subject: { Bucket: bucket, Key: key }, state: problem },
    `the source lists it ${problem}`,
  );
}

/** A source omits from its headers what the key may not read, so the first object is asked for that. */
async function* withVisibilityChecked(
  pairs: AsyncIterable<Pair>,
  { bucket, copiesLocks }: Target,
  { source, tags }: EntryParts,
): AsyncGenerator<Pair> {
  let isChecked = !copiesLocks;
  for await (const pair of pairs) {
    if (!isChecked && !pair.entry.isMarker) {
      await source.requireLocksVisible(bucket, pair.entry);
      isChecked = true;
    }
    await tags.check(pair.entry);
    yield pair;
  }
}

/** A run can take hours, during which the source may become private and get new objects. */
async function* withAccessChecked(
  pairs: AsyncIterable<Pair>,
  settings: BucketSettings | undefined,
): AsyncGenerator<Pair> {
  let checkedMs = systemClock.monotonicMs();
  for await (const pair of pairs) {
    if (systemClock.monotonicMs() - checkedMs >= ACCESS_CHECK_INTERVAL_MS) {
      await settings?.followWithdrawals();
      checkedMs = systemClock.monotonicMs();
    }
    yield pair;
  }
}

async function importEntry(target: Target, pair: Pair, parts: EntryParts): Promise<void> {
  const { source, report, journal, items } = parts;
  const { entry } = pair;
  try {
    await retrying(() => copyEntry(target, pair, parts));
  } catch (error) {
    const isGone = error instanceof SourceError && error.status === 404;
    // The source may drop the connection for one object only.
    if (error instanceof SourceUnreachableError) await source.requireBucket(target.bucket);
    else stopIfFatal(error);
    await journal.noteFailed(target.bucket, entry.key, nameHereOf(entry), isGone ? 'gone' : 'reported');
    const subject = subjectOf(target, entry);
    if (isGone) report.count('gone');
    else if (needsCustomerKey(error))
      await items.list({ subject, item: ITEM.customerKey, state: entry.etag }, error);
    else await items.list({ subject, state: stateOf(entry) }, error);
  }
}

async function copyEntry(target: Target, { entry, local }: Pair, parts: EntryParts): Promise<void> {
  const outcome =
    'id' in entry
      ? await copyVersion(parts, target, entry, local)
      : await copyObject(parts, target, entry, local.current);
  if (outcome.kind === 'unchanged') await updateCopy(target, entry, outcome.versionId, parts);
  else parts.report.countCopied(outcome);
  const item = ITEM.checksum;
  if (outcome.kind === 'marker' || !outcome.dropsChecksum || !lists(parts, item)) return;
  const subject = { ...subjectOf(target, entry), Setting: item };
  await parts.items.list({ subject, item, state: entry.etag }, CHECKSUM_DROPPED);
}

const CHECKSUM_DROPPED =
  'the object is here without its checksum, usually because its parts could not be kept; upload it again if you need one';

async function updateCopy(
  target: Target,
  entry: ListedEntry,
  VersionId: string | undefined,
  parts: EntryParts,
): Promise<void> {
  const copy = { Bucket: target.bucket, Key: entry.key, ...given({ VersionId }) };
  const comparesTags = parts.rechecksTags && parts.tags.areReadable;
  const hasNewTags = !entry.isMarker && comparesTags && (await updateTags(parts.source, target, entry, copy));
  const hasNewLock = !entry.isMarker && target.copiesLocks && (await updateLock(parts, target, entry, copy));
  parts.report.count(hasNewTags || hasNewLock ? 'updated' : 'unchanged');
}

interface Comparison extends Pick<ObjectsHere, 'outdated'> {
  /** The versions here that are no copy of what the source lists. */
  readonly surplus: number;
}

/** Lists both sides again. An entry whose copy failed in this run was reported already. */
async function compare(target: Target, parts: ImportParts): Promise<Comparison> {
  const { journal, report, items } = parts;
  const { bucket } = target;
  report.begin(bucket, 'comparing');
  // A disk may have been lost during the run.
  const losses = await BucketLosses.open(parts.lossParts, target, false);
  const [here, Source] = [new LocalListing(target), noTotals()];
  let [Differences, copies, outdated] = [0, 0, 0];
  const onUnreadable = (entry: UnreadableEntry): Promise<void> => {
    Differences += 1;
    return failUnreadable(target, entry, parts);
  };
  const onUnsettled = async ({ key, served }: Unsettled): Promise<void> => {
    const local = await here.at(key);
    if (servesAlike(journal, target, served, local)) return;
    Differences += 1;
    outdated += Number(local.current !== undefined);
    const subject = { Bucket: bucket, Key: key };
    await items.list({ subject, state: served ? stateOf(served) : '', mayBeRace: true }, SERVES_OTHER);
  };
  for await (const { entry, local } of pairsOf(target, parts, here, { onUnreadable, onUnsettled })) {
    addTo(Source, entry);
    report.count('compared');
    const difference =
      'id' in entry
        ? await versionDifference({ journal, losses }, target, entry, local)
        : await objectDifference({ journal, losses }, target, entry, local.current);
    if (!entry.isMarker)
      copies += Number(difference === undefined || (await isCopied(journal, target, { entry, local })));
    const failure = journal.failureOf(bucket, entry.key, nameHereOf(entry));
    // The Go version answers with 404 if it cannot read its metadata, so an earlier copy may be outdated.
    const problem = failure === 'gone' ? LISTED_BUT_GONE : difference;
    if ((failure ?? problem) === undefined) continue;
    Differences += 1;
    outdated += Number(local.current !== undefined);
    if (failure !== 'reported' && problem !== undefined) await listDifference(target, entry, problem, parts);
  }
  const Here = await here.totals();
  report.addComparison({ Bucket: bucket, Source, Here, Differences });
  // A listing of objects omits the noncurrent versions.
  const omitsVersions = target.hasVersions && !target.copiesVersions;
  const all = omitsVersions ? await new LocalListing({ ...target, copiesVersions: true }).totals() : Here;
  return { surplus: all.Versions - copies, outdated };
}

async function listDifference(
  target: Target,
  entry: ListedEntry,
  problem: string,
  { report, items }: ImportParts,
): Promise<void> {
  // The failed read was counted as a deletion at the source.
  if (problem === LISTED_BUT_GONE) report.count('gone', -1);
  const mayBeRace = [MISSING, DIFFERS, LISTED_BUT_GONE].includes(problem);
  await items.list({ subject: subjectOf(target, entry), state: stateOf(entry), mayBeRace }, problem);
}

/** Whether this cluster has a copy of an entry, even if that is outdated or not current. */
async function isCopied(journal: Journal, target: Target, { entry, local }: Pair): Promise<boolean> {
  if ('id' in entry) return hasCopy(journal, target, entry, local);
  return knownCopy(journal, target, local.current) !== undefined;
}

/** The time is left out, because some stores list that of the request. */
function stateOf({ etag, sizeBytes }: ListedEntry): string {
  return `${etag} ${sizeBytes}`;
}

function nameHereOf(entry: Pair['entry']): string | undefined {
  if (!('id' in entry)) return undefined;
  return entry.versionId === NULL_VERSION ? NULL_VERSION : entry.id;
}

function subjectOf({ bucket }: Target, { key, versionId }: ListedEntry): Subject {
  return { Bucket: bucket, Key: key, ...given({ VersionId: versionId }) };
}
