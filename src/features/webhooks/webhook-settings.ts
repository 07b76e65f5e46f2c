// Applies an operator's settings to the record of a webhook. It validates them and encrypts the secrets.

import type { SecretCipher } from '../../auth/secret-cipher.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import { WEBHOOK_SECRETS_MAX, type WebhookRecord } from '../../contracts/webhooks.ts';
import { checkCaCertificates } from '../../net/outbound/ca-setting.ts';
import type { Random } from '../../base/platform/random.ts';
import { secretName } from './endpoint.ts';
import { isSecret } from './signature.ts';

export type Settings = Omit<RequestOf<'AdminSetWebhook'>, 'name' | 'rotate_secret'>;

interface Encryption {
  readonly cipher: SecretCipher;
  readonly random: Random;
}

/** Throws InvalidRequest, with a message that repeats neither a secret nor the URL. */
export function withSettings(
  before: WebhookRecord,
  settings: Settings,
  encryption: Encryption,
): WebhookRecord {
  const { ca: oldCa, token: _token, ...kept } = before;
  const { url = before.url, accounts = before.accounts, unset = [] } = settings;
  const both = unset.find((name) => name in settings);
  if (both !== undefined) throw invalidRequest(`The request both sets and unsets ${both}. Choose one.`);
  const ca = unset.includes('ca') ? undefined : (settings.ca ?? oldCa);
  const token = tokenOf(before, settings, encryption);
  checkEndpoint(url, ca);
  return {
    ...kept,
    url,
    accounts: [...new Set(accounts)],
    secrets: secretsOf(before, settings, encryption),
    ...(ca !== undefined && { ca }),
    ...(token !== undefined && { token }),
  };
}

function checkEndpoint(url: string, ca: string | undefined): void {
  const parsed = URL.canParse(url) ? new URL(url) : undefined;
  if (parsed?.protocol !== 'https:' && parsed?.protocol !== 'http:')
    throw invalidRequest('The URL is not valid. Write it like https://HOST/PATH or http://HOST:PORT/PATH.');
  if (parsed.username + parsed.password !== '')
    throw invalidRequest('The URL contains a user name or password. Remove it, and use a bearer token.');
  if (parsed.hash !== '') throw invalidRequest('The URL has a fragment (#), which is never sent. Remove it.');
  if (ca === undefined) return;
  if (parsed.protocol === 'http:')
    throw invalidRequest('A CA certificate has no effect on an http URL. Use https, or remove the CA.');
  checkCaCertificates(ca);
}

function tokenOf(
  before: WebhookRecord,
  settings: Settings,
  { cipher, random }: Encryption,
): string | undefined {
  const { bearer_token: token, unset = [] } = settings;
  if (token === undefined) return unset.includes('bearer_token') ? undefined : before.token;
  if (!/^[!-~]+$/.test(token))
    throw invalidRequest('The bearer token may contain only printable ASCII characters, and no spaces.');
  return cipher.encrypt(secretName(before, 'token'), token, random);
}

/** A new secret comes first. Repeating a request with the same secret changes nothing. */
function secretsOf(before: WebhookRecord, settings: Settings, encryption: Encryption): readonly string[] {
  const { cipher, random } = encryption;
  const { secret, unset = [] } = settings;
  const name = secretName(before, 'secret');
  if (secret !== undefined && !isSecret(secret))
    throw invalidRequest(
      'A signing secret is whsec_ followed by the base64 of 24 to 64 random bytes. Omit it to have one generated.',
    );
  const others = before.secrets.filter((old) => secret === undefined || cipher.decrypt(name, old) !== secret);
  const all = secret === undefined ? others : [cipher.encrypt(name, secret, random), ...others];
  if (unset.includes('old_secrets')) return all.slice(0, 1);
  if (all.length <= WEBHOOK_SECRETS_MAX) return all;
  throw invalidRequest(
    `A webhook has at most ${WEBHOOK_SECRETS_MAX} signing secrets. Once the receiver has the newest, run \`predastore webhook set ${before.name} --drop-old-secrets\`.`,
  );
}
