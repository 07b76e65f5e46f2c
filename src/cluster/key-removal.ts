// Deactivates and removes the records of access keys.
//
// Invariant: deleting a user's first key keeps its record, without the secret, while the user has other keys.
// Each step is committed before the next one reads the view, and user-keys.ts checks the creator again after
// it has stored a key. So a concurrent creation is either seen here or undone there.

import { isFirstKeyOf } from '../contracts/key-derivation.ts';
import type { AccessKeyRecord } from '../contracts/records.ts';
import { S3Error } from '../contracts/s3-errors.ts';
import type { AccessKeyTable } from '../metadata/tables/key-tables.ts';

/** A round removes all keys that are known, so only a holder who keeps creating keys causes another. */
const ROUNDS_MAX = 20;
const CONCURRENT_REMOVALS = 16;

/** Undefined activates the key. A deleted key stays deleted. */
export function withStatus(record: AccessKeyRecord, status: AccessKeyRecord['status']): AccessKeyRecord {
  const { status: before, awaitsImport: _awaitsImport, ...rest } = record;
  if (before === 'deleted') return record;
  if (status === undefined) return { ...rest, v: record.derived === undefined ? 1 : 2 };
  return { ...rest, v: 2, status, secret: status === 'deleted' ? '' : record.secret };
}

/** Deletes one key, and keeps those that it created. Returns its last record; undefined if there was none. */
export async function deleteKey(keys: AccessKeyTable, id: string): Promise<AccessKeyRecord | undefined> {
  let deleted: AccessKeyRecord | undefined;
  await keys.change(id, (before) => {
    deleted = before;
    return before.derived === undefined ? withStatus(before, 'deleted') : undefined;
  });
  if (deleted !== undefined) await removeUnusedUser(keys, deleted);
  return deleted;
}

/** After `removed` is gone: removes the record of its user's deleted first key, unless a key needs it. */
export async function removeUnusedUser(keys: AccessKeyTable, removed: AccessKeyRecord): Promise<void> {
  const id = removed.derived?.user ?? removed.id;
  const isUnused = (first: AccessKeyRecord | undefined): boolean =>
    first?.status === 'deleted' &&
    first.iam === undefined &&
    !keys.ofAccount(first.account).some((key) => isFirstKeyOf(key, first));
  if (isUnused(keys.get(id))) await keys.change(id, (first) => (isUnused(first) ? undefined : first));
}

export async function removeKeys(keys: AccessKeyTable, records: readonly AccessKeyRecord[]): Promise<void> {
  for (let at = 0; at < records.length; at += CONCURRENT_REMOVALS) {
    const some = records.slice(at, at + CONCURRENT_REMOVALS);
    await Promise.all(some.map(({ id }) => keys.change(id, () => undefined)));
  }
}

/** Removes what `find` returns from the view until it returns nothing, and returns those records. */
export async function revokeDescendants(
  keys: AccessKeyTable,
  find: () => readonly AccessKeyRecord[],
): Promise<readonly AccessKeyRecord[]> {
  const revoked = new Map<string, AccessKeyRecord>();
  for (let round = 0; round < ROUNDS_MAX; round += 1) {
    await keys.catchUp();
    const found = find();
    if (found.length === 0) {
      const byUser = new Map([...revoked.values()].map((record) => [record.derived?.user, record]));
      for (const record of byUser.values()) await removeUnusedUser(keys, record);
      return [...revoked.values()];
    }
    await removeKeys(keys, found);
    for (const record of found) revoked.set(record.id, record);
  }
  throw new S3Error(
    'ServiceUnavailable',
    'Its keys are still creating new ones. Repeat the command, or revoke the first key of their user.',
  );
}
