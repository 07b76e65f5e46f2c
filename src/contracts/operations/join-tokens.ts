// Declares the admin operations that create, list and revoke join tokens.

import { operation } from '../declaration.ts';
import { JOIN_ENDPOINTS_MAX, JOIN_TOKENS_MAX, OPEN_JOIN_TOKENS_MAX } from '../join-tokens.ts';
import { integer, list, object, oneOf, text } from '../shape.ts';
import { NODE_ID_MAX } from '../../base/core/ids.ts';

const id = text(16, 'The public part of the token.', '^[0-9a-f]{16}$');
const sha256 = (about: string) => text(64, about, '^[0-9a-f]{64}$');

const uses = integer([1, OPEN_JOIN_TOKENS_MAX], 'How many machines may use the token; default 1.');

const token = object({
  id,
  state: oneOf(['open', 'used', 'revoked', 'expired']),
  created: text(32, 'ISO 8601.'),
  expires: text(32, 'ISO 8601.'),
  node: integer([1, NODE_ID_MAX], 'The first node that has used the token.').optional(),
  address: text(253, 'The address of that node when it joined.').optional(),
  uses: uses.optional(),
  nodes: list(
    OPEN_JOIN_TOKENS_MAX,
    integer([1, NODE_ID_MAX]),
    'The nodes that have used a reusable token.',
  ).optional(),
});

export const adminCreateJoinToken = operation('AdminCreateJoinToken', {
  kind: 'change',
  grantsAccess: true,
  about:
    'Stores the digest of a join token. The caller generates the secret, and needs the cluster key to compute the digest.',
  subject: 's3.admin.createjointoken',
  errors: ['InsufficientStorage', 'InvalidRequest', 'ServiceUnavailable'],
  request: {
    id,
    digest: sha256('The HMAC of the token.'),
    ca_sha256: sha256('The fingerprint of the cluster CA that the token pins.'),
    expires_ms: integer([1, Number.MAX_SAFE_INTEGER], 'Milliseconds since 1970.'),
    uses: uses.optional(),
  },
  reply: {
    endpoints: list(
      [1, JOIN_ENDPOINTS_MAX],
      object({ host: text([1, 253]), port: integer([1, 65_535]) }),
      'The HTTPS endpoints at which a machine can join.',
    ),
  },
});

export const adminJoinTokens = operation('AdminJoinTokens', {
  kind: 'read',
  about: 'Lists the join tokens, including those that ended in the last seven days.',
  subject: 's3.admin.jointokens',
  errors: ['ServiceUnavailable'],
  request: {},
  reply: { tokens: list(JOIN_TOKENS_MAX, token, 'The oldest first.') },
});

export const adminRevokeJoinToken = operation('AdminRevokeJoinToken', {
  kind: 'change',
  withdrawsAccess: true,
  about: 'Revokes a join token. A node that has joined with it stays a member.',
  subject: 's3.admin.revokejointoken',
  errors: ['InsufficientStorage', 'ServiceUnavailable'],
  request: { id },
  reply: { token: token.optional() },
});
