// Wraps and unwraps secrets with the transit engine of HashiCorp Vault or OpenBao.
//
// Protocol: https://developer.hashicorp.com/vault/api-docs/secret/transit (encrypt, decrypt).
// Errors: `peer-rejected` only if Vault itself refuses this key to a valid token. All else is an outage.

import type { VaultConfig } from '../../contracts/config/config.ts';
import { errorCodeOf, PredastoreError } from '../../base/core/errors.ts';
import { VaultHealth, type VaultHealthParts } from './vault-health.ts';
import { VaultLogin, type VaultLoginParts } from './vault-login.ts';
import { VaultForbidden, VaultServer, type VaultAnswer } from './vault-server.ts';

export interface VaultTransitParts
  extends Omit<VaultHealthParts, 'server' | 'tryAccess'>, Pick<VaultLoginParts, 'refused'> {
  /** A stored secret that Vault has wrapped. Undefined if no enabled key depends on Vault. */
  readonly sample: () => { readonly vaultKey: string; readonly wrapped: string } | undefined;
}

export class VaultTransit {
  readonly #mount: string;
  readonly #server: VaultServer;
  readonly #login: VaultLogin;
  readonly #health: VaultHealth;
  readonly #sample: VaultTransitParts['sample'];

  constructor(config: VaultConfig, { sample, refused, ...runtime }: VaultTransitParts) {
    const server = new VaultServer(config);
    this.#mount = config.mount;
    this.#server = server;
    this.#login = new VaultLogin({ ...runtime, config, server, refused });
    this.#health = new VaultHealth({
      ...runtime,
      server,
      tryAccess: (isFailing) => this.#tryAccess(isFailing),
    });
    this.#sample = sample;
  }

  /** See `VaultHealth.problem`. */
  get problem(): string | undefined {
    return this.#health.problem;
  }

  start(): void {
    this.#login.start();
    this.#health.start();
  }

  stop(): void {
    this.#login.stop();
    this.#health.stop();
  }

  async wrap(name: string, secret: Uint8Array): Promise<string> {
    const plaintext = Buffer.from(secret).toString('base64');
    return this.#call(`encrypt/${encodeURIComponent(name)}`, { plaintext }, 'ciphertext');
  }

  async unwrap(name: string, wrapped: string): Promise<Uint8Array> {
    const body = { ciphertext: wrapped };
    return Buffer.from(await this.#call(`decrypt/${encodeURIComponent(name)}`, body, 'plaintext'), 'base64');
  }

  /**
   * Looks up the token, which leaves no use of a key in Vault's audit log. A policy or a proxy may forbid
   * that, so a real request decides if the lookup fails. Only a real request ends a failure.
   */
  async #tryAccess(isFailing: boolean): Promise<void> {
    const sample = this.#sample();
    if (sample === undefined) return;
    if (!isFailing) {
      const [lookup] = await Promise.allSettled([this.#login.token().then((one) => this.#login.verify(one))]);
      if (lookup.status === 'fulfilled') return;
    }
    // The request records its own outcome.
    await Promise.allSettled([this.unwrap(sample.vaultKey, sample.wrapped).then((secret) => secret.fill(0))]);
  }

  async #call(path: string, body: object, field: string): Promise<string> {
    try {
      const value = (await this.#post(`${this.#mount}/${path}`, body)).data?.[field];
      if (typeof value !== 'string')
        throw new PredastoreError('peer-protocol', `the answer of Vault has no ${field}`);
      this.#health.recordSuccess();
      return value;
    } catch (error) {
      // A Vault that refuses one transit key works as it should.
      if (errorCodeOf(error) === 'peer-rejected') this.#health.recordSuccess();
      else this.#health.recordFailure(error);
      throw error;
    }
  }

  /** Retries once if Vault answers 403 and there is another token. */
  async #post(path: string, body: object, replacement?: string): Promise<VaultAnswer> {
    const token = replacement ?? (await this.#login.token());
    try {
      return await this.#server.ask({ path, body, token });
    } catch (error) {
      if (!(error instanceof VaultForbidden)) throw error;
      const next = replacement === undefined ? await this.#login.replacementFor(token, error) : undefined;
      if (next !== undefined) return this.#post(path, body, next);
      // A plain 403 may also mean that the token has ended.
      if (!error.isTokenInvalid) await this.#login.verify(token);
      throw error;
    }
  }
}
