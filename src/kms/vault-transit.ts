// HashiCorp Vault, or OpenBao, as the guard of keys: its transit engine seals the secrets that the cluster encrypts with, and opens them
// again as long as it likes to.
//
// Wire: https://developer.hashicorp.com/vault/api-docs/secret/transit (encrypt, decrypt).

import type { KeyGuardConfig } from '../config/config.ts';
import { PredastoreError } from '../core/errors.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/log.ts';
import { VaultLogin } from './vault-login.ts';
import { VaultServer } from './vault-server.ts';

/** Whoever seals secrets outside of the cluster. `peer-rejected`: it will not; anything else: it cannot now. */
export interface KeyGuard {
  seal(name: string, secret: Uint8Array): Promise<string>;
  open(name: string, sealed: string): Promise<Uint8Array>;
  start(): void;
  stop(): void;
}

export class VaultTransit implements KeyGuard {
  readonly #mount: string;
  readonly #server: VaultServer;
  readonly #login: VaultLogin;

  constructor(config: KeyGuardConfig, clock: Clock, log: Logger) {
    this.#mount = config.mount;
    this.#server = new VaultServer(config);
    this.#login = new VaultLogin({ config, server: this.#server, clock, log });
  }

  start(): void {
    this.#login.start();
  }

  stop(): void {
    this.#login.stop();
  }

  async seal(name: string, secret: Uint8Array): Promise<string> {
    const plaintext = Buffer.from(secret).toString('base64');
    return this.#ask(`encrypt/${encodeURIComponent(name)}`, { plaintext }, 'ciphertext');
  }

  async open(name: string, sealed: string): Promise<Uint8Array> {
    const body = { ciphertext: sealed };
    return Buffer.from(await this.#ask(`decrypt/${encodeURIComponent(name)}`, body, 'plaintext'), 'base64');
  }

  async #ask(path: string, body: object, wanted: string): Promise<string> {
    const question = { path: `${this.#mount}/${path}`, body, token: await this.#login.token() };
    const { data } = await this.#server.ask(question).catch((error: unknown) => {
      this.#login.forget();
      throw error;
    });
    const value = data?.[wanted];
    if (typeof value === 'string') return value;
    throw new PredastoreError('peer-protocol', `the key service answers without ${wanted}`);
  }
}
