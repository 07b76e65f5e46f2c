// The cluster's key service (SSE-KMS): chooses keys for writes, provides their secrets, and executes
// operators' commands.
//
// Invariants:
//   1. A secret leaves this file only to encrypt and decrypt objects, or wrapped for the metadata. No
//      operator sees it.
//   2. A key that is disabled or pending deletion neither encrypts nor decrypts, on any node.
//   3. A secret encrypts only after its copies are durable (copies/key-copies.ts).

import { createHash } from 'node:crypto';
import type { SecretCipher } from '../../auth/secret-cipher.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { BucketRecord, KmsKeyRecord, KmsUse } from '../../contracts/records.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { ACCESS_KEYS_MAX, ACCESS_KEYS_PER_PAGE_MAX, KEY_BUCKETS_MAX } from '../../base/core/limits.ts';
import { withDeletionCancelled } from '../../metadata/tables/key-tables.ts';
import { getOrCreate } from '../../base/core/maps.ts';
import { keyIdOf } from '../../metadata/view/key-use.ts';
import { isKeyRefusal, unlock, type CustomerKey, type KmsSecrets } from '../../objects/customer-key.ts';
import type { Encryption, SecretSource } from '../../objects/maintenance/lost/missing-secrets.ts';
import { settledWithin } from '../../base/platform/clock.ts';
import type { Random } from '../../base/platform/random.ts';
import { supervise, Task } from '../../base/platform/task.ts';
import { requestedKmsKey } from '../../s3/service/encryption/rules.ts';
import type { ChosenKey, KeyService } from '../../s3/service/handler.ts';
import type { KeyCopies, Restoration } from './copies/key-copies.ts';
import type { KeyErasure } from './erasure/key-erasure.ts';
import { KeyDeletion, type KeyDeletionParts } from './key-deletion.ts';
import { VaultSecrets, type VaultSecretsParts } from './vault-secrets.ts';

/** The alias of an account's default key, as at AWS. */
const DEFAULT_ALIAS = 'aws/s3';
const RESERVED_ALIASES = 'aws/';
const ALIAS_PREFIX = 'alias/';
const KEY_ARN = /^arn:aws[a-z-]*:kms:([^:]*):(\d{12}):(key|alias)\/(.+)$/;
const SECRET_BYTES = 32;
const UUID_BYTES = 16;
const DEFAULT_WAIT_DAYS = 30;
const HINTED_ACCOUNTS_MAX = 3;
const DELETION_WAIT_MS = 1_000;
const LOOK_EVERY_MS = 3_600_000;
/** Keeps one status report from blocking the node. The next ones try the remaining keys. */
const TRIED_KEYS_MAX = 500;

export interface KmsKeysParts extends VaultSecretsParts, KeyDeletionParts {
  readonly buckets: () => readonly BucketRecord[];
  readonly cipher: SecretCipher;
  /** Decrypts the secrets from before a change of the cluster key. It never encrypts. */
  readonly previousCipher: SecretCipher | undefined;
  readonly copies: Pick<KeyCopies, 'requireDurable' | 'restore'>;
  readonly erasure: Pick<KeyErasure, 'refresh' | 'reportOn'>;
  readonly region: string;
  readonly random: Random;
}

type Request = RequestOf<'AdminKms'>;
interface NextSecrets {
  readonly secret: string;
  /** Secrets that were wrapped again, by their earlier wrapping. */
  readonly rewrapped: ReadonlyMap<string, string>;
}
const NO_SECRETS: NextSecrets = { secret: '', rewrapped: new Map() };
type NewKey = Pick<KmsKeyRecord, 'id' | 'account' | 'alias' | 'description' | 'guard'>;
type Description = ReplyOf<'AdminKms'>['keys'][number];

export class KmsKeys implements KmsSecrets, KeyService, SecretSource {
  readonly #parts: KmsKeysParts;
  /** By wrapped secret. Unwrapping costs as much as a small read. */
  readonly #unwrapped = new Map<string, CustomerKey>();
  /** By ARN, so that concurrent reads ask the nodes once. */
  readonly #restoring = new Map<string, Promise<Restoration>>();
  /** Whether this node opens every secret of a record. A change of the key replaces its record. */
  readonly #isReadable = new WeakMap<KmsKeyRecord, boolean>();
  readonly #vault: VaultSecrets;
  readonly #deletion: KeyDeletion;
  #task: Task | undefined;

  constructor(parts: KmsKeysParts) {
    this.#parts = parts;
    this.#vault = new VaultSecrets(parts);
    this.#deletion = new KeyDeletion(parts);
  }

  start(): void {
    const { clock, logger } = this.#parts;
    this.#task = new Task({
      name: 'deleting KMS keys that are due',
      clock,
      everyMs: LOOK_EVERY_MS,
      step: (task) => task.supervise(this.#deleteDue(), logger),
    }).start(logger);
  }

  async stop(): Promise<void> {
    this.#vault.clearCache();
    this.#unwrapped.clear();
    await this.#task?.stop();
  }

  secretOf({ key: arn, generation }: KmsUse): CustomerKey | Promise<CustomerKey> {
    const record = this.#parts.keys.get(keyIdOf(arn));
    if (lacksGeneration(record, generation)) return this.#restoredSecret(arn, generation);
    const key = this.#usable(record, arn);
    if (key.guard !== undefined) return this.#secret(key, generation);
    // A backup may have brought back a wrapping under an earlier cluster key.
    return this.#unwrap(key, generation) ?? this.#restoredSecret(arn, generation);
  }

  async #restoredSecret(arn: string, generation: number): Promise<CustomerKey> {
    const { silent, copies } = await this.restoreKey(arn);
    const record = this.#parts.keys.get(keyIdOf(arn));
    const holders = record === undefined ? [] : [this.#usable(record, arn), ...copies];
    const secret = await this.#firstSecret(holders, generation, () => true);
    if (secret !== undefined) return secret;
    const remedy =
      silent.length > 0 ? 'A node that does not answer may have a copy.' : 'The object cannot be decrypted.';
    throw new S3Error(
      'KMS.NotFoundException',
      `Secret ${generation} of key '${arn}' was lost with the metadata. ${remedy}`,
    );
  }

  async displacedSecretOf(
    { key: arn, generation }: KmsUse,
    matches: (secret: CustomerKey) => boolean,
  ): Promise<CustomerKey | undefined> {
    return this.#firstSecret((await this.restoreKey(arn)).copies, generation, matches);
  }

  /** The copies keep every earlier wrapping, so one that does not open counts only if none matches. */
  async #firstSecret(
    holders: readonly KmsKeyRecord[],
    generation: number,
    matches: (secret: CustomerKey) => boolean,
  ): Promise<CustomerKey | undefined> {
    const failures: unknown[] = [];
    for (const holder of holders.filter((key) => !lacksGeneration(key, generation))) {
      try {
        const secret = await this.#secret(holder, generation);
        if (matches(secret)) return secret;
      } catch (error) {
        failures.push(error);
      }
    }
    if (failures.length > 0) throw failures[0];
    return undefined;
  }

  restoreKey(arn: string): Promise<Restoration> {
    return getOrCreate(this.#restoring, arn, () =>
      this.#parts.copies.restore(keyIdOf(arn)).finally(() => this.#restoring.delete(arn)),
    );
  }

  /** A later secret may have taken the number of a lost one. That shows only without Vault. */
  lacksSecretOf({ kms, customerKey }: Encryption, copies: readonly KmsKeyRecord[]): boolean {
    if (kms === undefined) return false;
    const record = this.#parts.keys.get(keyIdOf(kms.key));
    if (record === undefined) return true;
    return [record, ...copies].every((key) => {
      if (lacksGeneration(key, kms.generation)) return true;
      if (key.state === 'deleted' || key.guard !== undefined) return false;
      const secret = this.#unwrap(key, kms.generation);
      return secret !== undefined && isKeyRefusal(unlock(customerKey, secret));
    });
  }

  /** The ids of the enabled keys with a secret that this node cannot decrypt. Vault is not asked. */
  unreadableKeys(): readonly string[] {
    const enabled = this.#parts.keys
      .unordered()
      .filter((key) => key.state === 'enabled' && key.guard === undefined);
    for (const key of enabled.filter((one) => !this.#isReadable.has(one)).slice(0, TRIED_KEYS_MAX))
      this.#isReadable.set(
        key,
        key.secrets.every((wrapped) => this.#decrypt(key.id, wrapped) !== undefined),
      );
    return enabled.filter((key) => this.#isReadable.get(key) === false).map(({ id }) => id);
  }

  /** A new secret must not take the number of one that only the copies have. */
  async #withRestoredSecrets(id: string): Promise<KmsKeyRecord | undefined> {
    if (!(await this.#parts.copies.restore(id)).isPostponed) return this.#parts.keys.get(id);
    throw new S3Error(
      'ServiceUnavailable',
      'The KMS key cannot be restored until most nodes answer. Start them.',
    );
  }

  async choose(
    account: string,
    name: string | undefined,
    permit?: (arn: string) => Promise<void>,
  ): Promise<ChosenKey> {
    this.#requireRegion(name);
    const found = await this.#find(account, name ?? ALIAS_PREFIX + DEFAULT_ALIAS);
    const record = found ?? (name === undefined ? await this.#createDefault(account) : undefined);
    if (record !== undefined) await permit?.(this.#arnOf(record));
    // Other accounts must not learn which keys an account has.
    else if ((KEY_ARN.exec(name ?? '')?.[2] ?? account) !== account) throw new S3Error('AccessDenied');
    const usable = this.#usable(record, name ?? DEFAULT_ALIAS);
    await this.#parts.copies.requireDurable(usable);
    const generation = usable.secrets.length;
    return { arn: this.#arnOf(usable), generation, secret: await this.#secret(usable, generation) };
  }

  describe(account: string, name = ALIAS_PREFIX + DEFAULT_ALIAS): { arn: string; alias: string } {
    const record = this.#named(account, name);
    if (record !== undefined) return this.#describe(record);
    const isDefault = name === ALIAS_PREFIX + DEFAULT_ALIAS;
    return { arn: isDefault ? this.#arnOf({ id: this.#defaultId(account), account }) : name, alias: '' };
  }

  readonly answer = async (request: Request): Promise<ReplyOf<'AdminKms'>> => {
    const { action, key: name, account = '' } = request;
    if (action === 'create') return this.#only(await this.#create(request));
    if (action === undefined) await this.#refreshDeletions();
    if (name === undefined) {
      if (action !== undefined) throw invalidRequest(`${action} needs a key`);
      return this.#page(request);
    }
    const found = await this.#require(account, name);
    if (action === undefined) return this.#only(found);
    return this.#only(await this.#change(found, request));
  };

  async #change(found: KmsKeyRecord, request: Request): Promise<KmsKeyRecord> {
    const { action } = request;
    const next =
      action === 'rotate'
        ? await this.#nextSecrets((await this.#withRestoredSecrets(found.id)) ?? found)
        : NO_SECRETS;
    const changed = await this.#parts.keys.change(found.id, (before) => this.#changed(before, request, next));
    if (changed === undefined) throw invalidRequest(`there is no key ${found.id}`);
    this.#parts.logger.info('A KMS key was changed', { id: found.id, action, state: changed.state });
    // Each node saves its copy when asked, and `s3d rotate-key` judges by that copy.
    if (changed.guard === undefined && [...next.rewrapped].some(([before, after]) => before !== after))
      await this.#parts.copies.restore(found.id);
    if (action === 'rotate') this.#requireRewrapped(changed);
    return changed;
  }

  /**
   * Success permits the operator to discard the old cluster key. The new secret stays, so that a key whose
   * earlier secrets are lost still encrypts.
   */
  #requireRewrapped({ id, secrets, guard: vaultKey }: KmsKeyRecord): void {
    if (vaultKey !== undefined) return;
    const left = secrets.filter((wrapped) => this.#parts.cipher.decrypt(id, wrapped) === undefined).length;
    if (left === 0) return;
    throw invalidRequest(
      `key ${id} has a new secret, but this node cannot decrypt ${left} of its earlier ones. Keep the old cluster key. Start every node with it as --previous-encryption-key-file, and rotate the key again.`,
    );
  }

  readonly use = async ({
    key: name,
    account = '',
    after = '',
  }: RequestOf<'AdminKmsUse'>): Promise<ReplyOf<'AdminKmsUse'>> => {
    const found = await this.#require(account, name);
    const { versionBytes, ...counted } = await this.#parts.keys.use(found.id, after);
    const buckets = after === '' ? this.#bucketsUnder(found) : [];
    return { arn: this.#arnOf(found), ...counted, version_bytes: versionBytes, buckets };
  };

  /** An alias is never resolved in another account than the one named: the command may be a deletion. */
  async #require(account: string, name: string): Promise<KmsKeyRecord> {
    const found = await this.#find(account, name);
    if (found !== undefined) return found;
    const owners = this.#parts.keys
      .list()
      .filter(({ alias, state }) => state !== 'deleted' && (name === alias || name === ALIAS_PREFIX + alias))
      .slice(0, HINTED_ACCOUNTS_MAX);
    const hint = ` in this account. Add --account ${owners.map((key) => key.account).join(' or ')}.`;
    throw invalidRequest(`there is no key ${name}${owners.length === 0 ? '' : hint}`);
  }

  /** Makes a listing show the present state. A listing still works while the stream does not answer. */
  async #refreshDeletions(): Promise<void> {
    const { clock, logger, erasure } = this.#parts;
    const deleting = this.#deleteDue();
    supervise(deleting, logger, 'deleting KMS keys that are due');
    await settledWithin(clock, DELETION_WAIT_MS, deleting);
    await erasure.refresh();
  }

  /** The buckets that have this key as their default. */
  #bucketsUnder({ id }: KmsKeyRecord): string[] {
    const under = this.#parts.buckets().filter((bucket) => {
      const asked = requestedKmsKey(bucket, {});
      if (asked === undefined) return false;
      return this.#named(bucket.account, asked.name ?? ALIAS_PREFIX + DEFAULT_ALIAS)?.id === id;
    });
    return under.slice(0, KEY_BUCKETS_MAX).map(({ name }) => name);
  }

  #only(record: KmsKeyRecord): ReplyOf<'AdminKms'> {
    return { keys: [this.#describe(record)], next: '' };
  }

  #page({ account, after = '' }: Request): ReplyOf<'AdminKms'> {
    const all = this.#parts.keys.list();
    const rest = all.filter((one) => one.id > after && (account === undefined || one.account === account));
    const page = rest.slice(0, ACCESS_KEYS_PER_PAGE_MAX);
    const next = rest.length > page.length ? (page.at(-1)?.id ?? '') : '';
    return { keys: page.map((record) => this.#describe(record)), next };
  }

  async #create({ account, alias = '', description = '', guard }: Request): Promise<KmsKeyRecord> {
    if (account === undefined) throw invalidRequest('create needs an account');
    if (alias.startsWith(RESERVED_ALIASES)) throw invalidRequest('aliases that begin with aws/ are reserved');
    if (this.#parts.keys.list().length >= ACCESS_KEYS_MAX)
      throw invalidRequest(`there are ${ACCESS_KEYS_MAX} keys already`);
    if (alias !== '' && (await this.#find(account, ALIAS_PREFIX + alias)) !== undefined)
      throw invalidRequest(`the account has a key ${ALIAS_PREFIX}${alias} already`);
    const id = uuidOf(this.#parts.random.bytes(UUID_BYTES));
    const record = await this.#newRecord({ id, account, alias, description, ...(guard && { guard }) });
    if (!(await this.#parts.keys.add(record))) throw invalidRequest(`there is a key ${id} already`);
    this.#parts.logger.info('A KMS key was created', { id, account, alias });
    return record;
  }

  async #createDefault(account: string): Promise<KmsKeyRecord | undefined> {
    const id = this.#defaultId(account);
    const restored = await this.#withRestoredSecrets(id);
    if (restored !== undefined) return restored.state === 'deleted' ? this.#createDefault(account) : restored;
    const description = 'The default key of the account.';
    const record = await this.#newRecord({ id, account, alias: DEFAULT_ALIAS, description });
    if (await this.#parts.keys.add(record)) return record;
    await this.#parts.keys.caughtUp();
    return this.#parts.keys.get(id);
  }

  /**
   * Derived from the account and the number of its deleted default keys, so that two nodes cannot create two.
   */
  #defaultId(account: string): string {
    for (let deleted = 0; ; deleted += 1) {
      const name = `${DEFAULT_ALIAS} ${account}${deleted === 0 ? '' : ` ${deleted}`}`;
      const id = uuidOf(createHash('sha256').update(name).digest());
      if (this.#parts.keys.get(id)?.state !== 'deleted') return id;
    }
  }

  async #newRecord(named: NewKey): Promise<KmsKeyRecord> {
    const created = new Date(this.#parts.clock.nowMs()).toISOString();
    return { v: 1, ...named, created, state: 'enabled', secrets: [await this.#newSecret(named)] };
  }

  async #newSecret({ id, guard: vaultKey }: Pick<KmsKeyRecord, 'id' | 'guard'>): Promise<string> {
    const { cipher, random } = this.#parts;
    const secret = random.bytes(SECRET_BYTES);
    if (vaultKey === undefined) return cipher.encrypt(id, secret.toString('base64'), random);
    return this.#vault.wrap(vaultKey, secret);
  }

  /**
   * A rotation also wraps the old secrets under the present cluster key, or the newest version of the Vault
   * key, so that the operator may retire the earlier one.
   */
  async #nextSecrets(record: KmsKeyRecord): Promise<NextSecrets> {
    const rewrapped = new Map<string, string>();
    for (const wrapped of record.secrets) rewrapped.set(wrapped, await this.#rewrap(record, wrapped));
    return { secret: await this.#newSecret(record), rewrapped };
  }

  #rewrap({ id, guard: vaultKey }: KmsKeyRecord, wrapped: string): string | Promise<string> {
    if (vaultKey !== undefined) return this.#vault.rewrap(vaultKey, wrapped);
    const { cipher, previousCipher, random } = this.#parts;
    // The copies recognize a secret by its wrapping, so one that the present key opens must not change.
    if (cipher.decrypt(id, wrapped) !== undefined) return wrapped;
    const text = previousCipher?.decrypt(id, wrapped);
    return text === undefined ? wrapped : cipher.encrypt(id, text, random);
  }

  #changed(
    before: KmsKeyRecord,
    { action, days = DEFAULT_WAIT_DAYS }: Request,
    { secret, rewrapped }: NextSecrets,
  ): KmsKeyRecord {
    if (before.state === 'deleted') throw invalidRequest(`key ${before.id} has been deleted`);
    if (before.state === 'deleting' && action !== 'restore')
      throw invalidRequest(`key ${before.id} is about to be deleted: restore it first`);
    switch (action) {
      case 'rotate':
        return { ...before, secrets: [...before.secrets.map((one) => rewrapped.get(one) ?? one), secret] };
      case 'enable':
        return { ...before, state: 'enabled' };
      case 'delete':
        return this.#deletion.scheduled(before, days);
      case 'restore':
        return before.state === 'deleting' ? withDeletionCancelled(before) : before;
      default:
        return { ...before, state: 'disabled' };
    }
  }

  /** A key that another node made a moment ago may not be in the view yet. */
  async #find(account: string, name: string): Promise<KmsKeyRecord | undefined> {
    const found = this.#named(account, name);
    if (found !== undefined) return found;
    await this.#parts.keys.caughtUp();
    return this.#named(account, name);
  }

  #named(account: string, name: string): KmsKeyRecord | undefined {
    const { keys } = this.#parts;
    const [, , owner = account, kind, rest = name] = KEY_ARN.exec(name) ?? [];
    if (kind === 'alias') return keys.withAlias(owner, rest);
    if (rest.startsWith(ALIAS_PREFIX)) return keys.withAlias(owner, rest.slice(ALIAS_PREFIX.length));
    const found = keys.get(rest);
    // An ARN belongs to one account, but operators can name any account's key by its id.
    if (kind === 'key') return found?.account === owner ? found : undefined;
    return found ?? keys.withAlias(owner, rest);
  }

  #requireRegion(name = ''): void {
    const region = KEY_ARN.exec(name)?.[1] ?? this.#parts.region;
    if (region !== this.#parts.region) throw new S3Error('KMS.NotFoundException', `Invalid arn ${region}`);
  }

  #usable(record: KmsKeyRecord | undefined, name: string): KmsKeyRecord {
    const state = record?.state ?? 'deleted';
    if (record === undefined || state === 'deleted')
      throw new S3Error('KMS.NotFoundException', `Key '${name}' does not exist`);
    const arn = this.#arnOf(record);
    if (state === 'disabled') throw new S3Error('KMS.DisabledException', `${arn} is disabled.`);
    if (state === 'deleting')
      throw new S3Error('KMS.KMSInvalidStateException', `${arn} is pending deletion.`);
    return record;
  }

  #secret(record: KmsKeyRecord, generation: number): CustomerKey | Promise<CustomerKey> {
    const { id, secrets, guard: vaultKey } = record;
    const wrapped = secrets[generation - 1];
    if (vaultKey !== undefined && wrapped !== undefined)
      return this.#vault.unwrap({ vaultKey, wrapped, arn: this.#arnOf(record) });
    const secret = this.#unwrap(record, generation);
    if (secret !== undefined) return secret;
    const remedy = `If the cluster key was changed, start the nodes with the old one as --previous-encryption-key-file, and run "predastore kms rotate ${id}".`;
    throw new PredastoreError('metadata-corrupt', `encryption key ${id} cannot be read. ${remedy}`);
  }

  #unwrap({ id, secrets }: KmsKeyRecord, generation: number): CustomerKey | undefined {
    const wrapped = secrets[generation - 1];
    if (wrapped === undefined) return undefined;
    const known = this.#unwrapped.get(wrapped);
    if (known !== undefined) return known;
    const text = this.#decrypt(id, wrapped);
    if (text === undefined) return undefined;
    const secret = { bytes: Buffer.from(text, 'base64') };
    this.#unwrapped.set(wrapped, secret);
    return secret;
  }

  #decrypt(id: string, wrapped: string): string | undefined {
    const { cipher, previousCipher } = this.#parts;
    return cipher.decrypt(id, wrapped) ?? previousCipher?.decrypt(id, wrapped);
  }

  #arnOf({ id, account }: Pick<KmsKeyRecord, 'id' | 'account'>): string {
    return `arn:aws:kms:${this.#parts.region}:${account}:key/${id}`;
  }

  #describe(record: KmsKeyRecord): Description {
    const { id, account, alias, description, created, state, deletes = '', secrets, guard } = record;
    return {
      key_id: id,
      arn: this.#arnOf(record),
      account,
      alias: alias === '' ? '' : ALIAS_PREFIX + alias,
      description,
      created,
      state,
      deletes,
      ...(guard !== undefined && { guard }),
      rotations: Math.max(0, secrets.length - 1),
      ...(state === 'deleted' && { erasure: this.#parts.erasure.reportOn(id) }),
    };
  }

  #deleteDue(): Promise<void> {
    this.#unwrapped.clear();
    return this.#deletion.deleteDue();
  }
}

/** A deleted key has no secrets, but lacks none. */
function lacksGeneration(key: KmsKeyRecord | undefined, generation: number): boolean {
  return key === undefined || (key.state !== 'deleted' && key.secrets.length < generation);
}

function uuidOf(bytes: Uint8Array): string {
  const hex = Buffer.from(bytes.subarray(0, UUID_BYTES)).toString('hex');
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5');
}
