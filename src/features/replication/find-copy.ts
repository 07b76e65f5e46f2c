// Asks a destination whether it has the copy of a version, and whether a copy would replace newer data there.

import { isLaterVersion, NULL_VERSION } from '../../base/core/ids.ts';
import { httpTimeMs, isoTimeMs } from '../../base/core/time-text.ts';
import { versionsOfKey } from '../../objects/read/find-record.ts';
import { hasExpired } from './outdated-properties.ts';
import type { SiteAnswer, SiteRefusal } from './remote-site.ts';
import { copyAt, type AddressedVersion, type CopyParts, type VersionToCopy } from './version-to-copy.ts';

/** Sending a smaller version costs about as much as asking for it. */
export const WORTH_ASKING_BYTES = 1024 * 1024;
const VERSION_HEADER = 'x-amz-version-id';
const SECOND_MS = 1000;

/** False: the version is to be sent, if that is safe. A refusal: the store does not tell. */
export async function hasCopy(
  parts: Pick<CopyParts, 'metadata'>,
  version: AddressedVersion,
): Promise<boolean | SiteRefusal> {
  const { record, copy, destination } = version;
  if (copy?.version === undefined) {
    const isNew = copy === undefined && record.replication === 'PENDING';
    if (isNew && record.size < WORTH_ASKING_BYTES) return false;
    if (await hasVersion(version, record.versionId)) return true;
    return version.isRefill === true && (await isNullVersionThere(version)) === true;
  }
  // An earlier release sent this version as if a client had written it.
  if (destination.store !== 'other') return copy.version !== '' && hasVersion(version, copy.version);
  return hasNamedCopy(parts, version, copy.version);
}

/** `copyId` is the id that another kind of store has given the copy. */
async function hasNamedCopy(
  parts: Pick<CopyParts, 'metadata'>,
  version: AddressedVersion,
  copyId: string,
): Promise<boolean | SiteRefusal> {
  const lost = await isLost(parts, version, copyId);
  if (lost !== false) return lost === true ? false : lost;
  return !version.isCurrent || isUpToDate(parts, version);
}

/**
 * If a copy is missing below newer data, and the bucket is not younger than the version, the store's own
 * clients or rules have removed it.
 */
async function isLost(
  parts: Pick<CopyParts, 'metadata'>,
  version: AddressedVersion,
  copyId: string,
): Promise<boolean | SiteRefusal> {
  const { destination, remote, key, record } = version;
  if (copyId === '' || destination.isUnversioned === true) {
    const isNewest = record.deleteMarker !== true && !hasNewerCopy(version);
    return isNewest && isEmpty(await remote.send({ method: 'HEAD', key }));
  }
  return isVersionLost(parts, version, copyId);
}

/** A refusal does not show that the copy is missing, and a second one would lack its ACL and its locks. */
async function isVersionLost(
  parts: Pick<CopyParts, 'metadata'>,
  version: AddressedVersion,
  copyId: string,
): Promise<boolean | SiteRefusal> {
  const { destination, remote, key, record } = version;
  const answer = await remote.send({ method: 'HEAD', key, query: { versionId: copyId } });
  if (showsVersion(answer, record, copyId)) return false;
  const { createdMs = destination.failure === undefined ? 0 : Infinity } = destination;
  const isBucketYounger = createdMs > isoTimeMs(record.modified);
  if (answer.kind === 'refused' && isDenied(answer)) {
    const served = await remote.send({ method: 'HEAD', key });
    // The key of the site may only write.
    if (isDenied(served)) return isBucketYounger || unlessCurrent(version, answer) === false;
    if (!isEmpty(served)) return answer;
  }
  return isBucketYounger || (await isOvertaken(parts, version)) === false;
}

/** Whether a store without versions now has another object in the place of the copy. */
export async function isReplaced(version: AddressedVersion): Promise<boolean | SiteRefusal> {
  const { remote, key, record, arns, copy } = version;
  if (copy?.version !== '') return false;
  if (hasNewerCopy(version)) return true;
  const served = await remote.send({ method: 'HEAD', key });
  if (served.kind === 'refused' && isDenied(served)) return unlessCurrent(version, served);
  return !isCopyOf(served, record, arns);
}

/**
 * Another store refuses a retention that has ended, so it may miss that a client has shortened one. Its lock
 * is not removed, because its own clients may have set it.
 */
export async function keepsLongerRetention(
  parts: Pick<CopyParts, 'clock'>,
  { destination, remote, key, record, copy }: AddressedVersion,
): Promise<boolean> {
  const versionId = copy?.version ?? '';
  if (destination.store !== 'other' || versionId === '' || !hasExpired(parts, record)) return false;
  const { headers } = await remote.send({ method: 'HEAD', key, query: { versionId } });
  return isoTimeMs(String(headers?.['x-amz-object-lock-retain-until-date'])) > parts.clock.nowMs();
}

function hasNewerCopy({ arns, newerCopies }: AddressedVersion): boolean {
  return arns.some((arn) => newerCopies.has(arn));
}

/** Whether a store that orders by arrival has a newer version, which this one would hide or replace. */
export async function isOvertaken(
  parts: Pick<CopyParts, 'metadata'>,
  version: AddressedVersion,
): Promise<boolean | SiteRefusal> {
  const { destination, remote, key, record, copy } = version;
  if (destination.store !== 'other') return false;
  // If the store has lost this copy, it may have lost the newer ones too, whatever their records say.
  const verdict = (copy?.version ?? '') === '' ? isOvertakenByRecords(version) : undefined;
  if (verdict !== undefined) return verdict;
  const served = await remote.send({ method: 'HEAD', key });
  if (served.kind === 'refused' && isDenied(served)) return unlessCurrent(version, served);
  if (isEmpty(served)) return false;
  const original = await originalOf(parts, version, served);
  if (original === undefined) return mayBeNewer(served, record);
  return isLaterVersion(original.versionId ?? '', record.versionId);
}

/**
 * Undefined if the records cannot tell. First attempts are made in order. Before a later one, an expiry or a
 * discard may have removed the record of a newer copy. Both leave a delete marker only if that version was
 * current, and a store without versions would lose the copy.
 */
function isOvertakenByRecords(version: AddressedVersion): boolean | undefined {
  const { record, arns, isKeyDeleted, isCurrent, destination } = version;
  if (hasNewerCopy(version)) return true;
  const isFirstAttempt = record.replication === 'PENDING' && copyAt(record, arns) === undefined;
  const isHarmless = !isKeyDeleted && (isCurrent || destination.isUnversioned !== true);
  return isFirstAttempt || isHarmless ? false : undefined;
}

async function hasVersion({ remote, key, record }: AddressedVersion, versionId: string): Promise<boolean> {
  return showsVersion(await remote.send({ method: 'HEAD', key, query: { versionId } }), record, versionId);
}

function showsVersion(answer: SiteAnswer, record: AddressedVersion['record'], versionId: string): boolean {
  if (answer.kind === 'refused') return record.deleteMarker === true && answer.status === 405;
  return answer.headers[VERSION_HEADER] === versionId;
}

/**
 * Whether a store that orders by arrival serves the current version, or something that a client wrote there
 * later.
 */
async function isUpToDate(parts: Pick<CopyParts, 'metadata'>, version: AddressedVersion): Promise<boolean> {
  const { remote, key, record, arns } = version;
  const served = await remote.send({ method: 'HEAD', key });
  if (isDenied(served)) return false;
  if (record.deleteMarker === true && served.kind === 'refused') return true;
  if (isCopyOf(served, record, arns)) return !mayBeUnrecordedCopy(served, version);
  if (isEmpty(served) || (await originalOf(parts, version, served)) !== undefined) return false;
  return mayBeNewer(served, record);
}

/** The reply to a repeated copy may have been lost. That copy would get no later change. */
function mayBeUnrecordedCopy(served: SiteAnswer, { copy, destination }: AddressedVersion): boolean {
  const hasId = copy?.state === 'PENDING' && copy.version !== '' && destination.isUnversioned !== true;
  return hasId && served.headers?.[VERSION_HEADER] !== copy.version;
}

/** The store does not tell what it has. AWS also answers so for a missing key, without s3:ListBucket. */
function isDenied(served: SiteAnswer): boolean {
  return served.kind === 'refused' && served.status !== 404;
}

/** Without knowing what the store has, only the current object may be written. */
function unlessCurrent(version: AddressedVersion, refusal: SiteRefusal): false | SiteRefusal {
  return version.isCurrent && !version.isKeyDeleted ? false : refusal;
}

/** The key has neither an object nor a delete marker. */
function isEmpty(served: SiteAnswer): boolean {
  return served.kind === 'refused' && served.headers?.[VERSION_HEADER] === undefined;
}

/** The newest version here of which the store serves a copy. */
async function originalOf(
  { metadata }: Pick<CopyParts, 'metadata'>,
  { bucket, key, arns }: AddressedVersion,
  served: SiteAnswer,
): Promise<Pick<VersionToCopy['record'], 'versionId'> | undefined> {
  let withSameEtag: VersionToCopy['record'] | undefined;
  for await (const { record } of versionsOfKey(metadata, bucket.id, key)) {
    if (hasIdOf(served, record, arns)) return record;
    if (isCopyOf(served, record, arns)) withSameEtag ??= record;
  }
  return withSameEtag;
}

function hasIdOf(
  served: SiteAnswer,
  record: Pick<VersionToCopy['record'], 'copies'>,
  arns: readonly string[],
): boolean {
  const { version = '' } = copyAt(record, arns) ?? {};
  return version !== '' && served.headers?.[VERSION_HEADER] === version;
}

function isCopyOf(
  served: SiteAnswer,
  record: Pick<AddressedVersion['record'], 'copies' | 'etag'>,
  arns: readonly string[],
): boolean {
  const { etag = record.etag } = copyAt(record, arns) ?? {};
  return hasIdOf(served, record, arns) || (served.kind === 'done' && served.headers.etag === `"${etag}"`);
}

/**
 * An earlier release puts every replica above an object from before versioning, even if that object is newer.
 */
export async function wouldHideNullVersion({
  destination,
  remote,
  key,
  record,
}: AddressedVersion): Promise<boolean> {
  if (destination.store !== 'earlier-predastore') return false;
  const served = await remote.send({ method: 'HEAD', key });
  return (
    served.kind === 'done' && served.headers[VERSION_HEADER] === NULL_VERSION && mayBeNewer(served, record)
  );
}

/** Whether the destination has the original of this replica, and its clients know it as `null`. */
export async function isNullVersionThere(version: AddressedVersion): Promise<boolean | SiteRefusal> {
  const { destination, remote, key, record } = version;
  if (destination.store === 'other' || record.replication !== 'REPLICA') return false;
  const served = await remote.send({ method: 'HEAD', key, query: { versionId: NULL_VERSION } });
  // A delete marker answers 405.
  if (served.kind === 'refused') return isDenied(served) && served.status !== 405 ? served : false;
  const isSameTime = served.headers['last-modified'] === new Date(isoTimeMs(record.modified)).toUTCString();
  return isSameTime && served.headers.etag === `"${record.etag}"`;
}

/** `Last-Modified` has whole seconds only. */
function mayBeNewer({ headers }: SiteAnswer, { modified }: AddressedVersion['record']): boolean {
  const servedMs = httpTimeMs(headers?.['last-modified'] ?? '');
  return Number.isNaN(servedMs) || servedMs + SECOND_MS > isoTimeMs(modified);
}
