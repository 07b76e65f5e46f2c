// Questions to a HashiCorp Vault or an OpenBao over HTTP.
//
// `peer-rejected`: it will not, and asking again does not help; `peer-unreachable`: it cannot now, or does not answer in time.

import { readFile } from 'node:fs/promises';
import { request as plainRequest, type IncomingMessage } from 'node:http';
import { request } from 'node:https';
import type { KeyGuardConfig } from '../config/config.ts';
import { answerText } from '../core/body.ts';
import { messageOf, PredastoreError } from '../core/errors.ts';
import { trustedAuthorities } from '../platform/trusted-authorities.ts';

const ANSWER_BYTES_MAX = 64 * 1024;
const REFUSALS: ReadonlySet<number> = new Set([400, 403, 404]);
/** Answered with 403, as what is forbidden: but a new token mends it. */
const TOKEN_OVER = /\b(invalid|bad) token\b/;

export interface VaultQuestion {
  /** Below `/v1/`. */
  readonly path: string;
  readonly body: object;
  readonly token?: string;
}

export type VaultAnswer = Readonly<Record<'data' | 'auth', Readonly<Record<string, unknown>> | undefined>>;

export class VaultServer {
  readonly #config: KeyGuardConfig;

  constructor(config: KeyGuardConfig) {
    this.#config = config;
  }

  async ask({ path, body, token }: VaultQuestion): Promise<VaultAnswer> {
    const { address, namespace, timeoutMs } = this.#config;
    const url = new URL(`/v1/${path}`, address);
    const text = JSON.stringify(body);
    const headers = {
      'content-type': 'application/json',
      'content-length': String(Buffer.byteLength(text)),
      ...(token === undefined ? {} : { 'x-vault-token': token }),
      ...(namespace === undefined ? {} : { 'x-vault-namespace': namespace }),
    };
    const isPlain = url.protocol === 'http:';
    const trust = isPlain ? {} : { ca: await this.#authorities() };
    const signal = AbortSignal.timeout(timeoutMs);
    try {
      const answer = await new Promise<IncomingMessage>((resolve, reject) => {
        const send = isPlain ? plainRequest : request;
        const sent = send(url, { method: 'POST', headers, signal, ...trust }, resolve);
        sent.once('error', reject);
        sent.end(text);
      });
      return judged(answer.statusCode ?? 0, await answerText(answer, ANSWER_BYTES_MAX));
    } catch (error) {
      if (error instanceof PredastoreError) throw error;
      const reason = signal.aborted ? `no answer within ${timeoutMs} ms` : messageOf(error);
      throw new PredastoreError('peer-unreachable', `${url.host}: ${reason}`, error);
    }
  }

  #authorities(): Promise<string> {
    const { caFile } = this.#config;
    return caFile === undefined ? trustedAuthorities() : readFile(caFile, 'utf8');
  }
}

function judged(status: number, text: string): VaultAnswer {
  if (status === 200) return JSON.parse(text) as VaultAnswer;
  const reason = reasonIn(text) ?? `status ${status}`;
  const isFinal = REFUSALS.has(status) && !TOKEN_OVER.test(reason);
  throw new PredastoreError(isFinal ? 'peer-rejected' : 'peer-unreachable', reason);
}

/** `2 errors occurred:\n\t* permission denied\n\t* invalid token\n\n` is how Vault says most things. */
function reasonIn(text: string): string | undefined {
  try {
    const { errors } = JSON.parse(text) as { readonly errors?: readonly unknown[] };
    const lines = (errors ?? []).flatMap((error) => String(error).split('\n'));
    const reasons = lines.map((line) => line.replace(/^\s*\* /, '').trim());
    return (
      reasons.filter((line) => line !== '' && !/^\d+ errors? occurred:$/.test(line)).join(', ') || undefined
    );
  } catch {
    return undefined; // a proxy in between speaks HTML: the status says enough
  }
}
