// Provides the Vault token of a node: from a file, which may be replaced at any time, or by an AppRole login.
//
// A token from a file is renewed for as long as Vault allows, so a periodic one lasts while the node runs. An
// AppRole token is replaced before it expires, and after a 403. Every login leaves a token in Vault, so the
// latter is rate-limited.
//
// A failed login is never `peer-rejected`, because it says nothing about a key.

import type { VaultConfig, VaultLoginConfig } from '../../contracts/config/config.ts';
import { errorCodeOf, messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { readSecretFile } from '../../base/platform/text-file.ts';
import { Task } from '../../base/platform/task.ts';
import type { RefusedSecret } from './refused-secret.ts';
import { VaultForbidden, type VaultServer } from './vault-server.ts';

const RENEW_MS_MIN = 60_000;
const RENEW_MS_MAX = 3_600_000;
/** An AppRole token is used for this part of its lifetime. */
const LIFETIME_FRACTION = 0.8;
/** The least time between two logins after Vault has called a token invalid or has denied a login. */
const LOGIN_PAUSE_MS = 10_000;
/** The same after a plain "permission denied", which is more often the policy than a revoked token. */
const DENIED_LOGIN_PAUSE_MS = 5 * 60_000;
/**
 * How long a secret id that Vault has refused is not sent again. By default, Vault locks a role id for all
 * nodes after five failures, and forgets them only after 15 minutes without one. This pause leaves such a gap
 * even if three nodes have an old secret id.
 */
const REFUSED_SECRET_PAUSE_MS = 3_600_000;

export interface VaultLoginParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly config: Pick<VaultConfig, 'login'>;
  readonly server: VaultServer;
  readonly refused: Pick<RefusedSecret, 'pauseMs' | 'note'>;
}

/** One AppRole login, which concurrent requests share. */
interface Session {
  readonly token: Promise<string>;
  untilMs: number;
  /** The secret id, if the login has failed. */
  failedSecretId?: string;
}

export class VaultLogin {
  readonly #parts: VaultLoginParts;
  #session: Session | undefined;
  /** When a 403 last caused a login. */
  #replacedMs = -Infinity;
  readonly #stopping = new AbortController();
  #warning = '';
  #lifetimeMs = 0;

  constructor(parts: VaultLoginParts) {
    this.#parts = parts;
  }

  start(): void {
    const { config, clock, logger } = this.#parts;
    if (config.login.kind !== 'token') return;
    const schedule = { clock, signal: this.#stopping.signal, firstAfterMs: 0 };
    new Task({ ...schedule, name: 'renewing the Vault token', step: (task) => this.#renew(task) }).start(
      logger,
    );
  }

  stop(): void {
    this.#stopping.abort();
  }

  async token(): Promise<string> {
    const { config, clock } = this.#parts;
    if (config.login.kind === 'token') return secretIn(config.login.file);
    const { untilMs = -Infinity, failedSecretId } = this.#session ?? {};
    const hasNewSecret =
      failedSecretId !== undefined && failedSecretId !== secretIn(config.login.secretIdFile);
    if (this.#session === undefined || clock.monotonicMs() >= untilMs || hasNewSecret)
      this.#session = this.#logIn(config.login);
    return this.#session.token;
  }

  /** Throws unless Vault confirms that the token is valid. Vault's `default` policy allows this request. */
  async verify(token: string): Promise<void> {
    try {
      const { data } = await this.#parts.server.ask({ path: 'auth/token/lookup-self', token });
      if (data === undefined) throw new PredastoreError('peer-protocol', 'the answer of Vault has no data');
    } catch (error) {
      const hint = error instanceof VaultForbidden ? '; it has ended, or lacks the policy "default"' : '';
      const problem = `Vault does not confirm the token (${messageOf(error)})${hint}`;
      throw new PredastoreError('peer-unreachable', problem, error);
    }
  }

  /**
   * Returns a token to retry with after Vault has answered `refused` with 403; undefined if there is no
   * other.
   */
  async replacementFor(refused: string, { isTokenInvalid }: VaultForbidden): Promise<string | undefined> {
    const session = this.#session;
    const isCurrent = (await session?.token) === refused && session === this.#session;
    const nowMs = this.#parts.clock.monotonicMs();
    if (isCurrent && nowMs - this.#replacedMs >= (isTokenInvalid ? LOGIN_PAUSE_MS : DENIED_LOGIN_PAUSE_MS)) {
      this.#replacedMs = nowMs;
      this.#session = undefined;
    }
    const token = await this.token();
    return token === refused ? undefined : token;
  }

  #logIn({ mount, roleId, secretIdFile }: VaultLoginConfig & { readonly kind: 'approle' }): Session {
    const { server, refused, clock } = this.#parts;
    const secretId = secretIn(secretIdFile);
    const failure = (pauseMs: number, problem: string, cause?: unknown): PredastoreError => {
      session.untilMs = clock.monotonicMs() + pauseMs;
      session.failedSecretId = secretId;
      return new PredastoreError('peer-unreachable', problem, cause);
    };
    const logIn = async (): Promise<string> => {
      const waitMs = await refused.pauseMs(roleId, secretId);
      const retry = `the node tries again after a change of ${secretIdFile}, or within 20 minutes`;
      if (waitMs > 0) throw failure(waitMs, `Vault refused the secret id before the restart; ${retry}`);
      try {
        const body = { role_id: roleId, secret_id: secretId };
        const { auth } = await server.ask({ path: `auth/${mount}/login`, body });
        const issued = auth?.['client_token'];
        if (typeof issued !== 'string')
          throw new PredastoreError('peer-protocol', 'the login returned no token');
        session.untilMs = clock.monotonicMs() + (lifetimeOf(auth) || Infinity) * LIFETIME_FRACTION;
        return issued;
      } catch (error) {
        const { pauseMs, advice } = afterFailedLogin(error, secretIdFile);
        const failed = failure(pauseMs, `the login failed (${messageOf(error)})${advice}`, error);
        if (pauseMs === REFUSED_SECRET_PAUSE_MS) await refused.note(roleId, secretId);
        throw failed;
      }
    };
    const session: Session = { token: logIn(), untilMs: Infinity };
    return session;
  }

  /** Returns the delay until the next renewal. */
  async #renew(task: Task): Promise<number> {
    const { server } = this.#parts;
    try {
      const request = { path: 'auth/token/renew-self', body: {}, token: await this.token() };
      const lifetimeMs = lifetimeOf((await server.ask(request)).auth);
      const isCapped = lifetimeMs < this.#lifetimeMs - RENEW_MS_MIN;
      this.#warnOnce(isCapped ? 'it is reaching its maximum lifetime; replace it' : '');
      this.#lifetimeMs = lifetimeMs;
      return Math.min(RENEW_MS_MAX, Math.max(RENEW_MS_MIN, lifetimeMs / 3));
    } catch (error) {
      task.noteFailure(messageOf(error));
      this.#warnOnce(messageOf(error));
      return errorCodeOf(error) === 'peer-rejected' ? RENEW_MS_MAX : RENEW_MS_MIN;
    }
  }

  #warnOnce(reason: string): void {
    if (reason !== this.#warning && reason !== '')
      this.#parts.logger.warn('The Vault token was not renewed', { reason });
    this.#warning = reason;
  }
}

function afterFailedLogin(
  error: unknown,
  file: string,
): { readonly pauseMs: number; readonly advice: string } {
  // Vault does not count the attempts that it denies because the role is locked.
  if (error instanceof VaultForbidden) {
    const advice =
      '; Vault may have locked the role because a node has an old secret id (vault read sys/locked-users)';
    return { pauseMs: LOGIN_PAUSE_MS, advice };
  }
  if (errorCodeOf(error) !== 'peer-rejected') return { pauseMs: 0, advice: '' };
  const advice = `; the node tries again after a change of ${file}, or after an hour`;
  return { pauseMs: REFUSED_SECRET_PAUSE_MS, advice };
}

/** In milliseconds; zero for a token that does not expire. */
function lifetimeOf(auth: Readonly<Record<string, unknown>> | undefined): number {
  return Number(auth?.['lease_duration'] ?? 0) * 1000;
}

/** Vault Agent makes its files readable by the group. */
function secretIn(path: string): string {
  return readSecretFile(path, (notice) => {
    throw new PredastoreError('invalid-key-file', notice);
  });
}
