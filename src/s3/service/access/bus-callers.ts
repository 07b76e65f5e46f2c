// Authenticates NATS callers. The cluster's gateways prove their identity with the cluster key, and other
// callers sign the message with AWS Signature Version 4. If the operator trusts every holder of NATS
// credentials (`header`), unsigned identity headers are accepted too.
//
// Invariants:
//  1. A request with an invalid SigV4 signature is rejected. It never falls back to the headers.
//  2. A request signed for one account never yields the identity of another.
//  3. Only gateways are trusted to state how a request arrived (`RequestOrigin`).
//  4. A session token counts only with a signature. It is no secret from the holder of a presigned URL.
//  5. The address of any other caller is unknown. Only the unsigned requests of trusted programs on the
//     cluster's own NATS system are exempt from conditions on it.

import { createHash, timingSafeEqual } from 'node:crypto';
import { callerFieldsOf } from '../../../auth/credentials.ts';
import type { SignatureVerifier } from '../../../auth/sigv4.ts';
import type { CallerCheck, UncheckedCall } from '../../../net/bus/rpc/operation-parts.ts';
import { COVERED_HEADERS, HEADER, NAME, SIGNED_HEADERS, SIGNED_HOST } from '../../../net/bus/rpc/envelope.ts';
import type { CallContext } from '../../../net/bus/rpc/operation.ts';
import type { OriginSigner } from '../../../net/bus/rpc/origin-signature.ts';
import {
  deniedBecause,
  invalidRequest,
  refuseUnsignedHeaders,
  S3Error,
} from '../../../contracts/s3-errors.ts';

/** `header`: identity headers are trusted. `signed`: callers must sign their requests. */
export type BusTrust = 'header' | 'signed';

export interface BusCallersOptions {
  readonly trust: BusTrust;
  /** Absent on a shared NATS system, where no gateway sends requests: origins are then ignored. */
  readonly originSigner?: OriginSigner;
  readonly verifier: SignatureVerifier;
}

const SIGNED_NAMES = /SignedHeaders=([^,\s]+)/;
const SHA256 = /^[0-9a-f]{64}$/;
const WITHOUT_ADDRESS = { natsClient: {} } as const;
const NO_QUERY: ReadonlyMap<string, string> = new Map();

export class BusCallers implements CallerCheck {
  readonly #options: BusCallersOptions;

  constructor(options: BusCallersOptions) {
    this.#options = options;
  }

  check(call: UncheckedCall): CallContext | Promise<CallContext> {
    const { headers, context, operation } = call;
    const signed = headers.get(NAME.origin);
    const sessionToken = headers.get(NAME.sessionToken);
    if (signed !== undefined) {
      const claimed = sessionToken === undefined ? context : { sessionToken, ...context };
      const origin = this.#options.originSigner?.verify(signed, operation, claimed);
      if (origin !== undefined) return { ...claimed, origin };
    }
    return headers.has('authorization') ? this.#signed(call) : this.#unsigned(call);
  }

  #unsigned({ headers, context }: UncheckedCall): CallContext {
    if (headers.has(NAME.sessionToken))
      throw deniedBecause(`A request with ${HEADER.sessionToken} must be signed.`);
    const isNamed = context.accountId !== undefined || context.principalArn !== undefined;
    const { trust, originSigner } = this.#options;
    if (trust === 'header' && originSigner !== undefined) return context;
    if (trust === 'header' || !isNamed) return Object.assign({}, context, WITHOUT_ADDRESS);
    throw deniedBecause(`This store takes ${HEADER.accountId} from signed requests only.`);
  }

  async #signed(call: UncheckedCall): Promise<CallContext> {
    const { headers, context, subject, payload } = call;
    const names = namesSigned(headers);
    requireCoverage(headers, names);
    requireDigest(headers.get('x-amz-content-sha256'), payload);
    // Go's signer covers Content-Length, which a NATS message does not carry.
    const signed = new Map([['content-length', String(payload.byteLength)]]);
    for (const name of ['authorization', ...SIGNED_HEADERS, ...names]) {
      const value = headers.get(name);
      if (value !== undefined) signed.set(name, value);
    }
    signed.set('host', SIGNED_HOST);
    const request = { method: 'POST', target: `/${subject}`, headers: signed };
    const authentication = await this.#options.verifier.authenticate(request, NO_QUERY);
    if (authentication.kind === 'anonymous') throw new S3Error('AccessDenied');
    const { accountId, principalArn } = authentication.credential;
    const isOther =
      (context.accountId ?? accountId) !== accountId ||
      (context.principalArn ?? principalArn) !== principalArn;
    if (isOther) throw deniedBecause('The signature does not belong to the caller named in the headers.');
    return { ...context, ...callerFieldsOf(authentication.credential), ...WITHOUT_ADDRESS, isVerified: true };
  }
}

/** Whether the caller has proven to hold credentials. One that is only named in trusted headers has not. */
export function isAuthenticated({ isVerified, origin }: CallContext): boolean {
  return isVerified === true || origin?.authType !== undefined;
}

/** The headers that the signature covers. The 2 KiB limit of a header bounds their number. */
function namesSigned(headers: ReadonlyMap<string, string>): readonly string[] {
  return SIGNED_NAMES.exec(headers.get('authorization') ?? '')?.[1]?.split(';') ?? [];
}

function requireCoverage(headers: ReadonlyMap<string, string>, names: readonly string[]): void {
  refuseUnsignedHeaders(COVERED_HEADERS.filter((name) => headers.has(name) && !names.includes(name)));
}

/** The payload contains the parameters, so the signature must always cover it. */
function requireDigest(claimed: string | undefined, payload: Uint8Array): void {
  if (claimed === undefined || !SHA256.test(claimed)) {
    throw invalidRequest('x-amz-content-sha256 must be the SHA-256 of the message.');
  }
  const actual = createHash('sha256').update(payload).digest();
  if (!timingSafeEqual(actual, Buffer.from(claimed, 'hex'))) throw new S3Error('XAmzContentSHA256Mismatch');
}
