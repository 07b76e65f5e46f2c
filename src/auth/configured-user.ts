// Binds a key that a tenant created to the entry of the configuration file that is its user. The key ends
// when the entry is removed or gets another secret, which is how an operator revokes a configured key.

import { hash } from 'node:crypto';
import type { AccessKeyRecord } from '../contracts/records.ts';
import type { Random } from '../base/platform/random.ts';
import type { ConfiguredCredentials, Credential } from './credentials.ts';
import type { SecretCipher } from './secret-cipher.ts';

/**
 * The `userSecret` of this entry's keys. It is encrypted, so that a backup cannot be used to test guesses of
 * the secret.
 */
export function encryptUserSecret(entry: Credential, cipher: SecretCipher, random: Random): string {
  return cipher.encrypt(entry.principalArn, digestOf(entry), random);
}

export function hasConfiguredUser(
  { derived }: AccessKeyRecord,
  { configured, cipher }: { readonly configured: ConfiguredCredentials; readonly cipher: SecretCipher },
): boolean {
  if (derived?.userSecret === undefined) return false;
  const entry = configured.find(derived.user);
  return entry !== undefined && cipher.decrypt(entry.principalArn, derived.userSecret) === digestOf(entry);
}

function digestOf({ secretAccessKey }: Credential): string {
  return hash('sha256', secretAccessKey, 'base64url');
}
