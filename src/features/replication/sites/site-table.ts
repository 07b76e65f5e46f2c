// Stores the replication sites that operators manage at run time. Older nodes keep these records without
// reading them.

import { siteFields } from '../../../contracts/sites.ts';
import { recordKind } from '../../../metadata/records/record-kind.ts';
import type { MetadataPlane } from '../../../metadata/metadata-store.ts';

export const SITES = recordKind({
  what: 'site',
  prefix: 'site.',
  fields: siteFields,
  inBackups: true,
  onDamage: 'keep-last',
});

export type SiteTable = ReturnType<typeof siteTable>;

export function siteTable({ records, usage }: MetadataPlane) {
  return { ...records(SITES), buckets: () => usage.buckets(), catchUp: () => usage.catchUp() };
}
