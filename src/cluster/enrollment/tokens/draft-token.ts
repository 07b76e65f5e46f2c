// Generates a join token from the cluster key, together with the request that registers it.

import type { RequestOf } from '../../../contracts/operations.ts';
import { s3AuthorityPem } from '../../../net/pki/s3-authority.ts';
import type { Random } from '../../../base/platform/random.ts';
import { fingerprintOf } from '../join-protocol.ts';
import { digestOf, newTokenSecret, tokenKeyOf, type JoinToken } from './join-token.ts';

export interface TokenDraft {
  /** The reply to `request` supplies the endpoints. */
  readonly token: Omit<JoinToken, 'endpoints'>;
  /** Contains no secret. */
  readonly request: RequestOf<'AdminCreateJoinToken'>;
}

export async function draftToken(
  clusterKey: Uint8Array,
  expiresMs: number,
  random: Random,
  uses = 1,
): Promise<TokenDraft> {
  const secret = newTokenSecret(random, expiresMs);
  const caSha256 = fingerprintOf(await s3AuthorityPem(clusterKey));
  const digest = digestOf({ ...secret, uses }, tokenKeyOf(clusterKey));
  return {
    token: { ...secret, caSha256 },
    request: { id: secret.id, digest, ca_sha256: caSha256, expires_ms: expiresMs, ...(uses > 1 && { uses }) },
  };
}
