// The interface for multipart uploads and copies: its requests and their expected outcomes. Unexpected
// failures are thrown, as in object-store.ts.

import type {
  KmsUse,
  ObjectProperties,
  ObjectRecord,
  PartRecord,
  UploadRecord,
} from '../contracts/records.ts';
import type { BodyAdmission } from '../base/core/body-admission.ts';
import type { ByteRange, DigestAlgorithm, IncomingBody, OutgoingBody } from '../base/core/body.ts';
import type { PartPage, UploadPage, UploadQuery } from '../metadata/view/upload-listing.ts';
import type { Requested } from './commit/commit-note.ts';
import type { CustomerKey, KeyRefusal, DecryptionKeys } from './customer-key.ts';
import type {
  Conditions,
  ListOutcome,
  ListRequest,
  NotFound,
  ObjectLocator,
  PutRequest,
  ReadRefusal,
  Replica,
  VersionLocator,
  WriteReport,
} from './object-store.ts';

export interface CreateUploadRequest
  extends ObjectLocator, Pick<PutRequest, 'headers' | 'meta' | 'properties' | 'requestId'> {
  readonly account: string;
  readonly initiator?: string;
  readonly initiatorId?: string | undefined;
  /** Of a replica: the date of its original. */
  readonly replicaModified?: string | undefined;
  readonly checksum?: UploadRecord['checksum'];
  /** Encrypts the parts. Every part request must supply the same key. */
  readonly customerKey?: CustomerKey;
}

export type CreateUploadOutcome =
  | { readonly kind: 'created'; readonly uploadId: string; readonly initiated: string }
  | { readonly kind: 'no-such-bucket' };

export interface UploadLocator extends ObjectLocator {
  readonly uploadId: string;
}

/** The keys are those of the upload. */
export interface UploadPartRequest extends UploadLocator, DecryptionKeys {
  /** 1 … 10 000. */
  readonly number: number;
  /** The algorithm of the checksum that the sender supplies, if any. */
  readonly checksum?: DigestAlgorithm;
  /** The body lacks the digest that is required if the upload has asked for a lock. */
  readonly isUnfitForLock?: boolean;
  readonly requestId: string;
}

export type UploadPartOutcome =
  | (WriteReport & {
      readonly kind: 'stored';
      readonly part: PartRecord;
      /** The KMS key of the upload. */
      readonly kms?: KmsUse;
      /** The source record, if the part was copied. */
      readonly source?: ObjectRecord;
    })
  | { readonly kind: 'no-such-upload' }
  /** The key is not that of the upload. */
  | KeyRefusal
  | ChecksumDiffers
  | DigestMissing;

/** The object will be locked, so a digest is required: a damaged body could not be deleted. */
export interface DigestMissing {
  readonly kind: 'digest-missing';
}

/** The upload requires a different checksum algorithm. `actual` is absent if the request had no checksum. */
export interface ChecksumDiffers {
  readonly kind: 'checksum-differs';
  readonly expected: DigestAlgorithm;
  readonly actual?: DigestAlgorithm;
}

interface PacedRead {
  /** Applies rate limits to the bytes that are read. */
  readonly pace?: (source: OutgoingBody) => OutgoingBody;
}

/**
 * Where a copy reads from. `conditions` are those of the x-amz-copy-source-if-* headers.
 * The keys decrypt the source.
 */
export interface CopySource extends VersionLocator, DecryptionKeys, PacedRead {
  readonly conditions: Conditions;
  /** Absent for the node's own reads, which take no part of the memory budget. */
  readonly admission?: BodyAdmission | undefined;
  /** UploadPartCopy only. */
  readonly range?: ByteRange;
}

/** A refusal to read the source of a copy, as opposed to a refusal that concerns the destination. */
export interface SourceRefusal {
  readonly kind: 'source';
  readonly refusal: Exclude<ReadRefusal, { readonly kind: 'not-modified' | 'no-such-part' }>;
}

/** The request rewrites a key from its own content, and another request has changed that key meanwhile. */
interface SourceChanged {
  readonly kind: 'source-changed';
}

export type UploadPartCopyOutcome =
  | Exclude<UploadPartOutcome, ChecksumDiffers | DigestMissing>
  | SourceRefusal
  /** The range is larger than a part may be. */
  | { readonly kind: 'too-large'; readonly sizeBytes: number };

/** A checksum that the client supplies, in Base64. */
export interface ClaimedChecksum {
  readonly algorithm: DigestAlgorithm;
  readonly digest: string;
}

export interface CompletedPart {
  readonly number: number;
  /** As the client sent it, quotes removed. */
  readonly etag: string;
  readonly checksum?: ClaimedChecksum;
}

/** The keys of the upload are needed where it has a checksum, as at AWS. */
export interface CompleteUploadRequest extends UploadLocator, DecryptionKeys, Requested {
  /** The parts that the client lists. Empty means all parts, a MinIO behaviour that warp relies on. */
  readonly parts: readonly CompletedPart[];
  readonly conditions: Conditions;
  /** The checksum that the client claims for the whole object. */
  readonly checksum?: ClaimedChecksum;
  readonly checksumType?: 'COMPOSITE' | 'FULL_OBJECT';
  /** The size that the client claims for the whole object. */
  readonly sizeBytes?: number;
  /** Asks for the MD5 of the whole object as its ETag. The signal ends the read that this takes. */
  readonly fullMd5?: { readonly signal: AbortSignal };
  /** The object is a version that another site made. */
  readonly replica?: Replica;
  readonly requestId: string;
}

export type CompleteUploadOutcome =
  | { readonly kind: 'completed'; readonly record: ObjectRecord }
  | {
      readonly kind: 'no-such-upload' | 'no-such-bucket' | 'no-such-key' | 'precondition-failed' | 'conflict';
    }
  | SourceChanged
  /** A listed part was not uploaded, or its ETag or checksum differs. */
  | { readonly kind: 'invalid-part'; readonly number: number }
  /** The list omits the checksum of a part, or uses a different algorithm than the upload. */
  | {
      readonly kind: 'part-checksum-missing' | 'part-checksum-foreign';
      readonly number: number;
      readonly algorithm: DigestAlgorithm;
    }
  /** No part was listed or uploaded. */
  | { readonly kind: 'no-parts' }
  | { readonly kind: 'invalid-part-order' }
  /** A part that is not the last one and smaller than 5 MiB. */
  | {
      readonly kind: 'too-small';
      readonly number: number;
      readonly sizeBytes: number;
      readonly etag: string;
    }
  /** The size of the object differs from the claimed size. */
  | { readonly kind: 'size-mismatch'; readonly sizeBytes: number }
  | { readonly kind: 'checksum-mismatch'; readonly algorithm: DigestAlgorithm }
  /** The claimed checksum type differs from that of the upload. */
  | { readonly kind: 'checksum-type-differs'; readonly expected: 'COMPOSITE' | 'FULL_OBJECT' }
  | ChecksumDiffers
  | KeyRefusal;

export interface AbortUploadRequest extends UploadLocator {
  /** Abort only what was begun within this second (milliseconds since 1970). */
  readonly initiatedMs?: number;
}

export interface AbortUploadOutcome {
  readonly kind: 'aborted' | 'no-such-upload' | 'precondition-failed';
}

export type ListPartsOutcome =
  | {
      readonly kind: 'page';
      readonly upload: UploadRecord;
      readonly page: PartPage;
      /** It was open at a recovery, and its parts may be those of a lost object. No rule aborts it. */
      readonly isReopened: boolean;
    }
  | { readonly kind: 'no-such-upload' };

export interface CopyRequest extends ObjectLocator, Requested {
  readonly source: CopySource;
  readonly conditions: Conditions;
  /** Replaces headers and metadata of the source; absent: they are copied. */
  readonly replace?: Pick<PutRequest, 'headers' | 'meta'>;
  /** Replaces the tags of the source. If absent, the tags are copied. */
  readonly tags?: NonNullable<ObjectProperties['tags']>;
  /** The properties of the copy. They are never inherited from the source. */
  readonly properties?: Omit<ObjectProperties, 'tags'>;
  /** The request specifies the encryption or the storage class, so a copy onto itself is allowed. */
  readonly namesStorage?: boolean;
  /** Encrypts the copy. If the source or the copy has a key, the data is read and rewritten. */
  readonly customerKey?: CustomerKey;
  /** The required full-object checksum. It is computed from the data if the source has a different one. */
  readonly checksum?: DigestAlgorithm;
  readonly requestId: string;
}

export type CopyOutcome =
  | {
      readonly kind: 'copied';
      readonly record: ObjectRecord;
      readonly source: ObjectRecord;
      readonly missingShards: number;
    }
  | SourceRefusal
  | { readonly kind: 'no-such-bucket' | 'no-such-key' | 'precondition-failed' | 'conflict' }
  | SourceChanged
  /** The request copies an object onto itself without changing anything. */
  | { readonly kind: 'pointless' };

export interface ReencryptRequest extends VersionLocator, PacedRead {
  /** Absent for the node's own reads, which take no part of the memory budget. */
  readonly admission?: BodyAdmission | undefined;
  /** The new KMS key and its secret. */
  readonly kms: KmsUse;
  readonly secret: CustomerKey;
  /** Throws unless the caller may replace the version's current KMS key. */
  readonly permitKms: (use: KmsUse) => Promise<void>;
  readonly requestId: string;
}

export type ReencryptOutcome =
  | { readonly kind: 'reencrypted'; readonly missingShards: number }
  /** `unfit`: the version uses a customer-provided key or dual-layer encryption. */
  | { readonly kind: 'unfit' | 'locked' | 'conflict' }
  | NotFound;

export interface MultipartStore {
  create(request: CreateUploadRequest): Promise<CreateUploadOutcome>;
  uploadPart(request: UploadPartRequest, body: IncomingBody, signal: AbortSignal): Promise<UploadPartOutcome>;
  /** Reads and writes the bytes: a part is a blob of its own. */
  uploadPartCopy(
    request: UploadPartRequest,
    source: CopySource,
    signal: AbortSignal,
  ): Promise<UploadPartCopyOutcome>;
  /** Makes one metadata commit and moves no data. A repeated completion gets the same answer. */
  complete(request: CompleteUploadRequest): Promise<CompleteUploadOutcome>;
  abort(request: AbortUploadRequest): Promise<AbortUploadOutcome>;
  /** Parts with a number above `after`, at most `limit`. */
  listParts(request: UploadLocator, after: number, limit: number): Promise<ListPartsOutcome>;
  listUploads(request: ListRequest<UploadQuery>): Promise<ListOutcome<UploadPage>>;
  /** Whole-object copy by reference: the new record names the same blobs, and no byte is written. */
  copy(request: CopyRequest, signal: AbortSignal): Promise<CopyOutcome>;
  /** Re-encrypts a version in place under another KMS key. Data that had no such key is rewritten. */
  reencrypt(request: ReencryptRequest, signal: AbortSignal): Promise<ReencryptOutcome>;
}
