// Configures `openid-client` as the console's client at one provider, and maps its errors to ours.
//
// Invariant: an error of the library is never logged and never a cause, because it holds the response of the
// provider, which may contain tokens.

import type * as Library from 'openid-client';
import type { SecretCipher } from '../../auth/secret-cipher.ts';
import type { ProviderRecord } from '../../contracts/roles.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { Discovery } from './provider-connections.ts';
import { reasonOf, type ProviderHttp } from './provider-http.ts';
import { clientSecretName, type ConsoleSettings } from './provider-settings.ts';
import { CLOCK_TOLERANCE_SECONDS } from './token-verifier.ts';

export type SignInProvider = ProviderRecord & { readonly console: ConsoleSettings };

export interface OAuthClient {
  readonly library: typeof Library;
  readonly configuration: Library.Configuration;
}

interface Parts {
  readonly http: ProviderHttp;
  readonly discovery: Discovery;
  readonly cipher: SecretCipher;
}

/** The library's codes for a callback or an ID token that fails one of its checks. */
const FAILED_CHECK = /^OAUTH_(INVALID_RESPONSE|JWT_|JSON_ATTRIBUTE|UNSUPPORTED)/;
/** Registered error codes have this form. Other text of a provider or a caller is not repeated. */
const ERROR_CODE = /^[a-z_]{1,40}$/;

export function hasSignIn(record: ProviderRecord): record is SignInProvider {
  return record.console !== undefined;
}

export async function createOAuthClient(provider: SignInProvider, parts: Parts): Promise<OAuthClient> {
  const library = await import('openid-client');
  const configuration = new library.Configuration(
    // The library checks the type of each member that it uses.
    parts.discovery as Library.ServerMetadata,
    provider.console.clientId,
    { [library.clockTolerance]: CLOCK_TOLERANCE_SECONDS },
    authenticationOf(library, provider, parts),
  );
  configuration[library.customFetch] = async (url, { method, headers, body }) => {
    const form = body instanceof URLSearchParams ? body.toString() : undefined;
    const answer = await parts.http.send(url, { method, headers, body: form });
    const type = { 'content-type': answer.headers['content-type'] ?? '' };
    return new Response(answer.text === '' ? null : answer.text, { status: answer.status, headers: type });
  };
  return { library, configuration };
}

/** Providers disagree about the encoding of Basic credentials, so the form is used where it is offered. */
function authenticationOf(
  library: typeof Library,
  provider: SignInProvider,
  { discovery, cipher }: Parts,
): Library.ClientAuth {
  const { clientSecret } = provider.console;
  if (clientSecret === undefined) return library.None();
  const secret = cipher.decrypt(clientSecretName(provider), clientSecret);
  if (secret === undefined)
    throw invalidRequest('The client secret cannot be decrypted with the key of this cluster. Set it again.');
  const offersForm = [discovery['token_endpoint_auth_methods_supported']]
    .flat()
    .includes('client_secret_post');
  return offersForm ? library.ClientSecretPost(secret) : library.ClientSecretBasic(secret);
}

/** The OAuth error code in the answer of an endpoint, such as `invalid_grant`. */
export function endpointErrorOf({ library }: OAuthClient, error: unknown): string | undefined {
  return error instanceof library.ResponseBodyError ? printable(error.error) : undefined;
}

/** Returns the error for a sign-in that was refused, or undefined if the provider itself has failed. */
export function refusalOf(client: OAuthClient, error: unknown): S3Error | undefined {
  const { AuthorizationResponseError, ClientError } = client.library;
  if (error instanceof AuthorizationResponseError)
    return new S3Error('IDPRejectedClaim', `The provider refused the sign-in (${printable(error.error)}).`);
  if (endpointErrorOf(client, error) === 'invalid_grant')
    return new S3Error('InvalidIdentityToken', 'The authorization code is invalid or used. Sign in again.');
  if (!(error instanceof ClientError) || !FAILED_CHECK.test(error.code ?? '')) return undefined;
  const message = `The response of the provider is not valid: ${reasonOf(error.cause)}. Sign in again.`;
  return new S3Error('InvalidIdentityToken', message);
}

/** Describes a failure for operators. */
export function failureOf(client: OAuthClient, error: unknown): string {
  const code = endpointErrorOf(client, error);
  if (code !== undefined) return `the provider answered ${code}`;
  const cause = error instanceof client.library.ClientError ? error.cause : undefined;
  if (cause instanceof Response) return `${reasonOf(error)} (status ${cause.status})`;
  return reasonOf(cause instanceof PredastoreError ? cause : error);
}

function printable(code: string): string {
  return ERROR_CODE.test(code) ? code : 'an unknown error';
}
