import { describe, expect, test } from '@jest/globals';
import {
  JOIN_TOKENS_MAX,
  joinTokensFields,
  OPEN_JOIN_TOKENS_MAX,
  type JoinTokensRecord,
} from '../../../../src/contracts/join-tokens.ts';
import {
  decodeJoinToken,
  digestOf,
  encodeJoinToken,
  tokenKeyOf,
} from '../../../../src/cluster/enrollment/tokens/join-token.ts';
import {
  stateOf,
  withClaim,
  withoutOldTokens,
  withRevoked,
  withToken,
} from '../../../../src/cluster/enrollment/tokens/token-rules.ts';
import { DAY_MS } from '../../../../src/base/platform/clock.ts';

const TOKEN = {
  id: '0001020304050607',
  secret: '11'.repeat(24),
  caSha256: '22'.repeat(32),
  expiresMs: 1_800_000_000_000,
  endpoints: [
    { host: '10.0.0.1', port: 8443 },
    { host: 'fd00::2', port: 443 },
    { host: 'node3.example.org', port: 8443 },
  ],
};
/** Golden samples of version 1. */
const TEXT =
  'pdjoin1_AAECAwQFBgcREREREREREREREREREREREREREREREREiIiIiIiIiIiIiIiIiIiIiIiIiIiIiIiIiIiIiIiIiIgGjGFxQADEwLjAuMC4xOjg0NDMsW2ZkMDA6OjJdOjQ0Myxub2RlMy5leGFtcGxlLm9yZzo4NDQzxtc2Gw';
const DIGEST = 'db7865c254f2d348cc089bdf82cd9015acb0a78218c8c254b0701b3c3028ccfb';
const RECORD =
  '{"v":1,"lastNodeId":4,"tokens":[{"id":"a","digest":"d","createdMs":0,"expiresMs":1000,"claim":{"host":"10.0.0.4","peerId":"p","retryDigest":"r","node":4,"claimedMs":5},"revokedMs":6}]}';
const REUSABLE_DIGEST = '0795b3112a264d3bdf7df84a3c446db07fe47d7101dd9465e44d0ae37f876aa2';
const REUSABLE_RECORD =
  '{"v":1,"lastNodeId":5,"tokens":[{"id":"a","digest":"d","createdMs":0,"expiresMs":1000,"uses":2,"claim":{"host":"10.0.0.4","peerId":"p","retryDigest":"r","node":4,"claimedMs":5},"laterClaims":[{"host":"10.0.0.5","peerId":"q","retryDigest":"s","node":5,"claimedMs":5}]}]}';

describe('the text of a token', () => {
  test('has a fixed format, and so has its digest', () => {
    expect(encodeJoinToken(TOKEN)).toBe(TEXT);
    expect(decodeJoinToken(TEXT)).toEqual(TOKEN);
    expect(digestOf(TOKEN, tokenKeyOf(Buffer.alloc(32, 7)))).toBe(DIGEST);
    expect(digestOf({ ...TOKEN, uses: 2 }, tokenKeyOf(Buffer.alloc(32, 7)))).toBe(REUSABLE_DIGEST);
  });

  test('may be pasted with the rest of its command line', () => {
    expect(decodeJoinToken(`echo ${TEXT} | predastore join -\r\n`)).toEqual(TOKEN);
  });

  test('is refused if it is cut anywhere or changed', () => {
    for (let length = 'pdjoin1_'.length; length < TEXT.length; length += 1)
      expect(() => decodeJoinToken(TEXT.slice(0, length))).toThrow(
        /^the token is truncated or damaged\. Copy/,
      );
    expect(() => decodeJoinToken(TEXT.replace('ERER', 'ERES'))).toThrow(/truncated or damaged/);
    expect(() => decodeJoinToken('')).toThrow(/^this is not a join token/);
    expect(() => decodeJoinToken(TEXT.replace('pdjoin1', 'pdjoin2'))).toThrow(/a later release/);
  });
});

describe('the record of the tokens', () => {
  const EMPTY: JoinTokensRecord = { v: 1, lastNodeId: 0, tokens: [] };
  const added = (record: JoinTokensRecord, id: string, createdMs = 0) =>
    withToken(record, { id, digest: 'd', createdMs, expiresMs: createdMs + 1000 });
  const applicant = { tokenId: 'a', host: '10.0.0.4', peerId: 'p', retryDigest: 'r' };
  const facts = { nowMs: 5, knownIds: [1, 3], hasStarted: () => false };

  test('has a fixed format', () => {
    expect(JSON.stringify(withRevoked(withClaim(added(EMPTY, 'a'), applicant, facts), 'a', 6))).toBe(RECORD);
    expect(joinTokensFields(JSON.parse(RECORD))).toBeUndefined();
  });

  test('gives a repeated request its id again, unless a node from a file has taken it', () => {
    const claimed = withClaim(added(EMPTY, 'a'), applicant, facts);
    expect(withClaim(claimed, applicant, facts).lastNodeId).toBe(4);
    expect(withClaim(claimed, applicant, { ...facts, knownIds: [4] }).tokens[0]!.claim!.node).toBe(5);
    expect(() => withClaim(claimed, applicant, { ...facts, nowMs: 1000 })).toThrow(/expired/);
    expect(() => withClaim(added(EMPTY, 'a'), applicant, { ...facts, knownIds: [65_535] })).toThrow(
      /no higher id/,
    );
  });

  const reusable = (record: JoinTokensRecord, id: string, uses: number) =>
    withToken(record, { id, digest: 'd', createdMs: 0, expiresMs: 1000, uses });

  test('admits as many machines as a token has uses, and a repeated request takes no further use', () => {
    const once = withClaim(withClaim(reusable(EMPTY, 'a', 2), applicant, facts), applicant, facts);
    expect(stateOf(once.tokens[0]!, 5)).toBe('open');
    const twice = withClaim(once, { tokenId: 'a', host: '10.0.0.5', peerId: 'q', retryDigest: 's' }, facts);
    expect(JSON.stringify(twice)).toBe(REUSABLE_RECORD);
    expect(joinTokensFields(JSON.parse(REUSABLE_RECORD))).toBeUndefined();
    expect(stateOf(twice.tokens[0]!, 5)).toBe('used');
    expect(withClaim(twice, applicant, facts).lastNodeId).toBe(5);
    expect(() => withClaim(twice, { ...applicant, retryDigest: 't' }, facts)).toThrow(
      /already used 2 times, last by node 5/,
    );
  });

  test('counts a reusable token once for each use in its limits', () => {
    expect(() => reusable(added(EMPTY, 'a'), 'b', OPEN_JOIN_TOKENS_MAX)).toThrow(/the limit is 64/);
    let record = EMPTY;
    for (let id = 0; id < 9; id += 1) record = withRevoked(reusable(record, `${id}`, 64), `${id}`, 1);
    expect(record.tokens.map(({ id }) => id)).toEqual(['5', '6', '7', '8']);
  });

  test('limits open tokens, and drops ended ones to make room', () => {
    let record = EMPTY;
    for (let id = 0; id < OPEN_JOIN_TOKENS_MAX; id += 1) record = added(record, `open ${id}`);
    expect(() => added(record, 'one more')).toThrow(/have 64 uses, and the limit is 64\. Revoke/);
    expect(added(record, 'open 0')).toBe(record);
    record = withRevoked(record, 'open 0', 1);
    for (let id = 0; id < 2 * JOIN_TOKENS_MAX; id += 1)
      record = withRevoked(added(record, `${id}`), `${id}`, 1);
    expect(record.tokens).toHaveLength(JOIN_TOKENS_MAX);
    expect(record.tokens.filter(({ id }) => id.startsWith('open'))).toHaveLength(OPEN_JOIN_TOKENS_MAX - 1);
  });

  test('forgets a token a week after its expiry, but not the highest id', () => {
    const claimed = withClaim(added(EMPTY, 'a'), applicant, facts);
    expect(withoutOldTokens(claimed, 7 * DAY_MS)).toBe(claimed);
    expect(withoutOldTokens(claimed, 365 * DAY_MS, 5)).toBe(claimed);
    expect(withoutOldTokens(claimed, 8 * DAY_MS)).toEqual({ ...EMPTY, lastNodeId: 4 });
  });

  test('refuses and forgets a token that was created while the clock was ahead', () => {
    const record = withToken(EMPTY, {
      id: 'a',
      digest: 'd',
      createdMs: 365 * DAY_MS,
      expiresMs: 366 * DAY_MS,
    });
    expect(() => withClaim(record, applicant, facts)).toThrow(/clock was ahead/);
    expect(stateOf(record.tokens[0]!, 5)).toBe('expired');
    expect(withoutOldTokens(record, 5)).toEqual(EMPTY);
  });

  test('refuses an expiry in the past or more than a week ahead', () => {
    for (const expiresMs of [DAY_MS, 9 * DAY_MS])
      expect(() => withToken(EMPTY, { id: 'a', digest: 'd', createdMs: DAY_MS, expiresMs })).toThrow(
        /clocks/,
      );
  });
});
