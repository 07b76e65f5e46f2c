// Declares the record of a cluster's join tokens. All tokens share one record, so that one compare-and-set
// both uses up a token and allocates a node id.

import { count, fields, list, text, type TypeOf } from './stored-fields.ts';

/** Tokens that can still be used. In both limits a reusable token counts once for each of its uses. */
export const OPEN_JOIN_TOKENS_MAX = 64;
/** Including used, revoked and expired tokens, which are kept so that a refusal can name its cause. */
export const JOIN_TOKENS_MAX = 256;
export const JOIN_TOKEN_TTL_MS_MAX = 7 * 86_400_000;
/** The endpoints that a token lists. */
export const JOIN_ENDPOINTS_MAX = 3;

const claimFields = fields(
  {
    node: count,
    host: text,
    /** The public key of the node. */
    peerId: text,
    /** The SHA-256 of a secret of the machine, with which it may repeat its request. */
    retryDigest: text,
    claimedMs: count,
  },
  {},
);

const tokenFields = fields(
  {
    id: text,
    /** An HMAC of the id, the secret and the expiry time, under a key derived from the cluster key. */
    digest: text,
    createdMs: count,
    expiresMs: count,
  },
  {
    revokedMs: count,
    /** The first machine that has used the token. */
    claim: claimFields,
    /** How many machines may use the token, if more than one. The digest covers it. */
    uses: count,
    /** The machines after the first one. */
    laterClaims: list(claimFields),
  },
);

export const joinTokensFields = fields(
  {
    /** The highest node id that a token has allocated; 0 at first. */
    lastNodeId: count,
    /** The oldest first. */
    tokens: list(tokenFields),
  },
  {},
);

export type JoinClaim = TypeOf<typeof claimFields>;
export type StoredJoinToken = TypeOf<typeof tokenFields>;
export type JoinTokensRecord = { readonly v: 1 } & TypeOf<typeof joinTokensFields>;
