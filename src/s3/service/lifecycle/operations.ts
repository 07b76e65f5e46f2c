// Handles a bucket's lifecycle rules, which are validated as on AWS. maintenance/ applies them.

import { createHash } from 'node:crypto';
import { onBucket, storeSetting, requiredSetting } from '../bucket-settings.ts';
import type { ServiceParts } from '../handler.ts';
import type { LifecycleFilter, LifecycleRule } from '../../../contracts/bucket-settings.ts';
import { invalidArgument, invalidRequest, malformedXml } from '../../../contracts/s3-errors.ts';
import { LIFECYCLE_RULES_MAX, RULE_ID_CHARACTERS_MAX } from '../../../base/core/limits.ts';
import { isoTimeMs } from '../../../base/core/time-text.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import { ruleDateMs } from '../../../objects/expiry.ts';

export const lifecycleOperations = (parts: ServiceParts) =>
  onBucket(parts, {
    GetBucketLifecycleConfiguration: (bucket) =>
      requiredSetting(bucket, 'lifecycle', 'NoSuchLifecycleConfiguration'),
    PutBucketLifecycleConfiguration: async (bucket, request) => {
      const Rules = checkedLifecycle(request.LifecycleConfiguration.Rules);
      const minimum = {
        TransitionDefaultMinimumObjectSize: checkedMinimumSize(request.TransitionDefaultMinimumObjectSize),
      };
      await storeSetting(parts, bucket, 'lifecycle', { Rules, ...minimum });
      return minimum;
    },
    DeleteBucketLifecycle: (bucket) => storeSetting(parts, bucket, 'lifecycle', undefined),
  });

type GivenRule = RequestOf<'PutBucketLifecycleConfiguration'>['LifecycleConfiguration']['Rules'][number];

const MINIMUM_SIZES: ReadonlySet<string> = new Set(['all_storage_classes_128K', 'varies_by_storage_class']);
const MINIMUM_SIZE_DEFAULT = 'all_storage_classes_128K';
const NEWER_VERSIONS_MAX = 100;

/** Validates the rules and assigns missing ids. Throws AWS's errors. */
function checkedLifecycle(rules: readonly GivenRule[]): readonly LifecycleRule[] {
  if (rules.length === 0) throw malformedXml('Add a Rule, or delete the configuration.');
  if (rules.length > LIFECYCLE_RULES_MAX)
    throw invalidRequest(
      `The number of lifecycle rules must not exceed the allowed limit of ${LIFECYCLE_RULES_MAX} rules`,
    );
  const ids = new Set<string>();
  return rules.map((given, at) => {
    const { Status: status } = given;
    if (status !== 'Enabled' && status !== 'Disabled')
      throw malformedXml('Status must be Enabled or Disabled.');
    const id = given.ID === undefined || given.ID === '' ? idOf(given, at) : given.ID;
    if (id.length > RULE_ID_CHARACTERS_MAX)
      throw invalidArgument(`ID length should not exceed allowed limit of ${RULE_ID_CHARACTERS_MAX}`);
    if (ids.has(id)) throw invalidArgument('Rule ID must be unique. Found same ID for more than one rule');
    ids.add(id);
    checkFilter(given);
    checkActions(given);
    const { Transitions: _, NoncurrentVersionTransitions: __, ...rest } = given;
    return { ...rest, ...checkedTransitions(given, given.Expiration), ID: id, Status: status };
  });
}

/** The two values differ only for archive classes, but tools poll until they read back what they set. */
function checkedMinimumSize(given: string | undefined): string {
  if (given === undefined || given === '') return MINIMUM_SIZE_DEFAULT;
  if (MINIMUM_SIZES.has(given)) return given;
  throw invalidRequest('Invalid TransitionDefaultMinimumObjectSize found');
}

function checkFilter({ Prefix: prefix, Filter: filter }: GivenRule): void {
  if ((prefix === undefined) === (filter === undefined))
    throw malformedXml('Give each Rule either a Filter or a Prefix. An empty one selects every object.');
  if (filter === undefined) return;
  if (Object.keys(filter).length > 1) throw malformedXml('Put the conditions of a Filter into one And.');
  const { And: all } = filter;
  if (all !== undefined && Object.keys(all).length === 0) throw malformedXml('Remove the empty And.');
  checkConditions(filter);
}

function checkConditions(filter: LifecycleFilter): void {
  const { And: all } = filter;
  const { ObjectSizeGreaterThan: above, ObjectSizeLessThan: below } = all ?? filter;
  if (above !== undefined && below !== undefined && below <= above)
    throw invalidRequest("'ObjectSizeLessThan' has to be a value greater than 'ObjectSizeGreaterThan'.");
  const names = (all?.Tags ?? []).map(({ Key }) => Key);
  if (new Set(names).size < names.length) throw invalidRequest('Duplicate Tag Keys are not allowed.');
}

function checkActions(rule: GivenRule): void {
  const { Expiration, NoncurrentVersionExpiration, AbortIncompleteMultipartUpload } = rule;
  const { Transitions, NoncurrentVersionTransitions } = rule;
  const actions = [Expiration, NoncurrentVersionExpiration, AbortIncompleteMultipartUpload];
  if ([...actions, Transitions, NoncurrentVersionTransitions].every((action) => action === undefined)) {
    throw invalidRequest('At least one action needs to be specified in a rule');
  }
  checkExpiration(rule);
  checkNoncurrent(NoncurrentVersionExpiration);
  checkAbort(rule);
}

function checkExpiration({ Expiration: expiration, Filter: filter }: GivenRule): void {
  if (expiration === undefined) return;
  const { Days: days, Date: date, ExpiredObjectDeleteMarker: marker } = expiration;
  if ([days, date, marker].filter((given) => given !== undefined).length !== 1)
    throw malformedXml('Give Expiration exactly one of Days, Date and ExpiredObjectDeleteMarker.');
  if (days !== undefined) requirePositive(days, "'Days' for Expiration action must be a positive integer");
  if (date !== undefined) requireMidnight(date);
  if (marker !== undefined && hasTags(filter))
    throw invalidRequest('ExpiredObjectDeleteMarker cannot be specified with Tags.');
}

function checkNoncurrent(action: LifecycleRule['NoncurrentVersionExpiration']): void {
  if (action === undefined) return;
  const { NoncurrentDays: days, NewerNoncurrentVersions: kept } = action;
  if (days === undefined && kept === undefined)
    throw malformedXml('Add NoncurrentDays or NewerNoncurrentVersions to NoncurrentVersionExpiration.');
  if (days !== undefined) {
    requirePositive(
      days,
      "'NoncurrentDays' for NoncurrentVersionExpiration action must be a positive integer",
    );
  }
  requireNewerVersions(kept, 'NoncurrentVersionExpiration');
}

function requireNewerVersions(kept: number | undefined, action: string): void {
  if (kept !== undefined && (kept < 1 || kept > NEWER_VERSIONS_MAX))
    throw invalidArgument(
      `'NewerNoncurrentVersions' for ${action} action must be between 1 and ${NEWER_VERSIONS_MAX}`,
    );
}

function checkAbort({ AbortIncompleteMultipartUpload: abort, Filter: filter }: GivenRule): void {
  if (abort === undefined) return;
  if (abort.DaysAfterInitiation === undefined)
    throw malformedXml('Add DaysAfterInitiation to AbortIncompleteMultipartUpload.');
  requirePositive(
    abort.DaysAfterInitiation,
    "'DaysAfterInitiation' for AbortIncompleteMultipartUpload action must be a positive integer",
  );
  if (hasTags(filter)) throw invalidRequest('AbortIncompleteMultipartUpload cannot be specified with Tags');
  const { ObjectSizeGreaterThan: above, ObjectSizeLessThan: below } = filter?.And ?? filter ?? {};
  if (above !== undefined || below !== undefined)
    throw invalidRequest('AbortIncompleteMultipartUpload cannot be specified with ObjectSize');
}

function hasTags(filter: LifecycleFilter | undefined): boolean {
  return filter?.Tag !== undefined || filter?.And?.Tags !== undefined;
}

function requirePositive(days: number, message: string): void {
  if (days < 1) throw invalidArgument(message);
}

function requireMidnight(date: string): void {
  if (Number.isNaN(isoTimeMs(date))) throw malformedXml('Write Date like 2030-01-01T00:00:00Z.');
  if (ruleDateMs(date) === undefined) throw invalidArgument("'Date' must be at midnight GMT");
}

/** The id is deterministic, so that a repeated request changes nothing. */
function idOf(rule: GivenRule, at: number): string {
  return createHash('sha256')
    .update(JSON.stringify([at, rule]))
    .digest('base64url')
    .slice(0, 32);
}

// A transition to a class that the operator has not applied is stored and returned, but moves no data.
// Rejecting it would break tools that set a whole configuration at once.

type Kept = Pick<LifecycleRule, 'Transitions' | 'NoncurrentVersionTransitions'>;

const CLASSES: ReadonlySet<string> = new Set([
  ...['STANDARD_IA', 'ONEZONE_IA', 'INTELLIGENT_TIERING', 'GLACIER_IR', 'GLACIER', 'DEEP_ARCHIVE'],
]);

/** Validates the transitions and returns the form to store. Throws AWS's errors. */
function checkedTransitions(given: GivenRule, expiration: LifecycleRule['Expiration']): Kept {
  const { Transitions: current, NoncurrentVersionTransitions: noncurrent } = given;
  const kept = {
    ...(current === undefined ? {} : { Transitions: current.map(checkedCurrent) }),
    ...(noncurrent === undefined ? {} : { NoncurrentVersionTransitions: noncurrent.map(checkedNoncurrent) }),
  };
  requireDifferentClasses('Transition', kept.Transitions);
  requireDifferentClasses('NoncurrentVersionTransition', kept.NoncurrentVersionTransitions);
  for (const transition of kept.Transitions ?? []) requireBefore(transition, expiration);
  return kept;
}

function checkedCurrent(given: NonNullable<GivenRule['Transitions']>[number]): CurrentTransition {
  const { Days: days, Date: date } = given;
  if ((days === undefined) === (date === undefined))
    throw malformedXml('Give each Transition either Days or Date.');
  const storageClass = checkedClass(given.StorageClass);
  if (days !== undefined) requireAge(days, { days: 'Days', action: 'Transition' });
  if (date !== undefined) requireMidnight(date);
  return { ...given, StorageClass: storageClass };
}

type CurrentTransition = NonNullable<Kept['Transitions']>[number];
type NoncurrentTransition = NonNullable<Kept['NoncurrentVersionTransitions']>[number];

function checkedNoncurrent(
  given: NonNullable<GivenRule['NoncurrentVersionTransitions']>[number],
): NoncurrentTransition {
  const { NoncurrentDays: days, NewerNoncurrentVersions: kept } = given;
  if (days === undefined) throw malformedXml('Add NoncurrentDays to NoncurrentVersionTransition.');
  requireNewerVersions(kept, 'NoncurrentVersionTransition');
  const storageClass = checkedClass(given.StorageClass);
  requireAge(days, { days: 'NoncurrentDays', action: 'NoncurrentVersionTransition' });
  return { ...given, StorageClass: storageClass };
}

function checkedClass(name: string | undefined): string {
  if (name === undefined) throw malformedXml('Add StorageClass to each transition.');
  if (!CLASSES.has(name))
    throw malformedXml(`StorageClass must be one of ${[...CLASSES].join(', ')}.`, 'StorageClass');
  return name;
}

function requireAge(days: number, message: { days: string; action: string }): void {
  if (days < 0) throw invalidArgument(`'${message.days}' for ${message.action} action must be nonnegative`);
}

function requireDifferentClasses(
  action: string,
  transitions: readonly { readonly StorageClass: string }[] = [],
): void {
  if (new Set(transitions.map(({ StorageClass }) => StorageClass)).size === transitions.length) return;
  throw invalidRequest(`'StorageClass' must be different for '${action}' actions in same 'Rule'`);
}

function requireBefore(
  { Days: days, Date: date }: CurrentTransition,
  expiration: LifecycleRule['Expiration'],
): void {
  if (expiration === undefined || expiration.ExpiredObjectDeleteMarker !== undefined) return;
  if ((date === undefined) !== (expiration.Date === undefined))
    throw invalidRequest(
      "Found mixed 'Date' and 'Days' based Expiration and Transition actions in lifecycle rule",
    );
  if (days !== undefined && days >= (expiration.Days ?? Infinity))
    throw invalidArgument(
      "'Days' in the Expiration action must be greater than 'Days' in the Transition action",
    );
}
