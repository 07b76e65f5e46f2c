// The token that a node shows to Vault: from a file, which somebody may replace at any time, or by AppRole.
//
// A token from a file is renewed for as long as Vault lets it, so that one with a period lasts as long as a node runs. One by AppRole is
// replaced before it ends.

import type { KeyGuardConfig } from '../config/config.ts';
import { errorCodeOf, messageOf, PredastoreError } from '../core/errors.ts';
import type { Clock, Timer } from '../platform/clock.ts';
import type { Logger } from '../platform/log.ts';
import { readSecretFile } from '../platform/text-file.ts';
import type { VaultServer } from './vault-server.ts';

const RENEW_SOON_MS = 60_000;
const RENEW_LATE_MS = 3_600_000;
/** Of the time that a token has. */
const USED_SHARE = 0.8;

export interface VaultLoginParts {
  readonly config: Pick<KeyGuardConfig, 'login'>;
  readonly server: VaultServer;
  readonly clock: Clock;
  readonly log: Logger;
}

export class VaultLogin {
  readonly #parts: VaultLoginParts;
  #own: { readonly token: string; readonly untilMs: number } | undefined;
  #timer: Timer | undefined;
  #complaint = '';
  #lastedMs = 0;

  constructor(parts: VaultLoginParts) {
    this.#parts = parts;
  }

  start(): void {
    if (this.#parts.config.login.kind === 'token') this.#renewAfter(0);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  async token(): Promise<string> {
    const { config, server, clock } = this.#parts;
    const { login } = config;
    if (login.kind === 'token') return secretIn(login.file);
    if (this.#own !== undefined && clock.monotonicMs() < this.#own.untilMs) return this.#own.token;
    const body = { role_id: login.roleId, secret_id: secretIn(login.secretIdFile) };
    const { auth } = await server.ask({ path: 'auth/approle/login', body });
    const token = auth?.['client_token'];
    if (typeof token !== 'string') throw new PredastoreError('peer-protocol', 'a login without a token');
    const lastsMs = lastingMs(auth);
    this.#own = { token, untilMs: clock.monotonicMs() + (lastsMs === 0 ? Infinity : lastsMs * USED_SHARE) };
    return token;
  }

  /** After a refusal: it may have been revoked. */
  forget(): void {
    this.#own = undefined;
  }

  #renewAfter(delayMs: number): void {
    this.#timer = this.#parts.clock.after(delayMs, () => {
      void this.#renew().then((nextMs) => {
        if (this.#timer !== undefined) this.#renewAfter(nextMs);
      });
    });
  }

  /** When to do it again. */
  async #renew(): Promise<number> {
    const { server } = this.#parts;
    try {
      const question = { path: 'auth/token/renew-self', body: {}, token: await this.token() };
      const lastsMs = lastingMs((await server.ask(question)).auth);
      this.#complain(lastsMs < this.#lastedMs - RENEW_SOON_MS ? 'it may last no longer: replace it' : '');
      this.#lastedMs = lastsMs;
      return Math.min(RENEW_LATE_MS, Math.max(RENEW_SOON_MS, lastsMs / 3));
    } catch (error) {
      this.#complain(messageOf(error));
      return errorCodeOf(error) === 'peer-rejected' ? RENEW_LATE_MS : RENEW_SOON_MS;
    }
  }

  /** Once for each reason. */
  #complain(reason: string): void {
    if (reason !== this.#complaint && reason !== '')
      this.#parts.log.warn('the token for the key service was not renewed', { reason });
    this.#complaint = reason;
  }
}

/** Zero: for ever. */
function lastingMs(auth: Readonly<Record<string, unknown>> | undefined): number {
  return Number(auth?.['lease_duration'] ?? 0) * 1000;
}

/** Vault's agent lets the group read what it writes. */
function secretIn(path: string): string {
  return readSecretFile(path, (notice) => {
    throw new PredastoreError('invalid-key-file', notice);
  });
}
