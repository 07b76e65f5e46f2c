// Copies the current object of a key, for buckets whose versions are not copied.
//
// An object that was changed in this cluster is not overwritten without --overwrite. A lost object is
// written again if it was a copy, or has the ETag of the source.

import { createHash } from 'node:crypto';
import { collect } from '../../../../base/core/body.ts';
import { systemClock } from '../../../../base/platform/clock.ts';
import { S3Error, isS3Error } from '../../../../contracts/s3-errors.ts';
import type { BucketLosses } from './bucket-losses.ts';
import { localEtagOf, type Copied, type Journal } from './journal.ts';
import type { ListedEntry } from './listed-entries.ts';
import { localVersion, type Local } from './local-listing.ts';
import { sendObject, WHOLE_BYTES_MAX, type Placement, type SenderParts, type Sent } from './send-object.ts';
import { isChecksumDropped } from './source-checksum.ts';
import { bodyOf, hasSameHeaders, openObject, type SourceObject } from './source-object.ts';
import type { Target } from './target.ts';

/** `unchanged`: the object was already copied, and is the version `versionId` here. */
export type Outcome =
  | Sent
  | { readonly kind: 'marker' }
  | { readonly kind: 'unchanged'; readonly versionId?: string; readonly dropsChecksum: boolean };

export interface CopierParts extends SenderParts {
  /** Whether a key is written only once, so that an object of the same size need not be read again. */
  readonly isImmutable: (key: string) => boolean;
  readonly overwrites: boolean;
  readonly losses: BucketLosses;
}

/** What a dry run expects. `keep`: the object was written here, and the run fails if it differs. */
export type Plan = 'copy' | 'replace' | 'keep';
export type PlanParts = Pick<CopierParts, 'journal' | 'isImmutable' | 'overwrites' | 'losses'>;

/** The local object, and what the journal remembers of it. */
interface State {
  readonly here: Local | undefined;
  readonly known: Copied | undefined;
  readonly isLost?: boolean;
}

export async function copyObject(
  parts: CopierParts,
  target: Target,
  entry: ListedEntry,
  here: Local | undefined,
): Promise<Outcome> {
  const { journal } = parts;
  const known = knownCopy(journal, target, here);
  const isLost = await parts.losses.isLost(here);
  if (isLost || known === undefined || !(isListedAlike(entry, here) || isUnchanged(parts, known, entry)))
    return copyOrFindEqual(parts, target, entry, { here, known, isLost });
  // The journal has an outdated ETag if the source replaced the object between the listing and the read.
  await journal.note(target.bucket, entry.key, { ...known, etag: entry.etag });
  return { kind: 'unchanged', dropsChecksum: known.dropsChecksum === true };
}

/** What `copyObject` would do, if anything. Like that, it notes that the source still lists the key. */
export async function planObject(
  parts: PlanParts,
  target: Pick<Target, 'bucket'>,
  entry: ListedEntry,
  here: Local | undefined,
): Promise<Plan | undefined> {
  const known = knownCopy(parts.journal, target, here);
  if (here === undefined) return 'copy';
  const isLost = (await parts.losses.lossOf(here)) === 'lost';
  if (known === undefined)
    return parts.overwrites || (isLost && here.etag === entry.etag) ? 'replace' : 'keep';
  await parts.journal.note(target.bucket, entry.key, known);
  return !isLost && (isListedAlike(entry, here) || isUnchanged(parts, known, entry)) ? undefined : 'replace';
}

/** Compares the listings of both sides. Returns undefined if they agree, and the copy can be read. */
export async function objectDifference(
  { journal, losses }: Pick<PlanParts, 'journal' | 'losses'>,
  target: Target,
  entry: ListedEntry,
  here: Local | undefined,
): Promise<string | undefined> {
  if (here === undefined) return MISSING;
  const etag = knownCopy(journal, target, here)?.etag ?? here.etag;
  return here.sizeBytes === entry.sizeBytes && etag === entry.etag ? losses.problemOf(here) : DIFFERS;
}

export const MISSING = 'it is missing here';
export const DIFFERS = 'it differs here';

/** The journal entry applies only if the local object has not been replaced or deleted since. */
export function knownCopy(
  journal: Journal,
  { bucket }: Pick<Target, 'bucket'>,
  here: Local | undefined,
): Copied | undefined {
  if (here === undefined) return undefined;
  const remembered = journal.get(bucket, here.key);
  return remembered && localEtagOf(remembered) === here.etag ? remembered : undefined;
}

/** A copy that has the ETag and the time of its original needs no further proof, however recent it is. */
function isListedAlike({ etag, timeMs }: ListedEntry, here: Local | undefined): boolean {
  return here?.etag === etag && here.timeMs === timeMs;
}

/**
 * Whether this run's listing shows that the object is the one that was copied. Neither the time nor the ETag
 * suffices alone, because some stores never change one of them.
 */
function isUnchanged(
  { isImmutable }: PlanParts,
  known: Copied,
  { key, sizeBytes, etag, modifiedMs }: ListedEntry,
): boolean {
  if (known.sizeBytes !== sizeBytes || known.etag !== etag) return false;
  return isImmutable(key) || (modifiedMs !== undefined && known.modifiedMs === modifiedMs);
}

/** What was written here since the listing may be this copy, from an attempt that got no answer. */
async function copyOrFindEqual(
  parts: CopierParts,
  target: Target,
  entry: ListedEntry,
  state: State,
): Promise<Outcome> {
  try {
    return await copyUnlessEqual(parts, target, entry, state);
  } catch (error) {
    if (!isS3Error(error) || error.status !== 412) throw error;
    const here = await localVersion(target, entry.key, undefined);
    if (here === undefined || here.etag === state.here?.etag) throw error;
    return copyUnlessEqual(parts, target, entry, { here, known: undefined });
  }
}

async function copyUnlessEqual(
  parts: CopierParts,
  target: Target,
  entry: ListedEntry,
  state: State,
): Promise<Outcome> {
  const { here, known } = state;
  let found = await openObject(parts.source, target, entry);
  const note = (copied: Pick<Copied, 'sizeBytes' | 'md5' | 'localEtag' | 'dropsChecksum'>): Promise<void> =>
    parts.journal.note(target.bucket, entry.key, {
      ...copied,
      properties: digestOfProperties(found),
      etag: entry.etag,
      ...(entry.modifiedMs !== undefined && { modifiedMs: entry.modifiedMs }),
    });
  try {
    let whole: Buffer | undefined;
    if (here?.sizeBytes === found.sizeBytes && mayBeEqual(target, found, state)) {
      const { sizeBytes } = found;
      whole = sizeBytes <= WHOLE_BYTES_MAX ? await collect(bodyOf(found), sizeBytes) : undefined;
      const md5 = await digestOfBody(whole === undefined ? bodyOf(found) : [whole]);
      if (await isEqual(target, found, md5, { here, known })) {
        const dropsChecksum = await lacksChecksum(target, here, found);
        await note({ sizeBytes, md5, localEtag: here.etag, dropsChecksum });
        return { kind: 'unchanged', dropsChecksum };
      }
      if (whole === undefined) found = await openObject(parts.source, target, entry);
    }
    const placement = placementOf(parts, target, found, state);
    const sent = await sendObject(parts, { target, entry, found, whole, placement });
    const { sizeBytes, md5, localEtag, dropsChecksum } = sent;
    await note({ sizeBytes, md5, localEtag, dropsChecksum });
    return sent;
  } catch (error) {
    found.answer.destroy();
    throw isS3Error(error) && error.status === 412 ? changedHere() : error;
  }
}

/** Throws if the object here is not the import's own. */
function placementOf(
  { overwrites }: CopierParts,
  { keepsTimes }: Target,
  found: SourceObject,
  state: State,
): Placement {
  const { here } = state;
  if (isForeign(state, found.etag) && !overwrites) throw changedHere();
  const condition = here === undefined ? { IfNoneMatch: '*' } : { IfMatch: `"${here.etag}"` };
  // Caches, lifecycle rules and the rebuild of metadata rely on an object being newer than the one before it.
  const timeMs = Math.max(found.timeMs ?? systemClock.nowMs(), (here?.timeMs ?? 0) + 1);
  return {
    ...(!overwrites && condition),
    ...(keepsTimes && { ImportedAs: 'current', ReplicaModified: new Date(timeMs).toISOString() }),
  };
}

function isForeign({ here, known, isLost }: State, sourceEtag: string): boolean {
  return here !== undefined && known === undefined && !(isLost === true && here.etag === sourceEtag);
}

export function changedHere(): S3Error {
  const message =
    'it was written here too, and differs; --overwrite replaces it with the object from the source';
  return new S3Error('PreconditionFailed', message);
}

/** Asks this cluster only for what the journal does not know. `md5` is that of the source's body. */
async function isEqual(
  { bucket, store }: Target,
  found: SourceObject,
  md5: string,
  { here: { key, etag }, known }: State & { readonly here: Local },
): Promise<boolean> {
  if (known !== undefined) return md5 === etag || md5 === known.md5;
  const object = { Bucket: bucket, Key: key, IfMatch: `"${etag}"` };
  if (!hasSameHeaders(found, await store.headObject(object))) return false;
  return md5 === etag || md5 === (await digestOfBody((await store.getObject(object)).Body));
}

async function lacksChecksum(
  { store, bucket }: Target,
  { key }: Local,
  { checksum }: SourceObject,
): Promise<boolean> {
  if (checksum === undefined) return false;
  return isChecksumDropped(
    checksum,
    await store.headObject({ Bucket: bucket, Key: key, ChecksumMode: 'ENABLED' }),
  );
}

async function digestOfBody(body: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<string> {
  const hash = createHash('md5');
  for await (const piece of body) hash.update(piece);
  return hash.digest('hex');
}

function digestOfProperties({ properties }: SourceObject): string {
  return createHash('md5').update(JSON.stringify(properties)).digest('hex');
}

/** An object that was written again with the same bytes has a new time, from which lifecycle rules count. */
function mayBeEqual({ keepsTimes }: Target, found: SourceObject, { here, known, isLost }: State): boolean {
  if (isLost === true) return false;
  if (known === undefined) return true;
  const isNewer = keepsTimes && (found.timeMs ?? 0) > (here?.timeMs ?? 0);
  return !isNewer && known.properties === digestOfProperties(found);
}
