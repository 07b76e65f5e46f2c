// Maps the schemas of requests and replies to Go structs.
//
// Invariants:
//  1. A request can carry every value that the node distinguishes. An optional member is therefore a pointer
//     if its zero value differs from its absence.
//  2. The name of a type follows from its member's name, so a new operation renames nothing. If two different
//     structures get one name, the generator fails and asks for an entry in TYPE_NAMES.
//  3. What release 0.8.0 declared by hand keeps its types, except for the conditions and version ids of
//     writes, and stays comparable if it was.

import type { AnyShape, JsonSchema } from '../../src/contracts/shape.ts';

export interface GoField {
  /** Empty for an embedded struct. */
  readonly name: string;
  readonly type: string;
  readonly about?: string | undefined;
  /** The name in JSON if it differs, or `-`. */
  readonly jsonName?: string;
  readonly omitsZero?: boolean;
}

export interface GoStruct {
  readonly about: string;
  readonly fields: readonly GoField[];
}

/** The names of nested types, by `Parent.Member` or `Member`. Default: the member's name in the singular. */
const TYPE_NAMES: Readonly<Record<string, string>> = {
  AccessKeyMetadata: 'AccessKeyMetadata',
  After: 'SnapshotObject',
  Before: 'SnapshotObject',
  CommonPrefixes: 'CommonPrefix',
  'CompleteMultipartUploadInput.MultipartUpload': 'CompletedMultipartUpload',
  'CompletedMultipartUpload.Parts': 'CompletedPart',
  Contents: 'Object',
  'CreateSnapshotOutput.Buckets': 'SnapshotBucket',
  Credentials: 'SessionCredentials',
  'Delete.Objects': 'ObjectIdentifier',
  Deleted: 'DeletedObject',
  DeleteMarkers: 'DeleteMarkerEntry',
  'DeleteObjectsOutput.Errors': 'DeleteError',
  'DiffSnapshotsOutput.Changes': 'SnapshotChange',
  'ForkBucketOutput.Errors': 'ForkError',
  'GetBucketLifecycleConfigurationOutput.Rules': 'LifecycleRule',
  'LambdaFunctionConfiguration.Filter': 'NotificationFilter',
  'LifecycleConfiguration.Rules': 'LifecycleRule',
  'LifecycleRule.Expiration': 'LifecycleExpiration',
  'LifecycleRule.Filter': 'LifecycleRuleFilter',
  'LifecycleRuleFilter.And': 'LifecycleRuleAndOperator',
  'ListBucketUsageOutput.Buckets': 'BucketUsage',
  'NotificationFilter.Key': 'KeyFilter',
  'ObjectLockConfiguration.Rule': 'ObjectLockRule',
  'ObjectParts.Parts': 'ObjectPart',
  OpenIDConnectProviderList: 'OpenIDConnectProvider',
  'OwnershipControls.Rules': 'OwnershipControlsRule',
  'QueueConfiguration.Filter': 'NotificationFilter',
  Removed: 'RemovedObject',
  'ReplicationConfiguration.Rules': 'ReplicationRule',
  'ReplicationRule.Filter': 'ReplicationRuleFilter',
  'ReplicationRuleFilter.And': 'ReplicationRuleAndOperator',
  Restored: 'RestoredObject',
  'RestoreSnapshotOutput.Errors': 'RestoreError',
  Schedules: 'SnapshotSchedule',
  'ServerSideEncryptionConfiguration.Rules': 'ServerSideEncryptionRule',
  sessions: 'SignInSession',
  'Snapshot.Buckets': 'SnapshotBucket',
  TagSet: 'Tag',
  'TopicConfiguration.Filter': 'NotificationFilter',
  Uploads: 'MultipartUpload',
  Versions: 'ObjectVersion',
};

/** Listings must stay comparable, which slices and maps are not. */
const FIELD_TYPES: Readonly<Record<string, string>> = {
  'Change.ChecksumAlgorithm': 'Algorithms',
  'Object.ChecksumAlgorithm': 'Algorithms',
  'Object.UserMetadata': '*map[string]string',
};

/** Numbers that Go programs count with `int`. Zero is useless in each of them, so it means absent. */
const SMALL_NUMBER =
  /^(Max(Keys|Parts|Uploads|Buckets|Items|Changes|Snapshots)|PartNumber|WaitMs|(Total)?PartsCount)$/;
/** Other optional members whose zero value means the same as their absence. */
const ZERO_IS_ABSENT = new Set([
  'AbortAbandonedUploads',
  'AllBuckets',
  'BlockPublicAcls',
  'BlockPublicPolicy',
  'BypassGovernanceRetention',
  'CheckAccess',
  'ConfirmRemoveSelfBucketAccess',
  'ContentLength',
  'DryRun',
  'FetchOwner',
  'FullObjectMD5',
  'IgnorePublicAcls',
  'IncludeMetadata',
  'IncludeVersions',
  'ObjectLockEnabledForBucket',
  'Quiet',
  'ReplicaLosses',
  'RestrictPublicBuckets',
  'SkipDestinationValidation',
  'SkipMD5',
]);
/** Optional texts that mean something when they are empty. */
const EMPTY_IS_A_VALUE =
  /^((Lifecycle|Replication)Rule\w*\.Prefix|Redirect\.ReplaceKey\w+|Condition\.KeyPrefixEquals|UpdateRoleInput\.Description)$/;

/**
 * The members that restrict a write or a deletion to one object, and what their absence means. An ETag or a
 * version id that the program has lost must not remove that restriction.
 */
const RESTRICTIONS: readonly (readonly [names: RegExp, absence: string])[] = [
  [/^(?!(Get|Head)Object).*If(None)?Match$|^ObjectIdentifier\.ETag$/, 'no condition'],
  [/^(?!(Get|Head)Object).*\.VersionId$/, 'the current version'],
];

/** The `Date` of a lifecycle rule stays text, because the node returns it in any form that it was given. */
const TIME =
  /^(\w+Date|LastModified|\w+Time|\w*If(Unm|M)odifiedSince|\w+Until|Initiated|Created|LastRun|ReplicaModified|expiration)$/;

/** Where a member is declared. */
interface Site {
  readonly parent: string;
  readonly member: string;
  /** Whether a request can contain the parent. */
  readonly isSent: boolean;
}

/** Collects the nested types of messages. Add all requests first, because replies reuse their types. */
export class GoTypes {
  readonly nested = new Map<string, GoStruct>();
  readonly #sent = new Set<string>();

  fieldsOf(parent: string, { parts }: AnyShape, isSent: boolean): GoField[] {
    return Object.entries(parts.members ?? {}).map(([member, shape]) => {
      const site = { parent, member, isSent };
      const name = member.replace(/(?:^|_)(.)/g, (_, first: string) => first.toUpperCase());
      const pointer = !shape.needed && needsPointer(site, shape) ? '*' : '';
      return {
        name,
        type: FIELD_TYPES[`${parent}.${member}`] ?? pointer + this.#typeOf(site, shape),
        about: aboutOf(shape.schema, absenceOfRestriction(site)),
        ...(name !== member && { jsonName: member }),
        omitsZero: isSent && !shape.needed,
      };
    });
  }

  #typeOf(site: Site, shape: AnyShape, isItem = false): string {
    const { members, items } = shape.parts;
    if (items !== undefined) return `[]${this.#typeOf(site, items, true)}`;
    if (members === undefined) return plainTypeOf(site, shape.schema);
    const { parent, member } = site;
    const name =
      TYPE_NAMES[`${parent}.${member}`] ?? TYPE_NAMES[member] ?? (isItem ? member.replace(/s$/, '') : member);
    if (site.isSent) this.#sent.add(name);
    const fields = this.fieldsOf(name, shape, this.#sent.has(name));
    const known = this.nested.get(name);
    if (known === undefined)
      this.nested.set(name, {
        about: `${name} is ${isItem ? 'an item of ' : ''}${parent}.${member}.`,
        fields,
      });
    else if (layoutOf(known.fields) !== layoutOf(fields))
      throw new Error(`two Go types are called ${name}: add ${parent}.${member} to TYPE_NAMES`);
    return name;
  }
}

function layoutOf(fields: readonly GoField[]): string {
  return fields
    .map(({ name, type }) => `${name} ${type}`)
    .sort()
    .join();
}

function absenceOfRestriction({ parent, member, isSent }: Site): string | undefined {
  return RESTRICTIONS.find(([names]) => isSent && names.test(`${parent}.${member}`))?.[1];
}

function needsPointer(site: Site, { schema, parts }: AnyShape): boolean {
  const { parent, member, isSent } = site;
  if (parts.members !== undefined) return true;
  if (!isSent || SMALL_NUMBER.test(member) || ZERO_IS_ABSENT.has(member)) return false;
  if (schema['type'] === 'string')
    return EMPTY_IS_A_VALUE.test(`${parent}.${member}`) || absenceOfRestriction(site) !== undefined;
  return schema['type'] === 'boolean' || Number(schema['minimum']) <= 0;
}

function plainTypeOf(site: Site, schema: JsonSchema): string {
  const { member } = site;
  switch (schema['type']) {
    case 'boolean':
      return 'bool';
    case 'integer':
      return SMALL_NUMBER.test(member) ? 'int' : 'int64';
    case 'number':
      return 'float64';
    case 'object':
      return `map[string]${plainTypeOf(site, schema['additionalProperties'] as JsonSchema)}`;
    default:
      // The Expiration of an object is a header of S3, and that of a key is a time.
      return TIME.test(member) || (member === 'Expiration' && Number(schema['maxLength']) <= 64)
        ? 'time.Time'
        : 'string';
  }
}

function aboutOf(schema: JsonSchema, absence: string | undefined): string | undefined {
  const values = schema['enum'] as readonly string[] | undefined;
  const sentences = [schema['description'] as string | undefined, values && `Values: ${values.join(', ')}.`];
  if (absence !== undefined) sentences.push(`Nil means ${absence}, and an empty string is refused.`);
  return sentences.filter((sentence) => sentence !== undefined).join(' ') || undefined;
}
