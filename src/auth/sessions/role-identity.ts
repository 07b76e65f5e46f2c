// Builds the identity of a caller that has assumed a role, and applies session policies.
//
// Invariant: the policy of the role and the session policy are boundaries. Each must allow a request,
// whatever a bucket policy or an ACL grants.

import type { AccessKeyRecord } from '../../contracts/records.ts';
import {
  ROLE_KEY_SECONDS,
  roleArn,
  type ProviderTable,
  type RoleRecord,
  type RoleTable,
} from '../../contracts/roles.ts';
import { assumedRoleArn, assumedRoleId, type AssumedRole } from '../../contracts/sessions.ts';
import type { Logger } from '../../base/platform/log.ts';
import type { Identity } from '../identity.ts';
import { parseIdentityPolicy, type Boundary, type Policy } from '../policy/document.ts';
import { parseKeyPolicy } from '../policy/key-scope.ts';
import { namesAction, type PolicyRequest } from '../policy/statement.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

/** The view holds one record for each role until it changes. */
const rolePolicies = new WeakMap<RoleRecord, Policy>();

export interface RoleTables {
  readonly roles: Pick<RoleTable, 'get'>;
  readonly providers: Pick<ProviderTable, 'get'>;
  readonly members: { readonly finalizedMs: number };
}

/** The record of a role that a caller has assumed, or the reason for which the caller has lost the role. */
export function assumedRecord(
  { roles, providers }: RoleTables,
  account: string,
  role: AssumedRole,
): RoleRecord | string {
  const record = roles.get(account, role.name);
  if (record?.id !== role.id) return 'its role was deleted';
  if (record.generation !== role.generation) return 'the sessions of its role were revoked';
  const { webIdentity } = role;
  if (webIdentity && providers.get(account, webIdentity.provider)?.id !== webIdentity.providerId)
    return 'its OIDC provider was removed';
  return record;
}

/**
 * The role's present limit also applies. Release 0.3.0 stored keys without an expiry. Their age counts from
 * the time at which the cluster first stored a version.
 */
export function roleKeyExpiryMs(
  { created, expires }: Pick<AccessKeyRecord, 'created' | 'expires'>,
  { maxKeySeconds = ROLE_KEY_SECONDS.default }: RoleRecord,
  finalizedMs: number,
): number {
  const [createdMs, limitMs] = [isoTimeMs(created), maxKeySeconds * 1000];
  if (expires === undefined) return Math.max(createdMs, finalizedMs) + limitMs;
  return Math.min(isoTimeMs(expires), createdMs + limitMs);
}

/** It does not check that `assumedRole` has the id and the generation of `record`. */
export function roleIdentity(record: RoleRecord, assumedRole: AssumedRole, logger: Logger): Identity {
  const { account } = record;
  const arn = roleArn(record);
  const parse = record.iam === undefined ? parseKeyPolicy : parseIdentityPolicy;
  const policy = rolePolicies.get(record) ?? boundaryOf('identity', () => parse(record.policy), arn, logger);
  rolePolicies.set(record, policy);
  const identity = {
    caller: {
      accountId: account,
      arns: [assumedRoleArn(account, assumedRole), arn],
      actsAsAccount: false,
      ...(assumedRole.ignoredClaims === true && { hasUnknownTags: true as const }),
    },
    policies: [policy],
    userId: assumedRoleId(assumedRole),
    assumedRole,
    ...(record.iam && { tags: record.iam.tags }),
  };
  return withSessionPolicy(identity, assumedRole.policy, logger);
}

/** Whether the role's own policy allows the action by a pattern that is narrower than `*`. */
export function isNamedByRole(policies: readonly Policy[], question: PolicyRequest): boolean {
  return policies.some(
    ({ boundary, statements }) =>
      boundary !== 'session' && namesAction(statements, question, ['s3:getobject']),
  );
}

/** The identity's own policies become boundaries too, so that the session policy adds nothing to them. */
export function withSessionPolicy(identity: Identity, text: string | undefined, logger: Logger): Identity {
  if (text === undefined) return identity;
  const { caller, policies } = identity;
  const own = (policies?.length === 0 ? [NOTHING] : (policies ?? [])).map((policy): Policy =>
    policy.boundary === undefined ? { ...policy, boundary: 'identity' } : policy,
  );
  const ofSession = boundaryOf('session', () => parseIdentityPolicy(text), caller.arns[0], logger);
  return { ...identity, policies: [...own, ofSession] };
}

const NOTHING: Policy = { statements: [], needsStoredObject: false };

function boundaryOf(
  boundary: Boundary,
  parse: () => Policy,
  principal: string | undefined,
  logger: Logger,
): Policy {
  try {
    return { ...parse(), boundary };
  } catch (error) {
    const fields = { principal, policy: boundary, error };
    logger.error('a policy of a session cannot be read: all its requests are denied', fields);
    return { ...NOTHING, boundary };
  }
}
