// Warns the client and the operator when a request succeeded and a part of it has no effect.
//
// The codes travel in a reply header, over HTTP and NATS alike. The JSON of a reply stays as it is, because
// its published schema allows no further members.

import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import {
  operations,
  type OperationName,
  type ReplyOf,
  type RequestOf,
} from '../../../contracts/operations.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { LogThrottle } from '../../../base/platform/log-throttle.ts';
import type { Logger } from '../../../base/platform/log.ts';
import { mapHandlers, type OperationTable } from '../handler.ts';
import type { AccountDirectory } from '../../../auth/identity.ts';
import { parseBucketPolicy } from '../../../auth/policy/document.ts';
import {
  coversEvent,
  EVENT_NAMES,
  queuesAndTopicsOf,
  unreachableOf,
} from '../../../contracts/event-types.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { isIgnoredAcl } from '../acl/ignored-acls.ts';
import { claimedChecksum } from '../objects/checksums.ts';
import { STORAGE_CLASS_DEFAULT, type ClassDefinition } from '../../../contracts/storage-classes.ts';
import { classesNamedBy, transitionTargets } from '../../../objects/transitions.ts';

const NO_EFFECT_HEADER = 'X-Predastore-No-Effect';
/** Longer than the logger's own interval, because some programs send such a part with every request. */
const LOG_INTERVAL_MS = 600_000;

type Message = Readonly<Record<string, unknown>>;

export interface WarningParts extends NoEffectContext, Pick<Runtime, 'clock' | 'logger'> {}

/** Adds the header to the replies of operations that have a rule. */
export function withNoEffectWarnings(table: OperationTable, parts: WarningParts): OperationTable {
  const throttle = new LogThrottle(parts.clock, { intervalMs: LOG_INTERVAL_MS, firstLines: 1 });
  return mapHandlers(table, (handler, name) => {
    const rule = ruleOf(name);
    if (rule === undefined) return handler;
    return async (call) => {
      const reply = await handler(call);
      const found = rule(call.parameters, reply.result, parts);
      const { ACL } = call.parameters;
      // `private` is what the request gets anyway.
      if (ACL !== 'private' && isIgnoredAcl(parts, name, ACL)) found['canned-acl'] = true;
      const codes = (Object.keys(found) as NoEffectCode[]).filter((code) => found[code]);
      if (codes.length === 0) return reply;
      for (const code of codes)
        throttle.run(code, (suppressed) => logNoEffect(parts.logger, code, call, suppressed));
      return { ...reply, headers: { ...reply.headers, [NO_EFFECT_HEADER]: codes.join(', ') } };
    };
  });
}

function ruleOf(name: OperationName): Rule<Message, Message> | undefined {
  // The bus has validated the parameters against the schema that the rule's types come from.
  const own = RULES[name] as Rule<Message, Message> | undefined;
  const { takesBody, request } = operations[name];
  if (takesBody || request.parts.members?.['ContentMD5'] === undefined) return own;
  // The gateway verifies the checksum of a document itself and does not pass it on.
  return (parameters, result, context) => ({
    'document-checksum': parameters['ContentMD5'] !== undefined,
    ...own?.(parameters, result, context),
  });
}

function logNoEffect(logger: Logger, code: NoEffectCode, call: OperationCall, suppressed: number): void {
  logger.warn('a part of a request has no effect', {
    code,
    reason: NO_EFFECT[code],
    operation: call.operation,
    bucket: call.parameters['Bucket'],
    account: call.context.accountId,
    requestId: call.context.requestId,
    suppressed,
  });
}

// The rules name what a request may ask for that AWS acts on and this store only accepts. Rejecting it would
// break programs that send it by default, so the reply and the log report it instead.

/** The stable codes of the reply header, and the log message for each. */
const NO_EFFECT = {
  'aws-exec-read': 'The ACL aws-exec-read grants nothing to EC2 here. It is the same as private.',
  'bucket-key': 'BucketKeyEnabled is stored and returned. Objects are encrypted the same way without it.',
  'canned-acl': 'The ACL grants nothing, because s3.ignore_canned_acls is set. Use a bucket policy.',
  'document-checksum': 'The checksum of a settings document is verified over HTTP only, not over NATS.',
  'lifecycle-disabled': 'No lifecycle rule is carried out while [lifecycle] enabled = false.',
  'lifecycle-transition':
    'A transition moves nothing until the operator has defined and applied its storage class.',
  'log-event-time': 'Access logs are partitioned by the time of delivery, not by EventTime.',
  'notification-event': `An event type is never published. The store publishes ${EVENT_NAMES.join(', ')}.`,
  'notification-target':
    'A target receives nothing. Add it with a new Id, as a topic or queue with the ARN arn:predastore:nats:::events or that of a webhook.',
  'policy-condition':
    'A statement has a condition that the store cannot evaluate. As Allow it grants nothing; as Deny it takes that condition to be true.',
  'remove-self-access': 'The account that owns a bucket can always change its policy.',
  'replication-role':
    "Role grants nothing. The caller's own permissions are checked, and replication uses the site's access key.",
  'replication-threshold': 'No event is published when replication takes longer than EventThreshold.',
  'requester-billing': 'Other accounts must send x-amz-request-payer, but there is no billing.',
  'storage-class': 'The storage class has no definition, so its objects are stored like those of STANDARD.',
  'upload-checksum':
    'The checksum of a completed upload was neither verified nor stored. Name its algorithm in CreateMultipartUpload.',
  website:
    'The website configuration is stored, but no site is served until the operator sets [website] port.',
} as const;

type NoEffectCode = keyof typeof NO_EFFECT;

/** What the rules need to know about this node. */
interface NoEffectContext {
  readonly accounts: AccountDirectory;
  /** The local view, which has the change of a request that succeeded. */
  readonly viewedBucket: (name: string) => { readonly record: BucketRecord } | undefined;
  readonly storageClasses: () => readonly ClassDefinition[] | undefined;
  readonly runsLifecycle: boolean;
  readonly ignoresCannedAcls: boolean;
  readonly servesWebsites: boolean;
}

/** For each code that an operation can have: whether this request, which succeeded, has it. */
type Rule<Request, Reply> = (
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

const ofNewObject = (
  { ACL, BucketKeyEnabled, StorageClass = STORAGE_CLASS_DEFAULT }: NewObject,
  _reply: unknown,
  { storageClasses }: NoEffectContext,
) => ({
  'aws-exec-read': ACL === 'aws-exec-read',
  'bucket-key': BucketKeyEnabled === true,
  'storage-class':
    StorageClass !== STORAGE_CLASS_DEFAULT &&
    storageClasses()?.some(({ name }) => name === StorageClass) !== true,
});

const ofAcl = ({ ACL }: { readonly ACL?: string }) => ({ 'aws-exec-read': ACL === 'aws-exec-read' });

const RULES: Rules = {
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
  PutBucketLifecycleConfiguration: (
    { LifecycleConfiguration: { Rules } },
    _,
    { runsLifecycle, storageClasses },
  ) => {
    const targets = transitionTargets(storageClasses());
    const enabled = Rules.filter(({ Status }) => Status === 'Enabled');
    return {
      'lifecycle-disabled': enabled.length > 0 && !runsLifecycle,
      'lifecycle-transition': enabled.flatMap(classesNamedBy).some((name) => !targets.includes(name)),
    };
  },
  PutBucketLogging: ({ BucketLoggingStatus: { LoggingEnabled } }) => ({
    'log-event-time':
      LoggingEnabled?.TargetObjectKeyFormat?.PartitionedPrefix?.PartitionDateSource === 'EventTime',
  }),
  // What an ARN selects depends on the webhooks and on the earlier configuration.
  PutBucketNotificationConfiguration: ({ Bucket }, _, { viewedBucket }) => {
    const stored = viewedBucket(Bucket)?.record.settings?.notification;
    const events = queuesAndTopicsOf(stored).flatMap(({ Events }) => Events);
    return {
      'notification-event': !events.every((wanted) => EVENT_NAMES.some((name) => coversEvent(wanted, name))),
      'notification-target': unreachableOf(stored).length > 0,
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
