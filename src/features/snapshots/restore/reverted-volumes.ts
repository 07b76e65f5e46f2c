// Refuses a restore that would take a Viperblock volume back in time (contracts/viperblock.ts). It refuses the
// whole restore, because a volume with old chunks and its present state would be corrupt.

import { invalidRequest } from '../../../contracts/s3-errors.ts';
import { VOLUME_PREFIX, volumeStateKey } from '../../../contracts/viperblock.ts';
import type { ChangesQuery } from '../../../metadata/snapshots/snapshot-diff.ts';
import { noSuchSnapshot } from '../find-snapshot.ts';
import type { SnapshotService } from '../snapshot-parts.ts';

export async function refuseRevertedVolumes(
  { snapshots }: SnapshotService,
  restore: Omit<ChangesQuery, 'after' | 'limit'>,
): Promise<void> {
  const firstChange = async (prefix: string, after: string) => {
    const page = await snapshots.catalog.changes({ ...restore, prefix, after, limit: 1 });
    if (page === 'gone') throw noSuchSnapshot(String(restore.from));
    return { change: page.entries[0], next: page.next };
  };
  const prefix = VOLUME_PREFIX.startsWith(restore.prefix) ? VOLUME_PREFIX : restore.prefix;
  let after = prefix.startsWith(VOLUME_PREFIX) ? '' : undefined;
  while (after !== undefined) {
    const { change, next } = await firstChange(prefix, after);
    const [volume, ...below] = (change?.key ?? next ?? '').split('/');
    // The next look skips the chunks of this volume, because `0` follows the slash.
    after = below.length === 0 ? next : `${volume}0`;
    const key = volumeStateKey(`${volume}/`);
    if (below.length === 0 || !key.startsWith(prefix)) continue;
    const { change: state } = await firstChange(key, '');
    if (state?.key === key && state.before && state.before.record.etag !== state.after?.record.etag)
      throw invalidRequest(
        `The restore would take the Viperblock volume ${volume} back in time. If an encrypted volume is attached after that, it repeats its nonces, which exposes its data. ` +
          'See "After a recovery" in docs/guide/spinifex.md, and then add --revert-volumes to "predastore snapshot restore", or RevertVolumes to the request.',
      );
  }
}
