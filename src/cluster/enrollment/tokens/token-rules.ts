// The rules for adding, using, revoking and removing join tokens, as pure functions on their record.
//
// Invariants:
//   1. One machine uses a token. Only that machine may repeat its request, until its node has started or the
//      token has expired or was revoked.
//   2. An allocated node id is higher than every id that was allocated before or is known to the cluster.

import {
  JOIN_TOKEN_TTL_MS_MAX,
  JOIN_TOKENS_MAX,
  OPEN_JOIN_TOKENS_MAX,
  type JoinClaim,
  type JoinTokensRecord,
  type StoredJoinToken,
} from '../../../contracts/join-tokens.ts';
import { invalidRequest } from '../../../contracts/s3-errors.ts';
import { NODE_ID_MAX } from '../../../base/core/ids.ts';
import { DAY_MS } from '../../../base/platform/clock.ts';

const KEPT_AFTER_EXPIRY_MS = 7 * DAY_MS;
/** The caller computes the expiry time with its own clock. */
const CLOCK_SKEW_MS_MAX = 60_000;
export const CREATE_ANOTHER = 'Run `predastore token create` on a node for a new one.';

export type TokenState = 'open' | 'used' | 'revoked' | 'expired';

/** A machine that presents a token. */
export interface Applicant extends Pick<JoinClaim, 'host' | 'peerId' | 'retryDigest'> {
  readonly tokenId: string;
}

export interface ClusterFacts {
  readonly nowMs: number;
  /** The ids in the layout, the ring, the member records and the file, and those of removed nodes. */
  readonly knownIds: readonly number[];
  /** Whether the node of a claim has started, or was removed. */
  readonly hasStarted: (claim: JoinClaim) => boolean;
}

export function stateOf({ revokedMs, claim, expiresMs }: StoredJoinToken, nowMs: number): TokenState {
  if (revokedMs !== undefined) return 'revoked';
  if (claim !== undefined) return 'used';
  return nowMs >= expiresMs ? 'expired' : 'open';
}

/** Returns `record` itself if there is nothing to remove. */
export function withoutOldTokens(record: JoinTokensRecord, nowMs: number): JoinTokensRecord {
  const tokens = record.tokens.filter(({ expiresMs }) => nowMs < expiresMs + KEPT_AFTER_EXPIRY_MS);
  return tokens.length === record.tokens.length ? record : { ...record, tokens };
}

export function withToken(record: JoinTokensRecord, token: StoredJoinToken): JoinTokensRecord {
  const nowMs = token.createdMs;
  const same = record.tokens.find(({ id }) => id === token.id);
  if (same?.digest === token.digest) return record;
  if (same !== undefined)
    throw invalidRequest(`there is a token with the id ${token.id} already. Try again.`);
  if (token.expiresMs <= nowMs || token.expiresMs > nowMs + JOIN_TOKEN_TTL_MS_MAX + CLOCK_SKEW_MS_MAX) {
    const times = `at ${timeText(token.expiresMs)}, but the node's clock says ${timeText(nowMs)}`;
    throw invalidRequest(`the token would expire ${times}. Check --ttl and the clocks.`);
  }
  const { tokens } = withoutOldTokens(record, nowMs);
  const ended = tokens.filter((one) => stateOf(one, nowMs) !== 'open');
  if (tokens.length - ended.length >= OPEN_JOIN_TOKENS_MAX)
    throw invalidRequest(
      `${OPEN_JOIN_TOKENS_MAX} tokens are open. Revoke one with \`predastore token revoke ID\`.`,
    );
  const dropped = ended.slice(0, Math.max(0, tokens.length + 1 - JOIN_TOKENS_MAX));
  return { ...record, tokens: [...tokens.filter((one) => !dropped.includes(one)), token] };
}

export function withRevoked(record: JoinTokensRecord, id: string, nowMs: number): JoinTokensRecord {
  const token = record.tokens.find((one) => one.id === id);
  if (token === undefined || token.revokedMs !== undefined) return record;
  return withReplaced(record, { ...token, revokedMs: nowMs });
}

/** Uses up a token and allocates a node id. Throws `InvalidRequest` with the cause and the remedy. */
export function withClaim(
  record: JoinTokensRecord,
  { tokenId, ...machine }: Applicant,
  facts: ClusterFacts,
): JoinTokensRecord {
  const token = record.tokens.find(({ id }) => id === tokenId);
  if (token === undefined) throw invalidRequest(`the cluster no longer has this token. ${CREATE_ANOTHER}`);
  requireUsable(token, machine.retryDigest, facts);
  // A repeated request keeps its id, unless a node with a configuration file has taken it meanwhile.
  const earlier = token.claim?.node;
  const isKept = earlier !== undefined && !facts.knownIds.includes(earlier);
  const node = isKept ? earlier : Math.max(record.lastNodeId, ...facts.knownIds) + 1;
  if (node > NODE_ID_MAX) {
    const remedy = 'Add this machine with a configuration file and an unused id.';
    throw invalidRequest(`node ${NODE_ID_MAX} exists or has existed, so no higher id is left. ${remedy}`);
  }
  const claimed = withReplaced(record, { ...token, claim: { ...machine, node, claimedMs: facts.nowMs } });
  return { ...claimed, lastNodeId: Math.max(record.lastNodeId, node) };
}

function requireUsable(
  { claim, revokedMs, expiresMs }: StoredJoinToken,
  retryDigest: string,
  { nowMs, hasStarted }: ClusterFacts,
): void {
  if (revokedMs !== undefined)
    throw invalidRequest(`the token was revoked at ${timeText(revokedMs)}. ${CREATE_ANOTHER}`);
  if (claim !== undefined && (claim.retryDigest !== retryDigest || hasStarted(claim))) {
    const user = `node ${claim.node} (${claim.host}) at ${timeText(claim.claimedMs)}`;
    throw invalidRequest(`the token was already used by ${user}. ${CREATE_ANOTHER}`);
  }
  if (nowMs >= expiresMs)
    throw invalidRequest(`the token expired at ${timeText(expiresMs)}. ${CREATE_ANOTHER}`);
}

function withReplaced(record: JoinTokensRecord, token: StoredJoinToken): JoinTokensRecord {
  return { ...record, tokens: record.tokens.map((one) => (one.id === token.id ? token : one)) };
}

export function timeText(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/\.\d+Z$/, 'Z');
}
