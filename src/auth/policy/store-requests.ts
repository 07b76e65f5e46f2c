// Decides whether a part of an identity's policy can match any request to this store. Policies that are
// written for AWS also name other services, and actions that the store does not have.
//
// Invariant: in doubt, a part can match.

import { matchesWildcard } from '../../base/core/wildcard.ts';
import { actionsNamedBy } from './actions.ts';
import type { ConditionText } from './condition.ts';
import { Pattern } from './pattern.ts';

const ofService = (service: string, names: string): readonly string[] =>
  names.split(' ').map((name) => `${service}:${name.toLowerCase()}`);

/** Only a Deny on these has an effect. */
const DENIABLE_ACTIONS = [
  ...ofService('s3', 'ListTagsForResource TagResource UntagResource'),
  ...ofService('iam', 'PassRole'),
];
export const OPERATOR_ACTIONS = ofService('predastore', 'Admin GrantAccess');

/** Every action that a policy is evaluated for. No policy grants the other operations of IAM. */
const STORE_ACTIONS = [
  ...actionsNamedBy('*'),
  ...ofService('iam', 'CreateAccessKey DeleteAccessKey ListAccessKeys UpdateAccessKey'),
  ...ofService('iam', 'GetAccessKeyLastUsed GetUser'),
  ...ofService('sts', 'AssumeRole AssumeRoleWithWebIdentity GetFederationToken GetSessionToken'),
  ...ofService('sts', 'SetSourceIdentity TagSession'),
  ...ofService('kms', 'Decrypt Encrypt GenerateDataKey ReEncryptFrom ReEncryptTo'),
  ...OPERATOR_ACTIONS,
];

const S3_RESOURCE = 'arn:aws:s3:::';
/** How the resources begin, by the service of the action. */
const RESOURCES: ReadonlyMap<string, readonly string[]> = new Map([
  ['s3', [S3_RESOURCE, '*']],
  ['predastore', [S3_RESOURCE]],
  ['iam', ['arn:aws:iam::']],
  ['sts', ['arn:aws:iam::', 'arn:aws:sts::']],
  ['kms', ['arn:aws:kms:']],
]);
/** An ARN with a number as its account. Buckets have none, unlike access points and jobs. */
const WITH_ACCOUNT = /^arn:[^:]*:[^:]*:[^:]*:\d+:/;

/**
 * Services whose condition keys describe only their own requests. They are listed, so that a misspelled key
 * of this store is not taken for one of them.
 */
const OTHER_SERVICES: ReadonlySet<string> = new Set(
  [
    'athena autoscaling backup cloudformation cloudfront cloudwatch dynamodb ec2 ecr ecs eks elasticache',
    'elasticfilesystem elasticloadbalancing elasticmapreduce events kinesis lambda logs organizations rds',
    'redshift route53 s3express sagemaker secretsmanager ses sns sqs ssm states',
  ].flatMap((line) => line.split(' ')),
);
/** The exceptions describe the caller, so AWS also sets them in requests to S3. */
const KEY_OF_CALLER = /^[^:]+:(source\w+arn|roledelivery)$/;

/** The actions for which a statement with this effect can decide something. */
export function storeActions(effect: 'Allow' | 'Deny'): readonly string[] {
  return effect === 'Deny' ? [...STORE_ACTIONS, ...DENIABLE_ACTIONS] : STORE_ACTIONS;
}

export function matchesAction(pattern: string, action: string): boolean {
  return matchesWildcard(pattern.toLowerCase(), action);
}

/** Whether the pattern could match the resource of one of the actions, whatever its variables stand for. */
export function mayMatchResource(text: string, actions: readonly string[]): boolean {
  const variableAt = text.indexOf('${');
  const widest = variableAt < 0 ? text : `${text.slice(0, variableAt)}*`;
  const pattern = new Pattern(widest, { wildcards: true, variables: false });
  return [...new Set(actions.map(serviceOf))]
    .flatMap((service) => RESOURCES.get(service) ?? [''])
    .some(
      (beginning) =>
        pattern.couldBegin(beginning) && !(beginning === S3_RESOURCE && WITH_ACCOUNT.test(widest)),
    );
}

/** Whether no request to this store has a value for the key, and none would have at AWS. */
export function isOfOtherService({ key }: ConditionText): boolean {
  const lowerCase = key.toLowerCase();
  return OTHER_SERVICES.has(serviceOf(lowerCase)) && !KEY_OF_CALLER.test(lowerCase);
}

function serviceOf(name: string): string {
  return name.slice(0, Math.max(0, name.indexOf(':')));
}
