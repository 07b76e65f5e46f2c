// Handles the admin operations that add, list and remove users. They are the users of the IAM API, and are
// created by its code (../iam/).
//
// Invariants:
//   1. Every step of an addition can be repeated, so a second request completes an interrupted one.
//   2. An addition changes only a user that an addition has created, and only its own inline policy.
//   3. An existing user gains writes only if the request asks for them.

import { NAMED_BUCKETS_MAX, USERS_PER_PAGE_MAX } from '../../contracts/accounts.ts';
import { importedKeyOf, userRecordId, USER_POLICY_NAME } from '../../contracts/iam.ts';
import { isFirstKeyOf } from '../../contracts/key-derivation.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { AccessKeyRecord } from '../../contracts/records.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { isSnapshotBucketName } from '../../contracts/snapshot-buckets.ts';
import { OPERATOR_ACCOUNT } from '../../auth/operator-keys.ts';
import { bucketNameProblem } from '../../base/core/bucket-name.ts';
import { keysToReview } from '../../cluster/access-key-changes.ts';
import type { AdminOrigin } from '../../cluster/key-lineage.ts';
import type { Logger } from '../../base/platform/log.ts';
import { initialSettings } from '../../s3/service/buckets/operations.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import type { FeatureContext } from '../feature.ts';
import type { Administrator } from '../iam/administrator.ts';
import { existing } from '../iam/entities.ts';
import type { IamParts } from '../iam/iam-parts.ts';
import { putPolicy } from '../iam/inline-policies.ts';
import { grantingBuckets } from '../keys/user-grants.ts';
import { userSlot } from '../iam/user-slot.ts';
import { createUser } from '../iam/users.ts';
import { scopeOfUser, userPolicyOf } from './user-policy.ts';
import type { ClusterKeys } from '../keys/start-keys.ts';

type User = ReplyOf<'AdminRemoveUser'>;
type Addition = Readonly<RequestOf<'AdminAddUser'>>;

/** The `createdBy` of these users. It has a space, so it is not the id of a key. */
const CREATOR = 'user add';
/** Enough for the longest list of buckets, beside what a tenant can add through IAM. */
const POLICY_BYTES_MAX = 8192;

interface UsersParts extends Pick<FeatureContext, 'config' | 'metadata'> {
  readonly keys: ClusterKeys;
  readonly service: ServiceParts;
  readonly iam: IamParts;
  readonly logger: Logger;
}

export class Users {
  readonly #parts: UsersParts;

  constructor(parts: UsersParts) {
    this.#parts = parts;
  }

  async list({ account, name, after = '' }: RequestOf<'AdminUsers'>): Promise<ReplyOf<'AdminUsers'>> {
    const { accessKeys } = this.#parts.metadata;
    await accessKeys.catchUp();
    const records = account === undefined ? accessKeys.list() : accessKeys.ofAccount(account);
    const rest = records
      .filter((record) => record.iam !== undefined && cursorOf(record) > after)
      .filter((record) => name === undefined || record.id === userRecordId(record.account, name))
      .sort((a, b) => (cursorOf(a) < cursorOf(b) ? -1 : 1));
    const page = rest.slice(0, USERS_PER_PAGE_MAX);
    const ids = new Set(page.map(({ id }) => id));
    const keys = records.filter(({ derived }) => derived !== undefined && ids.has(derived.user));
    const last = rest.length > page.length ? page.at(-1) : undefined;
    return {
      users: page.map((user) => describe(user, keys)),
      next: last === undefined ? '' : cursorOf(last),
    };
  }

  async add(request: Addition, origin: AdminOrigin): Promise<ReplyOf<'AdminAddUser'>> {
    const { service, metadata, keys, iam, logger } = this.#parts;
    const { name, buckets } = request;
    for (const bucket of buckets) requireName(bucket);
    await metadata.accessKeys.catchUp();
    const account = await this.#accountFor(request);
    const caller: Administrator = {
      parts: service,
      iam,
      account,
      keyId: CREATOR,
      confirm: () => Promise.resolve(),
    };
    const slot = userSlot(caller, name);
    const readOnly = request.read_only ?? (request.update === true && this.#keptReadOnly(slot.get()));
    const policy = {
      PolicyName: USER_POLICY_NAME,
      PolicyDocument: userPolicyOf({ buckets, read_only: readOnly }),
    };
    const isNewUser = slot.get() === undefined && (await createUnlessPresent(caller, name));
    const needsPolicy = lacksPolicy(existing(slot), policy.PolicyDocument, request);
    const createdBuckets = await this.#createBuckets(account, buckets);
    if (needsPolicy) await putPolicy(slot, policy, POLICY_BYTES_MAX);
    const user = existing(slot);
    const key = await keys.userKeys.keyForOperator(user, request.new_key === true, origin);
    const outcome = { is_new_user: isNewUser, is_new_key: key.isNew };
    logger.info('an operator added or changed a user', {
      name,
      account,
      id: key.id,
      buckets,
      readOnly,
      isKeyDisclosed: key.secret !== undefined,
      ...outcome,
    });
    return {
      user: describe(user, metadata.accessKeys.ofAccount(account)),
      access_key_id: key.id,
      ...(key.secret !== undefined && { secret_access_key: key.secret }),
      region: service.region,
      created_buckets: createdBuckets,
      ...this.#grantsTo(user),
      ...outcome,
    };
  }

  async remove(request: RequestOf<'AdminRemoveUser'>): Promise<User> {
    const { metadata, service, iam } = this.#parts;
    const { account, name, by_import: isByImport } = request;
    await metadata.accessKeys.catchUp();
    const record = metadata.accessKeys.get(userRecordId(account, name));
    if (record?.iam === undefined)
      throw new S3Error(
        'NoSuchEntity',
        `There is no user ${name} in account ${account}. See "predastore user list".`,
      );
    const user = describe(record, metadata.accessKeys.ofAccount(account));
    const { keys, serviceAccounts, buckets } = await iam.removal.end(service, record, isByImport);
    await iam.removal.deleteRecord(record);
    const ids = serviceAccounts.flatMap((one) => importedKeyOf(one) ?? []);
    const others = keys
      .map(({ id }) => id)
      .filter((id) => !user.access_key_ids.includes(id) && !ids.includes(id));
    return {
      ...user,
      ...(others.length > 0 && { also_revoked: others.slice(0, USERS_PER_PAGE_MAX) }),
      ...keysToReview(
        metadata.accessKeys,
        [record, ...serviceAccounts, ...keys].map(({ id }) => id),
      ),
      ...this.#grantsTo(record),
      ...(ids.length > 0 && { service_accounts: ids.sort().slice(0, USERS_PER_PAGE_MAX) }),
      ...(buckets.length > 0 && { withdrawn_grants: buckets.toSorted().slice(0, NAMED_BUCKETS_MAX) }),
    };
  }

  /** For an update that names no access. Throws if the account has rewritten or deleted the policy. */
  #keptReadOnly(record: AccessKeyRecord | undefined): boolean {
    if (record?.iam?.createdBy !== CREATOR) return false;
    const { scope, access_key_ids: ids } = describe(
      record,
      this.#parts.metadata.accessKeys.ofAccount(record.account),
    );
    if (scope !== undefined) return scope.read_only;
    // An addition was interrupted.
    if (ids.length === 0 && record.iam.policies.length === 0) return false;
    throw invalidRequest(
      `The account has changed the policy of the user ${record.name}, and replacing it may grant more. Add --read-only or --read-write.`,
    );
  }

  #grantsTo(user: AccessKeyRecord): Pick<User, 'granting_buckets'> {
    const { service: parts, iam } = this.#parts;
    const names = grantingBuckets({ parts, iam }, user).map(({ name }) => name);
    return names.length === 0 ? {} : { granting_buckets: names.sort().slice(0, NAMED_BUCKETS_MAX) };
  }

  /** Throws if a bucket belongs to another account, where the user's policy would have no effect. */
  async #accountFor({ account: asked, buckets }: Addition): Promise<string> {
    const { service, config } = this.#parts;
    const found = (await Promise.all(buckets.map((name) => service.buckets.head(name)))).flatMap(
      (one) => one ?? [],
    );
    const account = asked ?? found[0]?.account ?? config.credentials[0]?.accountId ?? OPERATOR_ACCOUNT;
    const foreign = found.find((bucket) => bucket.account !== account);
    if (foreign !== undefined) throw ofOtherAccount(foreign, account);
    return account;
  }

  /** Returns the buckets that did not exist. */
  async #createBuckets(account: string, names: readonly string[]): Promise<string[]> {
    const { service, iam } = this.#parts;
    const created: string[] = [];
    for (const name of names) {
      let record = await service.buckets.head(name);
      if (record === undefined) {
        iam.requireCapacity();
        const settings = initialSettings(service, account, { Bucket: name });
        const outcome = await service.buckets.create({ name, account, region: service.region, settings });
        if (outcome.kind === 'too-many')
          throw new S3Error(
            'TooManyBuckets',
            `There are too many buckets to create ${name}. Delete one first.`,
          );
        if (outcome.kind === 'created') created.push(name);
        record = outcome.record;
      }
      if (record.account !== account) throw ofOtherAccount(record, account);
    }
    return created;
  }
}

/** Returns false if a concurrent request has created the user. */
async function createUnlessPresent(caller: Administrator, name: string): Promise<boolean> {
  try {
    await createUser({ UserName: name }, caller);
    return true;
  } catch (error) {
    if (!(error instanceof S3Error) || error.code !== 'EntityAlreadyExists') throw error;
    await caller.parts.view.barrier().pass();
    if (userSlot(caller, name).get() === undefined) throw error;
    return false;
  }
}

/** Whether the policy must be written. Throws if that would change a user against the request's intent. */
function lacksPolicy(
  { name, account, iam }: AccessKeyRecord,
  document: string,
  { update }: Addition,
): boolean {
  if (iam?.createdBy !== CREATOR)
    throw new S3Error(
      'EntityAlreadyExists',
      `Account ${account} has a user ${name} from IAM or from an import. Choose another name.`,
    );
  const stored = iam.policies.find((policy) => policy.name === USER_POLICY_NAME)?.document;
  if (stored === undefined || stored === document || update === true) return stored !== document;
  const scope = scopeOfUser(iam);
  const access =
    scope && `${scope.read_only ? 'read-only' : 'read-write'} access to ${scope.buckets.join(', ')}`;
  throw new S3Error(
    'EntityAlreadyExists',
    `The user ${name} already has ${access ?? 'a policy that its account has changed'}. Add --update${scope?.read_only === true ? ' (and --read-write for writes)' : ''} to replace that, or choose another name.`,
  );
}

function requireName(bucket: string): void {
  const problem = isSnapshotBucketName(bucket) ? 'must not be that of a snapshot' : bucketNameProblem(bucket);
  if (problem !== undefined)
    throw invalidRequest(`${JSON.stringify(bucket)} is not a valid bucket name. A name ${problem}.`);
}

function ofOtherAccount(
  bucket: { readonly name: string; readonly account: string },
  account: string,
): S3Error {
  return new S3Error(
    'BucketAlreadyExists',
    `The bucket ${bucket.name} belongs to account ${bucket.account}, not to ${account}. Add the user to that account, or choose another bucket.`,
  );
}

function cursorOf({ account, name }: AccessKeyRecord): string {
  return `${account}/${name}`;
}

function describe(user: AccessKeyRecord, keys: readonly AccessKeyRecord[]): User {
  const { name, account, created, expires, iam } = user;
  const scope = iam && scopeOfUser(iam);
  const importedKey = importedKeyOf(user);
  return {
    name,
    account,
    created,
    access_key_ids: keys.filter((key) => isFirstKeyOf(key, user)).map(({ id }) => id),
    ...(scope !== undefined && { scope }),
    other_policies: (iam?.policies.length ?? 0) - (scope === undefined ? 0 : 1),
    ...(expires !== undefined && { expires }),
    ...(importedKey !== undefined && { imported_key: importedKey }),
  };
}
