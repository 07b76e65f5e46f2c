// The fields of roles, keys and tokens that limit what a session leaves behind are still read.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { holderOfRole, userHolder } from '../../../../src/auth/sessions/holders.ts';
import { roleKeyExpiryMs } from '../../../../src/auth/sessions/role-identity.ts';
import { SessionTokens } from '../../../../src/auth/sessions/session-tokens.ts';
import { decodeAccessKey } from '../../../../src/metadata/records/record-codec.ts';
import { REVOCATIONS, ROLES } from '../../../../src/metadata/records/kinds.ts';
import { SCHEDULES } from '../../../../src/features/snapshots/schedule-table.ts';

const golden = JSON.parse(readFileSync('test/golden/roles/holders-v1.json', 'utf8'));
const bytesOf = (record) => Buffer.from(JSON.stringify(record));

test("the key of a role has its session's issue time and the role's limit", () => {
  const key = decodeAccessKey(bytesOf(golden.key));
  expect(key.derived.issuedMs).toBe(golden.claims.issuedMs);
  expect(roleKeyExpiryMs(key, ROLES.decode(bytesOf(golden.role)), 0) - Date.parse(key.created)).toBe(
    86_400_000,
  );
});

test('the records that end with a subject keep their fields', () => {
  const { revocation, key, schedule } = JSON.parse(
    readFileSync('test/golden/roles/subjects-v1.json', 'utf8'),
  );
  expect(REVOCATIONS.decode(bytesOf(revocation))).toEqual(revocation);
  expect(decodeAccessKey(bytesOf(key))).toEqual(key);
  expect(SCHEDULES.decode(bytesOf(schedule))).toEqual(schedule);
});

test('a token names its holder as the stored revocations do', () => {
  const tokens = new SessionTokens(Buffer.from(golden.tokenKey, 'hex'), {
    nowMs: () => golden.claims.issuedMs,
  });
  const { claims } = tokens.openSession(golden.token);
  expect(claims).toEqual(golden.claims);
  expect([holderOfRole(claims.role), userHolder('PDSKAAAA')]).toEqual([claims.holder.id, golden.userHolder]);
});
