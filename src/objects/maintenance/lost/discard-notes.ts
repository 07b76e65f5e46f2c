// Remembers which versions of a bucket were discarded, so that other sites can tell them from those that a
// client or a rule has removed on purpose.
//
// Invariants:
//   1. The note is stored before the versions are removed.
//   2. A discard is no change of history. It ends no session, and concerns no other bucket.

import { hash } from 'node:crypto';
import { isLaterVersion } from '../../../base/core/ids.ts';
import type { Random } from '../../../base/platform/random.ts';
import type { VersionLoss } from '../../../contracts/replica.ts';
import { fields, list, text } from '../../../contracts/stored-fields.ts';
import type { MetadataPlane } from '../../../metadata/metadata-store.ts';
import { recordKind } from '../../../metadata/records/record-kind.ts';

/** About 60 KiB. */
export const NOTED_VERSIONS_MAX = 4_000;
const ID_BYTES = 8;
const HASH_LENGTH = 12;

/** By bucket id. */
export const DISCARDS = recordKind({
  what: 'note of discards',
  prefix: 'discards.',
  fields: fields(
    {
      /** Differs after every discard. */
      id: text,
      /** Hashes of the version ids. */
      versions: list(text),
      /** The latest version id that was ever noted. */
      latest: text,
    },
    {
      /** `versions` was full and has begun again, so it may lack any version up to this id. */
      forgottenUpTo: text,
    },
  ),
  inBackups: true,
  onDamage: 'keep-last',
});

type Metadata = Pick<MetadataPlane, 'records' | 'members'>;

export async function noteDiscards(
  { metadata, random }: { readonly metadata: Metadata; readonly random: Random },
  bucketId: string,
  versionIds: readonly string[],
): Promise<void> {
  await metadata.records(DISCARDS).change(bucketId, (before) => {
    const id = random.bytes(ID_BYTES).toString('hex');
    const versions = [...new Set([...(before?.versions ?? []), ...versionIds.map(hashOf)])];
    const latest = [before?.latest ?? [], versionIds]
      .flat()
      .reduce((one, other) => (isLaterVersion(other, one) ? other : one));
    return versions.length > NOTED_VERSIONS_MAX
      ? { v: 1, id, versions: [], latest, forgottenUpTo: latest }
      : { ...before, v: 1, id, versions, latest };
  });
}

/** From the local view. Undefined if the bucket has had no discard. */
export function lastDiscardOf(metadata: Pick<Metadata, 'records'>, bucketId: string): string | undefined {
  return metadata.records(DISCARDS).get(bucketId)?.id;
}

/** Why the bucket lacks a version, from the local view. */
export function discardOf(
  metadata: Pick<Metadata, 'records'>,
  bucketId: string,
  versionId: string,
): Extract<VersionLoss, 'none' | 'discarded' | 'possibly-discarded'> {
  const { versions = [], forgottenUpTo } = metadata.records(DISCARDS).get(bucketId) ?? {};
  if (versions.includes(hashOf(versionId))) return 'discarded';
  return isLaterVersion(versionId, forgottenUpTo) ? 'none' : 'possibly-discarded';
}

function hashOf(versionId: string): string {
  return hash('sha256', versionId).slice(0, HASH_LENGTH);
}
