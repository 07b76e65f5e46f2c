// Lists the versions of one key.

import type { ListedVersion, MetadataStore } from '../metadata/metadata-store.ts';
import { versionName } from '../metadata/subjects.ts';

/** Most keys have few versions, and a page also has those of keys that begin with this one. */
const PAGE_VERSIONS = 32;

/** Newest first. */
export async function* versionsOfKey(
  { versions }: Pick<MetadataStore, 'versions'>,
  bucketId: string,
  key: string,
): AsyncGenerator<ListedVersion> {
  const query = { bucketId, prefix: key, delimiter: '', limit: PAGE_VERSIONS };
  let markers = { keyMarker: '', versionMarker: '' };
  for (;;) {
    const { entries, truncated } = await versions.list({ ...query, ...markers });
    for (const entry of entries) {
      if (entry.kind !== 'version' || entry.version.key !== key) return;
      yield entry.version;
      markers = { keyMarker: key, versionMarker: versionName(entry.version.record) };
    }
    if (!truncated) return;
  }
}
