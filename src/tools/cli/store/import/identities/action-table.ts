// Says which of MinIO's actions decides each action here. An action that is not listed is never granted, so a
// wildcard such as `s3:*` gains nothing that MinIO lacks: snapshots, ACLs, websites, replicas or access keys.

import type { ConditionText } from '../../../../../auth/policy/condition.ts';
import type { ActionRules, Clause, Level, Rule } from './action-rules.ts';
import { DIFFERENCES, type ListDifference } from './differences.ts';

export interface Grant extends Rule {
  /** The names here, with their service. */
  readonly actions: readonly string[];
  /** The actions have no bucket or object as their resource. */
  readonly isGlobal?: boolean;
}

const isAbsent = (key: string, value: boolean): ConditionText => ({
  operator: 'Null',
  key,
  wanted: [String(value)],
});
/** Only uploads and copies have a value for this key. */
const UPLOAD_KEY = 's3:ObjectCreationOperation';
/** A bucket that is being created has no value for this key. */
const OWNER_KEY = 'aws:ResourceAccount';
/** It grants nothing, and many clients send it with every upload. */
const PRIVATE_ACL = { operator: 'StringEquals', key: 's3:x-amz-acl', wanted: ['private'] };

/** Each entry is an action of MinIO, followed by those that it decides here if they differ. */
const PLAIN: readonly (readonly [Level, readonly string[]])[] = [
  [
    'object',
    [
      'AbortMultipartUpload',
      'BypassGovernanceRetention',
      'DeleteObject',
      'DeleteObjectTagging DeleteObjectTagging DeleteObjectVersionTagging',
      'GetObject GetObject GetObjectVersion',
      'GetObjectAttributes',
      'GetObjectLegalHold',
      'GetObjectRetention',
      'ListMultipartUploadParts',
      'PutObject',
      'PutObjectLegalHold',
      'RestoreObject',
    ],
  ],
  [
    'bucket',
    [
      'CreateBucket',
      'DeleteBucket',
      'DeleteBucketPolicy',
      'GetBucketCors',
      'GetBucketLocation',
      'GetBucketNotification',
      'GetBucketObjectLockConfiguration',
      'GetBucketPolicy GetBucketPolicy GetBucketAcl GetBucketLogging GetBucketWebsite',
      'GetBucketPolicy GetAccelerateConfiguration GetBucketRequestPayment',
      'GetBucketPolicyStatus',
      'GetBucketTagging',
      'GetBucketVersioning',
      'GetEncryptionConfiguration',
      'GetLifecycleConfiguration',
      'GetReplicationConfiguration',
      'ListBucket',
      'ListBucketMultipartUploads',
      'PutBucketNotification',
      'PutBucketObjectLockConfiguration',
      'PutBucketPolicy',
      'PutBucketTagging',
      'PutBucketVersioning',
      'PutEncryptionConfiguration',
      'PutLifecycleConfiguration',
    ],
  ],
  ['objects-of-bucket', ['GetBucketPolicy GetObjectAcl GetObjectVersionAcl']],
];

/** Throws TooComplex. */
export function grantsOf(rules: ActionRules, list: ListDifference): readonly Grant[] {
  const plain = PLAIN.flatMap(([level, entries]) =>
    entries.map((entry) => {
      const [theirs = '', ...ours] = entry.split(' ');
      return grant(ours.length === 0 ? [theirs] : ours, rules.of(theirs, level));
    }),
  );
  const listing = { ...grant(['ListAllMyBuckets'], rules.of('ListAllMyBuckets', 'service')), isGlobal: true };
  return [
    ...plain,
    listing,
    ofRetention(rules),
    ofCors(rules, list),
    ...ofVersions(rules, list),
    ...ofTagsAndAcls(rules),
    ...implied(rules),
  ];
}

/** MinIO lets no anonymous caller change a retention. */
function ofRetention(rules: ActionRules): Grant {
  const { allows, denies } = rules.of('PutObjectRetention', 'object');
  return grant(['PutObjectRetention'], { allows: rules.bucket === undefined ? allows : [], denies });
}

/** One action here both replaces and deletes the CORS rules. */
function ofCors(rules: ActionRules, list: ListDifference): Grant {
  const [put, deletion] = [rules.of('PutBucketCors', 'bucket'), rules.of('DeleteBucketCors', 'bucket')];
  if (put === deletion || deletion.denies.length === 0) return grant(['PutBucketCors'], put);
  if (put.allows.length > 0) list(DIFFERENCES.corsDeletion);
  return grant(['PutBucketCors'], { allows: put.allows, denies: [...put.denies, ...deletion.denies] });
}

/** Since September 2025, MinIO also answers HeadBucket to a caller who has only the action of that name. */
export function listLostHeadBucket(rules: ActionRules, list: ListDifference): void {
  if (!rules.alsoAllows('ListBucket', 'HeadBucket', 'bucket')) list(DIFFERENCES.headBucket);
  const [head, listing] = [rules.of('HeadBucket', 'bucket'), rules.of('ListBucket', 'bucket')];
  const ofHead = new Set(head.denies.map((clause) => JSON.stringify(clause)));
  if (head.allows.length > 0 && listing.denies.some((clause) => !ofHead.has(JSON.stringify(clause))))
    list(DIFFERENCES.deniedHeadBucket);
}

/**
 * MinIO needs no Allow of s3:DeleteObjectVersion, but obeys a Deny. Its last release does need that Allow in
 * the own policy of a service account, and an archive does not tell its release.
 */
function versionDeletion(rules: ActionRules, list: ListDifference): Rule {
  const { allows, denies } = rules.of('DeleteObject', 'object');
  const deletion = { allows, denies: [...denies, ...rules.of('DeleteObjectVersion', 'object').denies] };
  const own = allows.length === 0 ? undefined : rules.ofOwnPolicy();
  if (own === undefined || own.alsoAllows('DeleteObjectVersion', 'DeleteObject', 'object')) return deletion;
  list(DIFFERENCES.versionDeletion);
  return rules.both(deletion, own.of('DeleteObjectVersion', 'object'));
}

function ofVersions(rules: ActionRules, list: ListDifference): readonly Grant[] {
  const listing = rules.either(
    rules.of('ListBucketVersions', 'bucket'),
    rules.of('ListBucket', 'bucket'),
    () => list(DIFFERENCES.versionListing),
  );
  const attributes = rules.both(
    rules.of('GetObjectVersionAttributes', 'object'),
    rules.of('GetObjectVersion', 'object'),
  );
  return [
    grant(['DeleteObjectVersion'], versionDeletion(rules, list)),
    grant(['ListBucketVersions'], listing),
    grant(['GetObjectVersionAttributes'], attributes),
  ];
}

/** Their Deny statements must not apply to the creations for which `implied` grants the same actions. */
function ofTagsAndAcls(rules: ActionRules): readonly Grant[] {
  const [noUpload, ownedBucket] = [isAbsent(UPLOAD_KEY, true), isAbsent(OWNER_KEY, false)];
  const limited = (
    { allows, denies }: Rule,
    ofDenies: ConditionText,
    ...ofAllows: ConditionText[]
  ): Rule => ({
    allows: withConditions(allows, ofAllows),
    denies: withConditions(denies, [ofDenies]),
  });
  return [
    ...['Get', 'Put'].map((verb) =>
      grant(
        [`${verb}ObjectTagging`, `${verb}ObjectVersionTagging`],
        limited(rules.of(`${verb}ObjectTagging`, 'object'), noUpload),
      ),
    ),
    grant(['PutObjectAcl'], limited(rules.of('PutBucketPolicy', 'objects-of-bucket'), noUpload, PRIVATE_ACL)),
    grant(['PutBucketAcl'], limited(rules.of('PutBucketPolicy', 'bucket'), ownedBucket, PRIVATE_ACL)),
  ];
}

/**
 * MinIO needs no permission for the tags, the private ACL or the KMS key of a request that it allows. These
 * grants have no effect without the request's own action.
 */
function implied(rules: ActionRules): readonly Grant[] {
  const along = (rule: Rule, ...conditions: ConditionText[]): Rule => ({
    allows: rule.allows.length === 0 ? [] : [{ resource: '*', except: [], conditions }],
    denies: [],
  });
  const [read, write] = [rules.of('GetObject', 'object'), rules.of('PutObject', 'object')];
  const [upload, newBucket] = [isAbsent(UPLOAD_KEY, false), isAbsent(OWNER_KEY, true)];
  return [
    grant(['GetObjectTagging', 'GetObjectVersionTagging', 'PutObjectTagging'], along(write, upload)),
    grant(['PutObjectAcl'], along(write, upload, PRIVATE_ACL)),
    grant(['PutBucketAcl'], along(rules.of('CreateBucket', 'bucket'), newBucket, PRIVATE_ACL)),
    { actions: ['kms:Decrypt'], isGlobal: true, ...along(read) },
    { actions: ['kms:Decrypt', 'kms:GenerateDataKey'], isGlobal: true, ...along(write) },
  ];
}

function grant(names: readonly string[], rule: Rule): Grant {
  return { actions: names.map((name) => `s3:${name}`), ...rule };
}

export function withConditions(
  clauses: readonly Clause[],
  added: readonly ConditionText[],
): readonly Clause[] {
  return clauses.map((clause) => ({ ...clause, conditions: [...clause.conditions, ...added] }));
}
