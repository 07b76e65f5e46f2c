// Finds the keys that differ from the source of a rename only by spaces and tabs at their ends.

import type { LostBlanks } from '../../contracts/rename-source.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import type { ObjectContext } from '../../objects/object-context.ts';

const PAGE_KEYS = 32;
/** A search usually needs four. More are needed only where a full page of keys shares a run of blanks. */
const LISTINGS_MAX = 128;
const ONLY_BLANKS = /^[ \t]*$/;

const withBlank = (prefix: string): string[] => [`${prefix} `, `${prefix}\t`];

export async function paddedKeys(
  { metadata }: ObjectContext,
  bucketId: string,
  key: string,
  lost: LostBlanks,
): Promise<readonly string[]> {
  const found = new Set<string>();
  const prefixes = [...withBlank(key), ...(lost === 'around' ? withBlank('') : [])];
  // A prefix with too many keys adds its continuations to the list.
  for (const prefix of prefixes) {
    const page = await metadata.objects.list({
      bucketId,
      prefix,
      delimiter: '',
      after: '',
      limit: PAGE_KEYS,
    });
    for (const entry of page.entries)
      if (entry.kind === 'object' && isPadded(entry.object.key, key)) found.add(entry.object.key);
    if (page.truncated)
      prefixes.push(...withBlank(prefix), ...(ONLY_BLANKS.test(prefix) ? [prefix + key] : []));
    if (prefixes.length > LISTINGS_MAX)
      throw invalidRequest(
        'Too many keys begin or end with blanks to identify the source. Copy and delete it.',
      );
  }
  return [...found];
}

function isPadded(other: string, key: string): boolean {
  return other.includes(key) && ONLY_BLANKS.test(other.replace(key, ''));
}
