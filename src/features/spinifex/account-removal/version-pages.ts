// Reads all versions and delete markers of a bucket, one page at a time.

import type { BucketRecord } from '../../../contracts/records.ts';
import type { VersionEntry } from '../../../metadata/view/version-listing.ts';
import { versionName, type ObjectStore } from '../../../objects/object-store.ts';

const PAGE_ROWS = 500;
/** One record of 10,000 parts takes as long to read as a whole page of plain ones. */
const PAGE_BYTES = 512 * 1024;

export type Version = Extract<VersionEntry, { kind: 'version' }>['version'];

export interface Position {
  readonly keyMarker: string;
  readonly versionMarker: string;
}

export interface VersionPage {
  /** By key, and the newest version of a key first. */
  readonly versions: readonly Version[];
  /** Undefined on the last page. */
  readonly next: Position | undefined;
}

export async function* versionPages(
  objects: Pick<ObjectStore, 'listVersions'>,
  bucket: BucketRecord,
  from: Position = { keyMarker: '', versionMarker: '' },
): AsyncGenerator<VersionPage> {
  for (let position: Position | undefined = from; position !== undefined;) {
    const query = { bucket, prefix: '', delimiter: '', limit: PAGE_ROWS, bytesMax: PAGE_BYTES, ...position };
    const outcome = await objects.listVersions(query);
    if (outcome.kind === 'no-such-bucket') return;
    const { entries, truncated } = outcome.page;
    const versions = entries.flatMap((entry) => (entry.kind === 'version' ? [entry.version] : []));
    const last: Version | undefined = truncated ? versions.at(-1) : undefined;
    position = last && { keyMarker: last.key, versionMarker: versionName(last.record) };
    yield { versions, next: position };
  }
}
