// Collects the attached and inline policies of a user, a group or a role.

import type { RecordCache } from './record-cache.ts';
import { DENIES_EVERYTHING } from './record-fields.ts';
import { parseIdentityPolicy, type Policy } from '../policy/document.ts';
import type { Logger } from '../../base/platform/log.ts';

/** Where permissions of a user, a group or a role come from. */
export interface GrantSource {
  readonly attachedPolicies: readonly string[];
  readonly inlinePolicies: readonly Policy[];
}

export interface PolicyRecord {
  readonly arn: string;
  readonly policy: Policy;
}

export class GrantReader {
  readonly #policies: RecordCache<PolicyRecord>;
  readonly #logger: Logger;

  constructor(policies: RecordCache<PolicyRecord>, logger: Logger) {
    this.#policies = policies;
    this.#logger = logger;
  }

  async policiesOf(accountId: string, sources: readonly GrantSource[]): Promise<readonly Policy[]> {
    const arns = new Set(sources.flatMap(({ attachedPolicies }) => attachedPolicies));
    const attached = await Promise.all([...arns].map((arn) => this.#attached(accountId, arn)));
    const inline = sources.flatMap(({ inlinePolicies }) => inlinePolicies);
    return [...attached.filter((policy) => policy !== undefined), ...inline];
  }

  async #attached(accountId: string, arn: string): Promise<Policy | undefined> {
    if (isManagedByAws(arn)) return managedPolicy(arn);
    const named = parsePolicyArn(arn);
    const record =
      named?.accountId === accountId ? await this.#policies.get(recordKey(accountId, named.name)) : undefined;
    if (record?.arn !== arn) {
      this.#logger.warn('an attached policy is missing: its principal is denied all access', {
        accountId,
        arn,
      });
      return DENIES_EVERYTHING;
    }
    return record.policy;
  }
}

// The AWS managed policies that grant S3 permissions. All other managed policies grant nothing here.
//
// Source: https://docs.aws.amazon.com/aws-managed-policy/latest/reference/ (AdministratorAccess,
// AmazonS3FullAccess, AmazonS3ReadOnlyAccess).

const PREFIX = 'arn:aws:iam::aws:policy/';

const ALLOWED_ACTIONS: ReadonlyMap<string, readonly string[]> = new Map([
  [`${PREFIX}AdministratorAccess`, ['*']],
  [`${PREFIX}AmazonS3FullAccess`, ['s3:*']],
  [`${PREFIX}AmazonS3ReadOnlyAccess`, ['s3:Get*', 's3:List*', 's3:Describe*']],
]);

const POLICIES: ReadonlyMap<string, Policy> = new Map(
  [...ALLOWED_ACTIONS.keys()].map((arn) => [
    arn,
    parseIdentityPolicy(JSON.stringify({ Version: '2012-10-17', Statement: [managedStatement(arn)] })),
  ]),
);

/** The only statement of a managed policy, as in its document. */
export function managedStatement(arn: string): object | undefined {
  const actions = ALLOWED_ACTIONS.get(arn);
  return actions && { Effect: 'Allow', Action: actions, Resource: '*' };
}

export function isManagedByAws(arn: string): boolean {
  return arn.startsWith(PREFIX);
}

/** Undefined for a policy that grants no S3 permission. */
export function managedPolicy(arn: string): Policy | undefined {
  return POLICIES.get(arn);
}

// ARNs of IAM principals and policies, and the keys that Spinifex keeps their records under:
// `<account>.<name>`, without the path.

// Spinifex accepts any characters in a path. The ARN of a principal must also fit into a NATS header.
const PRINCIPAL = /^arn:aws:iam::(\d{12}):(user|role)\/(?:[\x20-\x7e]*\/)?([^/]+)$/;
const POLICY = /^arn:aws:iam::(\d{12}):policy\/(?:.*\/)?([^/]+)$/s;
const ASSUMED_ROLE = /^arn:aws:sts::(\d{12}):assumed-role\/([^/]+)\/([^/]+)$/;

/**
 * The principal that an ARN names. Its record must contain the same ARN, because the record's key omits the
 * path.
 */
export type PrincipalName =
  | { readonly kind: 'user'; readonly accountId: string; readonly name: string }
  | { readonly kind: 'role'; readonly accountId: string; readonly name: string }
  | {
      readonly kind: 'session';
      readonly accountId: string;
      readonly roleName: string;
      readonly sessionName: string;
    };

export function parsePrincipalArn(arn: string): PrincipalName | undefined {
  const [, accountId, kind, name] = PRINCIPAL.exec(arn) ?? [];
  if (accountId !== undefined && name !== undefined) {
    return { kind: kind === 'user' ? 'user' : 'role', accountId, name };
  }
  const [, account, roleName, sessionName] = ASSUMED_ROLE.exec(arn) ?? [];
  if (account === undefined || roleName === undefined || sessionName === undefined) return undefined;
  return { kind: 'session', accountId: account, roleName, sessionName };
}

/** The account and the name of a policy that a customer manages. */
export function parsePolicyArn(
  arn: string,
): { readonly accountId: string; readonly name: string } | undefined {
  const [, accountId, name] = POLICY.exec(arn) ?? [];
  return accountId === undefined || name === undefined ? undefined : { accountId, name };
}

export function recordKey(accountId: string, name: string): string {
  return `${accountId}.${name}`;
}
