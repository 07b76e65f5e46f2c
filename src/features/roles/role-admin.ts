// Answers the admin operations for roles. It validates an operator's request and writes the result to the
// metadata.
//
// Deleting and revoking only take rights away, so they also work while a node of an earlier release is a
// member.

import { openDocument, PolicyProblem } from '../../auth/policy/document.ts';
import { openEnforceable } from '../../auth/policy/enforceable.ts';
import { scopeOf } from '../../auth/policy/key-scope.ts';
import { sharedTrustProblem } from '../../auth/policy/open-trust.ts';
import { parseTrustPolicy, type TrustStatement } from '../../auth/policy/trust-policy.ts';
import { checkNewPolicyText } from '../../auth/policy/policy-text.ts';
import { policyAfter } from '../../cluster/access-key-changes.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import {
  ROLE_SESSION_SECONDS,
  ROLE_WARNINGS_MAX,
  roleArn,
  ROLES_MAX,
  ROLES_PER_PAGE_MAX,
  type NameInAccount,
  type RoleRecord,
  type RoleTable,
} from '../../contracts/roles.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import { missingBucketWarnings, permissionsSummary, trustSummary } from './role-summary.ts';
import { trustPolicyOf, type ShorthandSources } from './trust-shorthand.ts';
import { trustWarnings } from './trust-warnings.ts';

/** Spinifex's role ids begin with `AROA`. */
const ROLE_ID_PREFIX = 'PDSR';
const ROLE_ID_BYTES = 12;
const KEY_ARN = /^arn:aws:iam::\d{12}:user\/(.+)$/;

export interface RoleAdminParts extends ShorthandSources, Pick<Runtime, 'logger' | 'random'> {
  readonly roles: RoleTable;
  /** Also true if Spinifex has suspended the account. Rejects if its records cannot be read. */
  readonly isSpinifexRole: (role: NameInAccount) => Promise<boolean>;
  readonly hasBucket: (name: string) => boolean;
  readonly clock: Pick<Clock, 'nowMs'>;
}

type Settings = RequestOf<'AdminSetRole'>;
type Description = ReplyOf<'AdminSetRole'>;
type Summary = ReplyOf<'AdminListRoles'>['roles'][number];

export class RoleAdmin {
  readonly #parts: RoleAdminParts;

  constructor(parts: RoleAdminParts) {
    this.#parts = parts;
  }

  readonly create = async (request: Settings): Promise<Description> => {
    const { roles, isSpinifexRole, logger } = this.#parts;
    const { account, name } = request;
    if ((request.trust ?? request.trust_policy) === undefined)
      throw invalidRequest('A role needs a trust policy, or the keys, roles, accounts or subjects to trust.');
    if ((request.policy ?? request.buckets ?? request.read_only) === undefined)
      throw invalidRequest('A role needs a policy, or the buckets that it may use ("*" for all).');
    await this.#parts.roles.catchUp();
    if (await isSpinifexRole(request))
      throw invalidRequest(
        `Spinifex has a role ${name} in account ${account}, or has suspended the account.`,
      );
    const role = this.withSettings(this.newRole(request), request);
    await roles.change(account, name, (before) => {
      if (before !== undefined)
        throw invalidRequest(`Account ${account} already has a role ${name}. Change it with role set.`);
      if (roles.list().length >= ROLES_MAX)
        throw invalidRequest(`The cluster has ${ROLES_MAX} roles, which is the limit. Delete one first.`);
      return role;
    });
    logger.info('a role was created', { arn: roleArn(role) });
    return this.#describe(role);
  };

  readonly set = async (request: Settings): Promise<Description> => {
    await this.#parts.roles.catchUp();
    return this.#change(request, 'a role was changed', (before) => this.withSettings(before, request));
  };

  readonly list = async (request: RequestOf<'AdminListRoles'>): Promise<ReplyOf<'AdminListRoles'>> => {
    const { roles } = this.#parts;
    const { account, name, after = '' } = request;
    await roles.catchUp();
    if (name !== undefined) {
      if (account === undefined) throw invalidRequest('The name of a role needs its account.');
      const found = roles.get(account, name);
      return { roles: found === undefined ? [] : [this.#describe(found)], next: '' };
    }
    const cursorOf = (role: RoleRecord): string => `${role.account}/${role.name}`;
    const rest = roles
      .list()
      .filter((role) => role.account === (account ?? role.account) && cursorOf(role) > after);
    const page = rest.slice(0, ROLES_PER_PAGE_MAX);
    const last = rest.length > page.length ? page.at(-1) : undefined;
    return {
      roles: page.map((role) => this.#summarize(role)),
      next: last === undefined ? '' : cursorOf(last),
    };
  };

  readonly delete = (request: NameInAccount): Promise<Description> =>
    this.#change(request, 'a role was deleted', () => undefined);

  readonly revokeSessions = (request: NameInAccount): Promise<Description> =>
    this.#change(request, 'the sessions of a role were revoked', (before) => ({
      ...before,
      generation: before.generation + 1,
    }));

  /** Describes the changed role, or the deleted one. */
  async #change(
    { account, name }: NameInAccount,
    event: string,
    changed: (before: RoleRecord) => RoleRecord | undefined,
  ): Promise<Description> {
    let result: RoleRecord | undefined;
    await this.#parts.roles.change(account, name, (before) => {
      const after = before && changed(before);
      result = after ?? before;
      return after;
    });
    if (result === undefined) throw invalidRequest(`There is no role ${name} in account ${account}.`);
    this.#parts.logger.info(event, { arn: roleArn(result) });
    return this.#describe(result);
  }

  /** A record without policies, which is not stored yet. */
  newRole({ account, name }: NameInAccount): RoleRecord {
    const { clock, random } = this.#parts;
    return {
      v: 1,
      id: ROLE_ID_PREFIX + random.bytes(ROLE_ID_BYTES).toString('hex').toUpperCase(),
      account,
      name,
      description: '',
      created: new Date(clock.nowMs()).toISOString(),
      trustPolicy: '',
      trustedIds: {},
      policy: '',
      maxSessionSeconds: ROLE_SESSION_SECONDS.min,
      generation: 0,
    };
  }

  /** Throws an S3Error for settings that it refuses. */
  withSettings(before: RoleRecord, request: Settings): RoleRecord {
    const { account, trust, trust_policy: given, max_key_seconds: maxKeySeconds } = request;
    if (trust !== undefined && given !== undefined)
      throw invalidRequest('Send either trust or trust_policy, but not both.');
    const trustPolicy = trust === undefined ? given : trustPolicyOf(account, trust, this.#parts);
    const { iam, ...kept } = before;
    const policy = rolePolicyAfter(request, before.policy);
    return {
      ...kept,
      // An operator who replaces the policy of a tenant's role takes the role over.
      ...(iam !== undefined && policy === before.policy && { iam }),
      description: request.description ?? before.description,
      maxSessionSeconds: request.max_session_seconds ?? before.maxSessionSeconds,
      ...(maxKeySeconds !== undefined && { maxKeySeconds }),
      policy,
      ...(trustPolicy !== undefined && { trustPolicy, trustedIds: this.#trustedIds(before, trustPolicy) }),
    };
  }

  /** Also checks that everything exists that the policy names, so a misspelled Deny is not accepted. */
  #trustedIds(role: RoleRecord, trustPolicy: string): RoleRecord['trustedIds'] {
    const statements = statementsIn(trustPolicy);
    for (const statement of statements) this.#checkProviders(role, statement);
    const ids = statements
      .flatMap(({ namedArns }) => namedArns)
      .map((arn) => {
        const id = arn === roleArn(role) ? role.id : this.#idOf(arn);
        if (id === undefined) throw invalidRequest(`Invalid principal in policy: ${arn} does not exist.`);
        return [arn, id] as const;
      });
    return Object.fromEntries(ids);
  }

  #checkProviders(role: RoleRecord, statement: TrustStatement): void {
    for (const { principal, account = role.account, name } of statement.providers) {
      if (account !== role.account || this.#parts.providers.get(account, name) === undefined)
        throw invalidRequest(`There is no provider ${principal} in account ${role.account}. Add it first.`);
      const problem = sharedTrustProblem(statement, name);
      if (problem !== undefined) throw invalidRequest(`Invalid trust policy: ${problem}`);
    }
  }

  /** Empty for a key of the configuration file. Undefined if nothing has the ARN. */
  readonly #idOf = (arn: string): string | undefined => {
    const { roles, arnOfKey } = this.#parts;
    const [, keyId] = KEY_ARN.exec(arn) ?? [];
    return roles.principalId(arn) ?? (keyId !== undefined && arnOfKey(keyId) === arn ? '' : undefined);
  };

  #describe(role: RoleRecord): Description {
    const scope = scopeOf(role.policy);
    return {
      ...this.#summarize(role),
      policy: role.policy,
      trust_policy: role.trustPolicy,
      ...(scope?.replication === false && { scope: { buckets: scope.buckets, read_only: scope.read_only } }),
    };
  }

  #summarize(role: RoleRecord): Summary {
    const { id, account, name, description, created, generation } = role;
    const { roles, providers, hasBucket } = this.#parts;
    const warnings = [
      ...trustWarnings(role, { roles, providers, idOf: this.#idOf }),
      ...missingBucketWarnings(role, hasBucket),
    ];
    return {
      arn: roleArn(role),
      id,
      account,
      name,
      description,
      created,
      max_session_seconds: role.maxSessionSeconds,
      ...(role.maxKeySeconds !== undefined && { max_key_seconds: role.maxKeySeconds }),
      generation,
      warnings: warnings.slice(0, ROLE_WARNINGS_MAX),
      permissions_summary: permissionsSummary(role),
      trust_summary: trustSummary(role),
    };
  }
}

function rolePolicyAfter(request: Settings, before: string): string {
  const isPartialScope = (request.buckets === undefined) !== (request.read_only === undefined);
  if (isPartialScope && before !== '' && scopeOf(before) === undefined) {
    throw invalidRequest(
      'The role has a custom policy, and replacing it may grant more. Send a new policy, or name both the buckets and whether the role is read-only or read-write.',
    );
  }
  const policy = policyAfter(request, before);
  return request.policy === undefined ? policy : enforcedPolicy(policy);
}

/** The text as it was written, unless it has unsupported parts that can never match. */
function enforcedPolicy(policy: string): string {
  try {
    const { version, statements, isReduced } = openEnforceable(policy);
    if (!isReduced) return policy;
    const reduced = JSON.stringify({ Version: version, Statement: statements });
    // It may have grown beyond the limit.
    openDocument(reduced);
    return reduced;
  } catch (error) {
    if (error instanceof PolicyProblem) throw invalidRequest(`Invalid policy: ${error.message}`);
    throw error;
  }
}

function statementsIn(trustPolicy: string): readonly TrustStatement[] {
  try {
    checkNewPolicyText(trustPolicy);
    return parseTrustPolicy(trustPolicy);
  } catch (error) {
    if (error instanceof PolicyProblem) throw invalidRequest(`Invalid trust policy: ${error.message}`);
    throw error;
  }
}
