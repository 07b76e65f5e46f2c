// Signs and verifies the origin of a request: a gateway's statement of how the request arrived and that its
// S3 signature was verified.
//
// Any holder of NATS credentials can set headers, but only processes with the cluster's key can sign them. A
// signature is bound to the operation, the request id and the caller, and is valid for SIGNATURE_LIFE_MS.
//
// Format: base64url(JSON {v, at, origin}) "." base64url(HMAC-SHA256 over operation, request id, account,
// principal and the encoded JSON). The policy of a VPC endpoint follows as "." base64url(text), and the HMAC
// covers it too. Inside the JSON its escapes could double its size. A session token has a header of its own,
// which the HMAC also covers.

import { createHmac, timingSafeEqual } from 'node:crypto';
import type { Clock } from '../../../base/platform/clock.ts';
import { parseObject } from './envelope.ts';
import type { RequestOrigin } from '../../../base/core/request-origin.ts';
import type { CallContext } from './operation.ts';
import { isObject } from '../../../contracts/stored-fields.ts';

const SIGNATURE_VERSION = 1;
/** Allows for clock differences between nodes. A request itself is in transit for seconds at most. */
const SIGNATURE_LIFE_MS = 300_000;
/** The client controls these texts, and they cross the bus with every request, so they are truncated. */
const TEXT_CHARACTERS_MAX = 1024;
/** Two such texts of three bytes a character and an endpoint policy of 20 KiB, in base64. */
const HEADER_CHARACTERS_MAX = 44 * 1024;
const TEXTS = ['sourceIp', 'tlsVersion', 'userAgent', 'referer', 'authType', 'contentSha256'] as const;

export class OriginSigner {
  readonly #key: Buffer;
  readonly #clock: Clock;

  /** `key`: the same in every process of the cluster. */
  constructor(key: Uint8Array, clock: Clock) {
    this.#key = Buffer.from(key);
    this.#clock = clock;
  }

  /** The header for a request whose context has an origin. */
  sign(operation: string, context: CallContext, origin: RequestOrigin): string {
    const body = JSON.stringify({ v: SIGNATURE_VERSION, at: this.#clock.nowMs(), origin: shortened(origin) });
    const encoded = Buffer.from(body).toString('base64url');
    const text = origin.endpoint?.policy;
    const policy = text === undefined ? [] : [Buffer.from(text).toString('base64url')];
    const mac = this.#mac(operation, context, [encoded, ...policy]);
    return [encoded, mac.toString('base64url'), ...policy].join('.');
  }

  /**
   * Returns the origin in a header, or undefined if the signature is expired or was not made for this request
   * by this cluster.
   */
  verify(header: string, operation: string, context: CallContext): RequestOrigin | undefined {
    if (header.length > HEADER_CHARACTERS_MAX) return undefined;
    const [encoded, mac, ...policy] = header.split('.', 4);
    if (encoded === undefined || mac === undefined) return undefined;
    const given = Buffer.from(mac, 'base64url');
    const expected = this.#mac(operation, context, [encoded, ...policy]);
    if (given.length !== expected.length || !timingSafeEqual(given, expected)) return undefined;
    const { v, at, origin } = parseObject(Buffer.from(encoded, 'base64url').toString('utf8')) ?? {};
    if (v !== SIGNATURE_VERSION || typeof at !== 'number' || !isObject(origin)) return undefined;
    return Math.abs(this.#clock.nowMs() - at) <= SIGNATURE_LIFE_MS
      ? withPolicy(origin, policy[0])
      : undefined;
  }

  #mac(
    operation: string,
    { requestId, accountId, principalArn, sessionToken }: CallContext,
    parts: readonly string[],
  ): Buffer {
    const bound = [operation, requestId, accountId ?? '', principalArn ?? '', ...parts];
    const session = sessionToken === undefined ? [] : [{ sessionToken }];
    return createHmac('sha256', this.#key)
      .update(JSON.stringify([...bound, ...session]))
      .digest();
  }
}

function withPolicy(origin: RequestOrigin, encoded: string | undefined): RequestOrigin {
  if (encoded === undefined || origin.endpoint === undefined) return origin;
  return {
    ...origin,
    endpoint: { ...origin.endpoint, policy: Buffer.from(encoded, 'base64url').toString() },
  };
}

function shortened(origin: RequestOrigin): RequestOrigin {
  const short: Record<string, unknown> = { ...origin };
  for (const name of TEXTS) {
    const text = origin[name];
    if (text !== undefined && text.length > TEXT_CHARACTERS_MAX)
      short[name] = text.slice(0, TEXT_CHARACTERS_MAX);
  }
  if (origin.endpoint !== undefined) short['endpoint'] = { ...origin.endpoint, policy: undefined };
  return short;
}
