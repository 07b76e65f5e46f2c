// Sends HTTP requests to HashiCorp Vault or OpenBao.
//
// Errors: `peer-rejected` if Vault itself refuses and a retry will not help, `peer-unreachable` if it cannot
// answer now or a proxy answers in its place.
// Invariant: requests go only to configured addresses, and a redirect is followed only over HTTPS.

import { readFile } from 'node:fs/promises';
import type { VaultConfig } from '../../contracts/config/config.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import { fetchText, type HttpOptions, type TextResponse } from '../../net/outbound/http.ts';
import { trustedAuthorities } from '../../base/platform/trusted-authorities.ts';

const ANSWER_BYTES_MAX = 64 * 1024;
const REDIRECTS_MAX = 2;
const BAD_REQUEST = 400;
const FORBIDDEN = 403;
const REDIRECTS: ReadonlySet<number> = new Set([301, 302, 307, 308]);
/**
 * Recent versions add this to the 403 for an expired or revoked token. Older ones and OpenBao say only
 * "permission denied".
 */
const INVALID_TOKEN = /\b(invalid|bad) token\b/;
/** https://developer.hashicorp.com/vault/api-docs/system/health */
const HEALTH_PROBLEMS: Readonly<Record<number, string>> = {
  501: 'Vault is not initialized',
  503: 'Vault is sealed',
};

export interface VaultRequest {
  /** Below `/v1/`. */
  readonly path: string;
  /** Absent for a GET. */
  readonly body?: object;
  readonly token?: string;
}

export type VaultAnswer = Readonly<Record<'data' | 'auth', Readonly<Record<string, unknown>> | undefined>>;

/** Vault answered 403. Another token may help. */
export class VaultForbidden extends PredastoreError {
  readonly isTokenInvalid: boolean;

  constructor(reason: string) {
    super(INVALID_TOKEN.test(reason) ? 'peer-unreachable' : 'peer-rejected', reason);
    this.isTokenInvalid = INVALID_TOKEN.test(reason);
  }
}

export class VaultServer {
  readonly #config: VaultConfig;

  constructor(config: VaultConfig) {
    this.#config = config;
  }

  async ask({ path, body, token }: VaultRequest): Promise<VaultAnswer> {
    const { namespace, timeoutMs } = this.#config;
    const [method, text] = body === undefined ? ['GET'] : ['POST', JSON.stringify(body)];
    const headers = {
      ...(text === undefined
        ? {}
        : { 'content-type': 'application/json', 'content-length': String(Buffer.byteLength(text)) }),
      ...(token === undefined ? {} : { 'x-vault-token': token }),
      ...(namespace === undefined ? {} : { 'x-vault-namespace': namespace }),
    };
    const outgoing = { method, headers, body: text, signal: AbortSignal.timeout(timeoutMs) };
    let { address } = this.#config;
    for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects += 1) {
      const answer = await this.#send(urlOf(address, path), outgoing);
      if (!REDIRECTS.has(answer.status)) return parseAnswer(answer);
      address = this.#redirectTarget(answer.headers.location ?? '');
    }
    throw new PredastoreError('peer-unreachable', 'the Vault servers keep redirecting; none is active');
  }

  /** Returns why Vault cannot serve, or undefined if it answers and is unsealed. Sends no token. */
  async checkHealth(): Promise<string | undefined> {
    const { address, timeoutMs } = this.#config;
    const url = urlOf(address, 'sys/health?standbyok=true&perfstandbyok=true');
    try {
      const { status, text } = await this.#send(url, { signal: AbortSignal.timeout(timeoutMs) });
      // A proxy may hide this path, so a 4xx proves nothing. Its own 503 is not Vault's JSON.
      if (status < 500) return undefined;
      return (
        (text.includes('"sealed"') ? HEALTH_PROBLEMS[status] : undefined) ?? `${url.host}: status ${status}`
      );
    } catch (error) {
      return messageOf(error);
    }
  }

  /**
   * A standby names the active server. Only the origin of its answer is used, to choose a configured address.
   */
  #redirectTarget(location: string): string {
    const { address, redirectAddresses } = this.#config;
    const origin = URL.canParse(location) ? new URL(location).origin : 'an invalid address';
    const target = [address, ...redirectAddresses].find((known) => new URL(known).origin === origin);
    if (target !== undefined && origin.startsWith('https:')) return target;
    throw new PredastoreError(
      'peer-unreachable',
      `Vault redirects to ${origin}, which is not an HTTPS address in [vault] redirect_addresses`,
    );
  }

  async #send(url: URL, options: HttpOptions): Promise<TextResponse> {
    const ca = url.protocol === 'http:' ? undefined : await this.#authorities();
    try {
      return await fetchText(url, { ca, ...options }, ANSWER_BYTES_MAX);
    } catch (error) {
      if (options.signal?.aborted !== true) throw error;
      const reason = `no answer within ${this.#config.timeoutMs} ms`;
      throw new PredastoreError('peer-unreachable', `${url.host}: ${reason}`, error);
    }
  }

  #authorities(): Promise<string> {
    const { caFile } = this.#config;
    return caFile === undefined ? trustedAuthorities() : readFile(caFile, 'utf8');
  }
}

/** Keeps the path of an address behind a proxy. */
function urlOf(address: string, path: string): URL {
  return new URL(`${address.replace(/\/+$/, '')}/v1/${path}`);
}

function parseAnswer({ status, text }: TextResponse): VaultAnswer {
  if (status === 200) {
    try {
      return JSON.parse(text) as VaultAnswer;
    } catch {
      // The parser's message would quote the answer, which may hold a secret.
      throw new PredastoreError('peer-protocol', 'the answer of Vault is not JSON');
    }
  }
  const reason = reasonIn(text);
  if (reason === undefined)
    throw new PredastoreError('peer-unreachable', `status ${status}, without an error message of Vault`);
  if (status === FORBIDDEN) throw new VaultForbidden(reason);
  // Vault answers 400 for a missing key. Its 404 means a missing engine, which affects all keys.
  throw new PredastoreError(status === BAD_REQUEST ? 'peer-rejected' : 'peer-unreachable', reason);
}

/**
 * Undefined unless the text is Vault's list of errors. Vault formats most of them as
 * `2 errors occurred:\n\t* permission denied\n\t* invalid token\n\n`.
 */
function reasonIn(text: string): string | undefined {
  try {
    const { errors } = JSON.parse(text) as { readonly errors?: readonly unknown[] };
    const lines = (errors ?? []).flatMap((error) => (typeof error === 'string' ? error.split('\n') : []));
    const reasons = lines.map((line) => line.replace(/^\s*\* /, '').trim());
    return (
      reasons.filter((line) => line !== '' && !/^\d+ errors? occurred:$/.test(line)).join(', ') || undefined
    );
  } catch {
    return undefined; // A proxy answers in text or HTML.
  }
}
