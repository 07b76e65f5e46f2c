// Applies an operator's settings to the record of a provider. It validates them and encrypts the secret.

import type { SecretCipher } from '../../auth/secret-cipher.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import type { ProviderRecord } from '../../contracts/roles.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import { checkCaCertificates } from '../../net/outbound/ca-setting.ts';
import type { Random } from '../../base/platform/random.ts';
import { parseKeySet, type KeySet } from './key-set.ts';
import { isHttpsUrl, reasonOf } from './provider-http.ts';
import { isListedAsPlain } from './public-addresses.ts';
import { repeatedNameIn } from '../../base/core/json-names.ts';

export type Settings = Omit<RequestOf<'AdminSetOidcProvider'>, 'account' | 'issuer'>;
export type ConsoleSettings = NonNullable<ProviderRecord['console']>;

interface Encryption {
  readonly cipher: SecretCipher;
  readonly random: Random;
}

const DEFAULTS: Pick<ConsoleSettings, 'scopes' | 'groupsClaim'> = {
  scopes: ['openid', 'profile', 'email'],
  groupsClaim: 'groups',
};

/** The associated data of the encrypted client secret, which binds it to its provider. */
export function clientSecretName({ id }: ProviderRecord): string {
  return `${id}/client secret`;
}

/**
 * The path of the redirect URI. Each provider has its own, so that one provider cannot make a browser deliver
 * the authorization code of another to it (the mix-up attack of RFC 9700).
 */
export function redirectPathOf({ name }: Pick<ConsoleSettings, 'name'>): string {
  const words = name.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? [];
  return `/-/console/sign-in/${encodeURIComponent(words.join('-'))}`;
}

export function checkIssuer(issuer: string, internalHosts: readonly string[] = []): void {
  const isHttps = issuer.startsWith('https://') && isHttpsUrl(issuer);
  if (!(isHttps || isListedAsPlain(issuer, internalHosts)) || /[^!-~]|[?#*]/.test(issuer))
    throw invalidRequest(
      'The issuer must be an https URL without a query, as in the iss claim of its tokens.',
    );
  if (issuer.includes('/.well-known/'))
    throw invalidRequest(
      'The issuer is not the URL of the discovery document. Remove /.well-known/ and the rest.',
    );
}

/** Throws InvalidRequest, with a message that repeats no secret. */
export function withSettings(before: ProviderRecord, settings: Settings, parts: Encryption): ProviderRecord {
  const { ca: oldCa, keys: oldKeys, jwksUrl: oldUrl, console: _console, ...kept } = before;
  const { audiences = before.audiences, unset = [] } = settings;
  const both = unset.find((name) => name in settings || name in (settings.console ?? {}));
  if (both !== undefined) throw invalidRequest(`The request both sets and unsets ${both}. Choose one.`);
  const valueOf = (name: 'ca' | 'keys' | 'jwks_url', old: string | undefined): string | undefined =>
    unset.includes(name) ? undefined : (settings[name] ?? old);
  const [ca, keys, jwksUrl] = [valueOf('ca', oldCa), valueOf('keys', oldKeys), valueOf('jwks_url', oldUrl)];
  const console = unset.includes('console') ? undefined : consoleOf(before, settings, parts);
  const record = {
    ...kept,
    audiences: [...new Set(audiences)],
    ...(ca !== undefined && { ca }),
    ...(keys !== undefined && { keys }),
    ...(jwksUrl !== undefined && { jwksUrl }),
    ...(console !== undefined && { console }),
  };
  checkKeySource(record);
  if (audiences.length === 0 && console === undefined)
    throw invalidRequest(
      'The provider would accept no token. Give it an audience, or set up console sign-in.',
    );
  return record;
}

function checkKeySource({ issuer, ca, keys, jwksUrl, console }: ProviderRecord): void {
  if (console !== undefined && !isHttpsUrl(issuer))
    throw invalidRequest('Console sign-in sends secrets to the provider, so it needs an https issuer.');
  if (ca !== undefined) checkCaCertificates(ca);
  if (jwksUrl !== undefined && !isHttpsUrl(jwksUrl))
    throw invalidRequest('The JWKS URL must be an https URL without a user name or password.');
  if (keys === undefined) return;
  const repeated = repeatedNameIn(keys);
  if (repeated !== undefined)
    throw invalidRequest(`The key set has the name ${repeated} twice in one object.`);
  if (jwksUrl !== undefined)
    throw invalidRequest('A JWKS URL has no effect with a static key set. Remove one of them.');
  if (ca !== undefined && console === undefined)
    throw invalidRequest(
      'A CA has no effect with a static key set, because nothing is fetched. Remove one of them.',
    );
  if (parseStaticKeys(keys).keys.length === 0)
    throw invalidRequest(
      'The key set has no signing key: RSA of at least 2048 bits, P-256, P-384, P-521 or Ed25519.',
    );
}

function parseStaticKeys(text: string): KeySet {
  try {
    return parseKeySet(text);
  } catch (error) {
    throw invalidRequest(
      `The static keys are unusable: ${reasonOf(error)}. Pass the provider's public JWKS document.`,
    );
  }
}

function consoleOf(
  record: ProviderRecord,
  settings: Settings,
  parts: Encryption,
): ConsoleSettings | undefined {
  if (settings.console === undefined && record.console === undefined) return undefined;
  const {
    client_id: clientId,
    groups_claim: groupsClaim,
    client_secret: secret,
    ...given
  } = settings.console ?? {};
  const merged = {
    ...DEFAULTS,
    ...record.console,
    ...given,
    ...(clientId !== undefined && { clientId }),
    ...(groupsClaim !== undefined && { groupsClaim }),
  };
  if (secret !== undefined)
    merged.clientSecret = parts.cipher.encrypt(clientSecretName(record), secret, parts.random);
  if (settings.unset?.includes('client_secret') === true) delete merged.clientSecret;
  return completed(merged);
}

function completed(settings: Partial<ConsoleSettings> & typeof DEFAULTS): ConsoleSettings {
  const { name, clientId, roles, scopes } = settings;
  if (name === undefined || clientId === undefined || roles === undefined)
    throw invalidRequest(
      'Console sign-in needs a display name, a client id and the role of at least one group.',
    );
  if (!/[\p{L}\p{N}]/u.test(name) || /\p{C}/u.test(name))
    throw invalidRequest('The display name needs a letter or digit, and may not contain control characters.');
  return { ...settings, name, clientId, roles, scopes: [...new Set(['openid', ...scopes])] };
}
