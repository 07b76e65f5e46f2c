// Decides whether a caller may assume a role.
//
// As at AWS, an explicit Deny in any policy wins, and the trust policy must allow the caller. The caller's
// own policy must also allow `sts:AssumeRole`, unless the caller is in the role's account and the trust
// policy names it directly. Unlike at AWS, a session has no such exception: the policy of its role and its
// session policy must always allow the call.
// Source: https://docs.aws.amazon.com/STS/latest/APIReference/API_AssumeRole.html.
//
// Invariants:
//   1. A trust policy that cannot be read admits no caller.
//   2. An Allow that names a key or role does not apply to a later one with the same ARN. A Deny does.
//   3. Only a Federated principal admits a web identity. A Deny for `*` also applies to it.
//   4. A condition on an unreadable claim, an unknown address or an invalid date is false in an Allow and
//      true in a Deny.
//   5. An Allow for a shared provider that names no owner admits no one. Earlier releases stored those.

import { providerName, roleArn, type ProviderRecord, type RoleRecord } from '../../contracts/roles.ts';
import type { WebIdentity } from '../../contracts/web-identity.ts';
import type { Identity } from '../identity.ts';
import { conditionValueOf, UNREADABLE } from './claims.ts';
import { isChosenKey, ruleOfKey } from './condition-keys.ts';
import { evaluate, PolicyProblem, type PolicyVerdict } from './document.ts';
import { sharedTrustProblem } from './open-trust.ts';
import { appliesAtAddresses, readsAddress, SOURCE_IP } from './client-addresses.ts';
import { UNKNOWN_VALUE, type RequestValue, type RequestValues } from './pattern.ts';
import type { Reach } from './principal.ts';
import {
  ASSUME_ROLE,
  ASSUME_ROLE_WITH_WEB_IDENTITY,
  AUTHORIZED_BY_IDP_KEY,
  claimOfKey,
  GOOGLE_ORGANIZATION,
  namesProvider,
  parseTrustPolicy,
  type TrustStatement,
} from './trust-policy.ts';

type TrustValue = RequestValue | typeof UNREADABLE;
type TrustValues = (key: string) => TrustValue;

interface TrustRequest {
  /** In lower case. Absent: the action that admits the caller to the role. */
  readonly action?: string | undefined;
  readonly sessionName: string;
  /** The global condition keys of the request, such as `aws:SourceIp` and `aws:PrincipalArn`. */
  readonly values: RequestValues;
}

export interface AssumeRoleRequest extends TrustRequest {
  readonly identity: Identity;
  readonly externalId?: string | undefined;
  /** `RoleTable.principalId`. */
  readonly principalId: (arn: string) => string | undefined;
}

/** The token must have been verified. */
export interface WebIdentityRequest extends TrustRequest, Omit<WebIdentity, 'provider'> {
  readonly provider: Pick<ProviderRecord, 'account' | 'issuer'>;
}

const ROLES_CLAIM = 'https://aws.amazon.com/roles';

const parsed = new WeakMap<RoleRecord, readonly TrustStatement[]>();

export function mayAssumeRole(role: RoleRecord, request: AssumeRoleRequest): boolean {
  const { identity, principalId, action = ASSUME_ROLE } = request;
  const { caller } = identity;
  // An identity has no policies if its policy cannot be read, and that may have had a Deny.
  if (caller.accountId === undefined || identity.policies?.length === 0) return false;
  const values: RequestValues = (key) => {
    if (caller.hasUnknownTags === true && isChosenKey(key)) return UNKNOWN_VALUE;
    return key === 'sts:externalid' ? request.externalId : commonValue(request, key);
  };
  const arns = caller.arns.filter((arn) => role.trustedIds[arn] === (principalId(arn) ?? ''));
  const trust = verdictOf(role, action, values, ({ effect, principals }) =>
    principals?.reachOf(effect === 'Deny' ? caller : { ...caller, arns }),
  );
  if (trust === 'deny' || trust === 'none') return false;
  const question = { action, resource: roleArn(role), caller, values };
  const own = (identity.policies ?? []).map((policy) => evaluate(policy, question));
  if (own.includes('deny')) return false;
  return !own.includes('none') || (trust === 'allow' && caller.accountId === role.account);
}

export function mayAssumeRoleWithWebIdentity(role: RoleRecord, request: WebIdentityRequest): boolean {
  if (request.provider.account !== role.account) return false;
  const name = providerName(request.provider.issuer);
  const values: TrustValues = (key) => {
    if (key === AUTHORIZED_BY_IDP_KEY) return String(listsRole(request.claims, roleArn(role)) === true);
    const claim = claimOfKey(key, name);
    return claim === undefined ? commonValue(request, key) : claimValue(request, claim);
  };
  const verdict = verdictOf(role, request.action ?? ASSUME_ROLE_WITH_WEB_IDENTITY, values, (statement) => {
    const isNamed = namesProvider(statement, request.provider);
    const applies =
      statement.effect === 'Deny'
        ? isNamed || statement.principals?.includesEveryone === true
        : isNamed && sharedTrustProblem(statement, name) === undefined;
    return applies ? 'principal' : 'none';
  });
  return verdict === 'allow';
}

/** Whether a token lists the role with this ARN. Undefined if it has no list of roles. */
export function listsRole(claims: WebIdentityRequest['claims'], arn: string): boolean | undefined {
  const roles = claims[ROLES_CLAIM];
  if (roles === undefined) return undefined;
  return [roles].flat().some((listed) => typeof listed === 'string' && listed.split(';').includes(arn));
}

export function hasAllowFor(role: RoleRecord, action: string): boolean {
  return trustStatementsOf(role).some(
    ({ effect, actions }) => effect === 'Allow' && actions.includes(action),
  );
}

/** Whether one of the role's policies reads the tags or the source identity of its sessions. */
export function dependsOnAttributes(role: RoleRecord): boolean {
  if (/(aws|predastore):(principaltag|sourceidentity)/i.test(role.policy)) return true;
  const conditions = trustStatementsOf(role).flatMap((statement) => statement.conditions);
  return conditions.some(({ key }) => ruleOfKey(key)?.ofSts === true);
}

/** Empty if the policy cannot be read. */
export function trustStatementsOf(role: RoleRecord): readonly TrustStatement[] {
  let statements = parsed.get(role);
  if (statements !== undefined) return statements;
  try {
    statements = parseTrustPolicy(role.trustPolicy);
  } catch (error) {
    // A later release wrote it. The warnings of the role report that (trust-warnings.ts).
    if (!(error instanceof PolicyProblem)) throw error;
    statements = [];
  }
  parsed.set(role, statements);
  return statements;
}

function verdictOf(
  role: RoleRecord,
  action: string,
  values: TrustValues,
  reachOf: (statement: TrustStatement) => Reach | undefined,
): PolicyVerdict {
  let verdict: PolicyVerdict = 'none';
  for (const statement of trustStatementsOf(role)) {
    const reach = statement.actions.includes(action) ? (reachOf(statement) ?? 'none') : 'none';
    if (reach === 'none' || !holdsAtAddress(statement, values)) continue;
    if (statement.effect === 'Deny') return 'deny';
    if (verdict !== 'allow') verdict = reach === 'principal' ? 'allow' : 'allow-account';
  }
  return verdict;
}

function isUnknown(value: TrustValue): boolean {
  return value === UNREADABLE || value === UNKNOWN_VALUE;
}

function readableOf(values: TrustValues): RequestValues {
  return (key) => {
    const value = values(key);
    return value === UNREADABLE ? undefined : value;
  };
}

function holdsAtAddress(statement: TrustStatement, values: TrustValues): boolean {
  if (values(SOURCE_IP) !== UNKNOWN_VALUE || !statement.conditions.some(readsAddress))
    return conditionsHold(statement, values);
  const holdsAt = (address: string | undefined): boolean =>
    conditionsHold(statement, (key) => (key === SOURCE_IP ? address : values(key)));
  return (
    appliesAtAddresses(statement.effect, readableOf(values), holdsAt) ?? conditionsHold(statement, values)
  );
}

function conditionsHold({ effect, conditions }: TrustStatement, values: TrustValues): boolean {
  const readable = readableOf(values);
  return conditions.every((one) =>
    one.unsupported ||
    isUnknown(values(one.key)) ||
    one.variables.some((key) => values(key) === UNKNOWN_VALUE)
      ? effect === 'Deny'
      : one.holds(readable),
  );
}

function commonValue({ sessionName, values }: TrustRequest, key: string): RequestValue {
  return key === 'sts:rolesessionname' ? sessionName : values(key);
}

function claimValue({ subject, audience, claims }: WebIdentityRequest, claim: string): TrustValue {
  if (claim === 'sub') return subject;
  if (claim === 'aud') return audience;
  if (claim === 'app_id') return claims['azp'] === undefined ? audience : conditionValueOf(claims, 'aud');
  if (claim === GOOGLE_ORGANIZATION)
    return (
      conditionValueOf(claims, 'google.organization_number') ??
      conditionValueOf(claims, 'google:organization_number')
    );
  return conditionValueOf(claims, claim === 'oaud' ? 'aud' : claim);
}
