// Scans the versions of a bucket in the local view, one page at a time.

import type { MetadataStore } from '../../metadata/metadata-store.ts';
import { versionName } from '../../metadata/subjects.ts';
import { nextTurn } from '../../base/platform/clock.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import type { ListedVersion } from '../../metadata/view/version-listing.ts';

/** Decoding a page holds the event loop for a few milliseconds. */
const PAGE_VERSIONS = 500;
/** Every replicated bucket may have a scan for each site. They take turns. */
const SCAN_PAGES_AT_ONCE = 2;

/** A scan continues after this version. With an empty `version` it continues after all versions of `key`. */
export interface ScanPosition {
  readonly key: string;
  readonly version: string;
}

export const SCAN_START: ScanPosition = { key: '', version: '' };

export interface ScanOptions {
  readonly after?: ScanPosition;
  /** Called before each page. It may return a later position, or undefined to end the scan. */
  readonly skip?: (position: ScanPosition) => ScanPosition | undefined;
}

export class VersionReader {
  readonly #versions: Pick<MetadataStore['versions'], 'list'>;
  readonly #scans = new Limiter(SCAN_PAGES_AT_ONCE, Infinity);

  constructor(versions: Pick<MetadataStore['versions'], 'list'>) {
    this.#versions = versions;
  }

  /** The versions of a bucket by key, newest first. Other work gets the event loop between two pages. */
  async *scan(
    bucketId: string,
    { after = SCAN_START, skip }: ScanOptions = {},
  ): AsyncGenerator<ListedVersion> {
    for (let position: ScanPosition | undefined = after; position !== undefined;) {
      const from: ScanPosition | undefined = skip === undefined ? position : skip(position);
      if (from === undefined) return;
      const page: Page = await this.#scans.run(() => this.#page(bucketId, from));
      yield* page.versions;
      position = page.next;
      if (position !== undefined) await nextTurn();
    }
  }

  async #page(bucketId: string, after: ScanPosition): Promise<Page> {
    const markers = { keyMarker: after.key, versionMarker: after.version };
    const { entries, truncated } = await this.#versions.list({
      bucketId,
      prefix: '',
      delimiter: '',
      limit: PAGE_VERSIONS,
      ...markers,
    });
    const versions = entries.flatMap((entry) => (entry.kind === 'version' ? [entry.version] : []));
    const last = versions.at(-1);
    return { versions, next: truncated && last !== undefined ? positionOf(last) : undefined };
  }
}

interface Page {
  readonly versions: readonly ListedVersion[];
  readonly next: ScanPosition | undefined;
}

export function positionOf({ key, record }: ListedVersion): ScanPosition {
  return { key, version: versionName(record) };
}
