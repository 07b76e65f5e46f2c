// Writes IAM records into KV buckets. Each one is a record that Spinifex 1.29 wrote (spinifex-records.json),
// with other names, grants and secrets.

import { createCipheriv, createHmac, randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { Kvm, type KV } from '@nats-io/kv';
import type { NatsConnection } from '@nats-io/transport-node';

export const CAPTURED = JSON.parse(readFileSync(new URL('spinifex-records.json', import.meta.url), 'utf8'));

const SAMPLE_KEYS = {
  'spinifex-accounts': '000000000002',
  'spinifex-iam-users': '000000000002.plain',
  'spinifex-iam-access-keys': CAPTURED.credentials.plain.accessKeyId,
  'spinifex-iam-groups': '000000000002.listers',
  'spinifex-iam-roles': '000000000002.app',
  'spinifex-iam-policies': '000000000002.list',
};

export type Document = Readonly<Record<string, unknown>> | string;

/** An Allow or a Deny of actions, on everything unless told otherwise. */
export function statement(
  effect: 'Allow' | 'Deny',
  action: string | readonly string[],
  more: Readonly<Record<string, unknown>> = {},
): Document {
  return { Version: '2012-10-17', Statement: [{ Effect: effect, Action: action, Resource: '*', ...more }] };
}

export interface Grants {
  readonly attached?: readonly string[];
  readonly inline?: Readonly<Record<string, Document>>;
}

export class SpinifexIam {
  readonly masterKey = Buffer.from(CAPTURED.masterKeyHex, 'hex');
  readonly #buckets = new Map<string, KV>();

  static async create(connection: NatsConnection, without: readonly string[] = []): Promise<SpinifexIam> {
    const iam = new SpinifexIam();
    const kvm = new Kvm(connection);
    for (const [name, { history, values }] of Object.entries(CAPTURED.buckets)) {
      if (without.includes(name)) continue;
      const bucket = await kvm.create(name, { history });
      await bucket.put('_version', String(values._version));
      iam.#buckets.set(name, bucket);
    }
    return iam;
  }

  async put(bucket: string, key: string, record: unknown): Promise<void> {
    const kv = this.#buckets.get(bucket);
    if (kv === undefined) throw new Error(`no bucket ${bucket}`);
    await kv.put(key, typeof record === 'string' ? record : JSON.stringify(record));
  }

  /** Writes every captured record without changes. */
  async putCaptured(): Promise<void> {
    for (const [bucket, { values }] of Object.entries(CAPTURED.buckets))
      for (const [key, record] of Object.entries(values)) await this.put(bucket, key, record);
  }

  /** Replaces some fields of a stored record. */
  async change(bucket: string, key: string, fields: object): Promise<void> {
    const entry = await this.#buckets.get(bucket).get(key);
    await this.put(bucket, key, { ...entry.json(), ...fields });
  }

  #putLikeSample(bucket: keyof typeof SAMPLE_KEYS, key: string, fields: object): Promise<void> {
    return this.put(bucket, key, { ...CAPTURED.buckets[bucket].values[SAMPLE_KEYS[bucket]], ...fields });
  }

  async remove(bucket: string, key: string): Promise<void> {
    await this.#buckets.get(bucket)?.delete(key);
  }

  seal(secret: string): string {
    const nonce = randomBytes(12);
    const cipher = createCipheriv('aes-256-gcm', this.masterKey, nonce);
    return Buffer.concat([
      nonce,
      cipher.update(secret, 'utf8'),
      cipher.final(),
      cipher.getAuthTag(),
    ]).toString('base64');
  }

  account(accountId: string, status = 'ACTIVE'): Promise<void> {
    return this.#putLikeSample('spinifex-accounts', accountId, { account_id: accountId, status });
  }

  /** Spinifex has no principal without an account. */
  async #ensureAccount(accountId: string): Promise<void> {
    if ((await this.#buckets.get('spinifex-accounts')?.get(accountId)) === null)
      await this.account(accountId);
  }

  async user(
    accountId: string,
    name: string,
    grants: Grants & {
      readonly groups?: readonly string[];
      readonly path?: string;
      readonly id?: string;
    } = {},
  ): Promise<string> {
    await this.#ensureAccount(accountId);
    const path = grants.path ?? '/';
    const arn = `arn:aws:iam::${accountId}:user${path}${name}`;
    await this.#putLikeSample('spinifex-iam-users', `${accountId}.${name}`, {
      user_name: name,
      user_id: grants.id ?? `AIDA${name.toUpperCase()}`,
      account_id: accountId,
      arn,
      path,
      groups: grants.groups ?? [],
      ...grantFields(grants),
    });
    return arn;
  }

  async accessKey(
    accountId: string,
    user: string,
    key: { readonly accessKeyId: string; readonly secretAccessKey: string; readonly status?: string },
  ): Promise<void> {
    await this.#putLikeSample('spinifex-iam-access-keys', key.accessKeyId, {
      access_key_id: key.accessKeyId,
      secret_access_key: this.seal(key.secretAccessKey),
      user_name: user,
      account_id: accountId,
      status: key.status ?? 'Active',
    });
  }

  group(accountId: string, name: string, grants: Grants): Promise<void> {
    return this.#putLikeSample('spinifex-iam-groups', `${accountId}.${name}`, {
      group_name: name,
      group_id: `AGPA${name.toUpperCase()}`,
      account_id: accountId,
      arn: `arn:aws:iam::${accountId}:group/${name}`,
      path: '/',
      ...grantFields(grants),
    });
  }

  async role(
    accountId: string,
    name: string,
    grants: Grants & { readonly id?: string } = {},
  ): Promise<string> {
    await this.#ensureAccount(accountId);
    const arn = `arn:aws:iam::${accountId}:role/${name}`;
    await this.#putLikeSample('spinifex-iam-roles', `${accountId}.${name}`, {
      role_name: name,
      role_id: grants.id ?? `AROA${name.toUpperCase()}`,
      account_id: accountId,
      arn,
      path: '/',
      ...grantFields(grants),
    });
    return arn;
  }

  async policy(accountId: string, name: string, document: Document, path = '/'): Promise<string> {
    const arn = `arn:aws:iam::${accountId}:policy${path}${name}`;
    await this.#putLikeSample('spinifex-iam-policies', `${accountId}.${name}`, {
      policy_name: name,
      policy_id: `ANPA${name.toUpperCase()}`,
      arn,
      path,
      policy_document: textOf(document),
    });
    return arn;
  }

  /** A session as STS writes it; returns its token. */
  async session(id: string, secret: string, fields: Readonly<Record<string, unknown>>): Promise<string> {
    const token = randomBytes(48).toString('base64');
    const sample =
      CAPTURED.credentials[fields.principal_type === 'user' ? 'alice session' : 'instance session'];
    await this.put('spinifex-iam-session-credentials', id, {
      ...CAPTURED.buckets['spinifex-iam-session-credentials'].values[sample.accessKeyId],
      access_key_id: id,
      user_id: undefined,
      secret_encrypted: this.seal(secret),
      session_token_hmac: createHmac('sha256', this.masterKey).update(token).digest('base64'),
      expires_at: new Date(Date.now() + 3_600_000).toISOString(),
      ...fields,
    });
    return token;
  }
}

function grantFields({ attached, inline }: Grants): Record<string, unknown> {
  return {
    attached_policies: attached ?? [],
    ...(inline === undefined
      ? { inline_policies: undefined }
      : {
          inline_policies: Object.fromEntries(
            Object.entries(inline).map(([name, document]) => [name, textOf(document)]),
          ),
        }),
  };
}

function textOf(document: Document): string {
  return typeof document === 'string' ? document : JSON.stringify(document);
}
