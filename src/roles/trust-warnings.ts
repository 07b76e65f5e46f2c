// Explains to operators which statements of a trust policy admit far more than one party, or do not admit
// the one they name.

import type { Condition } from '../auth/policy/condition.ts';
import { parseIdentityPolicy, PolicyProblem } from '../auth/policy/document.ts';
import { ASSUME_ROLE, ASSUME_ROLE_WITH_WEB_IDENTITY, claimOfKey } from '../auth/policy/trust-policy.ts';
import type { TrustStatement } from '../auth/policy/trust-policy.ts';
import { trustStatementsOf } from '../auth/policy/trust.ts';
import { parseProviderArn, type ProviderTable, type RoleRecord, type RoleTable } from '../contracts/roles.ts';

/** The claims of common providers that say who a subject is. Others, such as a branch, anyone can choose. */
const IDENTIFYING_CLAIMS: ReadonlySet<string> = new Set([
  ...['sub', 'email', 'groups', 'roles', 'hd', 'tid', 'oid', 'cognito:groups'],
  ...['repository', 'repository_id', 'repository_owner', 'repository_owner_id'],
  ...['project_path', 'project_id', 'namespace_path', 'namespace_id'],
]);
const IDENTIFYING_KEYS = /^(aws:(principalarn|principalaccount|userid|username)|sts:externalid)$/;
/** With `IfExists` or `ForAllValues`, a condition also holds for a caller without the value. */
const REQUIRING_OPERATOR = /^(ForAnyValue:)?(StringEquals(IgnoreCase)?|StringLike|ArnEquals|ArnLike)$/;
/** How every subject of GitHub, GitLab and Kubernetes begins. */
const COMMON_STARTS = ['repo:', 'project_path:', 'system:serviceaccount:'];
const ROLE_OF_ARN = /^arn:aws:\w+::(\d{12}):(?:assumed-)?role\/([^/]+)/;

export interface WarningSources {
  readonly roles: Pick<RoleTable, 'get'>;
  readonly providers: Pick<ProviderTable, 'get'>;
  /** Undefined if no key or role has the ARN. */
  readonly idOf: (arn: string) => string | undefined;
}

export function trustWarnings(role: RoleRecord, sources: WarningSources): readonly string[] {
  const statements = trustStatementsOf(role);
  if (statements.length === 0) return ['This node cannot read the trust policy, so it admits no caller.'];
  const allowing = statements.filter(({ effect }) => effect === 'Allow');
  const warnings = [
    ...allowing.flatMap(openAccountWarnings),
    ...allowing.flatMap((statement) => providerWarnings(statement, sources)),
    ...allowing.flatMap(({ namedArns }) => namedArns.flatMap((arn) => staleWarnings(role, arn, sources))),
    ...allowing.flatMap(({ namedArns }) => namedArns.flatMap((arn) => chainingWarnings(arn, sources))),
  ];
  return [...new Set(warnings)];
}

/** Whether a pattern for `sub` has a wildcard before the part that names an owner. */
export function isOpenSubject(pattern: string): boolean {
  const wildcard = pattern.search(/[*?]/);
  return wildcard >= 0 && COMMON_STARTS.some((start) => start.startsWith(pattern.slice(0, wildcard)));
}

function openAccountWarnings({ principals, actions, conditions }: TrustStatement): readonly string[] {
  if (principals?.includesEveryone !== true || !actions.includes(ASSUME_ROLE)) return [];
  if (conditions.some((one) => IDENTIFYING_KEYS.test(one.key) && requiresValue(one, hasNoName))) return [];
  return ['The principal "*" admits every account of this cluster. Name the accounts, keys or roles.'];
}

function providerWarnings(statement: TrustStatement, { providers }: WarningSources): readonly string[] {
  if (!statement.actions.includes(ASSUME_ROLE_WITH_WEB_IDENTITY)) return [];
  return statement.providers.flatMap((arn) => {
    const { account = '', name = '' } = parseProviderArn(arn) ?? {};
    const provider = providers.get(account, name);
    if (provider === undefined)
      return [`The trusted provider ${name} was removed. Adding it restores the trust.`];
    const isRestricted = statement.conditions.some((condition) => {
      const claim = claimOfKey(condition.key, arn) ?? '';
      if (!IDENTIFYING_CLAIMS.has(claim) && claim !== provider.console?.groupsClaim.toLowerCase())
        return false;
      return requiresValue(condition, claim === 'sub' ? isOpenSubject : hasNoName);
    });
    if (isRestricted) return [];
    return [
      `The trust policy admits every subject of ${name}. If others can get its tokens, as with GitHub or Google, they can assume this role. Add a condition on the claim sub or groups.`,
    ];
  });
}

function staleWarnings(role: RoleRecord, arn: string, { idOf }: WarningSources): readonly string[] {
  const id = idOf(arn);
  if (id === undefined) return [`The trusted principal ${arn} was deleted.`];
  if (id === role.trustedIds[arn]) return [];
  return [`The trusted principal ${arn} was replaced. Set the trust policy again to trust the new one.`];
}

function chainingWarnings(arn: string, { roles }: WarningSources): readonly string[] {
  const [, account, name] = ROLE_OF_ARN.exec(arn) ?? [];
  const trusted = account === undefined || name === undefined ? undefined : roles.get(account, name);
  if (trusted === undefined || mayAllowAssumeRole(trusted.policy)) return [];
  return [`The policy of the trusted ${arn} does not allow sts:AssumeRole. Add it with role set --policy.`];
}

function mayAllowAssumeRole(policy: string): boolean {
  try {
    return parseIdentityPolicy(policy).statements.some(
      ({ effect, actions: { entries, inverted } }) =>
        effect === 'Allow' &&
        entries.some((entry) => entry.matches(ASSUME_ROLE, () => undefined)) !== inverted,
    );
  } catch (error) {
    if (error instanceof PolicyProblem) return false;
    throw error;
  }
}

function requiresValue({ operator, wanted }: Condition, isOpen: (pattern: string) => boolean): boolean {
  return REQUIRING_OPERATOR.test(operator) && (operator.includes('StringEquals') || !wanted.some(isOpen));
}

/** Such as `*`, `*@*` and `arn:aws:iam::*:*`. */
function hasNoName(pattern: string): boolean {
  return !/[\p{L}\p{N}]/u.test(pattern.replaceAll(/^arn:aws:(iam|sts)|:(user|role)\//g, ''));
}
