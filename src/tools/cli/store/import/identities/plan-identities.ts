// Decides which user each identity of a MinIO export becomes. A service account becomes a user of its own,
// because all keys of a user have the same rights and the same expiry.

import { hash } from 'node:crypto';
import { PolicyProblem } from '../../../../../auth/policy/document.ts';
import { openEnforceable } from '../../../../../auth/policy/enforceable.ts';
import { refuseDerivedNames } from '../../../../../auth/policy/snapshot-names.ts';
import { getOrCreate } from '../../../../../base/core/maps.ts';
import { isoTimeMs } from '../../../../../base/core/time-text.ts';
import {
  IMPORTED_KEY_ID,
  IMPORTED_SECRET_CHARACTERS_MAX,
  USER_NAME_CHARACTERS_MAX,
} from '../../../../../contracts/accounts.ts';
import { PUBLISHED_SECRET } from '../../../../../contracts/config/published-key.ts';
import type { RequestOf } from '../../../../../contracts/operations.ts';
import type { PolicyLayers } from './action-rules.ts';
import { planAllowances, SharedEffort, stepsFor } from './archive-limits.ts';
import { quoted } from './archived-json.ts';
import { DIFFERENCES, type Difference, type ListDifference } from './differences.ts';
import { inlinePolicyOf } from './inline-policy.ts';
import { isOfOtherApi } from './minio-actions.ts';
import type { MinioCaller } from './minio-conditions.ts';
import {
  allOf,
  ArchiveTooOld,
  type MinioExport,
  type MinioPolicy,
  type ServiceAccount,
} from './minio-export.ts';
import { resolveStatement } from './resolve-statements.ts';
import { TooComplex, type Effort } from './resource-patterns.ts';

/** The policies of one identity together, as JSON. */
const POLICY_CHARACTERS_MAX = 256 * 1024;
/** What each group, policy, action, resource and variable of an identity counts, in addition to its text. */
const ENTRY_BYTES = 128;
const NEVER = '0001-01-01T00:00:00Z';
const KEY_ID = new RegExp(IMPORTED_KEY_ID);
/** MinIO copies these from the session of an LDAP or OpenID Connect user to its service accounts. */
const EXTERNAL_CLAIMS = ['ldapUser', 'ldapUsername', 'iss', 'sub', 'roleArn'];
const ROOT_POLICY: MinioPolicy = {
  Statement: { Effect: 'Allow', Action: ['s3:*', 'admin:*'], Resource: '*' },
};

export interface PlannedIdentity {
  readonly id: string;
  /** Absent if it cannot be imported. */
  readonly user?: NonNullable<RequestOf<'AdminImportUser'>['user']>;
  /** Set for a service account whose parent is neither in the archive nor the named root user. */
  readonly unknownParent?: string;
  readonly differences: readonly Difference[];
}

/** With their titles in messages. */
type Policies = readonly (readonly [title: string, policy: MinioPolicy])[];

interface Candidate {
  readonly id: string;
  readonly name: string;
  readonly secret: string;
  readonly isActive: boolean;
  readonly expires?: string | undefined;
  readonly caller: MinioCaller;
  /** Each layer must allow a request. */
  readonly layers: (list: ListDifference) => readonly Policies[];
}

interface Translation {
  readonly policy?: string;
  readonly differences: readonly Difference[];
}

/** An identity whose policies are counted. The call translates them. */
type Counted = () => PlannedIdentity;

interface PolicyFacts {
  readonly index: number;
  readonly characters: number;
  /** Its actions and resources. */
  readonly patterns: number;
  readonly variables: number;
  readonly conditionCharacters: number;
  /** It has no condition and no variable, so it means the same for every caller. */
  readonly isFixed: boolean;
}

/** `rootUser` is the name of MinIO's root user, which the archive does not tell. Throws ArchiveProblem. */
export function planIdentities(found: MinioExport, rootUser: string | undefined): readonly PlannedIdentity[] {
  const planner = new Planner(found, rootUser);
  const counted = [
    ...[...found.users].map(([id, { secretKey, status }]) =>
      planner.user(id, secretKey, status === 'enabled'),
    ),
    ...[...found.serviceAccounts.values()].map((account) => planner.serviceAccount(account)),
  ];
  return counted.map((one) => (typeof one === 'function' ? one() : one));
}

class Planner {
  readonly #found: MinioExport;
  readonly #rootUser: string | undefined;
  readonly #groupsOfUser = new Map<string, string[]>();
  readonly #allowances = planAllowances();
  readonly #facts = new Map<MinioPolicy, PolicyFacts>();
  /** By the policies, and by the caller unless they are fixed. */
  readonly #deferred = new Map<string, () => Translation>();
  /** By the resolved statements, which many identities share. */
  readonly #translations = new Map<string, Translation>();

  constructor(found: MinioExport, rootUser: string | undefined) {
    this.#found = found;
    this.#rootUser = rootUser;
    for (const [group, { members }] of found.groups)
      for (const member of new Set(members)) getOrCreate(this.#groupsOfUser, member, () => []).push(group);
  }

  user(id: string, secret: string, isActive: boolean): PlannedIdentity | Counted {
    const caller = { userName: id, type: 'User', groups: [] } as const;
    return this.#plan({
      id,
      name: id,
      secret,
      isActive,
      caller,
      layers: (list) => [this.#attached(caller, list)],
    });
  }

  serviceAccount(account: ServiceAccount): PlannedIdentity | Counted {
    const { accessKey: id, parent, claims } = account;
    const { users, externalPolicies } = this.#found;
    const parentUser = users.get(parent);
    const isOfRoot = parentUser === undefined && parent === this.#rootUser;
    if (EXTERNAL_CLAIMS.some((claim) => claim in claims)) return { id, differences: [DIFFERENCES.external] };
    if (parentUser === undefined && !isOfRoot)
      return externalPolicies.has(parent)
        ? { id, differences: [DIFFERENCES.external] }
        : { id, unknownParent: parent, differences: [DIFFERENCES.unknownParent(quoted(parent))] };
    const type = isOfRoot ? 'Account' : 'AssumedRole';
    const caller = { userName: parent, type, groups: allOf(account.groups) } as const;
    return this.#plan({
      id,
      name: nameOf(account),
      secret: account.secretKey,
      isActive: ['on', 'enabled'].includes(account.status) && parentUser?.status !== 'disabled',
      expires: expiryOf(account),
      caller,
      layers: (list) => [
        isOfRoot ? [['the root user', ROOT_POLICY]] : this.#attached(caller, list),
        ...ownLayersOf(account),
      ],
    });
  }

  #plan({ id, name, secret, isActive, expires, caller, layers }: Candidate): PlannedIdentity | Counted {
    if (!KEY_ID.test(id)) return { id, differences: [DIFFERENCES.keyId] };
    if (secret.length > IMPORTED_SECRET_CHARACTERS_MAX) return { id, differences: [DIFFERENCES.secret] };
    if (secret === PUBLISHED_SECRET) return { id, differences: [DIFFERENCES.publishedSecret] };
    const listed: Difference[] = [];
    const translated = this.#count(
      layers((difference) => void listed.push(difference)),
      caller,
    );
    const user = {
      name: name.slice(0, USER_NAME_CHARACTERS_MAX),
      secret_access_key: secret,
      is_active: isActive,
      ...(expires !== undefined && { expires }),
    };
    this.#allowances.differences.spend(listed.length);
    return () => {
      const { policy, differences } = translated();
      this.#allowances.differences.spend(differences.length);
      if (policy === undefined) return { id, differences };
      return { id, user: { ...user, policy }, differences: [...listed, ...differences] };
    };
  }

  /** The policies of a user and of its groups. */
  #attached({ userName, groups: claimed }: MinioCaller, list: ListDifference): Policies {
    const { groups, policies, userPolicies, groupPolicies } = this.#found;
    const own = this.#groupsOfUser.get(userName) ?? [];
    this.#allowances.bytes.spend((own.length + claimed.length) * ENTRY_BYTES);
    const isEnabled = (group: string): boolean => groups.get(group)?.status === 'enabled';
    const disabled = own.find((group) => !isEnabled(group));
    if (disabled !== undefined) {
      list(DIFFERENCES.disabledGroup(quoted(disabled)));
      return [];
    }
    const ofGroups = [...own, ...claimed.filter(isEnabled)].map((group) => groupPolicies.get(group));
    const names = [userPolicies.get(userName), ...ofGroups].flatMap((one) => {
      const listed = one?.policy.split(',') ?? [];
      this.#allowances.bytes.spend((one?.policy.length ?? 0) + listed.length * ENTRY_BYTES);
      return listed;
    });
    const attached: [string, MinioPolicy][] = [];
    for (const name of new Set(names.filter((one) => one.trim() !== '').sort())) {
      const policy = policies.get(name);
      if (policy === undefined) list(DIFFERENCES.missingPolicy(quoted(name)));
      else attached.push([`the policy ${quoted(name)}`, policy]);
    }
    return attached;
  }

  /** Returns a function that translates the policies once. */
  #count(layers: readonly Policies[], caller: MinioCaller): () => Translation {
    const facts = layers.map((layer) => layer.map(([, policy]) => this.#factsOf(policy)));
    const total = (size: Exclude<keyof PolicyFacts, 'index' | 'isFixed'>): number =>
      facts.flat().reduce((sum, one) => sum + one[size], 0);
    const characters = total('characters');
    if (characters > POLICY_CHARACTERS_MAX) return () => ({ differences: [DIFFERENCES.tooLarge] });
    const indexes = facts.map((layer) => layer.map(({ index }) => index));
    const key = JSON.stringify([indexes, facts.flat().every(({ isFixed }) => isFixed) || caller]);
    return getOrCreate(this.#deferred, hash('sha256', key), () => {
      this.#allowances.bytes.spend(characters + (total('patterns') + total('variables')) * ENTRY_BYTES);
      this.#allowances.steps.spend(stepsFor(total('patterns'), total('conditionCharacters')));
      let translation: Translation | undefined;
      return () => (translation ??= this.#translate(layers, caller));
    });
  }

  #factsOf(policy: MinioPolicy): PolicyFacts {
    return getOrCreate(this.#facts, policy, () => {
      const text = JSON.stringify(policy);
      const patterns = allOf(policy.Statement).flatMap((one) =>
        [one.Action, one.NotAction, one.Resource, one.NotResource].flatMap((values) => allOf(values)),
      ).length;
      return {
        patterns,
        variables: text.length > POLICY_CHARACTERS_MAX ? 0 : text.split('${').length - 1,
        index: this.#facts.size,
        characters: text.length,
        conditionCharacters: JSON.stringify(allOf(policy.Statement).map((one) => one.Condition)).length,
        isFixed: !/\$\{|"Condition"/.test(text),
      };
    });
  }

  #translate(layers: readonly Policies[], caller: MinioCaller): Translation {
    const listed = new Map<string, Difference>();
    const list: ListDifference = (difference) => void listed.set(difference.message, difference);
    if (layers.every((layer) => layer.some(([, policy]) => allowsAdministration(policy))))
      list(DIFFERENCES.administration);
    const resolved = layers.map((layer) =>
      layer.flatMap(([title, { Statement }]) =>
        allOf(Statement).flatMap((statement) => resolveStatement(statement, { caller, title, list })),
      ),
    );
    const result = getOrCreate(this.#translations, hash('sha256', JSON.stringify(resolved)), () =>
      translate(resolved, new SharedEffort(this.#allowances.steps)),
    );
    return result.policy === undefined
      ? result
      : { ...result, differences: [...listed.values(), ...result.differences] };
  }
}

function translate(layers: PolicyLayers, effort: Effort): Translation {
  const differences = new Set<Difference>();
  try {
    const policy = inlinePolicyOf(layers, (difference) => void differences.add(difference), effort);
    openEnforceable(policy);
    refuseDerivedNames(policy);
    return { policy, differences: [...differences] };
  } catch (error) {
    if (error instanceof TooComplex) return { differences: [DIFFERENCES.tooLarge] };
    if (error instanceof PolicyProblem) return { differences: [DIFFERENCES.refused(error.message)] };
    throw error;
  }
}

function allowsAdministration({ Statement }: MinioPolicy): boolean {
  return allOf(Statement).some(
    ({ Effect, Action }) =>
      Effect === 'Allow' && allOf(Action).some((one) => one === '*' || isOfOtherApi(one)),
  );
}

/** `PARENT=ID` keeps a service account beside its parent in a list. No id at MinIO has that sign. */
function nameOf({ parent, accessKey }: ServiceAccount): string {
  return KEY_ID.test(parent) ? `${parent}=${accessKey}` : accessKey;
}

/** MinIO writes the year 1 or the start of 1970 for a key that never expires. */
function expiryOf({ expiration }: ServiceAccount): string | undefined {
  // Before April 2024, it omitted the field even for a key that expires.
  if (expiration === undefined) throw new ArchiveTooOld('expiry');
  const timeMs = isoTimeMs(expiration ?? NEVER);
  return timeMs === 0 || timeMs === isoTimeMs(NEVER) ? undefined : new Date(timeMs).toISOString();
}

/** MinIO's console stores a policy without any field for a service account that has its parent's rights. */
function ownLayersOf({ sessionPolicy: policy }: ServiceAccount): readonly Policies[] {
  if (policy === null || (policy.Statement === null && !policy.Version && !policy.ID)) return [];
  return [[["the service account's policy", policy]]];
}
