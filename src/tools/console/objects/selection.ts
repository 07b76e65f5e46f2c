// Lists the objects or the versions behind selected names. A name that ends in a slash is a folder, and the
// empty one is the whole bucket.

import { listObjects, listVersions, type Entry, type Page } from '../s3.ts';
import type { Session } from '../session.ts';

export interface Selection {
  readonly bucket: string;
  readonly names: readonly string[];
}

export function isFolder(name: string): boolean {
  return name === '' || name.endsWith('/');
}

/** Each of these functions stops once it has found more than `most`. */
export function objectsIn(session: Session, selection: Selection, most: number): Promise<readonly Entry[]> {
  return collect(
    (prefix, next) => listObjects(session, { bucket: selection.bucket, prefix, next }),
    selection,
    most,
  );
}

/** Includes delete markers, and the versions of the folders themselves. */
export function versionsIn(session: Session, selection: Selection, most: number): Promise<readonly Entry[]> {
  return collect(
    (prefix, next) => listVersions(session, { bucket: selection.bucket, prefix, next }),
    selection,
    most,
  );
}

async function collect(
  list: (prefix: string, next: Page['next']) => Promise<Page>,
  { names }: Selection,
  most: number,
): Promise<readonly Entry[]> {
  const found: Entry[] = [];
  for (const name of names) {
    let next: Page['next'] = {};
    while (next !== undefined && found.length <= most) {
      const page: Page = await list(name, next);
      // A key is listed before all longer keys that begin with it.
      const own = isFolder(name) ? page.entries : page.entries.filter(({ key }) => key === name);
      found.push(...own);
      next = own.length === page.entries.length ? page.next : undefined;
    }
  }
  return found;
}
