// Asks a destination whether it has the copy of a version.

import { NULL_VERSION } from '../../base/core/ids.ts';
import { versionsOfKey } from '../../objects/read/find-record.ts';
import type { SiteAnswer } from './remote-site.ts';
import { copyAt, type AddressedVersion, type CopyParts } from './version-to-copy.ts';

/** Sending a smaller version costs about as much as asking for it. */
export const WORTH_ASKING_BYTES = 1024 * 1024;
const VERSION_HEADER = 'x-amz-version-id';
const SECOND_MS = 1000;

/** False: the version is to be sent, if that is safe. */
export async function hasCopy(
  parts: Pick<CopyParts, 'metadata'>,
  version: AddressedVersion,
): Promise<boolean> {
  const { record, copy, destination, isCurrent } = version;
  if (copy?.version === undefined) {
    const isNew = copy === undefined && record.replication === 'PENDING';
    return isNew && record.size < WORTH_ASKING_BYTES ? false : hasVersion(version, record.versionId);
  }
  // An earlier release sent this version as if a client had written it.
  if (destination.store !== 'other') return copy.version !== '' && hasVersion(version, copy.version);
  // A noncurrent version could not be sent again, because it would become current.
  return !isCurrent || isUpToDate(parts, version);
}

async function hasVersion({ remote, key, record }: AddressedVersion, versionId: string): Promise<boolean> {
  const answer = await remote.send({ method: 'HEAD', key, query: { versionId } });
  if (answer.kind === 'refused') return record.deleteMarker === true && answer.status === 405;
  return answer.headers[VERSION_HEADER] === versionId;
}

/**
 * Whether a store that orders by arrival serves the current version, or something that a client wrote there
 * later.
 */
async function isUpToDate(
  { metadata }: Pick<CopyParts, 'metadata'>,
  version: AddressedVersion,
): Promise<boolean> {
  const { remote, bucket, key, record, arns } = version;
  const served = await remote.send({ method: 'HEAD', key });
  if (record.deleteMarker === true && served.kind === 'refused') return true;
  if (isCopyOf(served, record, arns)) return true;
  if (served.kind === 'refused' && served.headers?.[VERSION_HEADER] === undefined) return false;
  for await (const { record: other } of versionsOfKey(metadata, bucket.id, key))
    if (isCopyOf(served, other, arns)) return false;
  return mayBeNewer(served, record);
}

function isCopyOf(
  served: SiteAnswer,
  record: Pick<AddressedVersion['record'], 'copies' | 'etag'>,
  arns: readonly string[],
): boolean {
  const { version = '', etag = record.etag } = copyAt(record, arns) ?? {};
  if (version !== '' && served.headers?.[VERSION_HEADER] === version) return true;
  return served.kind === 'done' && served.headers.etag === `"${etag}"`;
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

/** `Last-Modified` has whole seconds only. */
function mayBeNewer({ headers }: SiteAnswer, { modified }: AddressedVersion['record']): boolean {
  const servedMs = Date.parse(headers?.['last-modified'] ?? '');
  return Number.isNaN(servedMs) || servedMs + SECOND_MS > Date.parse(modified);
}
