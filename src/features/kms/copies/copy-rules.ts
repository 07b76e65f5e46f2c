// Decides which records a node keeps as copies of a KMS key, and what they add to outdated metadata.
//
// After a recovery, one id can have several histories: the default key of an account may be created again,
// and a key may be rotated again. The copies then hold the last record of each. The first rotation under a
// new cluster key changes the wrapping of every secret, and so begins another history too.
//
// Invariants:
//   1. Adding a copy never drops a secret. Only `withoutErased` does.
//   2. The record of a deletion stays, so that an older copy on another node cannot bring the key back.

import type { KmsKeyRecord } from '../../../contracts/records.ts';

type Keys = readonly KmsKeyRecord[];

function isSameKey(one: KmsKeyRecord, other: KmsKeyRecord): boolean {
  return one.id === other.id && one.created === other.created;
}

/** Whether `later` has every secret of `key`. A rotation wraps the secrets of a Vault key again. */
export function hasSecretsOf(later: KmsKeyRecord, key: KmsKeyRecord): boolean {
  if (!isSameKey(later, key) || (later.state === 'deleted') !== (key.state === 'deleted')) return false;
  if (key.guard !== undefined && later.secrets.length > key.secrets.length) return true;
  return beginsWith(later, key);
}

function cancellationsOf({ cancellations = 0 }: KmsKeyRecord): number {
  return cancellations;
}

function beginsWith(later: KmsKeyRecord, key: KmsKeyRecord): boolean {
  return key.secrets.every((secret, at) => later.secrets[at] === secret);
}

/** The deletion that ends the history of `key`. A record with more cancellations is not part of that one. */
function deletionOf(key: KmsKeyRecord, copies: Keys): KmsKeyRecord | undefined {
  if (key.state === 'deleted') return undefined;
  return copies.find(
    (one) => one.state === 'deleted' && isSameKey(one, key) && cancellationsOf(one) >= cancellationsOf(key),
  );
}

export function withCopy(copies: Keys, key: KmsKeyRecord): Keys {
  if (deletionOf(key, copies) !== undefined) return copies;
  const own = copies.filter((one) => isSameKey(one, key));
  // The secrets of a Vault key cannot be compared, so only a single rotation of a single history counts.
  const replaces = (later: KmsKeyRecord, one: KmsKeyRecord): boolean =>
    hasSecretsOf(later, one) &&
    cancellationsOf(later) >= cancellationsOf(one) &&
    (beginsWith(later, one) || (own.length === 1 && later.secrets.length === one.secrets.length + 1));
  const at = copies.findIndex((one) => replaces(key, one));
  if (at >= 0) return copies.with(at, key);
  return own.some((one) => replaces(one, key)) ? copies : [...copies, key];
}

export function liveCopies(copies: Keys): Keys {
  return copies.filter((key) => key.state !== 'deleted' && deletionOf(key, copies) === undefined);
}

export function withoutErased(copies: Keys, deleted: Keys): Keys {
  return deleted.reduce(withCopy, copies).filter((key) => deletionOf(key, deleted) === undefined);
}

/** What the metadata should have instead of `stored`, given the copies of its id; undefined if nothing. */
export function restoredKey(stored: KmsKeyRecord | undefined, copies: Keys): KmsKeyRecord | undefined {
  const live = liveCopies(copies).toSorted((a, b) => b.secrets.length - a.secrets.length);
  if (stored === undefined)
    return live[0] === undefined ? copies.find(({ state }) => state === 'deleted') : returned(live[0], live);
  const deletion = deletionOf(stored, copies);
  // The key is unusable at once, and the usual deletion follows. An operator can still cancel that.
  if (deletion !== undefined)
    return stored.state === 'deleting'
      ? undefined
      : { ...deletion, state: 'deleting', secrets: stored.secrets };
  const rotated = live.find((key) => key.secrets.length > stored.secrets.length && hasSecretsOf(key, stored));
  const cancellations = Math.max(...live.filter((key) => isSameKey(key, stored)).map(cancellationsOf));
  if (stored.state === 'deleted' || cancellations <= cancellationsOf(stored))
    return rotated && { ...stored, secrets: rotated.secrets };
  return { ...returned(stored, [stored]), cancellations, secrets: (rotated ?? stored).secrets };
}

/** Any copy may have missed a change of state, so a key in doubt is neither enabled nor pending deletion. */
function returned(key: KmsKeyRecord, live: Keys): KmsKeyRecord {
  const { deletes: _deletes, waitDays: _waitDays, ...kept } = key;
  const isEnabled = live.every((one) => one.state === 'enabled' || !hasSecretsOf(one, key));
  return { ...kept, state: isEnabled ? 'enabled' : 'disabled' };
}
