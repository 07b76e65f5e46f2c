// The condition keys that policies may name: which have a value in this store, and with which actions AWS
// allows each.
//
// An AWS key for which this store has no value is `unsupported`. An Allow that depends on it grants nothing,
// and a Deny that depends on it applies.
//
// Sources:
// https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazons3.html#amazons3-policy-keys
// https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_condition-keys.html
// https://docs.aws.amazon.com/kms/latest/developerguide/conditions-kms.html

import { matchesWildcard } from '../../base/core/wildcard.ts';
import {
  BUCKET_TAG_PREFIX,
  EXISTING_TAG_PREFIX,
  isTagKeyOfIdentities,
  PRINCIPAL_TAG_KEYS_KEY,
  RESOURCE_TAG_PREFIX,
} from './tag-keys.ts';

interface KeyRule {
  readonly supported: boolean;
  /** Actions in lower case, with wildcards; absent: any. */
  readonly actions?: readonly string[];
  /** Its values are addresses, whatever operator compares them. */
  readonly addresses?: true;
  /** It is supported only in statements whose actions are all of STS. */
  readonly ofSts?: true;
}

/** An extension: whether the request reads a snapshot of the bucket. */
export const IS_SNAPSHOT_KEY = 'predastore:issnapshot';

export const TOKEN_ISSUE_TIME_KEY = 'aws:tokenissuetime';
/** `HOST[:PORT][/PATH]:sub` and `:aud`. The name of an AWS service has no dot, port or path. */
const PROVIDER_KEY = /^[a-z0-9-]+[.:/]\S*:(?:sub|aud)$/;
const SUPPORTED: KeyRule = { supported: true };
const OF_STS: KeyRule = { supported: false, ofSts: true };

export const SOURCE_IDENTITY_KEY = 'aws:sourceidentity';
export const PRINCIPAL_TAG_PREFIX = 'aws:principaltag/';

const LISTINGS = ['s3:listbucket', 's3:listbucketversions'];
const ACL_WRITES = [
  's3:createbucket',
  's3:putbucketacl',
  's3:putobject',
  's3:putobjectacl',
  's3:putobjectversionacl',
];
const TAG_WRITES = ['s3:putobject', 's3:putobjecttagging', 's3:putobjectversiontagging', 's3:replicatetags'];
const LOCK_WRITES = [
  's3:putobject',
  's3:putobjectretention',
  's3:putobjectlegalhold',
  's3:bypassgovernanceretention',
  's3:putbucketobjectlockconfiguration',
];

const KEY_USES = ['kms:*'];

const known = (
  supported: boolean,
  actions: readonly string[] | undefined,
  ...names: readonly string[]
): [string, KeyRule][] =>
  names.map((name) => [name, actions === undefined ? { supported } : { supported, actions }]);

const RULES: ReadonlyMap<string, KeyRule> = new Map([
  ...known(
    true,
    undefined,
    'aws:securetransport',
    'aws:currenttime',
    'aws:epochtime',
    'aws:useragent',
    'aws:referer',
  ),
  ...known(
    true,
    undefined,
    'aws:principalarn',
    'aws:principalaccount',
    'aws:principaltype',
    'aws:username',
    'aws:userid',
  ),
  ...known(
    true,
    undefined,
    'aws:requestedregion',
    'aws:resourceaccount',
    's3:resourceaccount',
    's3:authtype',
  ),
  ...known(
    true,
    undefined,
    's3:signatureversion',
    's3:signatureage',
    's3:tlsversion',
    's3:x-amz-content-sha256',
  ),
  ...known(true, undefined, 'aws:sourcearn', 'aws:sourceaccount', 'aws:principalisawsservice'),
  ...known(true, undefined, 'aws:principalservicename', 'aws:principalservicenameslist'),
  ...known(true, undefined, IS_SNAPSHOT_KEY, TOKEN_ISSUE_TIME_KEY, SOURCE_IDENTITY_KEY),
  ...known(true, ['sts:*'], 'sts:externalid', 'sts:rolesessionname'),
  ['sts:sourceidentity', OF_STS],
  ['sts:transitivetagkeys', OF_STS],
  ['aws:tagkeys', OF_STS],
  ['aws:sourceip', { supported: true, addresses: true }],
  // Without `addresses`: a stored policy with a malformed address here must stay readable.
  ...known(true, undefined, 'aws:sourcevpc', 'aws:sourcevpce', 'aws:vpcsourceip'),
  ...known(true, LISTINGS, 's3:prefix', 's3:delimiter', 's3:max-keys'),
  ...known(
    true,
    ACL_WRITES,
    's3:x-amz-acl',
    's3:x-amz-grant-read',
    's3:x-amz-grant-write',
    's3:x-amz-grant-read-acp',
  ),
  ...known(true, ACL_WRITES, 's3:x-amz-grant-write-acp', 's3:x-amz-grant-full-control'),
  ...known(true, ['s3:*version*'], 's3:versionid'),
  ...known(
    true,
    ['s3:putobject'],
    's3:x-amz-copy-source',
    's3:x-amz-metadata-directive',
    's3:x-amz-storage-class',
  ),
  ...known(true, ['s3:putobject', 's3:deleteobject', 's3:deleteobjectversion'], 's3:if-match'),
  ...known(
    true,
    ['s3:putobject'],
    's3:if-none-match',
    's3:objectcreationoperation',
    's3:x-amz-website-redirect-location',
  ),
  ...known(true, ['s3:putobject', 's3:replicateobject'], 's3:x-amz-server-side-encryption'),
  ...known(true, ['s3:putobject', 's3:getobject*'], 's3:x-amz-server-side-encryption-customer-algorithm'),
  ...known(true, ['s3:putobject', 's3:replicateobject'], 's3:x-amz-server-side-encryption-aws-kms-key-id'),
  ...known(true, KEY_USES, 'kms:viaservice', 'kms:calleraccount', 'kms:resourcealiases'),
  ...known(true, KEY_USES, 'kms:encryptioncontextkeys'),
  ...known(true, TAG_WRITES, 's3:requestobjecttagkeys'),
  ...known(
    true,
    LOCK_WRITES,
    's3:object-lock-mode',
    's3:object-lock-retain-until-date',
    's3:object-lock-legal-hold',
  ),
  ...known(true, LOCK_WRITES, 's3:object-lock-remaining-retention-days'),
  ...known(true, ['s3:createbucket'], 's3:locationconstraint'),
  ...known(true, ['s3:createbucket', 's3:putbucketownershipcontrols'], 's3:x-amz-object-ownership'),
  ...known(false, undefined, 'aws:multifactorauthage', 'aws:multifactorauthpresent'),
  ...known(false, undefined, 'aws:sourcevpcarn', 'aws:sourceowner', 'aws:sourceorgid', 'aws:sourceorgpaths'),
  ...known(false, undefined, 'aws:principalorgid', 'aws:principalorgpaths', 'aws:calledvia'),
  ...known(false, undefined, 'aws:calledviafirst'),
  ...known(false, undefined, 'aws:calledvialast', 'aws:viaawsservice', 'aws:federatedprovider'),
  ...known(false, undefined, 'aws:resourceorgid', 'aws:resourceorgpaths', 'aws:ec2instancesourcevpc'),
  ...known(
    false,
    undefined,
    'aws:ec2instancesourceprivateipv4',
    's3:dataaccesspointaccount',
    's3:dataaccesspointarn',
  ),
  ...known(false, undefined, 's3:accesspointnetworkorigin', 's3:inventoryaccessibleoptionalfields'),
]);

/** Key prefixes that are followed by a name of the caller's choice. */
const FAMILIES: readonly (readonly [string, KeyRule])[] = [
  [EXISTING_TAG_PREFIX, { supported: true }],
  ['s3:requestobjecttag/', { supported: true, actions: TAG_WRITES }],
  ['kms:encryptioncontext:', { supported: true, actions: KEY_USES }],
  [PRINCIPAL_TAG_PREFIX, SUPPORTED],
  ['aws:requesttag/', OF_STS],
  ['aws:resourcetag/', { supported: false }],
  [BUCKET_TAG_PREFIX, { supported: false }],
];

/** The rule of a key in lower case; undefined for a key that AWS does not have either. */
export function ruleOfKey(key: string): KeyRule | undefined {
  const rule = RULES.get(key);
  if (rule !== undefined) return rule;
  const family = FAMILIES.find(([prefix]) => key.startsWith(prefix) && key.length > prefix.length);
  return family?.[1] ?? (isSessionKey(key) ? SUPPORTED : undefined);
}

/** Whether the value of a key is an attribute of the caller's session. */
export function isSessionKey(key: string): boolean {
  if (key === TOKEN_ISSUE_TIME_KEY) return true;
  return PROVIDER_KEY.test(key) && !FAMILIES.some(([prefix]) => key.startsWith(prefix));
}

/** Whether the caller's account chooses the value of a key when it obtains a session. */
export function isChosenKey(key: string): boolean {
  return (
    key === SOURCE_IDENTITY_KEY || key === PRINCIPAL_TAG_KEYS_KEY || key.startsWith(PRINCIPAL_TAG_PREFIX)
  );
}

export function isSupportedForIdentities(key: string): boolean {
  return ruleOfKey(key)?.supported === true || isTagKeyOfIdentities(key);
}

/** Whether a key has a value in the requests of STS. */
export function isSupportedInSts(key: string): boolean {
  const rule = ruleOfKey(key);
  return rule?.supported === true || rule?.ofSts === true;
}

/** Whether AWS allows a key to be used with a lower-case action. */
export function keyAppliesTo(rule: KeyRule, action: string): boolean {
  return rule.actions === undefined || rule.actions.some((pattern) => matchesWildcard(pattern, action));
}

/** Keys whose value is a property of the stored object: it has to be looked up before a decision. */
export function needsStoredObject(key: string): boolean {
  return key.startsWith(EXISTING_TAG_PREFIX) || key.startsWith(RESOURCE_TAG_PREFIX);
}
