// Explains to operators which statements of a trust policy admit far more than one party, or do not admit
// the one they name.

import { parseIdentityPolicy, PolicyProblem } from '../../auth/policy/document.ts';
import {
  admitsEverySubject,
  hasNoName,
  requiresValue,
  sharedTrustProblem,
} from '../../auth/policy/open-trust.ts';
import { ASSUME_ROLE, ASSUME_ROLE_WITH_WEB_IDENTITY } from '../../auth/policy/trust-policy.ts';
import type { TrustStatement } from '../../auth/policy/trust-policy.ts';
import { trustStatementsOf } from '../../auth/policy/trust.ts';
import type { ProviderTable, RoleRecord, RoleTable } from '../../contracts/roles.ts';

const IDENTIFYING_KEYS = /^(aws:(principalarn|principalaccount|userid|username)|sts:externalid)$/;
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
    ...allowing.flatMap((statement) => providerWarnings(role, statement, sources)),
    ...allowing.flatMap(({ namedArns }) => namedArns.flatMap((arn) => staleWarnings(role, arn, sources))),
    ...allowing.flatMap(({ namedArns }) => namedArns.flatMap((arn) => chainingWarnings(arn, sources))),
  ];
  return [...new Set(warnings)];
}

function openAccountWarnings({ principals, actions, conditions }: TrustStatement): readonly string[] {
  if (principals?.includesEveryone !== true || !actions.includes(ASSUME_ROLE)) return [];
  if (conditions.some((one) => IDENTIFYING_KEYS.test(one.key) && requiresValue(one, hasNoName))) return [];
  return ['The principal "*" admits every account of this cluster. Name the accounts, keys or roles.'];
}

function providerWarnings(
  role: RoleRecord,
  statement: TrustStatement,
  { providers }: WarningSources,
): readonly string[] {
  if (!statement.actions.includes(ASSUME_ROLE_WITH_WEB_IDENTITY)) return [];
  return statement.providers.flatMap(({ account = role.account, name }) => {
    const provider = providers.get(account, name);
    if (provider === undefined)
      return [`The trusted provider ${name} was removed. Adding it restores the trust.`];
    const problem = sharedTrustProblem(statement, name);
    if (problem !== undefined) return [`A statement of the trust policy admits no one. ${problem}`];
    if (!admitsEverySubject(statement, name, provider.console?.groupsClaim)) return [];
    return [
      `The trust policy admits every subject of ${name}, or those of more than one owner. If others can get its tokens, they can assume this role. Add a condition on the claim sub or groups, with the owner in full before any wildcard.`,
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
