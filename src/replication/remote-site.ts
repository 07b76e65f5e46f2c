// Another S3 store as the copying of versions needs it: signed requests, with bodies that flow and short
// answers.

import type { IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { NO_PAYLOAD, pathOf, signedHttpHeaders, UNSIGNED_PAYLOAD } from '../auth/sign-http.ts';
import type { SiteConfig } from '../config/config.ts';
import { readResponseText, type OutgoingBody } from '../core/body.ts';
import { messageOf, PredastoreError } from '../core/errors.ts';
import { percentEncoded } from '../core/text.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/log.ts';
import { SiteResponseError } from './copy-failure.ts';
import { SiteWays, type Way } from './site-ways.ts';

/** Without a byte for so long a connection is taken for dead. */
const SILENCE_LIMIT_MS = 60_000;
/** After a body: what the kernel has taken over may still need that long on a thin line. */
const BODY_SILENCE_LIMIT_MS = 240_000;
/** A page of parts is the longest one. */
const ANSWER_BYTES_MAX = 1024 * 1024;
/** Too many requests, or none within the time of the server: another try may go through. */
const PASSING_STATUSES: ReadonlySet<number> = new Set([408, 429]);
/** Some stores have no tags, others no lists. */
const NOT_IMPLEMENTED = 501;
/** What is wrong with the line, the clocks or the key, and not with what was sent. */
const PASSING_REASONS: ReadonlySet<string> = new Set([
  'BadDigest',
  'ExpiredToken',
  'IncompleteBody',
  'InvalidAccessKeyId',
  'OperationAborted',
  'RequestTimeTooSkewed',
  'RequestTimeout',
  'SignatureDoesNotMatch',
  'XAmzContentSHA256Mismatch',
]);

/**
 * During a rolling upgrade of the destination, its earlier nodes refuse the replica fields that they do not
 * know.
 */
function isTemporary(reason: string, text: string): boolean {
  return PASSING_REASONS.has(reason) || text.includes('<Message>unknown field Replica');
}

interface SiteRequest {
  readonly method: 'PUT' | 'DELETE' | 'HEAD' | 'GET' | 'POST';
  readonly bucket: string;
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  /** Lower-case names, one character for each byte. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: OutgoingBody;
}

export interface SiteDone {
  readonly kind: 'done';
  readonly headers: IncomingMessage['headers'];
  readonly text: string;
}

/** It will not be taken however often it is sent. */
export interface SiteRefusal {
  readonly kind: 'refused';
  readonly status: number;
  readonly reason: string;
  /** Absent if this site decided not to send the request. */
  readonly headers?: IncomingMessage['headers'];
}

export type SiteAnswer = SiteDone | SiteRefusal;

/** A bucket of another site. */
export interface RemoteBucket {
  readonly siteName: string;
  /** Throws where the site cannot be reached, or has no time. */
  send(request: Omit<SiteRequest, 'bucket'>): Promise<SiteAnswer>;
}

export class RemoteSite {
  readonly config: SiteConfig;
  readonly #endpoint: URL;
  readonly #clock: Clock;
  readonly #ways: SiteWays;
  #way: Way['name'] | undefined;

  constructor(site: SiteConfig, clock: Clock, log: Logger) {
    this.config = site;
    this.#ways = new SiteWays(site, clock, log);
    this.#endpoint = new URL(site.endpoint);
    this.#clock = clock;
  }

  /** The way by which its last answer came; undefined: there was none yet. */
  get way(): Way['name'] | undefined {
    return this.#way;
  }

  /** `common`: headers of every request. */
  bucket(name: string, common: Readonly<Record<string, string>> = {}): RemoteBucket {
    return {
      siteName: this.config.name,
      send: (request) => this.#send({ ...request, bucket: name, headers: { ...common, ...request.headers } }),
    };
  }

  async #send({ method, bucket, key, query = {}, headers = {}, body }: SiteRequest): Promise<SiteAnswer> {
    const length =
      body === undefined
        ? method === 'POST' && { 'content-length': '0' }
        : { 'content-length': String(body.lengthBytes) };
    const path = pathOf(bucket, key);
    const text = Object.entries(query)
      .map(([name, value]) => `${percentEncoded(name)}=${percentEncoded(value)}`)
      .join('&');
    const signed = signedHttpHeaders(
      { method, path, query: text, headers: { ...headers, ...length, host: this.#endpoint.host } },
      body === undefined ? NO_PAYLOAD : UNSIGNED_PAYLOAD,
      this.config,
      this.#clock.nowMs(),
    );
    const target = text === '' ? path : `${path}?${text}`;
    try {
      const answer = await this.#exchange({ method, path: target, headers: signed }, body);
      const said = await readResponseText(answer, ANSWER_BYTES_MAX);
      // What is left of the body has no reader.
      if (body !== undefined && (answer.statusCode ?? 0) >= 300) answer.destroy();
      return this.#judge(answer, said);
    } catch (error) {
      if (error instanceof PredastoreError) throw error;
      throw new PredastoreError('peer-unreachable', `${this.#endpoint.host}: ${messageOf(error)}`, error);
    }
  }

  #judge({ statusCode: status = 0, headers }: IncomingMessage, text: string): SiteAnswer {
    const code = /<Code>([\w.]+)<\/Code>/.exec(text)?.[1];
    // An upload that is completed slowly answers 200 before it knows how it ends.
    const isDone = status >= 200 && status < 300 && !/^\s*(<\?[^>]*>\s*)?<Error>/.test(text);
    if (isDone) return { kind: 'done', headers, text };
    const reason = code ?? String(status);
    const isFinal =
      status === NOT_IMPLEMENTED || (status >= 400 && status < 500 && !PASSING_STATUSES.has(status));
    if (isFinal && !isTemporary(reason, text)) return { kind: 'refused', status, reason, headers };
    throw new SiteResponseError(this.#endpoint.host, status, reason);
  }

  close(): Promise<void> {
    return this.#ways.close();
  }

  async #exchange(
    { method, path, headers }: Pick<SiteRequest, 'method' | 'headers'> & { readonly path: string },
    body: OutgoingBody | undefined,
  ): Promise<IncomingMessage> {
    const { hostname, port } = this.#endpoint;
    const way = await this.#ways.choose();
    const silenceMs = body === undefined ? SILENCE_LIMIT_MS : BODY_SILENCE_LIMIT_MS;
    const host = hostname.replace(/^\[|\]$/g, '');
    const sent = way.request({
      ...{ host, port, method, path, headers },
      agent: way.agent,
      timeout: silenceMs,
    });
    const answered = new Promise<IncomingMessage>((resolve, reject) => {
      sent.once('response', resolve);
      sent.once('error', reject);
      sent.once('timeout', () => sent.destroy(new Error(`no sign of life for ${silenceMs / 1000} s`)));
    });
    try {
      // A refusal may come before all of the body has gone: it counts, and the body ends there.
      const flowing = body === undefined ? undefined : pipeline(Readable.from(body.bytes), sent);
      if (flowing === undefined) sent.end();
      const answer = await Promise.race([answered, flowing?.then(() => answered) ?? answered]);
      this.#way = way.name;
      return answer;
    } catch (error) {
      this.#ways.broke(way);
      sent.destroy();
      throw error;
    }
  }
}
