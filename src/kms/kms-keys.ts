// The cluster's key service (SSE-KMS): which key encrypts for whom, its secrets, and what operators do to keys.
//
// Invariants:
//   1. A secret leaves this file to encipher and decipher, and sealed to the metadata; never to an operator.
//   2. A key that is disabled or about to go neither encrypts nor decrypts, on any node.

import { createHash } from 'node:crypto';
import type { SecretCipher } from '../auth/secret-cipher.ts';
import type { ReplyOf, RequestOf } from '../contracts/operations.ts';
import type { BucketRecord, KmsKeyRecord, KmsUse } from '../contracts/records.ts';
import { S3Error } from '../contracts/s3-errors.ts';
import { PredastoreError } from '../core/errors.ts';
import { ACCESS_KEYS_MAX, ACCESS_KEYS_PER_PAGE_MAX, KEY_BUCKETS_MAX } from '../core/limits.ts';
import type { KmsKeyTable } from '../metadata/metadata-store.ts';
import type { CustomerKey, KmsSecrets } from '../objects/customer-key.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/log.ts';
import type { Random } from '../platform/random.ts';
import { supervise } from '../platform/supervise.ts';
import { askedKey } from '../service/encryption/asked-key.ts';
import type { ChosenKey, KeyService } from '../service/handler.ts';
import { GuardedSecrets } from './guarded-secrets.ts';
import type { KeyGuard } from './vault-transit.ts';

/** The key that an account has without asking, by the name that AWS gives it. */
const USUAL_ALIAS = 'aws/s3';
const RESERVED_ALIASES = 'aws/';
const ALIAS_PREFIX = 'alias/';
const KEY_ARN = /^arn:aws[a-z-]*:kms:([^:]*):(\d{12}):(key|alias)\/(.+)$/;
const SECRET_BYTES = 32;
const UUID_BYTES = 16;
const USUAL_WAIT_DAYS = 30;
const DAY_MS = 86_400_000;
/** A key that is due goes within the hour. */
const LOOK_EVERY_MS = 3_600_000;

export interface KmsKeysParts {
  readonly keys: KmsKeyTable;
  readonly buckets: () => readonly BucketRecord[];
  readonly cipher: SecretCipher;
  /** Seals what names one; absent: there is none. */
  readonly guard?: KeyGuard | undefined;
  readonly region: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

type Request = RequestOf<'AdminKms'>;
interface NextSecrets {
  readonly secret: string;
  /** What a guard sealed anew, by what it was. */
  readonly resealed: ReadonlyMap<string, string>;
}
const NO_SECRETS: NextSecrets = { secret: '', resealed: new Map() };
type NewKey = Pick<KmsKeyRecord, 'id' | 'account' | 'alias' | 'description' | 'guard'>;
type Description = ReplyOf<'AdminKms'>['keys'][number];

export class KmsKeys implements KmsSecrets, KeyService {
  readonly #parts: KmsKeysParts;
  /** By what they are sealed as: unsealing costs as much as a small read. */
  readonly #unsealed = new Map<string, CustomerKey>();
  readonly #guarded: GuardedSecrets;
  #isStopped = false;

  constructor(parts: KmsKeysParts) {
    this.#parts = parts;
    this.#guarded = new GuardedSecrets(parts);
  }

  start(): void {
    this.#guarded.start();
    this.#lookAgain();
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    this.#guarded.stop();
    this.#unsealed.clear();
    return Promise.resolve();
  }

  secretOf({ key: arn, generation }: KmsUse): CustomerKey | Promise<CustomerKey> {
    const record = this.#parts.keys.get(arn.slice(arn.lastIndexOf('/') + 1));
    return this.#secret(this.#usable(record, arn), generation);
  }

  async choose(
    account: string,
    name: string | undefined,
    permit?: (arn: string) => Promise<void>,
  ): Promise<ChosenKey> {
    this.#requireRegion(name);
    const found = await this.#find(account, name ?? ALIAS_PREFIX + USUAL_ALIAS);
    const record = found ?? (name === undefined ? await this.#makeUsual(account) : undefined);
    if (record !== undefined) await permit?.(this.#arnOf(record));
    // Others do not learn which keys an account has.
    else if ((KEY_ARN.exec(name ?? '')?.[2] ?? account) !== account) throw new S3Error('AccessDenied');
    const usable = this.#usable(record, name ?? USUAL_ALIAS);
    const generation = usable.secrets.length;
    return { arn: this.#arnOf(usable), generation, secret: await this.#secret(usable, generation) };
  }

  describe(account: string, name = ALIAS_PREFIX + USUAL_ALIAS): { arn: string; alias: string } {
    const record = this.#named(account, name);
    if (record !== undefined) return this.#describe(record);
    const isUsual = name === ALIAS_PREFIX + USUAL_ALIAS;
    return { arn: isUsual ? this.#arnOf({ id: this.#usualId(account), account }) : name, alias: '' };
  }

  readonly answer = async (request: Request): Promise<ReplyOf<'AdminKms'>> => {
    const { action, key: name, account = '' } = request;
    if (action === 'create') return this.#only(await this.#create(request));
    if (name === undefined) {
      if (action !== undefined) throw refusal('which key?');
      return this.#page(request);
    }
    const found = await this.#find(account, name);
    if (found === undefined) throw refusal(`there is no key ${name}`);
    if (action === undefined) return this.#only(found);
    const next = action === 'rotate' ? await this.#nextSecrets(found) : NO_SECRETS;
    const changed = await this.#parts.keys.change(found.id, (before) => this.#changed(before, request, next));
    if (changed === undefined) throw refusal(`there is no key ${name}`);
    this.#parts.log.warn('an encryption key was changed', { id: found.id, action, state: changed.state });
    return this.#only(changed);
  };

  readonly use = async ({
    key: name,
    account = '',
    after = '',
  }: RequestOf<'AdminKmsUse'>): Promise<ReplyOf<'AdminKmsUse'>> => {
    const found = await this.#find(account, name);
    if (found === undefined) throw refusal(`there is no key ${name}`);
    const { versionBytes, ...counted } = await this.#parts.keys.use(found.id, after);
    const buckets = after === '' ? this.#bucketsUnder(found) : [];
    return { arn: this.#arnOf(found), ...counted, version_bytes: versionBytes, buckets };
  };

  /** Those that encrypt under a key unless a request says otherwise. */
  #bucketsUnder({ id }: KmsKeyRecord): string[] {
    const under = this.#parts.buckets().filter((bucket) => {
      const asked = askedKey(bucket, {});
      if (asked === undefined) return false;
      return this.#named(bucket.account, asked.name ?? ALIAS_PREFIX + USUAL_ALIAS)?.id === id;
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
    if (account === undefined) throw refusal('whose key?');
    if (alias.startsWith(RESERVED_ALIASES))
      throw refusal('names that begin with aws/ are given by the store');
    if (this.#parts.keys.list().length >= ACCESS_KEYS_MAX)
      throw refusal(`there are ${ACCESS_KEYS_MAX} keys already`);
    if (alias !== '' && (await this.#find(account, ALIAS_PREFIX + alias)) !== undefined)
      throw refusal(`the account has a key ${ALIAS_PREFIX}${alias} already`);
    const id = uuidOf(this.#parts.random.bytes(UUID_BYTES));
    const record = await this.#newRecord({ id, account, alias, description, ...(guard && { guard }) });
    if (!(await this.#parts.keys.add(record))) throw refusal(`there is a key ${id} already`);
    this.#parts.log.warn('an encryption key was made', { id, account, alias });
    return record;
  }

  async #makeUsual(account: string): Promise<KmsKeyRecord | undefined> {
    const id = this.#usualId(account);
    const description = 'Made by the store when it was first needed.';
    const record = await this.#newRecord({ id, account, alias: USUAL_ALIAS, description });
    if (await this.#parts.keys.add(record)) return record;
    await this.#parts.keys.caughtUp();
    return this.#parts.keys.get(id);
  }

  /** It follows from the account and how many it lost, so that two nodes cannot make two. */
  #usualId(account: string): string {
    for (let gone = 0; ; gone += 1) {
      const name = `${USUAL_ALIAS} ${account}${gone === 0 ? '' : ` ${gone}`}`;
      const id = uuidOf(createHash('sha256').update(name).digest());
      if (this.#parts.keys.get(id)?.state !== 'deleted') return id;
    }
  }

  async #newRecord(named: NewKey): Promise<KmsKeyRecord> {
    const created = new Date(this.#parts.clock.nowMs()).toISOString();
    return { v: 1, ...named, created, state: 'enabled', secrets: [await this.#newSecret(named)] };
  }

  async #newSecret({ id, guard }: Pick<KmsKeyRecord, 'id' | 'guard'>): Promise<string> {
    const { cipher, random } = this.#parts;
    const secret = random.bytes(SECRET_BYTES);
    if (guard === undefined) return cipher.encrypt(id, secret.toString('base64'), random);
    return this.#guarded.seal(guard, secret);
  }

  /** A guard seals the old ones again too: under its newest key, so that it may give up those before. */
  async #nextSecrets(record: KmsKeyRecord): Promise<NextSecrets> {
    const { guard, secrets } = record;
    const resealed = new Map<string, string>();
    if (guard !== undefined)
      for (const sealed of secrets) resealed.set(sealed, await this.#guarded.sealAgain(guard, sealed));
    return { secret: await this.#newSecret(record), resealed };
  }

  #changed(
    before: KmsKeyRecord,
    { action, days = USUAL_WAIT_DAYS }: Request,
    { secret, resealed }: NextSecrets,
  ): KmsKeyRecord {
    const { deletes: _deletes, ...kept } = before;
    if (before.state === 'deleted') throw refusal(`key ${before.id} is gone for good`);
    if (before.state === 'deleting' && action !== 'restore')
      throw refusal(`key ${before.id} is about to be deleted: restore it first`);
    switch (action) {
      case 'rotate':
        return { ...before, secrets: [...before.secrets.map((one) => resealed.get(one) ?? one), secret] };
      case 'enable':
        return { ...before, state: 'enabled' };
      case 'delete': {
        const deletes = new Date(this.#parts.clock.nowMs() + days * DAY_MS).toISOString();
        return { ...before, state: 'deleting', deletes };
      }
      case 'restore':
        return before.state === 'deleting' ? { ...kept, state: 'disabled' } : before;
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
    // An ARN is of one account; operators name keys of all by their ids.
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
    const { id, secrets, guard } = record;
    const sealed = secrets[generation - 1];
    if (guard !== undefined && sealed !== undefined)
      return this.#guarded.open({ guard, sealed, arn: this.#arnOf(record) });
    const known = sealed === undefined ? undefined : this.#unsealed.get(sealed);
    if (known !== undefined) return known;
    const text = sealed === undefined ? undefined : this.#parts.cipher.decrypt(id, sealed);
    if (sealed === undefined || text === undefined)
      throw new PredastoreError('metadata-corrupt', `encryption key ${id} cannot be read`);
    const secret = { bytes: Buffer.from(text, 'base64') };
    this.#unsealed.set(sealed, secret);
    return secret;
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
    };
  }

  #lookAgain(): void {
    this.#parts.clock.after(LOOK_EVERY_MS, () => {
      if (this.#isStopped) return;
      supervise(this.#deleteDue(), this.#parts.log, 'deleting encryption keys that are due');
      this.#lookAgain();
    });
  }

  /** Every node looks; the first one deletes. For a day it is made sure that nothing of the secrets stayed in the stream. */
  async #deleteDue(): Promise<void> {
    const { keys, clock, log } = this.#parts;
    this.#unsealed.clear();
    const overMs = ({ deletes = '' }: KmsKeyRecord): number => clock.nowMs() - Date.parse(deletes);
    const isDue = (key: KmsKeyRecord): boolean => key.state === 'deleting' && overMs(key) >= 0;
    for (const { id } of keys.list().filter(isDue)) {
      await keys.change(id, (before) =>
        isDue(before) ? { ...before, state: 'deleted', secrets: [] } : before,
      );
      log.warn('an encryption key is gone for good', { id });
    }
    for (const key of keys.list())
      if (key.state === 'deleted' && overMs(key) < DAY_MS) await keys.forgetPast(key.id);
  }
}

function uuidOf(bytes: Uint8Array): string {
  const hex = Buffer.from(bytes.subarray(0, UUID_BYTES)).toString('hex');
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5');
}

function refusal(message: string): S3Error {
  return new S3Error('InvalidRequest', message);
}
