// Decides whether a version may be removed, and whether other sites follow the removal.
//
// A remover asks `removalVerdict`, and makes its commit conditional on the record that it passed in. Only a
// discard does not ask, because nothing can stop it.
//
//   cause     locks that stop it                 waits for replication   its delete marker is replicated
//   client    all, or GOVERNANCE is bypassed     no                      yes
//   expiry    all, unless the data stays         yes                     no
//   discard   none, because the data is gone     no                      no
//
// A delete marker shows its cause in fields that every release writes and keeps, so the rule also holds for
// old markers. docs/internals/metadata-formats.md specifies them.

import { hash } from 'node:crypto';
import type { BucketRecord, ObjectRecord } from '../contracts/records.ts';
import { hasRandomPart } from '../base/core/ids.ts';
import type { TrustedTime } from '../base/platform/trusted-time.ts';
import { prefixOf } from './expiry.ts';
import { lockVerdict } from './object-lock.ts';

type Version = Omit<ObjectRecord, 'blobs' | 'parts'>;
type Marker = Pick<Version, 'deleteMarker' | 'versionId' | 'request' | 'replication' | 'copies'>;

const EXPIRY_REQUEST = /^lifecycle-[0-9a-f]{16}$/;
const CLIENT_PREFIX = 'client-';

export type Removal =
  | { readonly cause: 'client'; readonly bypassesGovernance?: boolean | undefined }
  | {
      readonly cause: 'expiry';
      /** See `ReplicationClaim`. */
      readonly isClaimed: boolean;
      /** The rule only adds a delete marker, or changes the storage class. */
      readonly keepsData?: boolean;
    };

export function removalVerdict(
  version: Parameters<typeof lockVerdict>[0],
  removal: Removal,
  time: TrustedTime,
): 'free' | 'locked' | 'unreplicated' {
  if (removal.cause === 'expiry' && removal.isClaimed) return 'unreplicated';
  if (removal.cause === 'expiry' && removal.keepsData === true) return 'free';
  const lock = lockVerdict(version, time);
  const isBypassed = lock === 'governed' && removal.cause === 'client' && removal.bypassesGovernance === true;
  return lock === 'free' || isBypassed ? 'free' : 'locked';
}

/** Whether another site may still need a version of one bucket from this site. */
export type ReplicationClaim = (key: string, version: Version) => boolean;

/** Lets the replication feature, which knows the sites, say which versions they need. */
export class ReplicationClaims {
  /** Until the feature has started, every version of a bucket with replication rules is claimed. */
  source: (bucket: BucketRecord) => Promise<ReplicationClaim> = () => Promise.resolve(() => true);

  on(bucket: BucketRecord): Promise<ReplicationClaim> {
    return bucket.settings?.replication === undefined ? Promise.resolve(() => false) : this.source(bucket);
  }
}

/**
 * `possible-expiry`: a release up to 0.7.0 has tried to replicate the marker, which overwrote its cause, and
 * the bucket has a lifecycle rule that could have written it. `client` also stands for a version with data.
 */
export function markerCause(
  bucket: BucketRecord,
  key: string,
  { deleteMarker, versionId, request, replication, copies }: Marker,
): Removal['cause'] | 'discard' | 'possible-expiry' {
  if (deleteMarker !== true || replication === 'REPLICA') return 'client';
  if (EXPIRY_REQUEST.test(request)) return 'expiry';
  if (versionId !== undefined && !hasRandomPart(versionId)) return 'discard';
  const wasAttempted = copies !== undefined || replication === 'COMPLETED' || replication === 'FAILED';
  if (!wasAttempted || request.startsWith(CLIENT_PREFIX)) return 'client';
  return mayExpire(bucket, key) ? 'possible-expiry' : 'client';
}

/** A disabled rule counts too, because it may have been enabled before. */
function mayExpire({ settings }: BucketRecord, key: string): boolean {
  return (settings?.lifecycle?.Rules ?? []).some(
    (rule) =>
      (rule.Expiration?.Days ?? rule.Expiration?.Date) !== undefined && key.startsWith(prefixOf(rule)),
  );
}

/** Whether the store itself wrote this delete marker. Such a marker stays at its site. */
export function isLocalMarker(bucket: BucketRecord, key: string, version: Marker): boolean {
  const cause = markerCause(bucket, key, version);
  return cause === 'expiry' || cause === 'discard';
}

/** The `request` of a new delete marker. A NATS client can choose any request id, also that of an expiry. */
export function markerRequest(cause: 'client' | 'expiry', requestId: string): string {
  const looksLikeExpiry = EXPIRY_REQUEST.test(requestId);
  if (cause === 'client') return looksLikeExpiry ? CLIENT_PREFIX + requestId : requestId;
  return looksLikeExpiry ? requestId : `lifecycle-${hash('sha256', requestId).slice(0, 16)}`;
}

/** The `request` of a delete marker whose replication state changes. The marker keeps its cause. */
export function revisedMarkerRequest(bucket: BucketRecord, key: string, marker: Marker): string {
  const needsPrefix =
    markerCause(bucket, key, marker) === 'client' && !marker.request.startsWith(CLIENT_PREFIX);
  return needsPrefix ? CLIENT_PREFIX + marker.request : marker.request;
}

/** The fields that keep a node of an earlier release from taking a local marker for a pending one. */
export function skippedEverywhere(bucket: BucketRecord | undefined): Pick<ObjectRecord, 'copies'> {
  const arns = bucket?.settings?.replication?.Rules.map(({ Destination }) => Destination.Bucket) ?? [];
  const skipped = { state: 'SKIPPED', reason: 'Superseded' } as const;
  return arns.length === 0 ? {} : { copies: Object.fromEntries(arns.map((arn) => [arn, skipped])) };
}
