// Refuses a restore that would take a Viperblock volume back in time (contracts/viperblock.ts). It refuses
// the whole restore, because a volume with old chunks and its present state would be corrupt.

import { invalidRequest } from '../../../contracts/s3-errors.ts';
import { VOLUME_PREFIX, volumeStateKey } from '../../../contracts/viperblock.ts';
import type { ChangesPage, ChangesQuery } from '../../../metadata/snapshots/snapshot-diff.ts';
import { noSuchSnapshot } from '../find-snapshot.ts';
import type { SnapshotService } from '../snapshot-parts.ts';

type Compared = Omit<ChangesQuery, 'after' | 'limit'>;
type FirstChange = (prefix: string, after: string) => Promise<ChangesPage>;

export async function refuseRevertedVolumes(
  { snapshots }: SnapshotService,
  restore: Compared,
  isAllowed: boolean | undefined,
): Promise<void> {
  const prefix = VOLUME_PREFIX.startsWith(restore.prefix) ? VOLUME_PREFIX : restore.prefix;
  if (isAllowed === true || !prefix.startsWith(VOLUME_PREFIX)) return;
  const firstChange: FirstChange = async (start, after) => {
    const page = await snapshots.catalog.changes({ ...restore, prefix: start, after, limit: 1 });
    if (page === 'gone') throw noSuchSnapshot(String(restore.from));
    return page;
  };
  for await (const volume of changedVolumes(firstChange, prefix)) {
    const key = volumeStateKey(`${volume}/`);
    if (key.startsWith(prefix) && (await getsEarlierContent(firstChange, key)))
      throw invalidRequest(
        `The restore would take the Viperblock volume ${volume} back in time. If an encrypted volume is attached after that, it repeats its nonces, which exposes its data. ` +
          'See "After a recovery" in docs/guide/spinifex.md, and then add --revert-volumes to "predastore snapshot restore", or RevertVolumes to the request.',
      );
  }
}

async function* changedVolumes(firstChange: FirstChange, prefix: string): AsyncGenerator<string> {
  let after: string | undefined = '';
  while (after !== undefined) {
    const { entries, next }: ChangesPage = await firstChange(prefix, after);
    const key = entries[0]?.key ?? next ?? '';
    const volume = key.slice(0, Math.max(0, key.indexOf('/')));
    if (volume !== '') yield volume;
    // The next look skips the chunks of this volume, because `0` follows the slash.
    after = volume === '' ? next : `${volume}0`;
  }
}

async function getsEarlierContent(firstChange: FirstChange, key: string): Promise<boolean> {
  const [change] = (await firstChange(key, '')).entries;
  if (change?.key !== key || change.before === undefined) return false;
  return change.before.record.etag !== change.after?.record.etag;
}
