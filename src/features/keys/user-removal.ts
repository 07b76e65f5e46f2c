// Ends what an IAM user holds. DeleteUser, AdminRemoveUser and AdminRevokeKey call it before they delete the
// user's record, so an interrupted removal can be repeated.
//
// Invariant: credentials end first, so a bucket policy that cannot be changed keeps none of them valid.

import { importedKeyOf } from '../../contracts/iam.ts';
import type { AccessKeyRecord } from '../../contracts/records.ts';
import { fields, text } from '../../contracts/stored-fields.ts';
import type { Logger } from '../../base/platform/log.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { recordKind } from '../../metadata/records/record-kind.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import type { Revocations } from '../roles/revocations.ts';
import { namesParent, serviceAccountsOf } from './service-accounts.ts';
import { withdrawGrants } from './user-grants.ts';

/** The imported keys whose users were removed here, by `ACCOUNT/ID`. Only operators can import users. */
export const REMOVED_IMPORTS = recordKind({
  what: 'removed imported user',
  prefix: 'removed-import.',
  fields: fields({ account: text, id: text }, {}),
  inBackups: true,
  onDamage: 'keep-last',
});

type Tables = Pick<MetadataPlane, 'accessKeys' | 'records' | 'usage'>;

interface Ended {
  readonly keys: readonly AccessKeyRecord[];
  readonly serviceAccounts: readonly AccessKeyRecord[];
  /** The buckets whose policy was changed. */
  readonly buckets: readonly string[];
}

export class UserRemoval {
  readonly #tables: Tables;
  readonly #revocations: Revocations;
  readonly #logger: Logger;

  constructor(tables: Tables, revocations: Revocations, logger: Logger) {
    this.#tables = tables;
    this.#revocations = revocations;
    this.#logger = logger;
  }

  /** `isByImport`: the user has left the source, and may return. The import handles each service account. */
  async end(parts: ServiceParts, user: AccessKeyRecord, isByImport = false): Promise<Ended> {
    const { accessKeys, usage } = this.#tables;
    await accessKeys.catchUp();
    const serviceAccounts = isByImport ? [] : serviceAccountsOf(user, accessKeys.ofAccount(user.account));
    const keys = await this.#revocations.endUser(user, serviceAccounts);
    const iam = { buckets: () => usage.buckets(), logger: this.#logger };
    const buckets: string[] = [];
    for (const one of [user, ...serviceAccounts]) {
      if (!isByImport) await this.#remember(one);
      buckets.push(...(await withdrawGrants({ parts, iam }, one)));
    }
    for (const one of serviceAccounts) await this.deleteRecord(one);
    return { keys, serviceAccounts, buckets: [...new Set(buckets)] };
  }

  async deleteRecord({ id, name, account, created }: AccessKeyRecord): Promise<void> {
    await this.#tables.accessKeys.change(id, (stored) => (stored.created === created ? undefined : stored));
    this.#logger.info('a user was removed', { name, account });
  }

  /** Whether the user of an imported key was removed here, or the parent in its `name`. From the view. */
  wasRemoved(account: string, id: string, name: string): boolean {
    return this.#tables
      .records(REMOVED_IMPORTS)
      .values()
      .some((one) => one.account === account && (one.id === id || namesParent(name, id, one.id)));
  }

  forget(account: string, id: string): Promise<void> {
    return this.#tables.records(REMOVED_IMPORTS).change(`${account}/${id}`, () => undefined);
  }

  async #remember(user: AccessKeyRecord): Promise<void> {
    const [{ account }, id] = [user, importedKeyOf(user)];
    if (id === undefined) return;
    await this.#tables.records(REMOVED_IMPORTS).put(`${account}/${id}`, { v: 1, account, id });
  }
}
