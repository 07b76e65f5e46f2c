// Verifies AWS Signature Version 4 in headers, presigned URLs and form policies, and version 2 where it is
// allowed (sigv2.ts).
//
// The verifier does not read bodies. It returns what is needed to verify them later: `payload`, and the
// signature chain for signed chunks.
//
// Invariants:
//   1. A request counts as signed only after the signature was recomputed from the bytes received and
//      compared in constant time.
//   2. The signature covers `host` and every `x-amz-*` header that arrived (except x-amz-content-sha256,
//      which the canonical request contains anyway, and those that the request's `leniency` tolerates).
//   3. A signature is valid for 15 minutes before and after its timestamp. A presigned URL is valid from then
//      until its expiry (at most a week).

import { hash } from 'node:crypto';
import { invalidArgument, invalidRequest, refuseUnsignedHeaders, S3Error } from '../contracts/s3-errors.ts';
import type { Clock } from '../base/platform/clock.ts';
import { whenResolved, type MaybePromise } from '../base/core/maybe-promise.ts';
import {
  canonicalHeaders,
  type CanonicalParts,
  canonicalPath,
  canonicalQuery,
  canonicalRequest,
  deriveSigningKey,
  SigningKeyCache,
} from './canonical-request.ts';
import type { Credential, CredentialSource } from './credentials.ts';
import { isHmacOf } from './hmac.ts';
import {
  ALGORITHM,
  claimOf,
  formClaim,
  legacyFormClaim,
  requireOneMechanism,
  requireSameDate,
  signingTimeMs,
  versionTwoRefused,
  type LegacyFormClaim,
  type ReceivedRequest,
  type SignatureClaim,
} from './signature-claim.ts';
import { explained, hostsWithOtherPort, wrongPort } from './signature-mistakes.ts';
import {
  checkVersionTwo,
  macsVersionTwo,
  versionTwoClaimOf,
  type SignatureV2Use,
  type VersionTwoClaim,
} from './sigv2.ts';
import { withoutSessionToken } from './token-redaction.ts';
import { SIGNATURE_SKEW_MS_MAX } from '../base/core/limits.ts';

/** The starting point of the chain of chunk signatures. */
export interface ChunkSigning {
  readonly signingKey: Buffer;
  readonly scope: string;
  readonly timestamp: string;
  /** Signature of the request's headers: the first link. */
  readonly seedSignature: string;
}

export type Authentication =
  | { readonly kind: 'anonymous'; readonly payload: string }
  | {
      readonly kind: 'signed';
      readonly credential: Credential;
      readonly presigned: boolean;
      readonly signedAtMs: number;
      /** `x-amz-content-sha256`: 64 hex digits, `UNSIGNED-PAYLOAD` or one of the `STREAMING-…` names. */
      readonly payload: string;
      /** Absent for Signature Version 2, which has no signed chunks. */
      readonly chunkSigning?: ChunkSigning;
      /** Present for Signature Version 2 alone. */
      readonly version?: 2;
      /** The tolerated headers, if there are any. */
      readonly unsignedHeaders?: readonly string[];
    };

export interface SignatureVerifierOptions {
  readonly credentials: CredentialSource;
  readonly region: string;
  /** Accepts signatures for every other region too. */
  readonly anyRegion?: boolean;
  readonly clock: Clock;
  /** Where Signature Version 2 is accepted. Default: nowhere. */
  readonly signatureV2?: SignatureV2Use;
}

export const UNSIGNED_PAYLOAD = 'UNSIGNED-PAYLOAD';
const EMPTY_PAYLOAD = hash('sha256', '', 'hex');

export class SignatureVerifier {
  readonly #options: SignatureVerifierOptions;
  readonly #signingKeys = new SigningKeyCache();
  /** A client can invent regions, and must not displace the keys for the region of the store with them. */
  readonly #otherSigningKeys = new SigningKeyCache();

  constructor(options: SignatureVerifierOptions) {
    this.#options = options;
  }

  /**
   * Identifies the sender of a request. Throws the S3 error for the reply if the signature is invalid.
   * `query` has decoded names and values; `otherRegion` is accepted as well as the configured region.
   * `heldMs` is that of `RequestOrigin`.
   */
  authenticate(
    request: ReceivedRequest,
    query: ReadonlyMap<string, string>,
    { otherRegion, heldMs = 0 }: { readonly otherRegion?: string | undefined; readonly heldMs?: number } = {},
  ): MaybePromise<Authentication> {
    requireOneMechanism(request.headers, query);
    const old = versionTwoClaimOf(request, query, this.#versionTwoUse);
    if (old !== undefined) return this.#authenticateVersionTwo(request, old, heldMs);
    const { region, anyRegion: any } = this.#options;
    const claim = claimOf(request.headers, query, { region, other: otherRegion, any });
    if (claim === undefined) {
      return { kind: 'anonymous', payload: request.headers.get('x-amz-content-sha256') ?? UNSIGNED_PAYLOAD };
    }
    this.#checkTime(claim, heldMs);
    requireSameDate(claim);
    const payload = payloadOf(request, query, claim);
    const unsignedHeaders = checkCoverage(request, claim);
    return whenResolved(this.#ownerOf(claim, heldMs), (credential): Authentication => {
      const signingKey = this.#keyOf(credential, claim);
      checkSignature(request, claim, payload ?? EMPTY_PAYLOAD, signingKey);
      const { scope, timestamp, signature } = claim;
      return {
        kind: 'signed',
        credential,
        presigned: claim.expiresInS !== undefined,
        signedAtMs: claim.signedAtMs,
        payload: payload ?? UNSIGNED_PAYLOAD,
        chunkSigning: { signingKey, scope, timestamp, seedSignature: signature },
        ...(unsignedHeaders.length > 0 && { unsignedHeaders }),
      };
    });
  }

  /**
   * Like `authenticate`, for a request to STS or IAM. Its signature covers the body, although no header
   * carries the digest. Version 2 is never accepted.
   */
  async authenticateQuery(
    request: ReceivedRequest,
    query: ReadonlyMap<string, string>,
    { service, payload, heldMs = 0 }: Readonly<{ service: string; payload: string; heldMs?: number }>,
  ): Promise<Authentication> {
    requireOneMechanism(request.headers, query);
    const claim = claimOf(request.headers, query, { region: this.#options.region, globalService: service });
    if (claim === undefined) return { kind: 'anonymous', payload };
    this.#checkTime(claim, heldMs);
    requireSameDate(claim);
    checkCoverage(request, claim);
    const credential = await this.#ownerOf(claim, heldMs);
    // Not cached: the client chooses the region, and could displace the keys of S3 clients.
    const signingKey = deriveSigningKey(credential.secretAccessKey, claim.date, claim.region, service);
    checkSignature(request, claim, payload, signingKey);
    const presigned = claim.expiresInS !== undefined;
    return { kind: 'signed', credential, presigned, signedAtMs: claim.signedAtMs, payload };
  }

  /**
   * Identifies the signer of a browser upload's policy. `fields` have lower-case names. Throws the S3 error
   * for the reply if the signature is invalid.
   */
  async authenticateForm(fields: ReadonlyMap<string, string>, heldMs = 0): Promise<Credential> {
    const policy = fields.get('policy') ?? '';
    const legacy = legacyFormClaim(fields);
    if (legacy !== undefined && this.#versionTwoUse === 'none') throw versionTwoRefused();
    if (legacy !== undefined) return this.#authenticateLegacyForm(legacy, policy, heldMs);
    const claim = formClaim(fields, { region: this.#options.region, any: this.#options.anyRegion });
    this.#checkTime(claim, heldMs);
    const credential = await this.#ownerOf(claim, heldMs);
    if (isHmacOf(this.#keyOf(credential, claim), policy, claim.signature)) return credential;
    const shown = shownPolicy(policy, claim);
    throw signatureMismatch(claim, shown, { StringToSignBytes: bytesText(shown) });
  }

  get #versionTwoUse(): SignatureV2Use {
    return this.#options.signatureV2 ?? 'none';
  }

  async #authenticateVersionTwo(
    request: ReceivedRequest,
    claim: VersionTwoClaim,
    heldMs: number,
  ): Promise<Authentication> {
    const signedAtMs = versionTwoTimeMs(claim, this.#options.clock.nowMs() - heldMs);
    const payload = request.headers.get('x-amz-content-sha256') ?? UNSIGNED_PAYLOAD;
    requirePayloadName(payload);
    if (payload.startsWith('STREAMING-AWS4-'))
      throw invalidRequest('Signed chunks need a request that is signed with AWS4-HMAC-SHA256.');
    const credential = await this.#ownerOf(claim, heldMs);
    checkVersionTwo(request, claim, credential.secretAccessKey);
    return {
      kind: 'signed',
      credential,
      presigned: claim.time.kind === 'presigned',
      signedAtMs,
      payload,
      version: 2,
    };
  }

  async #authenticateLegacyForm(claim: LegacyFormClaim, policy: string, heldMs: number): Promise<Credential> {
    const credential = await this.#ownerOf(claim, heldMs);
    if (macsVersionTwo(credential.secretAccessKey, Buffer.from(policy), claim.signature)) return credential;
    throw signatureMismatch(claim, shownPolicy(policy, claim));
  }

  #keyOf({ accessKeyId, secretAccessKey }: Credential, { date, region }: SignatureClaim): Buffer {
    const keys = region === this.#options.region ? this.#signingKeys : this.#otherSigningKeys;
    return keys.keyFor(accessKeyId, secretAccessKey, date, region);
  }

  #ownerOf(
    claim: Pick<SignatureClaim, 'accessKeyId' | 'sessionToken'>,
    heldMs: number,
  ): MaybePromise<Credential> {
    const found = this.#options.credentials.find(claim.accessKeyId, claim.sessionToken, heldMs);
    return whenResolved(found, (credential) => credential ?? this.#refuseUnknown(claim));
  }

  async #refuseUnknown(claim: Pick<SignatureClaim, 'accessKeyId' | 'sessionToken'>): Promise<never> {
    const { accessKeyId, sessionToken } = claim;
    // The key may be valid without the session token that came with it.
    if (sessionToken !== undefined && (await this.#options.credentials.find(accessKeyId)) !== undefined)
      throw new S3Error('InvalidToken');
    throw new S3Error('InvalidAccessKeyId', undefined, { fields: { AWSAccessKeyId: accessKeyId } });
  }

  #checkTime(claim: SignatureClaim, heldMs: number): void {
    const nowMs = this.#options.clock.nowMs() - heldMs;
    if (claim.expiresInS !== undefined) checkExpiry(claim, claim.expiresInS, nowMs);
    else checkSkew(claim.timestamp, claim.signedAtMs, nowMs);
  }
}

/** The policy of a form contains the session token, so an error document does not repeat it. */
function shownPolicy(policy: string, { sessionToken }: Pick<SignatureClaim, 'sessionToken'>): string {
  return sessionToken === undefined ? policy : '';
}

function checkSkew(timestamp: string, signedAtMs: number, nowMs: number): void {
  if (Math.abs(nowMs - signedAtMs) <= SIGNATURE_SKEW_MS_MAX) return;
  throw new S3Error('RequestTimeTooSkewed', undefined, {
    fields: {
      RequestTime: timestamp,
      ServerTime: new Date(nowMs).toISOString(),
      MaxAllowedSkewMilliseconds: String(SIGNATURE_SKEW_MS_MAX),
    },
  });
}

/**
 * Checks that a version 2 request is valid now, and returns its signing time. A presigned URL names only its
 * expiry, so its age is unknown, and `s3:signatureAge` sees the time 0.
 */
function versionTwoTimeMs({ time }: VersionTwoClaim, nowMs: number): number {
  if (time.kind === 'header') {
    const signedAtMs = signingTimeMs(time.date);
    checkSkew(time.date, signedAtMs, nowMs);
    return signedAtMs;
  }
  const expiresMs = Number(time.expires) * 1000;
  if (nowMs <= expiresMs) return 0;
  throw new S3Error('AccessDenied', 'Request has expired.', {
    fields: { Expires: new Date(expiresMs).toISOString(), ServerTime: new Date(nowMs).toISOString() },
  });
}

function checkExpiry(claim: SignatureClaim, expiresInS: number, nowMs: number): void {
  if (claim.signedAtMs - nowMs > SIGNATURE_SKEW_MS_MAX) {
    throw new S3Error('AccessDenied', 'Request is not valid yet.', {
      fields: { ServerTime: new Date(nowMs).toISOString() },
    });
  }
  const expiresMs = claim.signedAtMs + expiresInS * 1000;
  if (nowMs <= expiresMs) return;
  throw new S3Error('AccessDenied', 'Request has expired.', {
    fields: {
      'X-Amz-Expires': String(expiresInS),
      Expires: new Date(expiresMs).toISOString(),
      ServerTime: new Date(nowMs).toISOString(),
    },
  });
}

/**
 * The value that represents the body in the canonical request. Undefined for a client such as curl 7, which
 * names none and signs the digest of an empty body, whatever it uploads.
 */
function payloadOf(
  request: ReceivedRequest,
  query: ReadonlyMap<string, string>,
  claim: SignatureClaim,
): string | undefined {
  const header = request.headers.get('x-amz-content-sha256');
  if (claim.expiresInS !== undefined) {
    return query.get('X-Amz-Content-Sha256') ?? header ?? UNSIGNED_PAYLOAD;
  }
  if (header !== undefined) requirePayloadName(header);
  else if (request.leniency === undefined || claim.signedHeaders.includes('x-amz-content-sha256'))
    throw invalidRequest('Missing required header for this request: x-amz-content-sha256');
  return header;
}

const PAYLOAD_NAME = /^([0-9a-fA-F]{64}|UNSIGNED-PAYLOAD|STREAMING-[A-Z0-9-]+)$/;

/**
 * Refuses a value that is neither a digest nor shaped like the name of a payload mode. The body reader checks
 * which names exist.
 */
function requirePayloadName(payload: string): void {
  if (!PAYLOAD_NAME.test(payload)) throw invalidPayloadName(payload);
}

export function invalidPayloadName(payload: string): S3Error {
  return invalidArgument(
    'x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-UNSIGNED-PAYLOAD-TRAILER, STREAMING-AWS4-HMAC-SHA256-PAYLOAD, STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER, STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD, STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD-TRAILER or a valid sha256 value.',
    'x-amz-content-sha256',
    payload,
  );
}

/** Refuses a request with headers that must be signed and are not. Returns the tolerated ones. */
function checkCoverage(request: ReceivedRequest, claim: SignatureClaim): readonly string[] {
  const unsigned: string[] = [];
  for (const name of request.headers.keys()) {
    if (mustBeSigned(name) && !claim.signedHeaders.includes(name)) unsigned.push(name);
  }
  if (!claim.signedHeaders.includes('host') && !unsigned.includes('host')) unsigned.push('host');
  if (unsigned.length === 0) return unsigned;
  const tolerated = request.leniency?.toleratedOf(unsigned) ?? [];
  refuseUnsignedHeaders(unsigned.filter((name) => !tolerated.includes(name)));
  return tolerated;
}

/** Every header that affects the meaning of a request. */
function mustBeSigned(name: string): boolean {
  if (name.startsWith('x-amz-')) return name !== 'x-amz-content-sha256';
  return name === 'host' || name.startsWith('x-predastore-');
}

function checkSignature(
  request: ReceivedRequest,
  claim: SignatureClaim,
  payload: string,
  signingKey: Buffer,
): void {
  const queryAt = request.target.indexOf('?');
  const rawPath = queryAt < 0 ? request.target : request.target.slice(0, queryAt);
  const rawQuery = queryAt < 0 ? '' : request.target.slice(queryAt + 1);
  const parts: CanonicalParts = {
    method: request.method,
    path: canonicalPath(rawPath),
    query: canonicalQuery(rawQuery, claim.expiresInS === undefined ? undefined : 'X-Amz-Signature'),
    headers: canonicalHeaders(claim.signedHeaders, request.headers),
    signedHeaders: claim.signedHeaders.join(';'),
    payload,
  };
  if (signsEitherPath(parts, claim, signingKey)) return;
  const signsWith = (headers: ReadonlyMap<string, string>): boolean =>
    signsEitherPath({ ...parts, headers: canonicalHeaders(claim.signedHeaders, headers) }, claim, signingKey);
  if (request.leniency?.otherHeaders().some(signsWith) === true) return;
  const signedHost = hostsWithOtherPort(request.headers).find((host) =>
    signsWith(new Map(request.headers).set('host', host)),
  );
  const error = mismatch(parts, claim);
  throw signedHost === undefined ? error : explained(error, wrongPort(signedHost, request.headers));
}

function signsEitherPath(parts: CanonicalParts, claim: SignatureClaim, signingKey: Buffer): boolean {
  if (signs(parts, claim, signingKey)) return true;
  // Some clients encode the slashes of a key on the wire, but sign them unencoded.
  const slashed = { ...parts, path: parts.path.replaceAll('%2F', '/') };
  return slashed.path !== parts.path && signs(slashed, claim, signingKey);
}

function signs(parts: CanonicalParts, claim: SignatureClaim, signingKey: Buffer): boolean {
  return isHmacOf(signingKey, stringToSign(parts, claim), claim.signature);
}

function stringToSign(parts: CanonicalParts, claim: SignatureClaim): string {
  // latin1 restores the original bytes of the headers.
  const digest = hash('sha256', Buffer.from(canonicalRequest(parts), 'latin1'), 'hex');
  return `${ALGORITHM}\n${claim.timestamp}\n${claim.scope}\n${digest}`;
}

function mismatch(parts: CanonicalParts, claim: SignatureClaim): S3Error {
  const canonical = withoutSessionToken(canonicalRequest(parts));
  const text = stringToSign(parts, claim);
  return signatureMismatch(claim, text, {
    StringToSignBytes: bytesText(text),
    CanonicalRequest: canonical,
    CanonicalRequestBytes: bytesText(canonical),
  });
}

function signatureMismatch(
  claim: LegacyFormClaim,
  signed: string,
  more: Record<string, string> = {},
): S3Error {
  const fields = {
    AWSAccessKeyId: claim.accessKeyId,
    StringToSign: signed,
    SignatureProvided: claim.signature,
  };
  return new S3Error('SignatureDoesNotMatch', undefined, { fields: { ...fields, ...more } });
}

/** Formats a byte string as hex, which reveals invisible differences. */
function bytesText(text: string): string {
  return Buffer.from(text, 'latin1')
    .toString('hex')
    .replace(/..(?=.)/g, '$& ');
}
