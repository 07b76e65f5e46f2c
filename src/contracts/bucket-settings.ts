// Declares the settings in a bucket record. Both the types and the validation of stored records derive from
// this table. An absent setting was never configured, or was deleted.
//
// Settings are client documents that are returned as received, so their fields have the names of the AWS API.
// The service has validated them against AWS's rules, so the decoder checks only their types. It preserves
// unknown fields, so that an older node that changes one setting does not drop a newer one.

import { BUCKET_POLICY_BYTES_MAX } from '../base/core/limits.ts';
import type { AclRecord } from './acl-record.ts';
import {
  anyFields,
  count,
  fields,
  flag,
  is,
  list,
  oneOf,
  text,
  that,
  type Check,
  type TypeOf,
} from './stored-fields.ts';

const policyText: Check<string> = is(
  (value) => typeof value === 'string' && Buffer.byteLength(value) <= BUCKET_POLICY_BYTES_MAX,
);

const tag = fields({ Key: text, Value: text }, {});
export type Tag = TypeOf<typeof tag>;

const texts = list(text);
const corsRule = fields(
  { AllowedMethods: texts, AllowedOrigins: texts },
  { ID: text, AllowedHeaders: texts, ExposeHeaders: texts, MaxAgeSeconds: count },
);
export type CorsRule = TypeOf<typeof corsRule>;

const encryptionRule = fields(
  {},
  {
    ApplyServerSideEncryptionByDefault: fields(
      { SSEAlgorithm: oneOf('AES256', 'aws:kms', 'aws:kms:dsse') },
      { KMSMasterKeyID: text },
    ),
    BucketKeyEnabled: flag,
    /** `SSE-C` blocks new objects with customer-provided keys. */
    BlockedEncryptionTypes: fields({ EncryptionType: list(oneOf('SSE-C', 'NONE')) }, {}),
  },
);
export type EncryptionRule = TypeOf<typeof encryptionRule>;

const conditions = { Prefix: text, ObjectSizeGreaterThan: count, ObjectSizeLessThan: count };
const lifecycleFilter = fields(
  {},
  { ...conditions, Tag: tag, And: fields({}, { ...conditions, Tags: list(tag) }) },
);
export type LifecycleFilter = TypeOf<typeof lifecycleFilter>;
/** The conditions of a lifecycle rule. An object must meet all of them. */
export type LifecycleConditions = Pick<LifecycleFilter, keyof typeof conditions>;

const replicationStatus = fields({ Status: oneOf('Enabled', 'Disabled') }, {});
const replicationRule = fields(
  {
    Status: oneOf('Enabled', 'Disabled'),
    Destination: fields(
      { Bucket: text },
      {
        StorageClass: text,
        Account: text,
        AccessControlTranslation: fields({ Owner: oneOf('Destination') }, {}),
        EncryptionConfiguration: fields({}, { ReplicaKmsKeyID: text }),
        Metrics: fields(
          { Status: oneOf('Enabled', 'Disabled') },
          { EventThreshold: fields({}, { Minutes: count }) },
        ),
      },
    ),
  },
  {
    ID: text,
    Priority: count,
    /** The older form of a filter. */
    Prefix: text,
    Filter: fields({}, { Prefix: text, Tag: tag, And: fields({}, { Prefix: text, Tags: list(tag) }) }),
    DeleteMarkerReplication: replicationStatus,
    ExistingObjectReplication: replicationStatus,
    SourceSelectionCriteria: fields(
      {},
      { SseKmsEncryptedObjects: replicationStatus, ReplicaModifications: replicationStatus },
    ),
  },
);
export type ReplicationRule = TypeOf<typeof replicationRule>;

const lifecycleRule = fields(
  { ID: text, Status: oneOf('Enabled', 'Disabled') },
  {
    /** The older form of a filter. */
    Prefix: text,
    Filter: lifecycleFilter,
    /** `Date` is ISO 8601 at midnight UTC. */
    Expiration: fields({}, { Days: count, Date: text, ExpiredObjectDeleteMarker: flag }),
    NoncurrentVersionExpiration: fields({}, { NoncurrentDays: count, NewerNoncurrentVersions: count }),
    AbortIncompleteMultipartUpload: fields({}, { DaysAfterInitiation: count }),
    Transitions: list(fields({ StorageClass: text }, { Days: count, Date: text })),
    NoncurrentVersionTransitions: list(
      fields({ StorageClass: text }, { NoncurrentDays: count, NewerNoncurrentVersions: count }),
    ),
  },
);
export type LifecycleRule = TypeOf<typeof lifecycleRule>;

const filterRules = list(fields({ Name: text, Value: text }, {}));
const notificationFilter = fields({}, { Key: fields({}, { FilterRules: filterRules }) });
export type NotificationFilter = TypeOf<typeof notificationFilter>;
const notified = { Id: text, Events: texts };
const filtered = { Filter: notificationFilter };
/** `webhook`: the name of the webhook that an SQS, SNS or MinIO ARN selected when it was added. */
const selecting = { ...filtered, webhook: text };
const notification = fields(
  {},
  {
    TopicConfigurations: list(fields({ ...notified, TopicArn: text }, selecting)),
    QueueConfigurations: list(fields({ ...notified, QueueArn: text }, selecting)),
    LambdaFunctionConfigurations: list(fields({ ...notified, LambdaFunctionArn: text }, filtered)),
    EventBridgeConfiguration: anyFields,
  },
);
export type NotificationSettings = TypeOf<typeof notification>;

const websiteRedirect = fields(
  {},
  {
    HostName: text,
    HttpRedirectCode: text,
    Protocol: text,
    ReplaceKeyPrefixWith: text,
    ReplaceKeyWith: text,
  },
);
const routingRule = fields(
  { Redirect: websiteRedirect },
  { Condition: fields({}, { HttpErrorCodeReturnedEquals: text, KeyPrefixEquals: text }) },
);
export type WebsiteRoutingRule = TypeOf<typeof routingRule>;
const website = fields(
  {},
  {
    IndexDocument: fields({ Suffix: text }, {}),
    ErrorDocument: fields({ Key: text }, {}),
    RedirectAllRequestsTo: fields({ HostName: text }, { Protocol: text }),
    RoutingRules: list(routingRule),
  },
);
export type WebsiteSettings = TypeOf<typeof website>;

const publicAccessBlock = fields(
  { BlockPublicAcls: flag, IgnorePublicAcls: flag, BlockPublicPolicy: flag, RestrictPublicBuckets: flag },
  {},
);
export type PublicAccessBlock = TypeOf<typeof publicAccessBlock>;

const OWNERSHIPS = ['BucketOwnerEnforced', 'BucketOwnerPreferred', 'ObjectWriter'] as const;
export type ObjectOwnership = (typeof OWNERSHIPS)[number];
export const OWNERSHIP_DEFAULT: ObjectOwnership = 'BucketOwnerEnforced';
export const storedOwnership = oneOf(...OWNERSHIPS, 'Deleted');

const grant = fields({ to: text, may: oneOf('FULL_CONTROL', 'READ', 'WRITE', 'READ_ACP', 'WRITE_ACP') }, {});
const acl: Check<AclRecord> = fields({ owner: text, grants: list(grant) }, {});

/** Either days or years. */
const defaultRetention = fields({ Mode: oneOf('GOVERNANCE', 'COMPLIANCE') }, { Days: count, Years: count });
export type DefaultRetention = TypeOf<typeof defaultRetention>;
const objectLock = fields(
  { ObjectLockEnabled: oneOf('Enabled') },
  { Rule: fields({ DefaultRetention: defaultRetention }, {}) },
);
export type ObjectLockSettings = TypeOf<typeof objectLock>;

/** Where accesses are logged. */
const logging = fields(
  { TargetBucket: text, TargetPrefix: text },
  {
    TargetObjectKeyFormat: fields(
      {},
      {
        SimplePrefix: fields({}, {}),
        PartitionedPrefix: fields({}, { PartitionDateSource: oneOf('EventTime', 'DeliveryTime') }),
      },
    ),
  },
);
export type LoggingSettings = TypeOf<typeof logging>;

/** The quota of a bucket or an account. An absent field means no limit. */
export const quota = fields({}, { bytes: count, objects: count });
export type Quota = TypeOf<typeof quota>;

const perSecond = that(count, (value) => value > 0);
/** The limits per second of a bucket or an account, across all nodes. An absent field means no limit. */
export const rateLimit = fields({}, { requests: perSecond, bytes: perSecond });
export type RateLimit = TypeOf<typeof rateLimit>;

/** `keys` is a pattern with the wildcards of policies. A key gets the options of every rule that matches. */
const fastReadRule = fields({ keys: text }, { writeOnce: flag, fullCopy: flag });
/** Options that shorten reads. `leaseMs` is how long one read barrier covers reads of write-once keys. */
export const fastReads = fields({ rules: list(fastReadRule), leaseMs: count }, {});
export type FastReads = TypeOf<typeof fastReads>;

export const settings = fields(
  {},
  {
    quota,
    rateLimit,
    fastReads,
    /** The class of new objects whose request names none. Absent: STANDARD. */
    storageClass: text,
    logging,
    cors: fields({ CORSRules: list(corsRule) }, {}),
    tags: list(tag),
    encryption: fields({ Rules: list(encryptionRule) }, {}),
    /** The minimum size is stored as given. Its two values differ only for archive classes. */
    lifecycle: fields({ Rules: list(lifecycleRule) }, { TransitionDefaultMinimumObjectSize: text }),
    /** The default rule for abandoned uploads applies (objects/expiry.ts). */
    abortsUploads: flag,
    notification,
    replication: fields({ Role: text, Rules: list(replicationRule) }, {}),
    website,
    /** JSON, as the client wrote it. */
    policy: policyText,
    publicAccessBlock,
    /** `Deleted`: the controls were removed, so writers own their objects. Absent: the default. */
    ownership: storedOwnership,
    acl,
    /** Enables Object Lock. It can never be removed, and versioning then stays `Enabled`. */
    objectLock,
    /** Absent: the owner pays. */
    requestPayment: oneOf('Requester'),
  },
);
export type BucketSettings = TypeOf<typeof settings>;
