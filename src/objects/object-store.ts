// The interface of the object store: its requests and their expected outcomes. service/ and gateway/
// translate them to and from S3.
//
// Unexpected failures (unreachable metadata or shards, a truncated body, a digest mismatch) are thrown as
// PredastoreErrors. A failure before the commit leaves the object unchanged.

import type { BodyAdmission } from '../base/core/body-admission.ts';
import type { ByteRange, DigestAlgorithm, IncomingBody, OutgoingBody } from '../base/core/body.ts';
import type { BucketRecord, ObjectProperties, ObjectRecord } from '../contracts/records.ts';
import type { Requested } from './commit/commit-note.ts';
import type { CustomerKey, KeyRefusal, DecryptionKeys } from './customer-key.ts';
import type { EventNote } from '../metadata/log/event-note.ts';
import type {
  ListedFields,
  ListPage,
  ListQuery,
  Versioned,
  VersionPage,
  VersionQuery,
} from '../metadata/metadata-store.ts';

export type {
  ListedFields,
  ChangeHolds,
  LeasedRecord,
  LeasedRecords,
  ListEntry,
  ListPage,
  Revealed,
  VersionEntry,
  VersionPage,
  VersionQuery,
} from '../metadata/metadata-store.ts';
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
}

export interface ObjectLocator {
  readonly bucket: BucketRecord;
  readonly key: string;
}

export interface VersionLocator extends ObjectLocator {
  /** An id or `null`; absent: the current version. */
  readonly versionId?: string;
  /** The current record, where a read lease covers it. It is used without a read barrier. */
  readonly leased?: Versioned<ObjectRecord> | undefined;
}

export type NotFound =
  { readonly kind: 'no-such-key' | 'no-such-bucket' | 'no-such-version' } | DeleteMarkerFound;

/** A delete marker is where an object is asked for. */
export interface DeleteMarkerFound {
  readonly kind: 'delete-marker';
  readonly marker: ObjectRecord;
  /** The marker was asked for by its version; otherwise it is current. */
  readonly isNamed: boolean;
}

export interface Replica {
  readonly versionId: string;
  /** ISO 8601 with milliseconds. */
  readonly modified: string;
  /** The ETag at the source. It differs from the computed one after encryption, or if the parts differ. */
  readonly etag?: string;
  /** The checksum at the source, if it cannot be computed from the parts that were sent. */
  readonly checksums?: NonNullable<ObjectRecord['checksums']>;
  readonly sources?: NonNullable<ObjectRecord['sources']>;
}

export interface PutRequest extends ObjectLocator, Requested {
  readonly conditions: Conditions;
  /** Lower-case content headers that are kept with the object. */
  readonly headers: Readonly<Record<string, string>>;
  /** User metadata without its prefix. */
  readonly meta: Readonly<Record<string, string>>;
  readonly properties?: ObjectProperties;
  /** For events: how the object came, where it was not by a PUT. */
  readonly note?: EventNote | undefined;
  /** Enciphers the body; readers have to bring it again. */
  readonly customerKey?: CustomerKey;
  /** A version that another site made, which keeps its name and its time where the bucket has versions. */
  readonly replica?: Replica;
  /** A checksum to compute and keep even when the sender does not announce it. */
  readonly checksum?: DigestAlgorithm;
  /**
   * Called before each try of the commit. If it throws, nothing is committed. With `mayDefer` it may return a
   * stream sequence: the request is then confirmed only if the stream still ends there.
   */
  readonly confirm?: ((mayDefer: boolean) => Promise<number | undefined>) | undefined;
  readonly requestId: string;
}

export type PutOutcome =
  | {
      readonly kind: 'stored';
      readonly record: ObjectRecord;
      /** Shards that could not be written and need repair. */
      readonly missingShards: number;
      /** A node is below its near-full watermark. */
      readonly nearFull: boolean;
    }
  | { readonly kind: 'precondition-failed' }
  /** If-Match on a key that does not exist. */
  | { readonly kind: 'no-such-key' }
  | { readonly kind: 'no-such-bucket' }
  /** Others kept changing the object; the condition could be neither met nor refuted. */
  | { readonly kind: 'conflict' };

export interface GetRequest extends VersionLocator, DecryptionKeys {
  readonly conditions: Conditions;
  /** Absent for the node's own reads, which take no part of the memory budget. */
  readonly admission?: BodyAdmission | undefined;
  /** For `head`: what is on record is asked for, no key has to be shown. */
  readonly recordOnly?: true;
  /** The raw Range header. Multiple and malformed ranges are ignored, as AWS does. */
  readonly range?: string;
  /** One part of an object that was uploaded in parts; wins over `range`. */
  readonly partNumber?: number;
}

export interface FoundObject {
  readonly kind: 'found';
  readonly record: ObjectRecord;
  readonly revision: number;
  /** Set when a range or a part was asked for and can be given: a 206. Only a part may be empty. */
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
  /** Where a lifecycle rule removes it, and no client. */
  readonly expiry?: Expiry;
  /** A delete marker that another site made. */
  readonly replica?: Replica;
  /** Lifts a retention of mode GOVERNANCE. */
  readonly bypassGovernance?: boolean;
  readonly requestId: string;
}

/**
 * What a lifecycle rule was found to end: when it is another one by now, the removal is a `conflict` and
 * nothing happens.
 */
export interface Expiry {
  readonly revision: number;
  /** A delete marker that goes only while there is nothing behind it. */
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
      /** A delete marker was made, or what was named is one. */
      readonly deleteMarker?: true;
    }
  /**
   * `no-such-key`: what a condition is about is not there. `locked`: the version that was named is under
   * retention or a legal hold.
   */
  | { readonly kind: 'precondition-failed' | 'no-such-key' | 'no-such-bucket' | 'conflict' | 'locked' };

export interface ReviseRequest extends VersionLocator {
  /**
   * Makes the next properties from the present ones; undefined: they do not allow it. Called again after a
   * lost race, so it must depend on nothing else but the time.
   */
  readonly change: (properties: ObjectProperties) => ObjectProperties | undefined;
  /** When it was made at another site: ISO 8601 with milliseconds. */
  readonly changedAt?: string;
  /** For replication: `versionId` may also name a delete marker, or a null version by its internal id. */
  readonly markersToo?: true;
  /** Also gives an object from before versioning its internal id (commit/null-version-id.ts). */
  readonly assignsId?: true;
  readonly requestId: string;
}

export type ReviseOutcome =
  | { readonly kind: 'revised'; readonly record: ObjectRecord }
  /** `change` would not have it. */
  | { readonly kind: 'refused' }
  | NotFound
  /** Others kept changing the object. */
  | { readonly kind: 'conflict' };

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
  list(request: ListRequest): Promise<ListOutcome>;
  listVersions(request: ListRequest<VersionQuery>): Promise<ListOutcome<VersionPage>>;
  /** The same page with only the fields that S3 listings show. */
  listVersionsBriefly(request: ListRequest<VersionQuery>): Promise<ListOutcome<VersionPage<ListedFields>>>;
}
