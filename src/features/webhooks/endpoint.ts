// Posts signed messages to the URL of one webhook, and classifies the outcome. It follows no redirects.
//
// A failure reason names at most the host, because the path of a URL and a response body may contain secrets.

import { Agent as HttpAgent, type IncomingMessage } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import type { SecureContext } from 'node:tls';
import type { SecretCipher } from '../../auth/secret-cipher.ts';
import type { WebhookRecord } from '../../contracts/webhooks.ts';
import { messageOf } from '../../base/core/errors.ts';
import { readText, sendHttp } from '../../net/outbound/http.ts';
import { lagFree, type Clock } from '../../base/platform/clock.ts';
import { trustedContext } from '../../base/platform/trusted-authorities.ts';
import { signatureHeaders, type WebhookMessage } from './signature.ts';

/** For the whole exchange, from the connection to the end of the response. */
const REQUEST_TIMEOUT_MS = 15_000;
/** The body of a response is ignored. After this much the connection is closed instead of reused. */
const RESPONSE_BYTES_MAX = 64 * 1024;
/** Below the 5 s after which many servers close an idle connection. */
const IDLE_CONNECTION_MS = 4_000;
const REASON_CHARACTERS_MAX = 300;
const UNAVAILABLE_STATUSES: ReadonlySet<number> = new Set([408, 429, 502, 503, 504]);

export type Failure =
  /** The endpoint did not answer, or said that it cannot take requests now. */
  | { readonly kind: 'unavailable'; readonly reason: string; readonly retryAfterMs?: number }
  /** The endpoint refused this message. It may accept others. */
  | { readonly kind: 'rejected'; readonly reason: string };

export type Outcome = Failure | { readonly kind: 'delivered' };

/** The associated data of an encrypted value, which binds it to its webhook and its purpose. */
export function secretName({ id }: Pick<WebhookRecord, 'id'>, purpose: 'secret' | 'token'): string {
  return `${id}/${purpose}`;
}

export class Endpoint {
  readonly #url: URL;
  readonly #agent: HttpAgent;
  readonly #clock: Clock;
  readonly #credentials: Credentials | undefined;
  readonly #trustsSystem: boolean;
  #systemTrust: { readonly secureContext: SecureContext } | undefined;
  #active = 0;
  #isClosing = false;

  constructor(record: WebhookRecord, cipher: SecretCipher, clock: Clock) {
    this.#url = new URL(record.url);
    this.#clock = clock;
    this.#credentials = credentialsOf(record, cipher);
    const options = { keepAlive: true, timeout: IDLE_CONNECTION_MS };
    const isSecure = this.#url.protocol === 'https:';
    this.#agent = isSecure ? new HttpsAgent({ ...options, ca: record.ca }) : new HttpAgent(options);
    this.#trustsSystem = isSecure && record.ca === undefined;
  }

  /** Makes one attempt. It never rejects. */
  async post(message: WebhookMessage, signal?: AbortSignal): Promise<Outcome> {
    if (this.#credentials === undefined)
      return unavailable('its secrets cannot be decrypted with the key of this cluster; set them again');
    const { secrets, headers } = this.#credentials;
    const ending = new AbortController();
    const end = (): void => ending.abort();
    const timer = lagFree(this.#clock).after(REQUEST_TIMEOUT_MS, end);
    signal?.addEventListener('abort', end);
    this.#active += 1;
    try {
      if (this.#trustsSystem) this.#systemTrust ??= { secureContext: await trustedContext() };
      const response = await sendHttp(this.#url, {
        ...this.#systemTrust,
        method: 'POST',
        agent: this.#agent,
        signal: ending.signal,
        headers: { ...headers, ...signatureHeaders(message, secrets, this.#clock.nowMs()) },
        body: message.body,
      });
      // The status decides, so a body that is too long or never ends only costs the connection.
      await readText(this.#url, response, RESPONSE_BYTES_MAX).catch(() => response.destroy());
      return outcomeOf(response);
    } catch (error) {
      const timeout = `${this.#url.host}: no answer within ${REQUEST_TIMEOUT_MS / 1000} s`;
      return unavailable(ending.signal.aborted ? timeout : messageOf(error));
    } finally {
      timer.cancel();
      signal?.removeEventListener('abort', end);
      this.#active -= 1;
      if (this.#isClosing) this.close();
    }
  }

  /** Closes the connections once the requests in progress have ended. */
  close(): void {
    this.#isClosing = true;
    if (this.#active === 0) this.#agent.destroy();
  }
}

interface Credentials {
  readonly secrets: readonly string[];
  readonly headers: Readonly<Record<string, string>>;
}

/** Undefined if the newest secret or the token cannot be decrypted. */
function credentialsOf(record: WebhookRecord, cipher: SecretCipher): Credentials | undefined {
  const secrets = record.secrets.map((secret) => cipher.decrypt(secretName(record, 'secret'), secret));
  const token = record.token === undefined ? '' : cipher.decrypt(secretName(record, 'token'), record.token);
  if (secrets[0] === undefined || token === undefined) return undefined;
  return {
    secrets: secrets.filter((secret) => secret !== undefined),
    headers: {
      'content-type': 'application/json',
      'user-agent': 'Predastore',
      ...(token !== '' && { authorization: `Bearer ${token}` }),
    },
  };
}

function outcomeOf({ statusCode: status = 0, headers }: IncomingMessage): Outcome {
  if (status >= 200 && status < 300) return { kind: 'delivered' };
  const isRedirect = status >= 300 && status < 400;
  const reason = `the endpoint answered ${status}${isRedirect ? ', and redirects are not followed' : ''}`;
  if (!UNAVAILABLE_STATUSES.has(status)) return { kind: 'rejected', reason };
  const seconds = Number(headers['retry-after']);
  return { kind: 'unavailable', reason, ...(seconds > 0 && { retryAfterMs: seconds * 1000 }) };
}

function unavailable(reason: string): Failure {
  return { kind: 'unavailable', reason: reason.slice(0, REASON_CHARACTERS_MAX) };
}
