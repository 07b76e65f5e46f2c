// Collects the attached and inline policies of a user, a group or a role.

import type { RecordCache } from './record-cache.ts';
import { DENIES_EVERYTHING } from './record-fields.ts';
import type { Policy } from '../policy/document.ts';
import type { Logger } from '../../base/platform/log.ts';

export const MANAGED_BY_AWS = 'arn:aws:iam::aws:policy/';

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
    // Spinifex has no document for these, and they grant nothing in the Go version.
    if (arn.startsWith(MANAGED_BY_AWS)) return undefined;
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
