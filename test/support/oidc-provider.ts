// A real OpenID Connect provider (the package `oidc-provider`) on loopback, with TLS and a login page.
//
// The login page has the field `login` and the buttons "Sign in" and "Cancel". It asks for no password.

import { execFileSync } from 'node:child_process';
import { createHash, generateKeyPairSync, randomBytes, type KeyObject } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { SignJWT, type JWK, type JWTHeaderParameters } from 'jose';
import type Provider from 'oidc-provider';
import { joinHostPort } from '../../src/base/core/host-port.ts';
import { fetchText, type HttpOptions, type TextResponse } from '../../src/net/outbound/http.ts';

const library = await withoutWarnings(() => import('oidc-provider'));

export interface TestProviderOptions {
  /** A loopback address. */
  readonly host?: string;
  /** The path of the issuer, such as `/realms/test`. */
  readonly path?: string;
  /** The groups of each user. */
  readonly users?: Readonly<Record<string, readonly string[]>>;
  /** Userinfo has the groups in both cases. */
  readonly groupsInIdToken?: boolean;
}

interface SigningKey {
  readonly kid: string;
  readonly privateKey: KeyObject;
  readonly publicKey: KeyObject;
}

const USERS = { alice: ['readers', 'writers'], bob: ['readers'], carol: [] };
/** `login` stops at this redirect, so nothing has to listen there. */
const TOKEN_REDIRECT_URI = 'https://127.0.0.1/callback';
const FORM = { 'content-type': 'application/x-www-form-urlencoded' };
const LOGIN_PAGE = `<!doctype html><html lang="en"><title>Test provider</title><form method="post">
<label>User <input name="login"></label><button>Sign in</button><button name="cancel" value="1">Cancel</button>
</form></html>`;

export class TestOidcProvider {
  readonly clientId = 'predastore';
  /** A second client, which has no secret. */
  readonly publicClientId = 'predastore-public';
  readonly clientSecret = randomBytes(24).toString('base64url');
  /** Its self-signed certificate in PEM format. */
  readonly ca: string;
  /** The paths that it has received, without queries. */
  readonly requests: string[] = [];
  /** Returns true if it answers the request by itself, or never. */
  intercept: (path: string, response: ServerResponse) => boolean = () => false;
  readonly #options: Required<TestProviderOptions>;
  readonly #server: Server;
  readonly #redirectUris = [TOKEN_REDIRECT_URI];
  /** The newest one is first, and signs. */
  #keys: readonly [SigningKey, ...SigningKey[]] = [newKey()];
  #provider: Promise<Provider> | undefined;
  #port = 0;

  constructor(options: TestProviderOptions = {}) {
    this.#options = { host: '127.0.0.1', path: '', users: USERS, groupsInIdToken: true, ...options };
    const pem = selfSigned(this.#options.host);
    this.ca = pem.slice(pem.indexOf('-----BEGIN CERTIFICATE'));
    this.#server = createServer({ key: pem, cert: this.ca }, (request, response) => {
      this.#handle(request, response).catch((error: unknown) => response.writeHead(500).end(String(error)));
    });
  }

  get issuer(): string {
    return `https://${joinHostPort({ host: this.#options.host, port: this.#port })}${this.#options.path}`;
  }

  /** The published keys, as the text of a JSON Web Key Set. */
  get jwks(): string {
    return JSON.stringify({ keys: this.#keys.map(({ kid, publicKey }) => jwkOf(kid, publicKey)) });
  }

  /** After `stop` it listens on the same port again. */
  async start(): Promise<this> {
    await once(this.#server.listen(this.#port, this.#options.host), 'listening');
    this.#port = (this.#server.address() as AddressInfo).port;
    return this;
  }

  async stop(): Promise<void> {
    if (!this.#server.listening) return;
    const closed = once(this.#server.close(), 'close');
    this.#server.closeAllConnections();
    await closed;
  }

  /** Registers redirect URIs for both clients. Like `rotateKey`, it ends the logins in progress. */
  allowRedirect(...uris: readonly string[]): void {
    this.#redirectUris.push(...uris);
    this.#provider = undefined;
  }

  /** Signs with a new key from now on. The old keys stay published unless they are withdrawn. */
  rotateKey({ withdraw = false } = {}): void {
    this.#keys = [newKey(), ...(withdraw ? [] : this.#keys)];
    this.#provider = undefined;
  }

  /** Signs a valid token for alice with these changes. An undefined claim is left out. */
  sign(claims: Record<string, unknown> = {}, header: Partial<JWTHeaderParameters> = {}): Promise<string> {
    const [{ kid, privateKey }] = this.#keys;
    const iat = Math.floor(Date.now() / 1000);
    return new SignJWT({
      iss: this.issuer,
      aud: this.clientId,
      sub: 'alice',
      iat,
      exp: iat + 3600,
      ...claims,
    })
      .setProtectedHeader({ alg: 'RS256', kid, ...header })
      .sign(privateKey);
  }

  /** Gets an ID token from the token endpoint, through the authorization code flow. */
  async idToken(user = 'alice'): Promise<string> {
    const verifier = randomBytes(32).toString('base64url');
    const client = { client_id: this.clientId, redirect_uri: TOKEN_REDIRECT_URI };
    const query = new URLSearchParams({
      ...client,
      response_type: 'code',
      scope: 'openid profile email',
      code_challenge: createHash('sha256').update(verifier).digest('base64url'),
      code_challenge_method: 'S256',
    });
    const callback = await this.login(`${this.issuer}/auth?${query.toString()}`, user);
    const body = new URLSearchParams({
      ...client,
      client_secret: this.clientSecret,
      grant_type: 'authorization_code',
      code: callback.searchParams.get('code') ?? '',
      code_verifier: verifier,
    }).toString();
    const answer = await this.#send(new URL(`${this.issuer}/token`), { method: 'POST', headers: FORM, body });
    if (answer.status !== 200) throw new Error(`the token endpoint answered ${answer.text}`);
    return (JSON.parse(answer.text) as { id_token: string }).id_token;
  }

  /** Logs in like a browser, or cancels without a user. Returns the URL that the provider redirects to. */
  async login(authorizationUrl: string, user: string | undefined): Promise<URL> {
    const cookies = new Map<string, string>();
    let url = new URL(authorizationUrl);
    while (url.origin === new URL(this.issuer).origin) {
      const headers = { ...FORM, cookie: [...cookies.values()].join('; ') };
      const body = new URLSearchParams(user === undefined ? { cancel: '1' } : { login: user }).toString();
      const form = url.pathname.includes('/login/') && { method: 'POST', body };
      const answer = await this.#send(url, { headers, ...form });
      for (const line of answer.headers['set-cookie'] ?? [])
        cookies.set(line.slice(0, line.indexOf('=')), line.slice(0, line.indexOf(';')));
      if (answer.headers.location === undefined) throw new Error(`the login ended with ${answer.text}`);
      url = new URL(answer.headers.location, url);
    }
    return url;
  }

  #send(url: URL, options: HttpOptions): Promise<TextResponse> {
    return fetchText(url, { ...options, ca: this.ca, agent: false }, 1024 * 1024);
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const originalUrl = request.url ?? '';
    const url = originalUrl.slice(this.#options.path.length);
    const [path = ''] = url.split('?', 1);
    this.requests.push(path);
    if (this.intercept(path, response)) return;
    this.#provider ??= withoutWarnings(() => new library.Provider(this.issuer, this.#configuration()));
    const provider = await this.#provider;
    // The package finds the path that it is mounted at by comparing these two.
    Object.assign(request, { originalUrl, url });
    if (!path.startsWith('/login/')) await provider.callback()(request, response);
    else if (request.method === 'POST') await finishLogin(provider, request, response);
    else response.writeHead(200, { 'content-type': 'text/html' }).end(LOGIN_PAGE);
  }

  #configuration(): object {
    const { path, users, groupsInIdToken } = this.#options;
    const claimsOf = (sub: string, use: string): object => ({
      sub,
      preferred_username: sub,
      email: `${sub}@example.org`,
      realm_access: { roles: [`role of ${sub}`] },
      ...((groupsInIdToken || use === 'userinfo') && { groups: users[sub] ?? [] }),
    });
    const redirects = { redirect_uris: this.#redirectUris };
    return {
      clients: [
        { ...redirects, client_id: this.clientId, client_secret: this.clientSecret },
        { ...redirects, client_id: this.publicClientId, token_endpoint_auth_method: 'none' },
      ],
      jwks: { keys: this.#keys.map(({ kid, privateKey }) => jwkOf(kid, privateKey)) },
      claims: {
        openid: ['sub'],
        profile: ['preferred_username', 'groups', 'realm_access'],
        email: ['email'],
      },
      conformIdTokenClaims: false,
      findAccount: (_: unknown, accountId: string) => ({
        accountId,
        claims: (use: string) => claimsOf(accountId, use),
      }),
      features: { devInteractions: { enabled: false } },
      interactions: { url: (_: unknown, { uid }: { uid: string }) => `${path}/login/${uid}` },
      pkce: { required: () => true },
      cookies: { keys: [this.clientSecret] },
      ttl: { AccessToken: 3600, Grant: 3600, IdToken: 3600, Interaction: 3600, Session: 3600 },
    };
  }
}

/** The package warns of Node.js 20, on which it works, and that it keeps its state in memory, as tests want. */
async function withoutWarnings<T>(work: () => T | Promise<T>): Promise<T> {
  const { warn } = console;
  console.warn = () => undefined;
  try {
    return await work();
  } finally {
    console.warn = warn;
  }
}

async function finishLogin(
  provider: Provider,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const form = new URLSearchParams(await text(request));
  if (form.has('cancel')) return provider.interactionFinished(request, response, { error: 'access_denied' });
  const { params } = await provider.interactionDetails(request, response);
  const accountId = form.get('login') ?? '';
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  const result = { login: { accountId }, consent: { grantId: await grant.save() } };
  return provider.interactionFinished(request, response, result);
}

function newKey(): SigningKey {
  return { kid: randomBytes(8).toString('hex'), ...generateKeyPairSync('rsa', { modulusLength: 2048 }) };
}

function jwkOf(kid: string, key: KeyObject): JWK {
  return { ...key.export({ format: 'jwk' }), kid, use: 'sig' };
}

/** Returns the key, followed by the certificate. */
function selfSigned(host: string): string {
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-keyout', '-'];
  const names = ['-subj', '/CN=test provider', '-addext', `subjectAltName=IP:${host}`];
  return execFileSync('openssl', ['req', '-x509', '-days', '2', ...key, ...names], {
    stdio: 'pipe',
  }).toString();
}
