// Stores the webhooks that operators have registered. Older nodes keep these notes without reading them.

import type { WebhookTable } from '../../contracts/webhooks.ts';
import { decodeWebhook } from '../records/record-codec.ts';
import { webhookSubject } from '../subjects.ts';
import { changeNote } from './note-tables.ts';
import type { TableParts } from './table-parts.ts';

/** `catchUp` need not wait for LMDB, because the records are decoded in memory. */
export function webhookTable(parts: TableParts, catchUp: WebhookTable['catchUp']): WebhookTable {
  const { view } = parts;
  return {
    get: (name) => view.decoded.webhooks.get(name)?.record,
    list: () => [...view.decoded.webhooks.records().values()],
    catchUp,
    change: (name, changed) => changeNote(parts, webhookSubject(name), decodeWebhook, changed),
  };
}
