// Verifies OpenID Connect tokens against the registered providers.
//
// Invariants:
//   1. Size, algorithm, issuer, audience and times are checked before any key is needed, so a token that
//      fails one of them never waits for a provider.
//   2. Only the provider's key set supplies keys. The headers `jwk`, `jku`, `x5u` and `x5c` are ignored.
//   3. No error repeats a part of the token. Errors of jose hold its claims, so they are never a cause.

import type * as Jose from 'jose';
import { providerName, type ProviderRecord, type ProviderTable } from '../../contracts/roles.ts';
import { S3Error, validationError } from '../../contracts/s3-errors.ts';
import {
  WEB_IDENTITY_TOKEN_CHARS_MAX,
  type VerifyWebIdentity,
  type WebIdentity,
} from '../../contracts/web-identity.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { ProviderConnections } from './provider-connections.ts';
import type { JsonObject } from './provider-http.ts';

export const CLOCK_TOLERANCE_SECONDS = 30;
export const ALGORITHMS = [
  ...['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'],
  ...['ES256', 'ES384', 'ES512', 'EdDSA', 'Ed25519'],
];
/** The limit of OpenID Connect. */
const SUBJECT_CHARS_MAX = 255;
const AUDIENCE_CHARS_MAX = 255;
/** Google documents that its tokens have the issuer with or without the scheme. */
const GOOGLE = 'accounts.google.com';
/** How many keys are tried for a token that names none. */
const CANDIDATE_KEYS_MAX = 8;

interface Parts {
  readonly providers: Pick<ProviderTable, 'get'>;
  readonly connections: ProviderConnections;
  readonly clock: Pick<Clock, 'nowMs'>;
}

/** A token that has only been decoded. */
interface Decoded {
  readonly text: string;
  readonly namesKey: boolean;
  readonly claims: JsonObject;
}

type SignatureCheck = 'valid' | 'invalid' | 'unknown-key';

let loadedJose: Promise<typeof Jose> | undefined;

/** A node that verifies no token never loads the library. */
function loadJose(): Promise<typeof Jose> {
  return (loadedJose ??= import('jose'));
}

export class TokenVerifier {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  readonly verifyWebIdentity: VerifyWebIdentity = async (token, account, beforeWaiting) => {
    const decoded = await decode(token);
    const { iss } = decoded.claims;
    const provider =
      typeof iss === 'string' ? this.#parts.providers.get(account, providerName(iss)) : undefined;
    if (provider === undefined) throw unknownIssuer();
    return this.#verify(decoded, provider, provider.audiences, beforeWaiting);
  };

  /** Verifies the ID token that a provider has issued to a client. */
  async verifyIdToken(token: string, provider: ProviderRecord, clientId: string): Promise<WebIdentity> {
    return this.#verify(await decode(token), provider, [clientId]);
  }

  async #verify(
    { text, namesKey, claims }: Decoded,
    provider: ProviderRecord,
    audiences: readonly string[],
    beforeWaiting?: () => void,
  ): Promise<WebIdentity> {
    checkIssuer(claims, provider);
    const identity = {
      provider,
      audience: audienceOf(claims, audiences),
      subject: subjectOf(claims),
      claims,
    };
    checkTimes(claims, this.#parts.clock.nowMs() / 1000);
    const { keys } = this.#parts.connections.of(provider);
    const known = await keys.get(beforeWaiting);
    let outcome = await checkSignature(text, known);
    if (outcome === 'unknown-key' || (outcome === 'invalid' && !namesKey)) {
      const latest = await keys.getLatest(beforeWaiting);
      if (latest !== known) outcome = await checkSignature(text, latest);
    }
    if (outcome === 'unknown-key') throw invalidToken("The provider's key set has no key for the token.");
    if (outcome === 'invalid') throw invalidToken('The signature of the token is not valid.');
    return identity;
  }
}

async function decode(token: string): Promise<Decoded> {
  if (token.length > WEB_IDENTITY_TOKEN_CHARS_MAX)
    throw validationError(`The token has more than ${WEB_IDENTITY_TOKEN_CHARS_MAX} characters.`);
  const { decodeJwt, decodeProtectedHeader } = await loadJose();
  // SDKs send the content of a token file with its line break.
  const text = token.trim();
  let header: Jose.ProtectedHeaderParameters, claims: JsonObject;
  try {
    [header, claims] = [decodeProtectedHeader(text), decodeJwt(text)];
  } catch {
    throw invalidToken('The token is not a signed JSON Web Token.');
  }
  if (!ALGORITHMS.includes(header.alg ?? ''))
    throw invalidToken(`The token must be signed with one of ${ALGORITHMS.join(', ')}.`);
  if (header.crit !== undefined) throw invalidToken('The token requires a JOSE extension (crit).');
  return { text, namesKey: header.kid !== undefined, claims };
}

function checkIssuer({ iss }: JsonObject, { issuer }: ProviderRecord): void {
  if (iss === issuer || (iss === GOOGLE && issuer === `https://${GOOGLE}`)) return;
  throw invalidToken(
    'The issuer of the token differs from that of the provider in its scheme or last slash. Register it exactly as in the iss claim.',
  );
}

/**
 * As at AWS, the audience is the client in `azp`, and `aud` only without it. Unlike at AWS, a token for a
 * registered `aud` is also accepted if its client is not registered.
 */
function audienceOf({ aud, azp }: JsonObject, accepted: readonly string[]): string {
  const registered = [azp, aud].flat().find((one) => typeof one === 'string' && accepted.includes(one));
  if (typeof registered !== 'string')
    throw invalidToken(
      'Incorrect token audience: neither its azp nor its aud is registered for the provider.',
    );
  const audience = azp ?? registered;
  if (typeof audience === 'string' && audience.length <= AUDIENCE_CHARS_MAX) return audience || registered;
  throw invalidToken(`The azp claim must be a text of at most ${AUDIENCE_CHARS_MAX} characters.`);
}

function subjectOf({ sub }: JsonObject): string {
  if (typeof sub === 'string' && sub !== '' && sub.length <= SUBJECT_CHARS_MAX) return sub;
  throw invalidToken(`The token needs a sub claim of 1 to ${SUBJECT_CHARS_MAX} characters.`);
}

function checkTimes({ exp, nbf = 0 }: JsonObject, nowSeconds: number): void {
  if (typeof exp !== 'number' || typeof nbf !== 'number')
    throw invalidToken('The token needs an exp claim, and exp and nbf must be numbers.');
  if (exp <= nowSeconds - CLOCK_TOLERANCE_SECONDS)
    throw new S3Error('ExpiredTokenException', 'The token has expired. Get a new one from the provider.');
  if (nbf > nowSeconds + CLOCK_TOLERANCE_SECONDS)
    throw invalidToken('The token is not valid yet. Compare the clocks of the provider and the store.');
}

async function checkSignature(token: string, keys: Jose.CompactVerifyGetKey): Promise<SignatureCheck> {
  const { compactVerify, errors } = await loadJose();
  try {
    await compactVerify(token, keys, { algorithms: ALGORITHMS });
    return 'valid';
  } catch (error) {
    if (error instanceof errors.JWKSNoMatchingKey) return 'unknown-key';
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) return 'invalid';
    let tried = 0;
    for await (const key of error) {
      if ((await checkSignature(token, () => key)) === 'valid') return 'valid';
      if ((tried += 1) === CANDIDATE_KEYS_MAX) break;
    }
    return 'invalid';
  }
}

function unknownIssuer(): S3Error {
  return invalidToken("No OpenID Connect provider of the role's account has the issuer of the token.");
}

function invalidToken(message: string): S3Error {
  return new S3Error('InvalidIdentityToken', message);
}
