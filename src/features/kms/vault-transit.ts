// Wraps and unwraps secrets with the transit engine of HashiCorp Vault or OpenBao.
//
// Protocol: https://developer.hashicorp.com/vault/api-docs/secret/transit (encrypt, decrypt).
// Errors: `peer-rejected` if Vault refuses, any other code if it cannot answer now.

import type { VaultConfig } from '../../contracts/config/config.ts';
import { errorCodeOf, PredastoreError } from '../../base/core/errors.ts';
import { VaultHealth, type VaultHealthParts } from './vault-health.ts';
import { VaultLogin } from './vault-login.ts';
import { VaultForbidden, VaultServer, type VaultAnswer } from './vault-server.ts';

export class VaultTransit {
  readonly #mount: string;
  readonly #server: VaultServer;
  readonly #login: VaultLogin;
  readonly #health: VaultHealth;

  constructor(config: VaultConfig, runtime: Omit<VaultHealthParts, 'server'>) {
    const server = new VaultServer(config);
    this.#mount = config.mount;
    this.#server = server;
    this.#login = new VaultLogin({ ...runtime, config, server });
    this.#health = new VaultHealth({ ...runtime, server });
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

  async #call(path: string, body: object, field: string): Promise<string> {
    let token: string | undefined;
    try {
      token = await this.#login.token();
      const value = (await this.#post(`${this.#mount}/${path}`, body, token)).data?.[field];
      if (typeof value !== 'string')
        throw new PredastoreError('peer-protocol', `the answer of Vault has no ${field}`);
      this.#health.recordSuccess();
      return value;
    } catch (error) {
      // Refusing one transit key is Vault's job. Refusing the login makes all keys unusable.
      if (token === undefined || errorCodeOf(error) !== 'peer-rejected') this.#health.recordFailure(error);
      throw error;
    }
  }

  /** Retries once if Vault answers 403 and there is another token. */
  async #post(path: string, body: object, token: string): Promise<VaultAnswer> {
    try {
      return await this.#server.post({ path, body, token });
    } catch (error) {
      const next =
        error instanceof VaultForbidden ? await this.#login.replacementFor(token, error) : undefined;
      if (next === undefined) throw error;
      return this.#server.post({ path, body, token: next });
    }
  }
}
