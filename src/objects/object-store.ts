// The interface of the object store: its requests and their expected outcomes. service/ and gateway/
// translate them to and from S3.
//
// Unexpected failures (unreachable metadata or shards, a truncated body, a digest mismatch) are thrown as
// PredastoreErrors. A failure before the commit leaves the object unchanged.

import type { BodyAdmission } from '../base/core/body-admission.ts';
import type { ByteRange, DigestAlgorithm, IncomingBody, OutgoingBody } from '../base/core/body.ts';
import type { BucketRecord, ObjectProperties, ObjectRecord, RevisedProperty } from '../contracts/records.ts';
import type { ListedFields } from '../metadata/view/listed-fields.ts';
import type { Excerpt } from '../metadata/view/listing-excerpt.ts';
import type { ListPage, ListQuery } from '../metadata/view/listing.ts';
import type { ListedVersion, VersionPage, VersionQuery } from '../metadata/view/version-listing.ts';
import type { Requested } from './commit/commit-note.ts';
import type { CustomerKey, KeyRefusal, DecryptionKeys } from './customer-key.ts';
import type { ReplicationClaim } from './removal.ts';
import type { Versioned, WriteWatch } from '../metadata/records/commits.ts';
import type { EventNote } from '../metadata/records/event-note.ts';

export { versionName } from '../metadata/subjects.ts';

/** The raw texts of the conditional headers; RFC 9110 section 13 says what they mean together. */
export interface Conditions {
  readonly ifMatch?: string;
  readonly ifNoneMatch?: string;
  readonly ifModifiedSince?: string;
  readonly ifUnmodifiedSince?: string;
  /** Deletions only: a time, compared to the second. */
  readonly ifMatchLastModified?: string;
  /** Deletions only. */
  readonly ifMatchSizeBytes?: number;
  /** Writes only: the result of a comparison tells about the record, which must therefore pass this. */
  readonly permit?: ObjectPermit | undefined;
}

export interface ObjectLocator {
  readonly bucket: BucketRecord;
  readonly key: string;
}

/** Rejects unless the caller may act on this record. */
export type ObjectPermit = (record: ObjectRecord) => Promise<void>;

export interface VersionLocator extends ObjectLocator {
  /** An id or `null`; absent: the current version. */
  readonly versionId?: string;
  /** The current record, where a read lease covers it. It is used without a read barrier. */
  readonly leased?: Versioned<ObjectRecord> | undefined;
  /**
   * Set if the caller's access depends on the object, which may have been replaced since it was checked. The
   * request then reveals, changes or removes only a record that has passed this.
   */
  readonly permit?: ObjectPermit | undefined;
}

export type NotFound =
  { readonly kind: 'no-such-key' | 'no-such-bucket' | 'no-such-version' } | DeleteMarkerFound;

/** The request asked for an object and found a delete marker. */
export interface DeleteMarkerFound {
  readonly kind: 'delete-marker';
  readonly marker: ObjectRecord;
  /** The marker was asked for by its version; otherwise it is current. */
  readonly isNamed: boolean;
}

/** What a version keeps from the store that it comes from, by replication or by an import. */
export interface Replica {
  /** Decides the position among the versions. Without one, an imported object becomes current. */
  readonly versionId?: string;
  readonly nullVersion?: true;
  /** It is stored as an original: replication rules apply to it, and the default retention does not. */
  readonly isImported?: true;
  /** ISO 8601 with milliseconds. */
  readonly modified: string;
  /** Set if the sender chose `modified` without the right to replicate. No period starts before it. */
  readonly arrived?: string;
  /** The ETag at the source. It differs from the computed one after encryption, or if the parts differ. */
  readonly etag?: string;
  /** The checksum at the source, if it cannot be computed from the parts that were sent. */
  readonly checksums?: NonNullable<ObjectRecord['checksums']>;
  readonly sources?: NonNullable<ObjectRecord['sources']>;
}

/** Authorizes a request again before each try of its commit. If that throws, nothing is committed. */
export interface DeferredAccess {
  /** Passes the request's barrier first. */
  confirm(): Promise<void>;
  /**
   * May skip the barrier, and then returns a stream sequence: the request is confirmed only if the stream
   * still ends there at the commit.
   */
  confirmWithCommit(): Promise<number | undefined>;
}

export interface PutRequest extends ObjectLocator, Requested {
  readonly conditions: Conditions;
  /** Lower-case content headers that are kept with the object. */
  readonly headers: Readonly<Record<string, string>>;
  /** User metadata without its prefix. */
  readonly meta: Readonly<Record<string, string>>;
  readonly properties?: ObjectProperties;
  /** Tells events how the object was created, if not by a PUT. */
  readonly note?: EventNote | undefined;
  /** Encrypts the body. Readers must supply the same key. */
  readonly customerKey?: CustomerKey;
  /** A copy keeps these of its source. The record in the shards keeps the digests of their bytes. */
  readonly inherited?: Pick<ObjectRecord, 'etag' | 'checksums' | 'parts'>;
  /** A version from another store, which keeps its version id and time. */
  readonly replica?: Replica;
  /** A checksum to compute and keep even when the sender does not announce it. */
  readonly checksum?: DigestAlgorithm;
  /** Set if the caller was authorized on a view that may have been outdated. */
  readonly deferredAccess?: DeferredAccess | undefined;
  /** An append creates the object. The outcome is `versioned` if the bucket has versioning at the commit. */
  readonly beginsAppends?: boolean;
  /** Nothing is committed once this watch has seen its mark. */
  readonly cancellation?: WriteWatch | undefined;
  readonly requestId: string;
}

export interface WriteReport {
  /** Shards that could not be written and need repair. */
  readonly missingShards: number;
  /** A node is below its near-full watermark. */
  readonly nearFull: boolean;
  /** The storage class that took the bytes, because their own was full. */
  readonly overflow?: string | undefined;
}

export type PutOutcome =
  | ({ readonly kind: 'stored'; readonly record: ObjectRecord } & WriteReport)
  | { readonly kind: 'precondition-failed' }
  /** If-Match on a key that does not exist. */
  | { readonly kind: 'no-such-key' }
  | { readonly kind: 'no-such-bucket' }
  /** Only for an append. */
  | { readonly kind: 'versioned' }
  /** Concurrent writes kept changing the object, so the precondition could not be evaluated. */
  | { readonly kind: 'conflict' };

export interface GetRequest extends VersionLocator, DecryptionKeys {
  readonly conditions: Conditions;
  /** Absent for the node's own reads, which take no part of the memory budget. */
  readonly admission?: BodyAdmission | undefined;
  /** The caller reads the shards itself, so a body that is not empty is a `DeferredRead`. */
  readonly defersBody?: boolean | undefined;
  /** Set for work that is repeated anyway. It fails without waiting for nodes that are down. */
  readonly isBackground?: true;
  /** For `head`: only the record is needed, so no encryption key is required. */
  readonly recordOnly?: true;
  /** The raw Range header. Multiple and malformed ranges are ignored, as AWS does. */
  readonly range?: string | undefined;
  /** One part of an object that was uploaded in parts; wins over `range`. */
  readonly partNumber?: number | undefined;
}

export interface FoundObject {
  readonly kind: 'found';
  readonly record: ObjectRecord;
  readonly revision: number;
  /** Set if a satisfiable range or part was requested (status 206). Only a part may be empty. */
  readonly range?: ByteRange;
}

export interface FoundBody {
  readonly body: OutgoingBody;
  /** Shards that had to be rebuilt from others when the read began. */
  readonly degradedShards: number;
}

export type ReadRefusal =
  | { readonly kind: 'not-modified'; readonly record: ObjectRecord }
  | { readonly kind: 'precondition-failed' }
  | { readonly kind: 'invalid-range'; readonly sizeBytes: number }
  | { readonly kind: 'no-such-part' }
  | KeyRefusal
  | NotFound;

export type HeadOutcome = FoundObject | ReadRefusal;
export type GetOutcome = (FoundObject & FoundBody) | ReadRefusal;

export interface RemoveRequest extends VersionLocator, Requested {
  readonly conditions: Conditions;
  /** Set if a lifecycle rule requests the removal. */
  readonly expiry?: Expiry;
  /** Set if the removal is one of many. It then waits in the node's queue (commit/bulk-deletions.ts). */
  readonly bulk?: BulkOperation;
  /** The request has passed a read barrier, and has not changed the key since. */
  readonly isViewCurrent?: boolean;
  /** A delete marker that another site made. */
  readonly replica?: Replica;
  /** Lifts a retention of mode GOVERNANCE. */
  readonly bypassGovernance?: boolean;
  readonly requestId: string;
}

/** All removals of one request or scan pass the same object. */
export interface BulkOperation {
  /** Operations with the same id share their turns. */
  readonly id: string;
  /** Once it fires, the removals that still wait are rejected. */
  readonly signal?: AbortSignal;
}

/**
 * The record that a lifecycle rule expired. If it has changed since, or waits for replication, the outcome is
 * `conflict` and nothing is removed.
 */
export interface Expiry {
  readonly revision: number;
  /** The delete marker is removed only if the key has no other versions. */
  readonly isLone?: true;
  /** Whether the rule that expired it is still in force. */
  readonly isInForce?: () => boolean;
}

export type RemoveOutcome =
  | {
      readonly kind: 'removed' | 'absent';
      /**
       * The version that was named, or the delete marker that was made; absent in a bucket without versions.
       */
      readonly versionId?: string;
      /** A delete marker was created, or the deleted version was one. */
      readonly deleteMarker?: true;
    }
  /**
   * `no-such-key`: the request has a precondition and the object does not exist. `locked`: the version that
   * was named is under retention or a legal hold.
   */
  | { readonly kind: 'precondition-failed' | 'no-such-key' | 'no-such-bucket' | 'conflict' | 'locked' };

export interface ReviseRequest extends VersionLocator {
  /**
   * Computes the new properties from the current ones, or returns undefined to refuse. It is called again
   * after a conflict, so it may depend only on its arguments and the time.
   */
  readonly change: (properties: ObjectProperties, version: ObjectRecord) => ObjectProperties | undefined;
  /**
   * The property that the request sets. It counts as changed even if it keeps its value, unless `change`
   * ignores the request by returning its argument.
   */
  readonly property?: RevisedProperty;
  /** When another site made the change, in ISO 8601 with milliseconds. */
  readonly changedAt?: string;
  /** For replication: `versionId` may also name a delete marker, or a null version by its internal id. */
  readonly markersToo?: true;
  /** Also gives an object from before versioning its internal id (commit/null-version-id.ts). */
  readonly assignsId?: true;
  readonly requestId: string;
}

export type ReviseOutcome =
  | { readonly kind: 'revised'; readonly record: ObjectRecord }
  /** `change` refused the update. */
  | { readonly kind: 'refused' }
  | NotFound
  /** Concurrent writes won every attempt. */
  | { readonly kind: 'conflict' };

export interface TransitionRequest extends ObjectLocator, Requested {
  /** The version as it was listed. If it has changed since, nothing is written. */
  readonly version: ListedVersion;
  readonly storageClass: string;
  /** Whether the lifecycle rule is still in force. */
  readonly isInForce: () => boolean;
}

/** A query of the view, with the bucket's record in place of its id. */
export type ListRequest<Query = ListQuery> = Omit<Query, 'bucketId'> & { readonly bucket: BucketRecord };

export type ListOutcome<Page = ListPage> =
  { readonly kind: 'page'; readonly page: Page } | { readonly kind: 'no-such-bucket' };

export interface ObjectStore {
  /** Stores a body under a key; durable and visible everywhere once it resolves with `stored`. */
  put(request: PutRequest, body: IncomingBody, signal: AbortSignal): Promise<PutOutcome>;
  /**
   * Resolves once the shards are open; the caller must read the body to its end or `return()` its iterator.
   */
  get(request: GetRequest): Promise<GetOutcome>;
  head(request: GetRequest): Promise<HeadOutcome>;
  remove(request: RemoveRequest): Promise<RemoveOutcome>;
  /** Changes the attributes of a version. Its data, ETag and modification time do not change. */
  revise(request: ReviseRequest): Promise<ReviseOutcome>;
  /** Changes only the storage class of a version. Resolves with whether it did. */
  transition(request: TransitionRequest): Promise<boolean>;
  /** Tells which versions of a bucket lifecycle rules must leave alone, because another site needs them. */
  replicationClaim(bucket: BucketRecord): Promise<ReplicationClaim>;
  list(request: ListRequest): Promise<ListOutcome>;
  /** Like `list`, for a caller that passes an excerpt on to another thread. */
  listOrCopy(request: ListRequest): Promise<ListOutcome<ListPage | Excerpt>>;
  listVersions(request: ListRequest<VersionQuery>): Promise<ListOutcome<VersionPage>>;
  /** The same page with only the fields that S3 listings show. */
  listVersionsBriefly(request: ListRequest<VersionQuery>): Promise<ListOutcome<VersionPage<ListedFields>>>;
}
