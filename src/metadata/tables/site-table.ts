// Replication sites that operators manage at run time. They are notes, which older nodes keep without reading
// them.

import type { SiteTable } from '../../contracts/sites.ts';
import { PredastoreError } from '../../core/errors.ts';
import { decoded, decodeSite, encodeRecord } from '../records/record-codec.ts';
import { siteSubject } from '../subjects.ts';
import { commitAndAwaitView, type TableParts } from './table-parts.ts';

const CHANGE_TRIES_MAX = 5;

export function siteTable(parts: TableParts): SiteTable {
  const { view } = parts;
  return {
    get: (name) => view.notes.sites.get(name)?.record,
    list: () => [...view.notes.sites.records().values()],
    buckets: () => [...view.buckets.records().values()],
    catchUp: parts.catchUp,
    change: async (name, changed) => {
      const subject = siteSubject(name);
      for (let tries = 0; tries < CHANGE_TRIES_MAX; tries += 1) {
        const before = decoded(await parts.read(subject), decodeSite);
        const after = changed(before?.record);
        if (after === before?.record) return;
        const expected = before === undefined ? 'absent' : { revision: before.revision };
        const outcome = await commitAndAwaitView(parts, {
          subject,
          record: after && encodeRecord(after),
          expected,
        });
        if (outcome.kind === 'committed') return;
      }
      throw new PredastoreError('metadata-unavailable', `site ${name} keeps changing`);
    },
  };
}
