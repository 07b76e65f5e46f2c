// The inputs of the replication of one version to one destination.

import type { ReplicationRule } from '../../contracts/bucket-settings.ts';
import type { CopyRecord, ObjectRecord } from '../../contracts/records.ts';
import type { ChangeDelays } from '../../metadata/leases/change-delays.ts';
import type { MetadataStore } from '../../metadata/metadata-store.ts';
import { takesReplicas, type PendingWork } from '../../objects/copy-state.ts';
import type { ObjectLocator, ObjectStore } from '../../objects/object-store.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { Destination, Destinations } from './destination.ts';
import type { OpenUploads } from './open-uploads.ts';
import type { RemoteBucket, RemoteSite } from './remote-site.ts';
import type { BandwidthLimit } from './bandwidth-limit.ts';
import type { TransferGate } from './transfer-gate.ts';

/** As the reason of a pending copy: the destination must be asked even if it is the origin. */
export const UNKNOWN_ORIGIN = { state: 'SKIPPED', reason: 'UnknownOrigin' } as const;

export interface CopyParts {
  readonly objects: Pick<ObjectStore, 'get' | 'head' | 'revise'>;
  readonly metadata: Pick<MetadataStore, 'versions'>;
  /** Absent: no node has read leases. */
  readonly delays?: Pick<ChangeDelays, 'wait'>;
  readonly newRequestId: () => string;
  readonly site: RemoteSite;
  /** Whether ARNs without a site name mean this site. */
  readonly isDefault: boolean;
  readonly destinations: Destinations;
  readonly uploads: OpenUploads;
  readonly gate: TransferGate;
  readonly bandwidth: BandwidthLimit;
  readonly clock: Clock;
  /** Called when the destination is known to lack the version, and the record says that it is to be sent. */
  readonly onTransfer?: () => void;
}

export interface VersionToCopy extends ObjectLocator {
  readonly record: Omit<ObjectRecord, 'blobs' | 'parts'>;
  /** No newer version is replicated. The marker of an expiry does not count, because it stays here. */
  readonly isCurrent: boolean;
  /** The newest version of the key is a delete marker, of any cause. */
  readonly isKeyDeleted: boolean;
  /**
   * See `withDeliveredCopies`: the destinations that order by arrival and have a newer version of the key.
   */
  readonly newerCopies: ReadonlySet<string>;
  /** Undefined: nothing is pending, and the copy is to be verified. */
  readonly pendingWork: PendingWork | undefined;
  /** A verification looks at the version. */
  readonly isVerified?: boolean;
  /** An operator asked to send replicas even to the bucket that they came from. */
  readonly isRefill?: boolean;
  /** The destination was recovered, so it may have lost the originals of the replicas that are here. */
  readonly isRecovered?: boolean;
  /** The verification concerns only what the destination has lost or discarded. */
  readonly isLossCheck?: boolean;
  /** The bucket was missing for an older version of the key a moment ago. */
  readonly wasBucketMissing?: boolean;
  /** The transfer has to wait. If the destination lacks the version, it is only recorded as pending. */
  readonly isPostponed?: boolean;
  /** A verification has asked for the version so often that another error of the destination fails it. */
  readonly isLastTry?: boolean;
  /** The rule that replicates the version to this destination. */
  readonly rule: ReplicationRule;
  /** Name of the destination bucket. */
  readonly to: string;
}

/** A version that has an id, with what is known about its destination. */
export interface AddressedVersion extends VersionToCopy {
  readonly record: VersionToCopy['record'] & { readonly versionId: string };
  readonly remote: RemoteBucket;
  readonly destination: Destination;
  /** The ARNs that name the destination, first that of the rule. */
  readonly arns: readonly string[];
  /** What the record says about the copy. Undefined: none was attempted. */
  readonly copy: CopyRecord | undefined;
}

export function copyAt(
  { copies }: Pick<ObjectRecord, 'copies'>,
  arns: readonly string[],
): CopyRecord | undefined {
  return arns.map((arn) => copies?.[arn]).find((copy) => copy !== undefined);
}

/** Whether the record says that the destination has the version, and no client has changed it since. */
export function isDelivered({ record, rule }: Pick<VersionToCopy, 'record' | 'rule'>): boolean {
  return (record.copies?.[rule.Destination.Bucket]?.state ?? record.replication) === 'COMPLETED';
}

/** Whether a verification is to send the version if the destination lacks it. */
export function wasAttempted({
  record,
  rule,
  isRefill,
}: Pick<VersionToCopy, 'record' | 'rule' | 'isRefill'>): boolean {
  if (record.copies?.[rule.Destination.Bucket] !== undefined) return true;
  if (record.replication !== 'REPLICA') return record.replication !== undefined;
  return isRefill === true || (takesReplicas(rule) && record.revised !== undefined);
}

/**
 * A version that is recorded as pending is retried anyway. It must not keep the verification of its site
 * unfinished, because that holds back the lifecycle rules for all other versions. The record of a replica
 * must first say what the verification has asked for: a refill, or a question to its origin.
 */
export function needsVerification(
  version: Pick<VersionToCopy, 'record' | 'rule' | 'pendingWork' | 'isVerified' | 'isRefill' | 'isRecovered'>,
): boolean {
  const { isVerified, isRefill, isRecovered, pendingWork, record, rule } = version;
  if (isVerified !== true) return false;
  if (pendingWork === undefined || isDelivered(version)) return true;
  const { refill, reason } = record.copies?.[rule.Destination.Bucket] ?? {};
  if (record.replication !== 'REPLICA' || refill !== undefined) return false;
  return isRefill === true || (isRecovered === true && reason !== UNKNOWN_ORIGIN.reason);
}

/** True only during a verification, because nothing else looks at such a version. */
export function isRecordedAsComplete({ record, pendingWork, copy }: AddressedVersion): boolean {
  return pendingWork === undefined && (copy?.state ?? record.replication) === 'COMPLETED';
}
