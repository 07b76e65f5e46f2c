// Creates, lists, restricts and revokes access keys at run time. It validates an operator's request and
// writes the result to the metadata.
//
// Invariant: a secret key leaves this module only encrypted, except once in the reply to its creation.

import { mayBeOperatorKey, OPERATOR_ACCOUNT } from '../auth/operator-keys.ts';
import { parseNewIdentityPolicy, PolicyProblem } from '../auth/policy/document.ts';
import { policyWithScope, scopeOf } from '../auth/policy/key-scope.ts';
import { refuseDerivedNames } from '../auth/policy/snapshot-names.ts';
import { checkNewPolicyText } from '../auth/policy/policy-text.ts';
import type { SecretCipher } from '../auth/secret-cipher.ts';
import { PUBLISHED_SECRET } from '../contracts/config/published-key.ts';
import { isFirstKeyOf, type KeyDerivation } from '../contracts/key-derivation.ts';
import type { ReplyOf, RequestOf } from '../contracts/operations.ts';
import type { AccessKeyRecord } from '../contracts/records.ts';
import { invalidRequest, S3Error } from '../contracts/s3-errors.ts';
import { assumedRoleArn } from '../contracts/sessions.ts';
import { ACCESS_KEYS_MAX, ACCESS_KEYS_PER_PAGE_MAX, BUCKET_POLICY_BYTES_MAX } from '../base/core/limits.ts';
import { isoTimeMs } from '../base/core/time-text.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import type { AccessKeyTable } from '../metadata/tables/key-tables.ts';
import { adminDescendantsOf, descendantsOf, newKeyId, newSecret, type AdminOrigin } from './key-lineage.ts';
import { deleteKey, removeUnusedUser, revokeDescendants } from './key-removal.ts';

/** A list omits the scope of a longer policy, so that a page of keys fits into one message. */
const LISTED_POLICY_CHARACTERS_MAX = 1000;

export interface AccessKeyChangesParts extends Pick<Runtime, 'logger' | 'random'> {
  readonly clock: Pick<Runtime['clock'], 'nowMs'>;
  readonly keys: AccessKeyTable;
  readonly cipher: SecretCipher;
  /** Whether a configured key has this id. Such a key would take precedence. */
  readonly isConfigured: (id: string) => boolean;
  /** Whether the user or role of a key that a tenant created is gone. */
  readonly hasEnded: (record: AccessKeyRecord) => boolean;
  readonly keyExpiry: (record: AccessKeyRecord) => string | undefined;
  readonly endRoleSessions: (id: string, revoked: readonly AccessKeyRecord[]) => Promise<void>;
  /** Ends all that an IAM user holds, and returns the keys that it has revoked. */
  readonly endUser: (user: AccessKeyRecord) => Promise<readonly AccessKeyRecord[]>;
  /** The names of the roles that an account manages through IAM. */
  readonly rolesOfTenant: (account: string) => readonly string[];
}

type Description = ReplyOf<'AdminLimitKey'>;
type Limits = Omit<RequestOf<'AdminLimitKey'>, 'access_key_id'>;

/** The latest expiry and the holder for a key that a session creates. */
interface SessionLimits {
  readonly expires: string;
  readonly holder: string | undefined;
}

export class AccessKeyChanges {
  readonly #parts: AccessKeyChangesParts;

  constructor(parts: AccessKeyChangesParts) {
    this.#parts = parts;
  }

  readonly create = async (
    request: RequestOf<'AdminCreateKey'>,
    origin: AdminOrigin = {},
    session?: SessionLimits,
  ): Promise<ReplyOf<'AdminCreateKey'>> => {
    const { keys, cipher, isConfigured, clock, random, logger } = this.#parts;
    if (keys.count() >= ACCESS_KEYS_MAX) throw invalidRequest(`there are ${ACCESS_KEYS_MAX} keys already`);
    const { access_key_id: id = newKeyId(random), name = '', account } = request;
    if ((request.access_key_id === undefined) !== (request.secret_access_key === undefined))
      throw invalidRequest('importing an existing key needs its id and its secret');
    if (isConfigured(id)) throw invalidRequest(`${id} is already defined in the configuration file`);
    const secret = request.secret_access_key ?? newSecret(random);
    checkSecret(secret);
    const asked: AccessKeyRecord = {
      v: 1,
      id,
      account,
      name,
      secret: cipher.encrypt(id, secret, random),
      created: new Date(clock.nowMs()).toISOString(),
      ...this.#limits(request, {}),
      ...origin,
    };
    const record = session === undefined ? asked : limitedBySession(asked, session);
    if (!(await keys.add(record))) throw invalidRequest(`there is a key ${id} already`);
    logger.info('an access key was created', { id, account, name, creator: origin.adminCreators?.at(-1) });
    return { ...describe(record), secret_access_key: secret };
  };

  readonly list = (request: RequestOf<'AdminListKeys'>): Promise<ReplyOf<'AdminListKeys'>> => {
    const { access_key_id: id, after = '' } = request;
    const all = this.#parts.keys.list();
    const stateOf = (record: AccessKeyRecord): Partial<Description> => {
      const expires = record.derived && this.#parts.keyExpiry(record);
      const hasExpired = expires !== undefined && isoTimeMs(expires) <= this.#parts.clock.nowMs();
      const user = record.derived && this.#parts.keys.get(record.derived.user);
      return {
        ...(isFirstKeyOf(record, user) && user.iam !== undefined && { user_name: user.name }),
        ...(expires !== undefined && { expires }),
        ...((this.#parts.hasEnded(record) || (hasExpired && record.status === undefined)) && {
          status: 'ended',
        }),
      };
    };
    if (id !== undefined) {
      const found = all.filter((record) => record.id === id);
      return Promise.resolve({
        keys: found.map((record) => ({
          ...describe(record),
          ...stateOf(record),
          policy: record.policy ?? '',
        })),
        next: '',
      });
    }
    const rest = all.filter((record) => record.id > after);
    const page = rest.slice(0, ACCESS_KEYS_PER_PAGE_MAX);
    const next = rest.length > page.length ? (page.at(-1)?.id ?? '') : '';
    return Promise.resolve({
      keys: page.map((record) => ({ ...describeInList(record), ...stateOf(record) })),
      next,
    });
  };

  readonly limit = async (request: RequestOf<'AdminLimitKey'>): Promise<Description> => {
    const { access_key_id: id } = request;
    const changed = await this.#parts.keys.change(id, (before) => {
      refuseDerived(before, before.derived && this.#parts.keys.get(before.derived.user));
      const { policy: _policy, expires: _expires, ...rest } = before;
      return { ...rest, ...this.#limits(request, before) };
    });
    if (changed === undefined) throw noSuchKey(id);
    this.#parts.logger.info('an access key was limited', { id, expires: changed.expires });
    return describe(changed);
  };

  readonly revoke = async (request: RequestOf<'AdminRevokeKey'>): Promise<ReplyOf<'AdminRevokeKey'>> => {
    const { keys, isConfigured, logger } = this.#parts;
    const { access_key_id: id, keep_created: keepsCreated = false } = request;
    const ofUser = await this.#endIfUser(request);
    const removed = await (keepsCreated ? deleteKey(keys, id) : keys.change(id, () => undefined));
    if (removed !== undefined) logger.info('an access key was revoked', { id, account: removed.account });
    // A thief may have deleted the key after creating others with it.
    const created = keepsCreated ? [] : [...ofUser, ...(await this.#revokeDescendants(id, removed))];
    const also_revoked = created.slice(0, ACCESS_KEYS_PER_PAGE_MAX).map((record) => record.id);
    if (removed !== undefined) await removeUnusedUser(keys, removed);
    if (!keepsCreated) await this.#endRoleSessions(id, removed, created);
    const kept = keysToReview(keys, [id, ...created.map((record) => record.id)]);
    if (removed !== undefined)
      return {
        ...describe(removed),
        ...kept,
        ...(created.length > 0 && { also_revoked }),
        ...this.#toReview(removed),
      };
    if (isConfigured(id)) throw configuredKey(id, created.length, kept.keys_to_review);
    return { ...describeAbsent(id, created, kept.keys_to_review !== undefined), also_revoked, ...kept };
  };

  async #endIfUser(request: RequestOf<'AdminRevokeKey'>): Promise<readonly AccessKeyRecord[]> {
    const { keys, endUser } = this.#parts;
    const { access_key_id: id, keep_created: keepsCreated } = request;
    if (keepsCreated === true) return [];
    const record = keys.get(id) ?? (await keys.current(id));
    return record?.iam === undefined ? [] : endUser(record);
  }

  /** A key without a policy may have made any of these roles trust its thief. */
  #toReview({ account, policy, iam, derived }: AccessKeyRecord): { roles_to_review?: string[] } {
    const isUnrestricted = policy === undefined && iam === undefined && derived?.role === undefined;
    const names = isUnrestricted ? this.#parts.rolesOfTenant(account) : [];
    return names.length === 0 ? {} : { roles_to_review: names.slice(0, ACCESS_KEYS_PER_PAGE_MAX) };
  }

  async #endRoleSessions(
    id: string,
    removed: AccessKeyRecord | undefined,
    created: readonly AccessKeyRecord[],
  ): Promise<void> {
    const { isConfigured, endRoleSessions } = this.#parts;
    const revoked = removed === undefined ? created : [removed, ...created];
    if (revoked.length > 0 || isConfigured(id)) await endRoleSessions(id, revoked);
  }

  async #revokeDescendants(
    id: string,
    own: AccessKeyRecord | undefined,
  ): Promise<readonly AccessKeyRecord[]> {
    const { keys, logger } = this.#parts;
    const revoked = await revokeDescendants(keys, () => descendantsOf(keys.list(), id, own));
    for (const { id: key, account } of revoked)
      logger.info('an access key was revoked with its creator', { id: key, account, creator: id });
    return revoked;
  }

  /** The limits of a record after a request. An absent field keeps its limit, and an empty text lifts it. */
  #limits(
    asked: Limits,
    before: Pick<AccessKeyRecord, 'policy' | 'expires'>,
  ): Pick<AccessKeyRecord, 'policy' | 'expires'> {
    const policy = policyAfter(asked, before.policy ?? '');
    const expires = asked.expires === undefined ? (before.expires ?? '') : this.#expiry(asked.expires);
    return { ...(policy !== '' && { policy }), ...(expires !== '' && { expires }) };
  }

  #expiry(text: string): string {
    if (text === '') return '';
    const endMs = isoTimeMs(text);
    if (!(endMs > this.#parts.clock.nowMs()))
      throw invalidRequest(`${text} is no time to come; write it like 2027-01-31T00:00:00Z`);
    return new Date(endMs).toISOString();
  }
}

/** The keys that stay after the removal of these keys or users, which created them through the admin API. */
export function keysToReview(
  keys: Pick<AccessKeyTable, 'list'>,
  ids: readonly string[],
): { keys_to_review?: string[] } {
  const kept = adminDescendantsOf(keys.list(), ids).filter(({ status }) => status !== 'deleted');
  // The list may be truncated, so the keys of administrators come first.
  kept.sort((a, b) => Number(mayBeOperatorKey(b)) - Number(mayBeOperatorKey(a)));
  const named = kept.slice(0, ACCESS_KEYS_PER_PAGE_MAX).map(({ id }) => id);
  return named.length === 0 ? {} : { keys_to_review: named };
}

function checkSecret(secret: string): void {
  if (secret.includes('\n')) throw invalidRequest('the secret has more than one line; give only the secret');
  refusePublishedSecret(secret);
}

export function refusePublishedSecret(secret: string): void {
  if (secret === PUBLISHED_SECRET)
    throw invalidRequest(
      'everybody knows this secret, which the development clusters use; choose another one',
    );
}

function limitedBySession(key: AccessKeyRecord, { expires: latest, holder }: SessionLimits): AccessKeyRecord {
  if (mayBeOperatorKey(key))
    throw invalidRequest(
      'A session cannot create a key that has the admin API. Limit the key, or use another account.',
    );
  const expires =
    key.expires !== undefined && isoTimeMs(key.expires) < isoTimeMs(latest) ? key.expires : latest;
  return { ...key, expires, ...(holder !== undefined && { holder }) };
}

/** The policy of a key or a role after a request, which it validates. */
export function policyAfter(asked: Limits, before: string): string {
  const hasScope = (asked.buckets ?? asked.read_only ?? asked.replication) !== undefined;
  if (hasScope && asked.policy !== undefined)
    throw invalidRequest('Send either a policy, or buckets, read_only and replication, but not both.');
  const policy = hasScope ? policyWithScope(before, asked) : asked.policy;
  if (policy === undefined) return before;
  if (hasScope && policy.length > BUCKET_POLICY_BYTES_MAX)
    throw invalidRequest(
      'The buckets do not fit into one policy. Name fewer, or use a pattern such as logs-*.',
    );
  if (policy !== '') requirePolicy(policy);
  return policy;
}

function requirePolicy(text: string): void {
  try {
    checkNewPolicyText(text);
    parseNewIdentityPolicy(text);
    refuseDerivedNames(text);
  } catch (error) {
    if (error instanceof PolicyProblem) throw invalidRequest(error.message);
    throw error;
  }
}

function describe(record: AccessKeyRecord): Description {
  const scope = scopeOf(record.policy ?? '');
  return { ...summarize(record), ...(scope !== undefined && { scope }) };
}

/** A key without a record, of which only the keys that it created tell. Throws if there are none. */
function describeAbsent(id: string, created: readonly AccessKeyRecord[], wasOperator: boolean): Description {
  const account = created[0]?.account ?? (wasOperator ? OPERATOR_ACCOUNT : undefined);
  if (account === undefined) throw noSuchKey(id);
  return {
    access_key_id: id,
    account,
    name: '',
    created: '',
    expires: '',
    limited: false,
    status: 'deleted',
  };
}

function describeInList(record: AccessKeyRecord): Description {
  return (record.policy ?? '').length > LISTED_POLICY_CHARACTERS_MAX ? summarize(record) : describe(record);
}

function summarize(record: AccessKeyRecord): Description {
  const { id, account, name, created, expires = '', policy, status, derived } = record;
  const own = { access_key_id: id, account, name, created, expires, limited: policy !== undefined };
  if (record.iam !== undefined) return { ...own, is_user: true };
  const admin = status === undefined && mayBeOperatorKey(record) && { is_admin: true };
  const creator = record.adminCreators?.at(-1);
  return {
    ...own,
    ...admin,
    ...(status && { status }),
    ...(derived && originOf(account, derived)),
    ...(creator !== undefined && { created_by: creator }),
  };
}

function originOf(account: string, { user, creators, role }: KeyDerivation): Partial<Description> {
  const subject = role?.webIdentity?.subject;
  return {
    created_by: creators.at(-1) ?? user,
    user: role === undefined ? user : assumedRoleArn(account, role),
    ...(subject !== undefined && { subject }),
  };
}

/** A limit on one key would have no effect: its holder could use or create another key of the user. */
function refuseDerived(key: AccessKeyRecord, user: AccessKeyRecord | undefined): void {
  const { id, name, derived, iam } = key;
  if (iam !== undefined)
    throw invalidRequest(
      `${id} is the user ${name}, whose policies its account manages. Remove it with "predastore user remove".`,
    );
  if (derived === undefined) return;
  const role = derived.role?.name;
  if (role !== undefined)
    throw invalidRequest(`${id} has the permissions of the role ${role}. Change that role.`);
  if (isFirstKeyOf(key, user) && user.iam !== undefined)
    throw invalidRequest(
      `${id} has the permissions of the user ${user.name}. Change them with "predastore user add --update", or through the IAM API.`,
    );
  const remedy =
    derived.userCreated === undefined ? 'Change its entry in the configuration file' : 'Limit that key';
  throw invalidRequest(
    `${id} has the permissions and expiry of ${derived.user}. ${remedy}, which limits all keys of the user.`,
  );
}

function configuredKey(id: string, revoked: number, kept: readonly string[] | undefined): S3Error {
  const review =
    kept === undefined
      ? ''
      : ` These keys, which it created through the admin API, keep working: ${kept.join(', ')}.`;
  const done = revoked === 0 ? '' : ` The keys that it created (${revoked}) were revoked.`;
  return invalidRequest(
    `${id} is defined in the configuration file and keeps working until you remove it there.${done}${review}`,
  );
}

function noSuchKey(id: string): S3Error {
  return invalidRequest(`there is no key ${id} among the keys created at run time`);
}
