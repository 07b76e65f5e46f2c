// Validates the replica headers that another site or an import sends with a version or a change, and checks
// that the caller may send them.

import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { REPLICA_SOURCES_MAX } from '../../../contracts/replica.ts';
import { invalidRequest, invalidArgument } from '../../../contracts/s3-errors.ts';
import { isVersionId, versionIdTimeMs } from '../../../base/core/ids.ts';
import type { Replica } from '../../../objects/object-store.ts';
import type { BucketRequest } from '../access/access.ts';
import type { ServiceParts } from '../handler.ts';
import { parseChecksum } from '../objects/checksums.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import { requireReplicaPermission, type ReplicaAction } from './permissions.ts';
import { isFutureStamp } from '../../../base/core/time-stamps.ts';
import { isoTimeMs } from '../../../base/core/time-text.ts';

type ReplicaFields = BucketRequest &
  Pick<
    RequestOf<'PutObject'>,
    `Replica${'VersionId' | 'Modified' | 'Arrived' | 'ETag' | 'Sources'}` | 'ImportedAs'
  > &
  Pick<RequestOf<'CompleteMultipartUpload'>, 'ReplicaChecksum'>;

const HEADER = 'x-predastore-replica-version';
const BUCKET_ID = /^[\w-]{1,64}$/;
const MODIFIED_HEADER = 'x-predastore-replica-modified';
const ARRIVED_HEADER = 'x-predastore-replica-arrived';
const ENTITY_TAG = /^[0-9a-f]{32}(-\d{1,5})?$/;

/** Nothing for a client's own request. */
export async function replicaIn(
  parts: ServiceParts,
  call: OperationCall,
  request: ReplicaFields,
  action: ReplicaAction,
): Promise<{ replica?: Replica }> {
  const { ReplicaVersionId: versionId, ReplicaModified: modified = '', ReplicaETag: etag } = request;
  if (versionId === undefined && request.ImportedAs === undefined) return {};
  const { bucket, isTimeTrusted } = await requireReplicaPermission(parts, call, request, action);
  const position = await positionIn(parts, bucket, request);
  if (etag !== undefined && !ENTITY_TAG.test(etag))
    throw invalidArgument('an entity tag has 32 hex digits', 'x-predastore-replica-etag', etag);
  const described = { ...(etag && { etag }), ...sourcesIn(request), ...checksumIn(request) };
  const times = { modified: timeIn(parts, modified), ...arrivalIn(parts, request, isTimeTrusted) };
  return { replica: { ...position, ...times, ...described } };
}

/** A trusted caller passes on the arrival of a version that an untrusted one sent to another site. */
function arrivalIn(
  parts: ServiceParts,
  { ReplicaArrived: text }: ReplicaFields,
  isTimeTrusted: boolean,
): Pick<Replica, 'arrived'> {
  const forwarded = text === undefined ? {} : { arrived: timeIn(parts, text, ARRIVED_HEADER) };
  return isTimeTrusted ? forwarded : { arrived: new Date(parts.time.latestMs()).toISOString() };
}

async function positionIn(
  parts: ServiceParts,
  bucket: BucketRecord,
  { ReplicaVersionId: versionId, ImportedAs: importedAs }: ReplicaFields,
): Promise<Pick<Replica, 'versionId' | 'nullVersion' | 'isImported'>> {
  if (importedAs === 'current') {
    if (versionId === undefined) return { isImported: true };
    throw invalidArgument('An object that is imported as current takes no version id.', HEADER, versionId);
  }
  await requireVersioning(parts, bucket, importedAs === undefined ? ['Enabled'] : ['Enabled', 'Suspended']);
  if (!isVersionId(versionId))
    throw invalidArgument('The replica version id is not valid.', HEADER, versionId);
  requireNotAhead(parts, versionIdTimeMs(versionId), HEADER, versionId);
  if (importedAs === undefined) return { versionId };
  return { versionId, isImported: true, ...(importedAs === 'null-version' && { nullVersion: true }) };
}

/** Without versioning a replica would replace an object that may exist nowhere else. */
async function requireVersioning(
  { buckets }: ServiceParts,
  bucket: BucketRecord,
  states: readonly BucketRecord['versioning'][],
): Promise<void> {
  if (states.includes(bucket.versioning)) return;
  // This node's view may lag behind the change.
  if (states.includes((await buckets.head(bucket.name))?.versioning)) return;
  throw invalidRequest('Destination bucket must have versioning enabled.');
}

function sourcesIn({ ReplicaSources: text }: ReplicaFields): Pick<Replica, 'sources'> {
  if (text === undefined) return {};
  const sources = text.split(',');
  if (sources.length <= REPLICA_SOURCES_MAX && sources.every((id) => BUCKET_ID.test(id))) return { sources };
  const expected = `the sources of a replica are at most ${REPLICA_SOURCES_MAX} bucket ids`;
  throw invalidArgument(expected, 'x-predastore-replica-sources', text);
}

function checksumIn({ ReplicaChecksum: text }: ReplicaFields): Pick<Replica, 'checksums'> {
  if (text === undefined) return {};
  const checksum = parseChecksum(text);
  if (checksum !== undefined) return { checksums: { [checksum.algorithm]: checksum.digest } };
  throw invalidArgument('a checksum has the form algorithm:base64', 'x-predastore-replica-checksum', text);
}

/**
 * The time after which a requested retention must end. That of a replica may have expired before the replica
 * arrives. `replicaHeader`: one for which the handler checks the permission to replicate.
 */
export function earliestRetentionMs({ nowMs }: ServiceParts, replicaHeader: string | undefined): number {
  return replicaHeader === undefined ? nowMs() : -Infinity;
}

/** When a change was made at another site; undefined: it is a client's own. */
export async function changeOfReplica(
  parts: ServiceParts,
  call: OperationCall,
  request: ReplicaFields,
): Promise<string | undefined> {
  const { ReplicaModified: modified } = request;
  if (modified === undefined) return undefined;
  await requireReplicaPermission(parts, call, request, 's3:ReplicateObject');
  return timeIn(parts, modified);
}

function timeIn(parts: ServiceParts, text: string, header = MODIFIED_HEADER): string {
  const timeMs = isoTimeMs(text);
  if (Number.isNaN(timeMs) || timeMs < 0)
    throw invalidArgument('The replica time is not valid.', header, text);
  requireNotAhead(parts, timeMs, header, text);
  return new Date(timeMs).toISOString();
}

/** A version from the future would hide subsequent writes. */
function requireNotAhead({ nowMs }: ServiceParts, timeMs: number, header: string, value: string): void {
  if (!isFutureStamp(timeMs, nowMs())) return;
  const message =
    'The replica is dated more than 15 minutes ahead of this site. Check the clocks of both sites.';
  throw invalidArgument(message, header, value);
}
