// Generates access key ids, and tracks which key created which.
//
// A record names its last CREATORS_MAX creators, so it stays small however often a key is rotated. The first
// half of its id is a digest of the first creator. That finds the chain of any key, even of one that was
// deleted and is no longer named in a record.

import { hash } from 'node:crypto';
import { userHolder } from '../auth/sessions/holders.ts';
import { keyIdText } from '../base/core/ids.ts';
import { getOrCreate } from '../base/core/maps.ts';
import type { KeyDerivation } from '../contracts/key-derivation.ts';
import type { AccessKeyRecord } from '../contracts/records.ts';
import type { Random } from '../base/platform/random.ts';

/** It tells the keys of this store from those of other sources. */
export const ACCESS_KEY_PREFIX = 'PDSK';
const ID_CHARACTERS = 16;
const ROOT_CHARACTERS = 8;
/** 40 characters, as programs expect of a secret. */
const SECRET_BYTES = 30;
const CREATORS_MAX = 32;

export type AdminOrigin = Pick<AccessKeyRecord, 'adminCreators'>;
export type Lineage = Pick<KeyDerivation, 'root' | 'creators' | 'omitted'>;

/** `root` is set for a key that a tenant creates. */
export function newKeyId(random: Random, root?: string): string {
  if (root === undefined) return ACCESS_KEY_PREFIX + keyIdText(random.bytes(ID_CHARACTERS));
  return idPrefixOf(root) + keyIdText(random.bytes(ID_CHARACTERS - ROOT_CHARACTERS));
}

export function newSecret(random: Random): string {
  return random.bytes(SECRET_BYTES).toString('base64url');
}

/** The lineage of what `creator` creates. `before` is the creator's own, if it has one. */
export function lineageAfter(creator: string, before: Lineage | undefined): Lineage {
  const all = [...(before?.creators ?? []), creator];
  const creators = all.slice(-CREATORS_MAX);
  const omitted = (before?.omitted ?? 0) + all.length - creators.length;
  return { root: before?.root ?? creator, creators, omitted };
}

/**
 * The keys that a key or session created, directly or not. `own` is its record, if it still has one. A key
 * whose record omits creators is included if `id` could be one of them.
 */
export function descendantsOf(
  keys: readonly AccessKeyRecord[],
  id: string,
  own: AccessKeyRecord | undefined,
): readonly AccessKeyRecord[] {
  const depth = (own?.derived?.omitted ?? 0) + (own?.derived?.creators.length ?? 0);
  return keys.filter(({ derived }) => {
    if (derived === undefined) return false;
    if (derived.root === id || derived.creators.includes(id)) return true;
    return depth < derived.omitted && id.startsWith(idPrefixOf(derived.root));
  });
}

/** The origin of a key that `creator` creates through the admin API. A long chain keeps both its ends. */
export function adminOriginAfter(creator: string, before: readonly string[] = []): AdminOrigin {
  const all = [...before, creator];
  return { adminCreators: all.length > CREATORS_MAX ? all.toSpliced(CREATORS_MAX / 2, 1) : all };
}

/** The keys that these keys or users, or their sessions, created through the admin API, directly or not. */
export function adminDescendantsOf(
  keys: readonly AccessKeyRecord[],
  ids: readonly string[],
): readonly AccessKeyRecord[] {
  const byCreator = new Map<string, AccessKeyRecord[]>();
  for (const key of keys)
    for (const creator of [key.adminCreators ?? [], key.holder ?? []].flat())
      getOrCreate(byCreator, creator, () => []).push(key);
  const found = new Set<AccessKeyRecord>();
  // The loop also visits the ids that it adds.
  const creators = new Set(ids);
  for (const id of creators)
    for (const key of [id, userHolder(id)].flatMap((name) => byCreator.get(name) ?? [])) {
      found.add(key);
      creators.add(key.id);
    }
  return [...found];
}

function idPrefixOf(root: string): string {
  return ACCESS_KEY_PREFIX + keyIdText(hash('sha256', root, 'buffer').subarray(0, ROOT_CHARACTERS));
}
