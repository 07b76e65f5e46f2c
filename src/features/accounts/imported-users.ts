// Handles AdminImportUser, which gives an access key of MinIO an IAM user, and keeps both up to date.
//
// Invariants:
//   1. It changes only the user that it created for that key in that account, and only its own inline policy.
//   2. A key is inactive while its secret and its policy do not belong together, so an interrupted request
//      grants nothing, and a second one completes it.
//   3. A user gets its policy after its key. One that has the policy and no key has lost it to a revocation,
//      which an import does not undo.
//   4. It only deactivates keys while a member runs a release that would give their users more rights.

import { hash } from 'node:crypto';
import type { CredentialSource } from '../../auth/credentials.ts';
import type { SecretCipher } from '../../auth/secret-cipher.ts';
import type { Logger } from '../../base/platform/log.ts';
import { withStatus } from '../../cluster/key-removal.ts';
import { userOfOperator } from '../../cluster/user-keys.ts';
import { IMPORTED_USER_POLICIES_BYTES_MAX, USER_NAME_CHARACTERS_MAX } from '../../contracts/accounts.ts';
import { IMPORTED_USERS_CAPABILITY, missingCapabilities } from '../../contracts/cluster-version.ts';
import { importCreatorOf, importedKeyOf, userRecordId } from '../../contracts/iam.ts';
import { isFirstKeyOf } from '../../contracts/key-derivation.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { AccessKeyRecord } from '../../contracts/records.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import type { AccessKeyTable } from '../../metadata/tables/key-tables.ts';
import type { MemberTable } from '../../metadata/tables/member-table.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import type { Administrator } from '../iam/administrator.ts';
import { existing, noSuchEntity, type Slot } from '../iam/entities.ts';
import type { IamParts } from '../iam/iam-parts.ts';
import { compactDocument, newIdentity, putPolicy } from '../iam/inline-policies.ts';
import { isNameOfOtherUser, RESERVED_NAME, userSlot } from '../iam/user-slot.ts';
import { createUser } from '../iam/users.ts';

type Request = Readonly<RequestOf<'AdminImportUser'>>;
type Reply = ReplyOf<'AdminImportUser'>;
type Wanted = NonNullable<Request['user']>;

const POLICY_NAME = 'minio-import';
const SUFFIX_CHARACTERS = 8;

interface ImportParts {
  readonly keys: AccessKeyTable;
  readonly members: Pick<MemberTable, 'list'>;
  /** The keys of every source, including the configuration and Spinifex. */
  readonly credentials: CredentialSource;
  readonly cipher: SecretCipher;
  readonly service: ServiceParts;
  readonly iam: IamParts;
  readonly logger: Logger;
}

/** What earlier requests have stored for the key `id`. */
interface Found {
  readonly id: string;
  readonly caller: Administrator;
  readonly user: AccessKeyRecord | undefined;
  readonly key: AccessKeyRecord | undefined;
}

export class ImportedUsers {
  readonly #parts: ImportParts;

  constructor(parts: ImportParts) {
    this.#parts = parts;
  }

  async put(request: Request): Promise<Reply> {
    const { account, user: wanted, dry_run: isDryRun = false } = request;
    const found = await this.#find(request);
    const reply = await (wanted === undefined
      ? this.#deactivate(found, isDryRun)
      : this.#import(found, wanted, isDryRun));
    if (!isDryRun && ['created', 'updated'].includes(reply.outcome))
      this.#parts.logger.warn('an operator imported a user', { account, id: found.id, ...reply });
    return reply;
  }

  /** Throws if the id belongs to a key that no import has created in this account. */
  async #find({ account, access_key_id: id }: Request): Promise<Found> {
    const { keys, credentials, service, iam } = this.#parts;
    await keys.catchUp();
    if (!iam.isFinalized())
      throw invalidRequest('Users need a finalized upgrade. Run "predastore upgrade finalize" first.');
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
    if (!isDryRun) await this.#changeKey(key, (before) => withStatus(before, 'inactive'));
    return { name: user.name, outcome: 'updated' };
  }

  async #import(found: Found, wanted: Wanted, isDryRun: boolean): Promise<Reply> {
    const missing = missingCapabilities(this.#parts.members, [IMPORTED_USERS_CAPABILITY]);
    if (missing !== undefined) throw invalidRequest(missing);
    const { caller, user, key } = found;
    const name = user?.name ?? (await this.#nameFor(found, wanted.name));
    await putRights(withoutWrites(userSlot(caller, name), caller), wanted);
    if (key === undefined && policyOf(user) !== undefined) {
      // The user may have been given another key.
      if (!isDryRun && !hasRights(user, wanted)) await putRights(userSlot(caller, name), wanted);
      return { name, outcome: 'revoked' };
    }
    if (this.#hasKey(key, wanted) && hasRights(user, wanted)) return { name, outcome: 'unchanged' };
    if (!isDryRun) await this.#write(found, { ...wanted, name });
    return { name, outcome: policyOf(user) === undefined ? 'created' : 'updated' };
  }

  async #write(found: Found, wanted: Wanted): Promise<void> {
    const { id, caller } = found;
    const { cipher, iam } = this.#parts;
    if (found.user === undefined) await createUser({ UserName: wanted.name }, caller);
    const slot = userSlot(caller, wanted.name);
    const user = existing(slot);
    const secret = cipher.encrypt(id, wanted.secret_access_key, iam.random);
    const key = found.key ?? (await this.#addInactiveKey(user, id, secret));
    const changesKey = !this.#hasKey(key, wanted);
    if (!hasRights(user, wanted)) {
      if (changesKey && key.status === undefined)
        await this.#changeKey(key, (before) => withStatus(before, 'inactive'));
      await putRights(slot, wanted);
    }
    const status = wanted.is_active ? undefined : 'inactive';
    if (changesKey) await this.#changeKey(key, (before) => withStatus({ ...before, secret }, status));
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
    const suffix = `=${hash('sha256', id, 'hex').slice(0, SUFFIX_CHARACTERS)}`;
    const name =
      userNamed(wanted) === undefined
        ? wanted
        : wanted.slice(0, USER_NAME_CHARACTERS_MAX - suffix.length) + suffix;
    if (userNamed(name) === undefined && !(await isNameOfOtherUser(caller, name))) return name;
    throw conflict(`The user name ${name} is reserved or in use. Choose another account`);
  }

  #hasKey(key: AccessKeyRecord | undefined, wanted: Wanted): boolean {
    if (key === undefined || (key.status === undefined) !== wanted.is_active) return false;
    return this.#parts.cipher.decrypt(key.id, key.secret) === wanted.secret_access_key;
  }

  async #addInactiveKey(user: AccessKeyRecord, id: string, secret: string): Promise<AccessKeyRecord> {
    const { keys, service, iam } = this.#parts;
    const created = new Date(service.nowMs()).toISOString();
    const key = { v: 2, id, name: '', secret, created, status: 'inactive', ...userOfOperator(user) } as const;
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

function hasRights(user: AccessKeyRecord | undefined, wanted: Wanted): boolean {
  const document = compactDocument(wanted.policy, IMPORTED_USER_POLICIES_BYTES_MAX);
  return policyOf(user) === document && user?.expires === expiryOf(wanted);
}

/** Stores the policy and the expiry in one change. */
async function putRights(slot: Slot<AccessKeyRecord>, wanted: Wanted): Promise<void> {
  const expires = expiryOf(wanted);
  const withExpiry = ({ expires: _expires, ...user }: AccessKeyRecord): AccessKeyRecord =>
    expires === undefined ? user : { ...user, expires };
  await putPolicy(
    { ...slot, change: (changed) => slot.change((before) => changed(before && withExpiry(before))) },
    { PolicyName: POLICY_NAME, PolicyDocument: wanted.policy },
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
  const timeMs = Date.parse(expires);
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
