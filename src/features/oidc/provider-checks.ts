// Runs the checks of `predastore oidc test`. They bypass the caches and report what the provider answers.

import { namesProvider } from '../../auth/policy/trust-policy.ts';
import { trustStatementsOf } from '../../auth/policy/trust.ts';
import type { SecretCipher } from '../../auth/secret-cipher.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { providerArn, type ProviderRecord, type RoleRecord, type RoleTable } from '../../contracts/roles.ts';
import type { Random } from '../../base/platform/random.ts';
import {
  createOAuthClient,
  endpointErrorOf,
  failureOf,
  hasSignIn,
  type OAuthClient,
} from './oauth-client.ts';
import { fetchDiscovery, fetchKeySet, type Discovery } from './provider-connections.ts';
import { ProviderHttp, reasonOf, type HttpParts } from './provider-http.ts';

type Check = ReplyOf<'AdminTestOidcProvider'>['checks'][number];
type Finding = Omit<Check, 'name'>;

export interface CheckParts extends HttpParts {
  readonly roles: Pick<RoleTable, 'list'>;
  readonly cipher: SecretCipher;
  readonly random: Random;
}

const DETAIL_CHARS_MAX = 2048;

export async function checkProvider(record: ProviderRecord, parts: CheckParts): Promise<Check[]> {
  const http = new ProviderHttp(record, parts);
  let discovery: Promise<Discovery> | undefined;
  const discover = (): Promise<Discovery> => (discovery ??= fetchDiscovery(http, record));
  const checks = [check('keys', () => checkKeys(http, record, discover))];
  if (hasSignIn(record) || (record.keys ?? record.jwksUrl) === undefined) {
    const found = async (): Promise<Finding> => ({
      ok: true,
      detail: `it names the issuer ${(await discover()).issuer}`,
    });
    checks.unshift(check('discovery', found));
  }
  if (hasSignIn(record)) {
    const client = async (): Promise<OAuthClient> =>
      createOAuthClient(record, { http, discovery: await discover(), cipher: parts.cipher });
    checks.push(check('client', async () => checkClient(await client(), parts.random)));
  }
  return Promise.all([...checks, check('roles', () => checkRoles(record, parts.roles.list()))]);
}

async function check(name: Check['name'], run: () => Finding | Promise<Finding>): Promise<Check> {
  try {
    const { ok, detail } = await run();
    return { name, ok, detail: detail.slice(0, DETAIL_CHARS_MAX) };
  } catch (error) {
    return { name, ok: false, detail: reasonOf(error) };
  }
}

async function checkKeys(
  http: ProviderHttp,
  record: ProviderRecord,
  discover: () => Promise<Discovery>,
): Promise<Finding> {
  const { keys } = await fetchKeySet(http, record, discover);
  const names = keys.map(({ kid, kty }) => `${typeof kid === 'string' ? kid : 'unnamed'} (${String(kty)})`);
  const source =
    record.keys === undefined ? 'the provider publishes' : 'nothing was fetched; the static set has';
  return { ok: keys.length > 0, detail: `${source} ${names.join(', ') || 'no usable signing key'}` };
}

/** Sends a code that cannot be valid. A provider that accepts the client answers `invalid_grant`. */
async function checkClient(client: OAuthClient, random: Random): Promise<Finding> {
  const { library, configuration } = client;
  const code = random.bytes(32).toString('base64url');
  const request = { code, code_verifier: code, redirect_uri: 'https://console.invalid/' };
  try {
    library.buildAuthorizationUrl(configuration, {});
    await library.genericGrantRequest(configuration, 'authorization_code', request);
    return { ok: false, detail: 'the token endpoint accepted an invalid code' };
  } catch (error) {
    if (endpointErrorOf(client, error) !== 'invalid_grant')
      return { ok: false, detail: failureOf(client, error) };
    return { ok: true, detail: 'the token endpoint refused a test code, but not the client id or secret' };
  }
}

function checkRoles(record: ProviderRecord, roles: readonly RoleRecord[]): Finding {
  const arn = providerArn(record);
  const trusts = (role: RoleRecord): boolean =>
    role.account === record.account &&
    trustStatementsOf(role).some((one) => one.effect === 'Allow' && namesProvider(one, record));
  const trusting = roles.filter(trusts).map(({ name }) => name);
  const mapped = new Set(record.console?.roles.map(({ role }) => role));
  const unusable = [...mapped].filter((role) => !trusting.includes(role));
  if (unusable.length > 0)
    return {
      ok: false,
      detail: `these mapped roles are missing or do not trust ${arn}: ${unusable.join(', ')}`,
    };
  return {
    ok: true,
    detail: trusting.length === 0 ? 'no role trusts it yet' : `trusted by ${trusting.join(', ')}`,
  };
}
