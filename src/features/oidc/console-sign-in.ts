// Runs the authorization code flow with PKCE for the console, and maps the user's groups to role names.
//
// Nothing is stored between the two steps: the browser keeps the state, the nonce and the code verifier, so
// any node can finish a sign-in. The tokens of the provider never leave this module.
//
// The authorization URL has only a digest of the nonce. The caller states the nonce in the second step, so a
// stolen code and that URL would otherwise give a session at a provider that ignores PKCE.
//
// Further choices:
//   - A sign-in returns a session for each permitted role. A code works once, so a second step for the choice
//     would need a new kind of token with the same rights.
//   - Each provider has its own redirect URI, because one tenant's provider could otherwise receive the code
//     of another. The `iss` parameter also prevents that, but not every provider sends it.
//   - The console's client id is not an audience unless the operator lists it, so AssumeRoleWithWebIdentity
//     does not accept its ID tokens.
//   - A session names the id of its provider's record, so registering a removed issuer again does not revive
//     it.
//   - Anonymous callers do not learn why a provider failed, because the reason describes the node's network.

import { createHash } from 'node:crypto';
import { claimsAt } from '../../auth/policy/claims.ts';
import type { SecretCipher } from '../../auth/secret-cipher.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { providerArn, type ProviderTable } from '../../contracts/roles.ts';
import { invalidRequest, isS3Error } from '../../contracts/s3-errors.ts';
import type { SignedInUser, WebIdentity } from '../../contracts/web-identity.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { providerUnavailable } from './cached-document.ts';
import {
  createOAuthClient,
  failureOf,
  hasSignIn,
  refusalOf,
  type OAuthClient,
  type SignInProvider,
} from './oauth-client.ts';
import type { ProviderConnections } from './provider-connections.ts';
import { redirectPathOf } from './provider-settings.ts';
import type { TokenVerifier } from './token-verifier.ts';

const RANDOM_BYTES = 32;

interface Parts extends Pick<Runtime, 'clock' | 'logger' | 'random'> {
  readonly providers: Pick<ProviderTable, 'list' | 'catchUp'>;
  readonly connections: ProviderConnections;
  readonly verifier: TokenVerifier;
  readonly cipher: SecretCipher;
}

export class ConsoleSignIn {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async list(): Promise<ReplyOf<'ListSignInProviders'>> {
    const { providers } = this.#parts;
    await providers.catchUp();
    const names = providers.list().flatMap(({ console }) => console?.name ?? []);
    return { providers: names.sort() };
  }

  async start(request: RequestOf<'StartSignIn'>): Promise<ReplyOf<'StartSignIn'>> {
    const provider = this.#find(request.provider);
    const redirectUri = redirectUriOf(provider, request.console_origin);
    const next = (): string => this.#parts.random.bytes(RANDOM_BYTES).toString('base64url');
    const [state, nonce, verifier] = [next(), next(), next()];
    const url = await this.#withClient(provider, ({ library, configuration }) =>
      library.buildAuthorizationUrl(configuration, {
        redirect_uri: redirectUri,
        scope: provider.console.scopes.join(' '),
        state,
        nonce: digestOf(nonce),
        code_challenge: digestOf(verifier),
        code_challenge_method: 'S256',
      }),
    );
    return { url: url.href, state, nonce, code_verifier: verifier };
  }

  async finish(request: RequestOf<'FinishSignIn'>): Promise<SignedInUser> {
    const provider = this.#find(request.provider);
    const callback = callbackOf(request, redirectUriOf(provider, request.console_origin));
    const identity = await this.#parts.connections
      .of(provider)
      .exchanges.run(() =>
        this.#withClient(provider, (client) => this.#exchange(client, provider, callback, request)),
      );
    // An operator may have changed the provider during the exchange.
    const current = this.#find(request.provider);
    if (current.id !== provider.id)
      throw invalidRequest('The provider was replaced meanwhile. Sign in again.');
    // Of several claims with this path, a user may control one.
    const [claim, ...others] = claimsAt(identity.claims, current.console.groupsClaim);
    const groups = others.length === 0 ? [claim].flat() : [];
    const roles = current.console.roles.filter(({ group }) => groups.includes(group)).map(({ role }) => role);
    return { identity, name: displayNameOf(identity), roles: [...new Set(roles)].sort() };
  }

  async #exchange(
    { library, configuration }: OAuthClient,
    provider: SignInProvider,
    callback: URL,
    { state, nonce, code_verifier: pkceCodeVerifier }: RequestOf<'FinishSignIn'>,
  ): Promise<WebIdentity> {
    const { clientId, groupsClaim } = provider.console;
    const expectedNonce = digestOf(nonce);
    const checks = { expectedState: state, expectedNonce, pkceCodeVerifier, idTokenExpected: true };
    const tokens = await library.authorizationCodeGrant(configuration, callback, checks);
    // The library checks the claims of the ID token, but not its signature.
    const identity = await this.#parts.verifier.verifyIdToken(tokens.id_token ?? '', provider, clientId);
    const hasUserInfo = configuration.serverMetadata().userinfo_endpoint !== undefined;
    if (claimsAt(identity.claims, groupsClaim).length > 0 || !hasUserInfo) return identity;
    const userInfo = await library.fetchUserInfo(configuration, tokens.access_token, identity.subject);
    return { ...identity, claims: { ...userInfo, ...identity.claims } };
  }

  async #withClient<T>(provider: SignInProvider, use: (client: OAuthClient) => T | Promise<T>): Promise<T> {
    const { connections, cipher, logger } = this.#parts;
    const { http, discovery } = connections.of(provider);
    const client = await createOAuthClient(provider, { http, discovery: await discovery.get(), cipher });
    try {
      return await use(client);
    } catch (error) {
      const refusal = isS3Error(error) ? error : refusalOf(client, error);
      if (refusal !== undefined) throw refusal;
      const fields = { provider: providerArn(provider), reason: failureOf(client, error) };
      logger.warn('a sign-in to the console failed at the OIDC provider', fields);
      throw providerUnavailable();
    }
  }

  #find(name: string): SignInProvider {
    const all = this.#parts.providers.list().filter(hasSignIn);
    const provider = all.find(({ console }) => console.name === name);
    if (provider === undefined) throw invalidRequest('No provider has this name. Reload the page.');
    // Two operators may have chosen the name at the same moment.
    const path = redirectPathOf(provider.console);
    if (all.some((other) => other !== provider && redirectPathOf(other.console) === path))
      throw invalidRequest('Two providers have this name. Ask an operator to rename one.');
    return provider;
  }
}

function redirectUriOf({ console }: SignInProvider, origin = ''): string {
  if (!URL.canParse(origin)) throw invalidRequest('The Host header is not valid.');
  return new URL(redirectPathOf(console), origin).href;
}

function callbackOf({ callback, state }: RequestOf<'FinishSignIn'>, redirectUri: string): URL {
  const url = URL.canParse(callback, redirectUri) ? new URL(callback, redirectUri) : undefined;
  if (url?.href.split(/[?#]/, 1)[0] === redirectUri && url.searchParams.get('state') === state) return url;
  throw invalidRequest('The response belongs to another sign-in or provider. Sign in again.');
}

function digestOf(secret: string): string {
  return createHash('sha256').update(secret).digest('base64url');
}

function displayNameOf({ claims, subject }: WebIdentity): string {
  const name = [claims['preferred_username'], claims['email']].find(
    (one) => typeof one === 'string' && one !== '',
  );
  return typeof name === 'string' ? name.slice(0, 255) : subject;
}
