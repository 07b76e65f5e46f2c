// Handles AdminImportUser, which gives an access key of MinIO an IAM user, and keeps both up to date.
//
// Invariants:
//   1. It changes only the user that it created for that key in that account, and only its own inline policy.
//   2. A key is inactive while its secret and its policy do not belong together, so an interrupted request
//      grants nothing, and a second one completes it.
//   3. Without `restore`, it brings back no user, key or policy that is missing, and activates no key, unless
//      `awaitsImport` shows that an import has left them so.
//   4. It only deactivates keys while a member runs a release that would give their users more rights.
//   5. A new secret is stored only after all that the old one has obtained has ended.

import type { CredentialSource } from '../../auth/credentials.ts';
import type { SecretCipher } from '../../auth/secret-cipher.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { Logger } from '../../base/platform/log.ts';
import { refusePublishedSecret } from '../../cluster/access-key-changes.ts';
import { KEY_CACHE_MS } from '../../cluster/access-key-records.ts';
import type { AdminOrigin } from '../../cluster/key-lineage.ts';
import { withStatus } from '../../cluster/key-removal.ts';
import { userOfOperator } from '../../cluster/user-keys.ts';
import { IMPORTED_USER_POLICIES_BYTES_MAX } from '../../contracts/accounts.ts';
import { importCreatorOf, importedKeyOf, userRecordId } from '../../contracts/iam.ts';
import { isFirstKeyOf } from '../../contracts/key-derivation.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { AccessKeyRecord } from '../../contracts/records.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import type { AccessKeyTable } from '../../metadata/tables/key-tables.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import type { Administrator } from '../iam/administrator.ts';
import { existing, noSuchEntity, type Slot } from '../iam/entities.ts';
import type { IamParts } from '../iam/iam-parts.ts';
import { compactDocument, newIdentity, putPolicy } from '../iam/inline-policies.ts';
import { suffixedName } from '../keys/service-accounts.ts';
import { isNameOfOtherUser, RESERVED_NAME, userSlot } from '../iam/user-slot.ts';
import { createUser } from '../iam/users.ts';
import type { Revocations } from '../roles/revocations.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

type Request = Readonly<RequestOf<'AdminImportUser'>>;
type Reply = ReplyOf<'AdminImportUser'>;
type Wanted = NonNullable<Request['user']>;

const POLICY_NAME = 'minio-import';
/**
 * A key is inactive for this long before it gets a new secret. Gateways cache the old one, and NATS logins
 * are checked only periodically. Either could otherwise obtain a session under the new secret.
 */
const SECRET_CHANGE_MS = KEY_CACHE_MS + 500;

interface ImportParts {
  readonly keys: AccessKeyTable;
  /** The keys of every source, including the configuration and Spinifex. */
  readonly credentials: CredentialSource;
  readonly cipher: SecretCipher;
  readonly service: ServiceParts;
  readonly iam: IamParts;
  readonly revocations: Pick<Revocations, 'endRolesOf' | 'revokeCreatedBy'>;
  readonly clock: Pick<Clock, 'sleep'>;
  readonly logger: Logger;
}

/** What earlier requests have stored for the key `id`. */
interface Found {
  readonly id: string;
  readonly caller: Administrator;
  readonly user: AccessKeyRecord | undefined;
  readonly key: AccessKeyRecord | undefined;
  /** For a key that the request creates. */
  readonly origin?: AdminOrigin;
}

interface Rights {
  /** Undefined if it was deleted here. */
  readonly policy: string | undefined;
  readonly expires: string | undefined;
  readonly importedAs: string | undefined;
}

interface KeyState {
  readonly secret: string;
  readonly isActive: boolean;
}

/** What a request asks for, without what was turned off here. */
interface Goal {
  readonly name: string;
  readonly rights: Rights;
  /** Undefined if it was revoked here. */
  readonly key: KeyState | undefined;
  readonly restores: boolean;
}

export class ImportedUsers {
  readonly #parts: ImportParts;

  constructor(parts: ImportParts) {
    this.#parts = parts;
  }

  async put(request: Request, origin: AdminOrigin = {}): Promise<Reply> {
    const { account, user: wanted, dry_run: isDryRun = false } = request;
    const found = { ...(await this.#find(request)), origin };
    const reply = await (wanted === undefined
      ? this.#deactivate(found, isDryRun)
      : this.#import(found, wanted, request));
    if (!isDryRun && wanted?.is_active !== true) await this.#completeSuspension(found);
    if (!isDryRun && ['created', 'updated'].includes(reply.outcome))
      this.#parts.logger.info('an operator imported a user', { account, id: found.id, ...reply });
    return reply;
  }

  /** Throws if the id belongs to a key that no import has created in this account. */
  async #find({ account, access_key_id: id }: Request): Promise<Found> {
    const { keys, credentials, service, iam } = this.#parts;
    await keys.catchUp();
    const confirm = (): Promise<void> => Promise.resolve();
    const caller = { parts: service, iam, account, keyId: importCreatorOf(id), confirm };
    const key = keys.get(id);
    if (key !== undefined) {
      const user = keys.get(key.derived?.user ?? '');
      if (key.account === account && isFirstKeyOf(key, user) && importedKeyOf(user) === id)
        return { id, caller, user, key };
      throw conflict(
        `Account ${key.account} already has an access key ${id}, which this import has not created. Revoke it with "predastore key remove ${id}"`,
      );
    }
    if (RESERVED_NAME.test(id) || (await credentials.find(id)) !== undefined)
      throw conflict(
        `The id ${id} is reserved, or belongs to an access key of the configuration or of Spinifex. Rename that key`,
      );
    return { id, caller, key, user: keys.ofAccount(account).find((one) => importedKeyOf(one) === id) };
  }

  async #deactivate({ id, user, key }: Found, isDryRun: boolean): Promise<Reply> {
    if (user === undefined) throw noSuchEntity(`imported key ${id}`);
    if (key === undefined || key.status !== undefined) return { name: user.name, outcome: 'unchanged' };
    if (!isDryRun) await this.#suspend(user, key);
    return { name: user.name, outcome: 'updated' };
  }

  async #suspend(user: AccessKeyRecord, key: AccessKeyRecord): Promise<void> {
    await this.#changeKey(key, (before) =>
      before.status === undefined ? { ...withStatus(before, 'inactive'), awaitsImport: true } : before,
    );
    await this.#parts.revocations.endRolesOf(user);
  }

  /**
   * The request that deactivated the key may have been interrupted. If the user has an active key, its
   * sessions may be from that one, and they continue.
   */
  async #completeSuspension({ user, key }: Found): Promise<void> {
    if (user === undefined || key?.status === undefined) return;
    const { keys, revocations } = this.#parts;
    if (!keys.ofAccount(user.account).some((one) => one.status === undefined && isFirstKeyOf(one, user)))
      await revocations.endRolesOf(user);
  }

  async #import(found: Found, wanted: Wanted, request: Request): Promise<Reply> {
    refusePublishedSecret(wanted.secret_access_key);
    const { iam } = this.#parts;
    const { id, caller, user } = found;
    const restores = request.restore === true;
    if (user === undefined && !restores && iam.removal.wasRemoved(caller.account, id, wanted.name))
      return { name: wanted.name, outcome: 'revoked', turned_off: 'user', adds_no_access: true };
    const whole = await this.#goalOf(found, wanted, restores);
    const goal = restores ? whole : withoutTurnedOff(whole, found);
    await putRights(withoutWrites(userSlot(caller, goal.name), caller), goal.rights);
    const isReached = this.#hasKey(found.key, goal.key) && hasRights(user, goal.rights);
    if (!isReached && request.dry_run !== true) await this.#write(found, goal);
    return { name: goal.name, ...outcomeOf(found, goal, isReached), ...turnedOffIn(goal, wanted) };
  }

  async #goalOf(found: Found, wanted: Wanted, restores: boolean): Promise<Goal> {
    const name = found.user?.name ?? (await this.#nameFor(found, wanted.name));
    const rights = {
      policy: compactDocument(wanted.policy, IMPORTED_USER_POLICIES_BYTES_MAX),
      expires: expiryOf(wanted),
      importedAs: name !== wanted.name ? wanted.name : undefined,
    };
    return { name, rights, key: { secret: wanted.secret_access_key, isActive: wanted.is_active }, restores };
  }

  async #write(found: Found, goal: Goal): Promise<void> {
    const { id, caller } = found;
    if (goal.restores) await this.#parts.iam.removal.forget(caller.account, id);
    if (found.user === undefined) await createUser({ UserName: goal.name }, caller, { awaitsImport: true });
    const slot = userSlot(caller, goal.name);
    // The user may have been given another key.
    if (goal.key === undefined) return putRights(slot, goal.rights);
    const user = existing(slot);
    const key = found.key ?? (await this.#addInactiveKey(found, user, goal.key.secret));
    const changesKey = !this.#hasKey(key, goal.key);
    if (changesKey && key.status === undefined) await this.#suspend(user, key);
    if (!hasRights(user, goal.rights)) await putRights(slot, goal.rights);
    if (changesKey) await this.#putKey(user, key, goal.key, goal.restores);
  }

  /** The key is inactive by now. */
  async #putKey(
    user: AccessKeyRecord,
    key: AccessKeyRecord,
    state: KeyState,
    restores: boolean,
  ): Promise<void> {
    const { cipher, clock, revocations, iam } = this.#parts;
    if (cipher.decrypt(key.id, key.secret) !== state.secret) {
      if (state.isActive) await clock.sleep(SECRET_CHANGE_MS);
      await revocations.revokeCreatedBy(key.id);
      await revocations.endRolesOf(user);
    }
    const secret = cipher.encrypt(key.id, state.secret, iam.random);
    await this.#changeKey(key, (before) => {
      // The account may have deactivated the key meanwhile.
      const mayActivate = restores || before.awaitsImport === true;
      return { ...(state.isActive && mayActivate ? withStatus(before, undefined) : before), secret };
    });
  }

  /** Throws if the name, or the ARN under which the key signs, is that of a user from another source. */
  async #nameFor({ id, caller }: Found, wanted: string): Promise<string> {
    const { keys } = this.#parts;
    const userNamed = (name: string): AccessKeyRecord | undefined =>
      keys.get(userRecordId(caller.account, name));
    const other = [wanted, id].map(userNamed).find((one) => one && importedKeyOf(one) === undefined);
    if (other !== undefined)
      throw conflict(
        `Account ${caller.account} already has a user ${other.name}, which this import has not created. Remove it with "predastore user remove ${other.name} --account ${caller.account}"`,
      );
    // MinIO distinguishes names by their case, and IAM does not.
    const name = userNamed(wanted) === undefined ? wanted : suffixedName(wanted, id);
    if (userNamed(name) === undefined && !(await isNameOfOtherUser(caller, name))) return name;
    throw conflict(`The user name ${name} is reserved or in use. Choose another account`);
  }

  #hasKey(key: AccessKeyRecord | undefined, state: KeyState | undefined): boolean {
    if (state === undefined) return true;
    if (key === undefined || (key.status === undefined) !== state.isActive) return false;
    return this.#parts.cipher.decrypt(key.id, key.secret) === state.secret;
  }

  async #addInactiveKey(
    { id, origin }: Found,
    user: AccessKeyRecord,
    plain: string,
  ): Promise<AccessKeyRecord> {
    const { keys, cipher, service, iam } = this.#parts;
    const [created, secret] = [
      new Date(service.nowMs()).toISOString(),
      cipher.encrypt(id, plain, iam.random),
    ];
    const more = { ...userOfOperator(user), ...origin, awaitsImport: true } as const;
    const key = { v: 2, id, name: '', secret, created, status: 'inactive', ...more } as const;
    iam.requireCapacity();
    if (await keys.add(key)) return key;
    throw changedMeanwhile(id);
  }

  async #changeKey(
    key: AccessKeyRecord,
    changed: (before: AccessKeyRecord) => AccessKeyRecord,
  ): Promise<void> {
    const after = await this.#parts.keys.change(key.id, (before) => {
      if (before.created === key.created && before.derived?.user === key.derived?.user)
        return changed(before);
      throw changedMeanwhile(key.id);
    });
    if (after === undefined) throw changedMeanwhile(key.id);
  }
}

function policyOf(user: AccessKeyRecord | undefined): string | undefined {
  return user?.iam?.policies.find(({ name }) => name === POLICY_NAME)?.document;
}

function isIncomplete(user: AccessKeyRecord | undefined): boolean {
  return user === undefined || user.awaitsImport === true;
}

function withoutTurnedOff(goal: Goal, { user, key }: Found): Goal {
  const keepsPolicy = isIncomplete(user) || policyOf(user) !== undefined;
  const rights = keepsPolicy ? goal.rights : { ...goal.rights, policy: undefined };
  if (key === undefined) return { ...goal, rights, key: isIncomplete(user) ? goal.key : undefined };
  if (key.status === undefined || key.awaitsImport === true) return { ...goal, rights };
  return { ...goal, rights, key: goal.key && { ...goal.key, isActive: false } };
}

function turnedOffIn({ key, rights }: Goal, wanted: Wanted): Pick<Reply, 'turned_off'> {
  if (key?.isActive !== wanted.is_active) return { turned_off: 'key' };
  return rights.policy === undefined ? { turned_off: 'policy' } : {};
}

function outcomeOf(found: Found, goal: Goal, isReached: boolean): Pick<Reply, 'outcome' | 'adds_no_access'> {
  if (isIncomplete(found.user)) return { outcome: 'created' };
  if (isReached && goal.key !== undefined) return { outcome: 'unchanged' };
  return {
    outcome: goal.key === undefined ? 'revoked' : 'updated',
    adds_no_access: !mayAddAccess(found, goal),
  };
}

function mayAddAccess({ user, key }: Found, { rights, key: state }: Goal): boolean {
  const endMs = (expires: string | undefined): number =>
    expires === undefined ? Infinity : isoTimeMs(expires);
  const activates = state?.isActive === true && (key === undefined || key.status !== undefined);
  return activates || policyOf(user) !== rights.policy || endMs(rights.expires) > endMs(user?.expires);
}

function hasRights(user: AccessKeyRecord | undefined, { policy, expires, importedAs }: Rights): boolean {
  return policyOf(user) === policy && user?.expires === expires && user?.importedAs === importedAs;
}

/** Stores them in one change, which completes a new user. */
async function putRights(
  slot: Slot<AccessKeyRecord>,
  { policy, expires, importedAs }: Rights,
): Promise<void> {
  const withFields = (before: AccessKeyRecord | undefined): AccessKeyRecord | undefined => {
    if (before === undefined) return undefined;
    const { expires: _expires, importedAs: _importedAs, awaitsImport: _awaitsImport, ...user } = before;
    return { ...user, ...(expires && { expires }), ...(importedAs && { importedAs }) };
  };
  if (policy === undefined) return slot.change(withFields);
  await putPolicy(
    { ...slot, change: (changed) => slot.change((before) => changed(withFields(before))) },
    { PolicyName: POLICY_NAME, PolicyDocument: policy },
    IMPORTED_USER_POLICIES_BYTES_MAX,
  );
}

/** A slot whose changes are checked, against a new user if there is none yet, and then discarded. */
function withoutWrites(slot: Slot<AccessKeyRecord>, caller: Administrator): Slot<AccessKeyRecord> {
  const { account } = caller;
  const blank = { v: 2, id: '', account, name: '', secret: '', created: '' } as const;
  return {
    ...slot,
    change: (changed) => {
      changed(slot.get() ?? { ...blank, ...newIdentity(caller, []) });
      return Promise.resolve();
    },
  };
}

/** A time in the past is accepted, because a key may expire between the export and the import. */
function expiryOf({ expires }: Wanted): string | undefined {
  if (expires === undefined) return undefined;
  const timeMs = isoTimeMs(expires);
  if (Number.isNaN(timeMs)) throw invalidRequest('Write expires like 2027-01-31T00:00:00Z.');
  return new Date(timeMs).toISOString();
}

function conflict(problemAndRemedy: string): S3Error {
  return new S3Error(
    'EntityAlreadyExists',
    `${problemAndRemedy}, or remove the identity at MinIO and export again.`,
  );
}

function changedMeanwhile(id: string): S3Error {
  return new S3Error('ServiceUnavailable', `The access key ${id} was changed meanwhile. Try again.`);
}
