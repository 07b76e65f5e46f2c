// Adds up the objects of a bucket by storage class. The view has no counters for that, so this lists them.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { STORAGE_CLASS_DEFAULT } from '../../../contracts/storage-classes.ts';
import { versionName, type ObjectStore } from '../../../objects/object-store.ts';

const PAGE_ROWS = 1_000;
const PAGE_BYTES = 512 * 1024;

type Position = NonNullable<RequestOf<'AdminUsage'>['count_classes']>;
type Counted = NonNullable<ReplyOf<'AdminUsage'>['counted_classes']>;

/** Counts one page of current and noncurrent versions. A bucket that is deleted meanwhile has none. */
export async function countClasses(
  objects: Pick<ObjectStore, 'listVersionsBriefly'>,
  bucket: BucketRecord | undefined,
  { key: keyMarker = '', version: versionMarker = '' }: Position,
): Promise<Counted> {
  if (bucket === undefined) return { classes: [] };
  const query = { bucket, prefix: '', delimiter: '', limit: PAGE_ROWS, bytesMax: PAGE_BYTES };
  const outcome = await objects.listVersionsBriefly({ ...query, keyMarker, versionMarker });
  if (outcome.kind === 'no-such-bucket') return { classes: [] };
  const { entries, truncated } = outcome.page;
  const versions = entries.flatMap((entry) => (entry.kind === 'version' ? [entry.version] : []));
  const totals = new Map<string, Counted['classes'][number]>();
  for (const { record } of versions.filter((version) => version.record.deleteMarker !== true)) {
    const name = record.storageClass ?? STORAGE_CLASS_DEFAULT;
    const { objects: count = 0, bytes = 0 } = totals.get(name) ?? {};
    totals.set(name, { name, objects: count + 1, bytes: bytes + record.size });
  }
  const last = truncated ? versions.at(-1) : undefined;
  return {
    classes: [...totals.values()],
    ...(last && { next: { key: last.key, version: versionName(last.record) } }),
  };
}
