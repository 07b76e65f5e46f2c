// Sorts the entries of a listing. S3 lists by key only, so this applies to the pages that are loaded.

import type { Entry } from '../s3.ts';

export type Column = 'Name' | 'Size' | 'Changed';

export interface Order {
  readonly column: Column;
  readonly isDescending: boolean;
}

export const LISTING_ORDER: Order = { column: 'Name', isDescending: false };

/** The order after a click on a column. Sizes and times begin with the largest and the newest. */
export function nextOrder(order: Order, column: Column): Order {
  return { column, isDescending: column === order.column ? !order.isDescending : column !== 'Name' };
}

/** Both functions expect the order of the listing, which is also how they break ties. */
export function sortedEntries(entries: readonly Entry[], { column, isDescending }: Order): readonly Entry[] {
  if (column === 'Name') return isDescending ? entries.toReversed() : entries;
  const valueOf = ({ bytes, modified }: Entry): number => (column === 'Size' ? bytes : Date.parse(modified));
  return entries.toSorted((one, other) => (valueOf(one) - valueOf(other)) * (isDescending ? -1 : 1));
}

export function sortedFolders(
  folders: readonly string[],
  { column, isDescending }: Order,
): readonly string[] {
  return column === 'Name' && isDescending ? folders.toReversed() : folders;
}
