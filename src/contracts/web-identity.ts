// The result of verifying an OpenID Connect token, and the limits on providers and tokens.

import type { ProviderRecord } from './roles.ts';

/** The limit of AWS. */
export const WEB_IDENTITY_TOKEN_CHARS_MAX = 20_000;
export const PROVIDER_CA_BYTES_MAX = 32 * 1024;
export const STATIC_KEYS_BYTES_MAX = 64 * 1024;
/** The mappings from groups to roles of one provider. A sign-in returns a session for each matching role. */
export const GROUP_ROLES_MAX = 100;

/** What a provider has stated in a token whose signature, issuer, audience and times are valid. */
export interface WebIdentity {
  readonly provider: ProviderRecord;
  readonly subject: string;
  /** The claim `azp`, or else the first `aud` of the token that is registered for the provider. */
  readonly audience: string;
  readonly claims: Readonly<Record<string, unknown>>;
}

/**
 * Verifies a token against the providers of an account, as the local view has them. It calls `beforeWaiting`
 * before it waits for a provider, so that the caller can release its request slot.
 *
 * It throws `ValidationError`, `InvalidIdentityToken`, `ExpiredTokenException` or `IDPCommunicationError`. No
 * message repeats a part of the token.
 */
export type VerifyWebIdentity = (
  token: string,
  account: string,
  beforeWaiting?: () => void,
) => Promise<WebIdentity>;

/** A user of the console whom a provider has authenticated. */
export interface SignedInUser {
  readonly identity: WebIdentity;
  /** For display. Only the subject identifies the user. */
  readonly name: string;
  /** The names of the roles that the user's groups are mapped to. Their trust policies still apply. */
  readonly roles: readonly string[];
}
