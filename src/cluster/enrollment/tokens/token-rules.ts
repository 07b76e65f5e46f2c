// The rules for adding, using, revoking and removing join tokens, as pure functions on their record.
//
// Invariants:
//   1. At most `uses` machines use a token. Each may repeat its request, until its node has started or the
//      token has expired or was revoked.
//   2. An allocated node id is higher than every id that was allocated before or is known to the cluster.
//   3. A token that was created while the clock was ahead ends when the clock is corrected.

import {
  JOIN_TOKEN_TTL_MS_MAX,
  JOIN_TOKENS_MAX,
  OPEN_JOIN_TOKENS_MAX,
  type JoinClaim,
  type JoinTokensRecord,
  type StoredJoinToken,
} from '../../../contracts/join-tokens.ts';
import { invalidRequest } from '../../../contracts/s3-errors.ts';
import { counted, sumOf } from '../../../base/core/amounts.ts';
import { NODE_ID_MAX } from '../../../base/core/ids.ts';
import { DAY_MS } from '../../../base/platform/clock.ts';
import { isFutureStamp } from '../../../base/core/time-stamps.ts';

const KEPT_AFTER_EXPIRY_MS = 7 * DAY_MS;
/** The caller computes the expiry time with its own clock. */
const CLOCK_SKEW_MS_MAX = 60_000;
export const CREATE_ANOTHER = 'Run `predastore token add` on a node for a new one.';

export type TokenState = 'open' | 'used' | 'revoked' | 'expired';

/** A machine that presents a token. */
export interface Applicant extends Pick<JoinClaim, 'host' | 'peerId' | 'retryDigest'> {
  readonly tokenId: string;
  /** The node whose place the machine takes, in which case no id is allocated. */
  readonly recoveredNode?: number | undefined;
}

export interface ClusterFacts {
  readonly nowMs: number;
  /** The ids in the layout, the ring, the member records and the file, and those of removed nodes. */
  readonly knownIds: readonly number[];
  /** Whether the node of a claim has started, or was removed. */
  readonly hasStarted: (claim: JoinClaim) => boolean;
}

export function stateOf(token: StoredJoinToken, nowMs: number): TokenState {
  if (token.revokedMs !== undefined) return 'revoked';
  if (isUsedUp(token)) return 'used';
  return nowMs >= token.expiresMs || isFutureStamp(token.createdMs, nowMs) ? 'expired' : 'open';
}

export function claimsOf({ claim, laterClaims = [] }: StoredJoinToken): readonly JoinClaim[] {
  return claim === undefined ? [] : [claim, ...laterClaims];
}

/** Returns `record` itself if there is nothing to remove. `passedMs` has certainly passed. */
export function withoutOldTokens(
  record: JoinTokensRecord,
  nowMs: number,
  passedMs = nowMs,
): JoinTokensRecord {
  const tokens = record.tokens.filter(
    ({ createdMs, expiresMs }) =>
      passedMs < expiresMs + KEPT_AFTER_EXPIRY_MS && !isFutureStamp(createdMs, nowMs),
  );
  return tokens.length === record.tokens.length ? record : { ...record, tokens };
}

export function withToken(
  record: JoinTokensRecord,
  token: StoredJoinToken,
  passedMs = token.createdMs,
): JoinTokensRecord {
  const nowMs = token.createdMs;
  const same = record.tokens.find(({ id }) => id === token.id);
  if (same?.digest === token.digest) return record;
  if (same !== undefined)
    throw invalidRequest(`there is a token with the id ${token.id} already. Try again.`);
  if (token.expiresMs <= nowMs || token.expiresMs > nowMs + JOIN_TOKEN_TTL_MS_MAX + CLOCK_SKEW_MS_MAX) {
    const times = `at ${timeText(token.expiresMs)}, but the node's time is ${timeText(nowMs)}`;
    throw invalidRequest(
      `the token would expire ${times}. Check --ttl, and the clocks with \`predastore status\`.`,
    );
  }
  const { tokens } = withoutOldTokens(record, nowMs, passedMs);
  const ended = tokens.filter((one) => stateOf(one, nowMs) !== 'open');
  const open = sumOf(tokens, usesOf) - sumOf(ended, usesOf);
  if (open + usesOf(token) > OPEN_JOIN_TOKENS_MAX)
    throw invalidRequest(
      `the open tokens have ${open} uses, and the limit is ${OPEN_JOIN_TOKENS_MAX}. Revoke one with \`predastore token remove ID\`.`,
    );
  let kept = [...tokens, token];
  for (const oldest of ended)
    if (sumOf(kept, usesOf) > JOIN_TOKENS_MAX) kept = kept.filter((one) => one !== oldest);
  return { ...record, tokens: kept };
}

export function withRevoked(record: JoinTokensRecord, id: string, nowMs: number): JoinTokensRecord {
  const token = record.tokens.find((one) => one.id === id);
  if (token === undefined || token.revokedMs !== undefined) return record;
  return withReplaced(record, { ...token, revokedMs: nowMs });
}

/** Takes one use of a token and allocates a node id. Throws `InvalidRequest` with cause and remedy. */
export function withClaim(
  record: JoinTokensRecord,
  { tokenId, recoveredNode, ...machine }: Applicant,
  facts: ClusterFacts,
): JoinTokensRecord {
  const token = record.tokens.find(({ id }) => id === tokenId);
  if (token === undefined) throw invalidRequest(`the cluster no longer has this token. ${CREATE_ANOTHER}`);
  const own = claimsOf(token).find(({ retryDigest }) => retryDigest === machine.retryDigest);
  requireUsable(token, own, facts);
  // A repeated request keeps its id, unless a node with a configuration file has taken it meanwhile.
  const isKept = own !== undefined && !facts.knownIds.includes(own.node);
  const node = recoveredNode ?? (isKept ? own.node : Math.max(record.lastNodeId, ...facts.knownIds) + 1);
  if (node > NODE_ID_MAX) {
    const remedy = 'Add this machine with a configuration file and an unused id.';
    throw invalidRequest(`node ${NODE_ID_MAX} exists or has existed, so no higher id is left. ${remedy}`);
  }
  const others = claimsOf(token).filter((one) => one !== own);
  const [claim, ...laterClaims] = [...others, { ...machine, node, claimedMs: facts.nowMs }];
  const claimed = withReplaced(record, { ...token, claim, ...(laterClaims.length > 0 && { laterClaims }) });
  return { ...claimed, lastNodeId: Math.max(record.lastNodeId, node) };
}

/** `own` is the claim of the machine that asks, if it has asked before. */
function requireUsable(
  token: StoredJoinToken,
  own: JoinClaim | undefined,
  { nowMs, hasStarted }: ClusterFacts,
): void {
  const { revokedMs, expiresMs, uses = 1 } = token;
  if (revokedMs !== undefined)
    throw invalidRequest(`the token was revoked at ${timeText(revokedMs)}. ${CREATE_ANOTHER}`);
  const last = own ?? claimsOf(token).at(-1);
  if (last !== undefined && (own === undefined ? isUsedUp(token) : hasStarted(own))) {
    const times = own === undefined && uses > 1 ? ` ${counted(uses, 'time')}, last` : '';
    const user = `node ${last.node} (${last.host}) at ${timeText(last.claimedMs)}`;
    throw invalidRequest(`the token was already used${times} by ${user}. ${CREATE_ANOTHER}`);
  }
  if (isFutureStamp(token.createdMs, nowMs))
    throw invalidRequest(`the token was created while a clock was ahead. ${CREATE_ANOTHER}`);
  if (nowMs >= expiresMs)
    throw invalidRequest(`the token expired at ${timeText(expiresMs)}. ${CREATE_ANOTHER}`);
}

function isUsedUp(token: StoredJoinToken): boolean {
  return claimsOf(token).length >= usesOf(token);
}

function usesOf({ uses = 1 }: StoredJoinToken): number {
  return uses;
}

function withReplaced(record: JoinTokensRecord, token: StoredJoinToken): JoinTokensRecord {
  return { ...record, tokens: record.tokens.map((one) => (one.id === token.id ? token : one)) };
}

export function timeText(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/\.\d+Z$/, 'Z');
}
