// Names the holder of a role's session: the subject or user with whom its chain of sessions began. One
// revocation under that name ends all sessions that the holder has at that moment.
//
// A token names its holder and the revision of that holder's last revocation. A later revocation has another
// revision and ends the session, so no clock decides. A snapshot schedule gets a new session for each run,
// from the role, generation and session policy that it stores. It lasts longer than a revocation is kept, so
// revoking its holder marks the schedule itself.

import { hash } from 'node:crypto';
import type { AccessKeyRecord } from '../../contracts/records.ts';
import type { AssumedRole } from '../../contracts/sessions.ts';
import { keyIdOfArn } from '../access-keys.ts';
import type { Identity } from '../identity.ts';

const DIGEST_CHARACTERS = 22;

export function subjectHolder(providerId: string, subject: string): string {
  return digestOf(['web', providerId, subject]);
}

/** `id` is that of a user's first key. */
export function userHolder(id: string): string {
  return digestOf(['key', id]);
}

/**
 * Derives the holder from the assumed role, which is all that a token from below cluster version 4 contains.
 */
export function holderOfRole({ webIdentity, assumedBy = '' }: AssumedRole): string {
  if (webIdentity !== undefined) return subjectHolder(webIdentity.providerId, webIdentity.subject);
  return userHolder(keyIdOfArn(assumedBy) ?? assumedBy);
}

export function holderOfCaller({ session, assumedRole, userRecordId, userId = '' }: Identity): string {
  if (assumedRole === undefined) return userHolder(userRecordId ?? userId);
  return session?.holder?.id ?? holderOfRole(assumedRole);
}

/** The `user` of the keys that a person creates in a role. */
export function personIn({ id, generation }: AssumedRole, person: readonly string[]): string {
  return hash('sha256', JSON.stringify([id, generation, ...person]), 'base64url');
}

/** Whether a role session of the user `id` created the key, even if the key that assumed the role is gone. */
export function isFromSessionOf(id: string, { derived, holder }: AccessKeyRecord): boolean {
  if (holder !== undefined) return holder === userHolder(id);
  const role = derived?.role;
  return role !== undefined && derived?.user === personIn(role, ['key', id, role.sessionName]);
}

function digestOf(names: readonly string[]): string {
  return hash('sha256', JSON.stringify(names), 'base64url').slice(0, DIGEST_CHARACTERS);
}
