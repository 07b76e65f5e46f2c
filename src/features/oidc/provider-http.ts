// Sends requests to an OpenID Connect provider: with a deadline and a size limit, and without following
// redirects. It uses HTTPS, except for an `http` issuer whose host the operator has listed as such.

import type { ProviderRecord } from '../../contracts/roles.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import { fetchText, type HttpOptions, type TextResponse } from '../../net/outbound/http.ts';
import { lagFree, type Clock } from '../../base/platform/clock.ts';
import { trustedContext } from '../../base/platform/trusted-authorities.ts';
import { isListedAsPlain, publicOnly } from './public-addresses.ts';
import { isObject } from '../../contracts/stored-fields.ts';

/** For the whole exchange, from the connection to the end of the response. */
export const PROVIDER_TIMEOUT_MS = 5_000;
const RESPONSE_BYTES_MAX = 256 * 1024;

export type JsonObject = Readonly<Record<string, unknown>>;

export interface ProviderRequest {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
}

export interface HttpParts {
  readonly clock: Clock;
  /** `[s3] internal_oidc_hosts`. */
  readonly internalHosts?: readonly string[];
}

export class ProviderHttp {
  readonly #ca: string | undefined;
  readonly #clock: Clock;
  /** Undefined for the provider of an operator, which may have any address. */
  readonly #internalHosts: readonly string[] | undefined;
  readonly #plainHosts: readonly string[];

  /** Without `ca` it trusts the CAs of the system. */
  constructor(
    { ca, iam, issuer }: Pick<ProviderRecord, 'ca' | 'iam' | 'issuer'>,
    { clock, internalHosts = [] }: HttpParts,
  ) {
    this.#ca = ca;
    this.#clock = clock;
    this.#internalHosts = iam && internalHosts;
    this.#plainHosts = isListedAsPlain(issuer, internalHosts) ? internalHosts : [];
  }

  async send(address: string, { method, headers, body }: ProviderRequest): Promise<TextResponse> {
    if (!isHttpsUrl(address) && !isListedAsPlain(address, this.#plainHosts))
      throw badAnswer('the provider names an endpoint that is not an https URL');
    const url = new URL(address);
    const limited = this.#internalHosts && publicOnly(url, this.#internalHosts);
    const trust = this.#ca === undefined ? { secureContext: await trustedContext() } : { ca: this.#ca };
    const deadline = new AbortController();
    const timer = lagFree(this.#clock).after(PROVIDER_TIMEOUT_MS, () => deadline.abort());
    // Requests are rare, so each has its own connection.
    const options: HttpOptions = {
      ...trust,
      ...limited,
      method,
      body,
      agent: false,
      signal: deadline.signal,
    };
    try {
      const identified = { ...headers, 'user-agent': 'Predastore' };
      return await fetchText(url, { ...options, headers: identified }, RESPONSE_BYTES_MAX);
    } catch (error) {
      if (!deadline.signal.aborted) throw error;
      const message = `${url.host}: no answer within ${PROVIDER_TIMEOUT_MS / 1000} s`;
      throw new PredastoreError('peer-unreachable', message, error);
    } finally {
      timer.cancel();
    }
  }

  /** Fetches a public document. */
  async get(address: string): Promise<string> {
    const headers = { accept: 'application/json, application/jwk-set+json' };
    const { status, text } = await this.send(address, { method: 'GET', headers });
    if (status === 200) return text;
    const { origin, pathname } = new URL(address);
    const note = status >= 300 && status < 400 ? ', and redirects are not followed' : '';
    throw badAnswer(`${origin}${pathname} answered ${status}${note}`);
  }
}

export function isHttpsUrl(address: string): boolean {
  if (!URL.canParse(address)) return false;
  const { protocol, username, password } = new URL(address);
  return protocol === 'https:' && username + password === '';
}

/** The error has no cause, because that of `JSON.parse` quotes the text. */
export function parseJsonObject(text: string, what: string): JsonObject {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    throw badAnswer(`${what} is not JSON`);
  }
  if (!isObject(value)) throw badAnswer(`${what} is not a JSON object`);
  return value;
}

export function badAnswer(message: string): PredastoreError {
  return new PredastoreError('peer-protocol', message);
}

/** A provider chooses parts of these messages, so their length is limited. */
export function reasonOf(error: unknown): string {
  return messageOf(error).slice(0, 500);
}
