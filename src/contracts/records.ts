// Defines the metadata records: buckets, objects, uploads, keys, nodes and cluster state. Each record is JSON
// with a format version. A released version never changes its meaning, so a new field needs a new version or
// a safe default.

import type { Machine } from './cluster-record.ts';
import type { DigestAlgorithm } from '../base/core/body.ts';
import type { DiskKind } from '../base/core/disk-kind.ts';
import type { NodeId, WriteId } from '../base/core/ids.ts';
import type { AclRecord } from './acl-record.ts';
import type { BucketSettings } from './bucket-settings.ts';
import type { ForkRecord } from './forks.ts';
import type { IamIdentity } from './iam.ts';
import type { KeyDerivation } from './key-derivation.ts';

export type { AclRecord } from './acl-record.ts';

/** A bucket. `id` distinguishes a bucket from an earlier one of the same name. */
export interface BucketRecord {
  readonly v: 1;
  readonly id: string;
  readonly name: string;
  readonly account: string;
  readonly region: string;
  /** ISO 8601 with milliseconds. */
  readonly created: string;
  /** `deleting` while DeleteBucket verifies that the bucket is empty. */
  readonly state: 'active' | 'deleting';
  readonly public: boolean;
  /** Declared in the configuration: cannot be deleted through the API, not listed to tenants. */
  readonly declared: boolean;
  /**
   * Absent if the bucket was never versioned, so that every object has the version `null`. It is never
   * removed.
   */
  readonly versioning?: 'Enabled' | 'Suspended';
  /** Absent if nothing is configured. Only `BucketStore.revise` changes it. */
  readonly settings?: BucketSettings;
  /** Present if ForkBucket created the bucket. */
  readonly fork?: ForkRecord;
}

/** The stored data of a customer-provided key (SSE-C). The key cannot be derived from it. */
export interface CustomerKeyRecord {
  readonly algorithm: 'AES256';
  /** The salt from which keys are derived together with the client's key, in Base64. */
  readonly salt: string;
  /** A value derived from the salt and the key, which recognizes a wrong key, in Base64. */
  readonly check: string;
  /**
   * After a key change: the original derivation secret, wrapped under the new key, in Base64. Absent: the
   * secret is derived from `salt` and the key.
   */
  readonly wrapped?: string;
}

/** The key of the cluster's key service that an object is encrypted under (SSE-KMS). */
export interface KmsUse {
  readonly algorithm: 'aws:kms' | 'aws:kms:dsse';
  /** ARN of the key. */
  readonly key: string;
  /** The number of the key's secret, from 1. Each rotation adds one. */
  readonly generation: number;
  /** Encryption context as the client gave it: base64 of JSON. */
  readonly context?: string;
  /** The client requested a bucket key, which replies report. */
  readonly bucketKey?: true;
}

/** The properties that can change without rewriting the data. Their changes are replicated. */
export type RevisedProperty = 'tags' | 'acl' | 'retention' | 'legalHold';

/** The state of the copy of a version at one destination. */
export interface CopyRecord {
  /**
   * `CHANGED`: the destination has the bytes, but not the latest tags, ACL or lock. `SKIPPED`: the version
   * or a change was not sent on purpose. `PENDING`: an attempt was interrupted, or an
   * operator asked for a retry.
   */
  readonly state: 'COMPLETED' | 'FAILED' | 'CHANGED' | 'SKIPPED' | 'PENDING';
  /**
   * Why it is `FAILED` (an error code) or `SKIPPED` (`Superseded`, `UnknownOrigin`, `PossibleExpiry`,
   * `ReplicaChange`). `AclDisabled`: the copy is `COMPLETED` with a private ACL.
   */
  readonly reason?: string;
  /** The id of the copy at a store that assigns its own ids. Empty: it has none. */
  readonly version?: string;
  /** The ETag of the copy, if it differs. */
  readonly etag?: string;
  /** An unfinished refill: the replica is to be sent even to the bucket that it came from. */
  readonly refill?: 'true';
  /** The properties that the copy lacks because its store does not implement them, separated by commas. */
  readonly unsupported?: string;
}

/**
 * A version cannot be deleted before `until`. The record stays after that date, because S3 still reports it.
 */
export interface RetentionRecord {
  /** A caller with the bypass permission can lift `GOVERNANCE`. `COMPLIANCE` can never be lifted. */
  readonly mode: 'GOVERNANCE' | 'COMPLIANCE';
  /** ISO 8601 with milliseconds. */
  readonly until: string;
}

/**
 * The attributes of an object other than its data, headers and metadata. An upload passes them to its object.
 */
export interface ObjectProperties {
  readonly tags?: Readonly<Record<string, string>>;
  /** Absent: private to the account of the bucket. */
  readonly acl?: AclRecord;
  /** Absent: the bytes are encrypted with the keys of the store alone. */
  readonly customerKey?: CustomerKeyRecord;
  /** If present, `customerKey` describes a KMS key rather than a client's key. */
  readonly kms?: KmsUse;
  /** As AWS names it; echoed, nothing else depends on it. Absent: `STANDARD`. */
  readonly storageClass?: string;
  /** The location to which a website redirects requests for the object. */
  readonly websiteRedirect?: string;
  /** Only in buckets with Object Lock. Absent if none was set, or it was removed. */
  readonly retention?: RetentionRecord;
  /** Absent: the version is not replicated. `REPLICA`: it came from another site. */
  readonly replication?: 'PENDING' | 'COMPLETED' | 'FAILED' | 'REPLICA';
  /** By ARN of the destination. An entry with the empty name stands for all that have none. */
  readonly copies?: Readonly<Record<string, CopyRecord>>;
  /** For replicated versions: when each property was last changed, in ISO 8601 with milliseconds. */
  readonly revised?: Readonly<Partial<Record<RevisedProperty, string>>>;
  /** `ON` prevents deletion regardless of the retention. Absent: a legal hold was never set. */
  readonly legalHold?: 'ON' | 'OFF';
}

/** The location of the shards of one write. Readers use this, never the ring. */
export interface BlobRecord {
  readonly write: WriteId;
  /** Of a re-encoded blob: the write that first stored its bytes (blob-origin.ts). */
  readonly origin?: WriteId;
  readonly size: number;
  readonly k: number;
  readonly m: number;
  /** K is 1 by choice, and stays 1 when the cluster's code changes (placement/blob-layout.ts). */
  readonly fullCopy?: true;
  /** The kind of disk on which every shard belongs. Absent: any kind. */
  readonly diskKind?: DiskKind;
  /** Bytes of a full cell. */
  readonly cell: number;
  readonly epoch: number;
  /** Node of shard 0 … K+M-1. */
  readonly nodes: readonly NodeId[];
  /**
   * The indices of the shards that were not durable at the commit and need repair. Absent if there are none.
   */
  readonly missing?: readonly number[];
}

export interface ObjectRecord extends ObjectProperties {
  /** 2: the object is encrypted and has a re-encoded blob. */
  readonly v: 1 | 2;
  /**
   * The time-ordered version id, in any bucket that was ever versioned. Absent: the `null` version, older
   * than all others.
   */
  readonly versionId?: string;
  /**
   * Clients know this version as `null`: it was written while versioning was suspended, or before it was
   * enabled.
   */
  readonly nullVersion?: true;
  /** Of a replica: the ids of the buckets that it came through, first its origin. Absent: unknown. */
  readonly sources?: readonly string[];
  /**
   * When the version arrived, if its upload was slow, or its sender chose `modified` without the named right
   * to replicate. Lifecycle rules count from this time. ISO 8601 with milliseconds.
   */
  readonly arrived?: string;
  /** The record is a delete marker and has no data. */
  readonly deleteMarker?: true;
  readonly size: number;
  /** Without quotes: 32 hex digits (core/etag.ts), or `md5-of-md5s-N`. */
  readonly etag: string;
  /** When the record was written, by the writer's clock: ISO 8601 with milliseconds. */
  readonly modified: string;
  /** By the lower-case names of `STORED_HEADERS` (members.ts). */
  readonly headers: Readonly<Record<string, string>>;
  /** User metadata without the `x-amz-meta-` prefix, lower-case names. */
  readonly meta: Readonly<Record<string, string>>;
  /** Base64 of the digests the client announced, beside MD5. */
  readonly checksums?: Readonly<Partial<Record<DigestAlgorithm, string>>>;
  /**
   * The blobs whose concatenation is the body: none for an empty object, one for a plain PUT, one per part
   * of an upload, and further ones after appends.
   */
  readonly blobs: readonly BlobRecord[];
  /** The upload this object was completed from: a repeated completion is recognised by it. */
  readonly upload?: string;
  /** Parts of a completed upload in order; part i is blob i where it is not empty. Absent for a plain PUT. */
  readonly parts?: readonly PartSummary[];
  /** Present after an append, in place of `parts` and `upload`. A copy or a restored object lacks it. */
  readonly appended?: Appends;
  /**
   * The last class to which a transition has lowered the object's protection. Views compare this field,
   * unlike `storageClass`, so they retain the earlier record for snapshots.
   */
  readonly loweredTo?: string;
  /** Id of the request that wrote the record: recognises our own commit after an ambiguous timeout. */
  readonly request: string;
}

interface Appends {
  /** The write of the first append. Of two records with the same id, the longer begins with the shorter. */
  readonly id: string;
  /** The size of the object before the first append. */
  readonly from: number;
  /** The parts of the object before the first append, and one for each append. */
  readonly parts: number;
  /** Used only in an embedded record, which names one blob: the origin of the blob before that one. */
  readonly after?: WriteId;
}

/**
 * A member of the cluster, as it registered itself. `peerId` is the fingerprint of its key and never changes.
 */
export interface NodeRecord {
  readonly v: 1;
  readonly id: NodeId;
  readonly host: string;
  readonly port: number;
  readonly peerId: string;
  /** ISO 8601 with milliseconds. */
  readonly startedAt: string;
  /** How the node describes itself. Earlier releases write none of the optional fields. */
  readonly machine?: Machine;
  /** Its last few shard addresses, as `host:port`. A file that still names one of them is outdated. */
  readonly formerAddresses?: readonly string[];
  /** From its own file: the defaults for `node add`. */
  readonly weight?: number;
  readonly domain?: string;
  /** Values or digests of the settings that all files should agree on, by name. */
  readonly settings?: Readonly<Record<string, string>>;
  /** The total size and the number of its active disks, as last observed. */
  readonly capacityBytes?: number;
  readonly disks?: number;
  /** The same for each kind of disk that it has. Written from cluster version 4 on. */
  readonly diskKinds?: DisksByKind;
  /** See cluster-version.ts. The oldest records have none. */
  readonly capabilities?: readonly string[];
}

export type DisksByKind = Readonly<
  Partial<Record<DiskKind, { readonly disks: number; readonly capacityBytes: number }>>
>;

/** An S3 access key that was created at run time. Keys in the configuration have no record. */
export interface AccessKeyRecord {
  /** 2 if it has `status` or `derived`, which earlier releases would ignore. */
  readonly v: 1 | 2;
  readonly id: string;
  /** Twelve digits. */
  readonly account: string;
  /** The display name, which may be empty. */
  readonly name: string;
  /** Base64: the secret, sealed under a key of the cluster (auth/secret-cipher.ts). */
  readonly secret: string;
  /** ISO 8601 with milliseconds. */
  readonly created: string;
  /** ISO 8601 with milliseconds. Absent: the key never expires. */
  readonly expires?: string;
  /** An IAM user policy as JSON. Absent: the key has all permissions of its account. */
  readonly policy?: string;
  /** Absent: active. A `deleted` key has no secret; the record holds the limits of its user's other keys. */
  readonly status?: 'inactive' | 'deleted';
  /** Set if a tenant created the key. It then has no `policy`, and `expires` only if it is of a role. */
  readonly derived?: KeyDerivation;
  /** Set if a session created it as an operator: the session's holder. Such a key manages no keys. */
  readonly holder?: string;
  /**
   * Set if a key or a session created it through the admin API: that creator last, after its own creators.
   * The creator of a session is its holder. The key does not depend on any of them.
   */
  readonly adminCreators?: readonly string[];
  /** Set if this is no key, but the user `name` that CreateUser created. Its status is `deleted`. */
  readonly iam?: IamIdentity;
  /** An import has made this key inactive, or has not completed this user. A later import may change that. */
  readonly awaitsImport?: boolean;
  /** The name that an import asked for, if the user has another. It tells a service account's parent. */
  readonly importedAs?: string;
}

/** A key of the cluster's key service, under which objects are encrypted. */
export interface KmsKeyRecord {
  readonly v: 1;
  /** A UUID. */
  readonly id: string;
  /** The twelve-digit id of the owning account, which alone can use the key. */
  readonly account: string;
  /** Without `alias/`; empty: it has none. */
  readonly alias: string;
  readonly description: string;
  /** ISO 8601 with milliseconds. */
  readonly created: string;
  /** `deleting` until `deletes`; then its secrets are gone permanently, and it is `deleted`. */
  readonly state: 'enabled' | 'disabled' | 'deleting' | 'deleted';
  /** ISO 8601 with milliseconds. */
  readonly deletes?: string;
  /** The length of the waiting period that ends at `deletes`. Earlier releases do not write it. */
  readonly waitDays?: number;
  /**
   * How often a deletion was cancelled. A record with more than a deleted one has is not an ancestor of it.
   */
  readonly cancellations?: number;
  /** The name of the external (Vault) key that wraps the secrets. Absent: a cluster key wraps them. */
  readonly guard?: string;
  /**
   * The secrets in Base64, each encrypted (auth/secret-cipher.ts) or wrapped by the external service. The
   * last one encrypts new objects.
   */
  readonly secrets: readonly string[];
}

/** The cluster's single record of which node applies the lifecycle rules, and of its progress. */
export interface LifecycleRecord {
  readonly v: 1;
  /** Names the process that wrote it last. */
  readonly holder: string;
  /** The last completed pass, if any. */
  readonly ended?: LifecyclePassEnd;
  /** The pass in progress, if any. */
  readonly pass?: LifecyclePass;
}

export interface LifecyclePassEnd {
  /** The UTC day on which the pass started, counted from 1970. Rules become due at day boundaries. */
  readonly day: number;
  /**
   * The revision of the newest bucket record that the pass knew. It did not apply the rules of later ones.
   */
  readonly newest: number;
  /** ISO 8601 with milliseconds. */
  readonly at: string;
}

export interface LifecyclePass {
  readonly day: number;
  readonly newest: number;
  /** Only buckets whose records are newer than this revision; 0: all. */
  readonly since: number;
  /** ISO 8601 with milliseconds. */
  readonly started: string;
  /** The checkpoint. Absent at the start of a pass. */
  readonly reached?: LifecyclePosition;
}

/** A pass visits buckets in name order, and in each the versions and then the uploads, in key order. */
export interface LifecyclePosition {
  readonly bucket: string;
  readonly bucketId: string;
  readonly table: 'versions' | 'uploads';
  /** All keys up to and including this one are done. Empty: none is. */
  readonly after: string;
}

/** The record in a restored metadata stream that names the stream it succeeds. */
export type SuccessionRecord = {
  /** When the lost stream was made. Views of that stream may follow this one. */
  readonly from: string;
  /** The last change of the lost stream that the restored metadata includes. */
  readonly applied: number;
  /** Sessions that were issued in another epoch are invalid (roles.ts). Earlier versions write none. */
  readonly sessionEpoch?: string;
} & (
  | {
      /** The records were written into the stream again. Only earlier versions restore in this way. */
      readonly v: 1;
      /** Every record is in the stream. */
      readonly done: boolean;
    }
  | {
      /** The records stay in the views. */
      readonly v: 2;
      /** The position of the view that the stream continues. */
      readonly upTo: number;
    }
);

/**
 * The sequence up to which the metadata stream may be truncated. 0: nothing yet, but nodes must expect it.
 */
export interface TruncationRecord {
  readonly v: 1;
  readonly upTo: number;
}

/** The sequence below which deletions may be gone from the metadata stream. */
export interface FloorRecord {
  readonly v: 1;
  readonly floor: number;
}

/**
 * The nodes that take new shards. The configuration decides until the first change of membership. From then
 * on, this record overrides it on every node.
 */
export interface RingRecord {
  readonly v: 1;
  /** Counts changes; written into every blob record. */
  readonly epoch: number;
  /** In the order of their ids, each once. */
  readonly nodes: readonly RingMember[];
  /** The capacity that has weight 1. Absent: the weights do not follow capacity. */
  readonly unitBytes?: number;
  /** ISO 8601 with milliseconds. */
  readonly changed: string;
}

export interface RingMember {
  readonly id: NodeId;
  readonly weight: number;
  /** An operator has chosen the weight, so it does not follow capacity. */
  readonly fixedWeight?: boolean;
  readonly domain?: string;
  /** A `draining` node takes no new shards, and the other nodes take over its shards. */
  readonly state: 'active' | 'draining';
  /** Epoch in which the node joined: shards written before may move to it. */
  readonly since: number;
  /** Disks that take new shards. Absent: one. */
  readonly disks?: number;
  /** The last rise of the weight. Shards that were written before `epoch` may move to the node. */
  readonly grown?: { readonly epoch: number; readonly from: number };
  /** Its disks by kind. Absent until a storage class is defined. */
  readonly kinds?: Readonly<Partial<Record<DiskKind, RingDisks>>>;
}

/** The disks of one kind that a member of the ring has. */
export interface RingDisks {
  readonly disks: number;
  readonly capacityBytes: number;
  /** Epoch in which the node got the first of them: shards written before may move to it. */
  readonly since: number;
  /** The last rise of their capacity. */
  readonly grown?: { readonly epoch: number; readonly fromBytes: number };
}

/** What a completed object remembers of a part, for reads by part number and GetObjectAttributes. */
export interface PartSummary {
  readonly number: number;
  readonly size: number;
  /** Base64, in the algorithm of the object's checksum, where the upload had one. */
  readonly checksum?: string;
}

/** A multipart upload that is neither completed nor aborted. */
export interface UploadRecord extends ObjectProperties {
  readonly v: 1;
  /** Time-ordered and unique: 32 lower-case hex digits. */
  readonly id: string;
  readonly key: string;
  /** ISO 8601 with milliseconds. */
  readonly initiated: string;
  /** As in ObjectRecord; become the object's. */
  readonly headers: Readonly<Record<string, string>>;
  readonly meta: Readonly<Record<string, string>>;
  readonly account: string;
  /** The ARN of the user or session that began it, unless the account itself did. */
  readonly initiator?: string;
  /** Its `aws:userid`, which differs for a later user or role of the same name. */
  readonly initiatorId?: string;
  readonly checksum?: { readonly algorithm: DigestAlgorithm; readonly type: 'COMPOSITE' | 'FULL_OBJECT' };
  readonly request: string;
  /** Present if another site sends a replica: the date of its original. Written from cluster version 6 on. */
  readonly replicaModified?: string;
  /**
   * Present if a recovery has found the upload idle (objects/recovery/upload-outcomes.ts): the date of its
   * last part at that time. Written from cluster version 6 on.
   */
  readonly idleAfter?: string | undefined;
}

/** One uploaded part. */
export interface PartRecord {
  /** 2: its blob was re-encoded. */
  readonly v: 1 | 2;
  readonly number: number;
  readonly size: number;
  /** Without quotes: hex MD5. */
  readonly etag: string;
  readonly modified: string;
  readonly checksums?: Readonly<Partial<Record<DigestAlgorithm, string>>>;
  /** One blob, or none when the part is empty. */
  readonly blobs: readonly BlobRecord[];
  readonly request: string;
  /**
   * The fingerprint of the source, if the part was copied from the key of its upload
   * (objects/commit/rewrite-source.ts). Written from cluster version 6 on.
   */
  readonly rewrites?: string;
  /** When the body had arrived, if that was long after `modified`. Written from cluster version 6 on. */
  readonly arrived?: string;
}
