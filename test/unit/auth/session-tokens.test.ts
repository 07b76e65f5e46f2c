// The format of session tokens, and the refusal of tokens that this cluster did not issue as they are.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { SessionTokens } from '../../../src/auth/sessions/session-tokens.ts';
import { deriveSecret } from '../../../src/base/platform/master-key.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';

const golden = JSON.parse(readFileSync('test/golden/sessions/tokens-v1.json', 'utf8'));
const KEY = deriveSecret(Buffer.from(golden.clusterKey, 'hex'), 'session tokens v1');
const [{ claims, credential }, other] = golden.sessions;
const TOKEN = credential.sessionToken;

const tokensAt = (nowMs = claims.issuedMs, key = KEY) => new SessionTokens(key, { nowMs: () => nowMs });

function outcome(tokens, token, id = claims.id) {
  try {
    return tokens.find(id, token) === undefined ? 'unknown' : 'ok';
  } catch (error) {
    return error.code;
  }
}

test('the golden tokens decode to their claims and secrets', () => {
  const tagged = JSON.parse(readFileSync('test/golden/sessions/tokens-v1-tags.json', 'utf8'));
  const withHour = JSON.parse(readFileSync('test/golden/sessions/tokens-v1-hour.json', 'utf8'));
  for (const session of [...golden.sessions, ...tagged.sessions, withHour])
    expect(tokensAt().openSession(session.credential.sessionToken)).toEqual(session);
});

test('a token is refused if any character is changed, added or missing', () => {
  const tokens = tokensAt();
  const changed = [...TOKEN].map(
    (one, at) => TOKEN.slice(0, at) + (one === 'A' ? 'B' : 'A') + TOKEN.slice(at + 1),
  );
  const cut = [...TOKEN].map((_, at) => TOKEN.slice(0, at));
  const longer = [`${TOKEN}=`, `${TOKEN} `, TOKEN.repeat(100)];
  expect(outcome(tokens, TOKEN)).toBe('ok');
  const outcomes = [...changed, ...cut, ...longer].map((token) => outcome(tokens, token));
  expect(new Set(outcomes)).toEqual(new Set(['InvalidToken']));
});

test('a token is valid only for its own id and cluster', () => {
  expect(outcome(tokensAt(), other.credential.sessionToken)).toBe('InvalidToken');
  expect(outcome(tokensAt(claims.issuedMs, Buffer.alloc(32)), TOKEN)).toBe('InvalidToken');
  expect(outcome(tokensAt(), undefined)).toBe('unknown');
});

test('a cached token expires, and one from the future is refused', () => {
  let nowMs = claims.expiresMs - 1;
  const tokens = new SessionTokens(KEY, { nowMs: () => nowMs });
  expect(outcome(tokens, TOKEN)).toBe('ok');
  nowMs += 1;
  expect(outcome(tokens, TOKEN)).toBe('ExpiredToken');
  nowMs = claims.issuedMs - 3_600_001;
  expect(outcome(tokens, TOKEN)).toBe('InvalidToken');
});

test('a session policy of 2,048 random characters fits, and a much larger one is refused', () => {
  const create = (characters) => {
    const codes = Array.from(systemRandom.bytes(characters), (byte) => 0x20 + (byte % 0xe0));
    const role = { ...claims.role, policy: String.fromCharCode(...codes) };
    return tokensAt().create({ ...claims, role }, systemRandom).credential.sessionToken;
  };
  expect(outcome(tokensAt(), create(2_048))).toBe('ok');
  expect(() => create(8_000)).toThrow(expect.objectContaining({ code: 'PackedPolicyTooLarge' }));
});
