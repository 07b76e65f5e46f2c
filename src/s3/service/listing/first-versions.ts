// Looks up the first versions below a prefix, for decisions of the service itself. It checks no permission.

import type { BucketRecord } from '../../../contracts/records.ts';
import { versionName } from '../../../metadata/subjects.ts';
import type { ServiceParts } from '../handler.ts';

/** Delete markers count as versions. Those of the key `prefix` itself come first. */
export async function firstVersions(
  { objects }: ServiceParts,
  bucket: BucketRecord,
  prefix: string,
  limit: number,
): Promise<readonly { readonly key: string; readonly versionId: string }[]> {
  const query = { bucket, prefix, delimiter: '', keyMarker: '', versionMarker: '', limit };
  const outcome = await objects.listVersionsBriefly(query);
  return (outcome.kind === 'page' ? outcome.page.entries : []).flatMap((entry) =>
    entry.kind === 'version' ? { key: entry.version.key, versionId: versionName(entry.version.record) } : [],
  );
}
