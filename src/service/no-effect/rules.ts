// What a request may ask for that AWS acts on and this store only accepts. Refusing it would break programs
// that send it by habit, so the reply and the log name it instead (warnings.ts).

import type { AccountDirectory } from '../../auth/identity.ts';
import { parseBucketPolicy } from '../../auth/policy/document.ts';
import { coversEvent, EVENT_NAMES, isNatsTarget } from '../../contracts/event-types.ts';
import type { OperationName, ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { claimedChecksum } from '../objects/checksums.ts';
import { STORAGE_CLASS_DEFAULT } from '../objects/object-headers.ts';

/** The codes of the reply header, which are stable, and what the log says for each. */
export const NO_EFFECT = {
  'aws-exec-read': 'The ACL aws-exec-read grants nothing to EC2 here. It is the same as private.',
  'bucket-key': 'BucketKeyEnabled is stored and returned. Objects are encrypted the same way without it.',
  'document-checksum': 'The checksum of a settings document is verified over HTTP only, not over NATS.',
  'lifecycle-disabled': 'No lifecycle rule is carried out while [lifecycle] enabled = false.',
  'lifecycle-transition': 'Transitions move nothing, because there is one storage class.',
  'log-event-time': 'Access logs are partitioned by the time of delivery, not by EventTime.',
  'notification-event': `An event type is never published. The store publishes ${EVENT_NAMES.join(', ')}.`,
  'notification-target':
    'A target receives nothing. Use a topic or queue with the ARN arn:predastore:nats:::events.',
  'policy-condition':
    'A statement has a condition that the store cannot evaluate. As Allow it grants nothing; as Deny it takes that condition to be true.',
  'remove-self-access': 'The account that owns a bucket can always change its policy.',
  'replication-role':
    "Role grants nothing. The caller's own permissions are checked, and replication uses the site's access key.",
  'replication-threshold': 'No event is published when replication takes longer than EventThreshold.',
  'requester-billing': 'Other accounts must send x-amz-request-payer, but there is no billing.',
  'storage-class': 'The storage class is stored and returned. All classes are kept the same way.',
  'upload-checksum':
    'The checksum of a completed upload was neither verified nor stored. Name its algorithm in CreateMultipartUpload.',
  website:
    'The website configuration is stored, but no site is served until the operator sets [website] port.',
} as const;

export type NoEffectCode = keyof typeof NO_EFFECT;

/** What the rules need to know about this node. */
export interface NoEffectContext {
  readonly accounts: AccountDirectory;
  readonly runsLifecycle: boolean;
  readonly servesWebsites: boolean;
}

/** For each code that an operation can have: whether this request, which succeeded, has it. */
export type Rule<Request, Reply> = (
  request: Request,
  reply: Reply,
  context: NoEffectContext,
) => Partial<Record<NoEffectCode, boolean>>;

type Rules = { readonly [Name in OperationName]?: Rule<RequestOf<Name>, ReplyOf<Name>> };

interface NewObject {
  readonly ACL?: string;
  readonly BucketKeyEnabled?: boolean;
  readonly StorageClass?: string;
}

const ofNewObject = ({ ACL, BucketKeyEnabled, StorageClass = STORAGE_CLASS_DEFAULT }: NewObject) => ({
  'aws-exec-read': ACL === 'aws-exec-read',
  'bucket-key': BucketKeyEnabled === true,
  'storage-class': StorageClass !== STORAGE_CLASS_DEFAULT,
});

const ofAcl = ({ ACL }: { readonly ACL?: string }) => ({ 'aws-exec-read': ACL === 'aws-exec-read' });

export const RULES: Rules = {
  CompleteMultipartUpload: (request, reply) => ({
    'upload-checksum': claimedChecksum(request) !== undefined && reply.ChecksumType === undefined,
  }),
  CopyObject: ofNewObject,
  CreateBucket: ofAcl,
  CreateMultipartUpload: ofNewObject,
  PutBucketAcl: ofAcl,
  PutBucketEncryption: ({ ServerSideEncryptionConfiguration: { Rules } }) => ({
    'bucket-key': Rules.some((rule) => rule.BucketKeyEnabled === true),
  }),
  PutBucketLifecycleConfiguration: ({ LifecycleConfiguration: { Rules } }, _, { runsLifecycle }) => {
    const enabled = Rules.filter(({ Status }) => Status === 'Enabled');
    return {
      'lifecycle-disabled': enabled.length > 0 && !runsLifecycle,
      'lifecycle-transition': enabled.some(
        ({ Transitions = [], NoncurrentVersionTransitions = [] }) =>
          Transitions.length + NoncurrentVersionTransitions.length > 0,
      ),
    };
  },
  PutBucketLogging: ({ BucketLoggingStatus: { LoggingEnabled } }) => ({
    'log-event-time':
      LoggingEnabled?.TargetObjectKeyFormat?.PartitionedPrefix?.PartitionDateSource === 'EventTime',
  }),
  PutBucketNotificationConfiguration: ({ NotificationConfiguration }) => {
    const { TopicConfigurations: topics = [], QueueConfigurations: queues = [] } = NotificationConfiguration;
    const { LambdaFunctionConfigurations = [], EventBridgeConfiguration } = NotificationConfiguration;
    const arns = [...topics.map(({ TopicArn }) => TopicArn), ...queues.map(({ QueueArn }) => QueueArn)];
    const events = [...topics, ...queues].flatMap(({ Events }) => Events);
    return {
      'notification-event': !events.every((wanted) => EVENT_NAMES.some((name) => coversEvent(wanted, name))),
      'notification-target':
        !arns.every(isNatsTarget) ||
        LambdaFunctionConfigurations.length > 0 ||
        EventBridgeConfiguration !== undefined,
    };
  },
  PutBucketPolicy: ({ Bucket: bucket, Policy, ConfirmRemoveSelfBucketAccess }, _, { accounts }) => {
    const policy = parseBucketPolicy(Policy, { bucket, aliases: (name) => accounts.principalOf(name) });
    return {
      'policy-condition': policy.statements.some(({ unsupported }) => unsupported),
      'remove-self-access': ConfirmRemoveSelfBucketAccess === true,
    };
  },
  PutBucketReplication: ({ ReplicationConfiguration: { Role, Rules } }) => ({
    'replication-role': Role !== '',
    'replication-threshold': Rules.some(
      ({ Destination }) => Destination.Metrics?.EventThreshold !== undefined,
    ),
  }),
  PutBucketRequestPayment: ({ RequestPaymentConfiguration: { Payer } }) => ({
    'requester-billing': Payer === 'Requester',
  }),
  PutBucketWebsite: (_request, _reply, { servesWebsites }) => ({ website: !servesWebsites }),
  PutObject: ofNewObject,
  PutObjectAcl: ofAcl,
  UpdateObjectEncryption: ({ ObjectEncryption }) => ({
    'bucket-key': ObjectEncryption.SSEKMS?.BucketKeyEnabled === true,
  }),
};
