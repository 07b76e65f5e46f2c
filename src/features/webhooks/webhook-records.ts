// Declares the records of the webhooks that operators manage at run time.

import { webhookFields, type WebhookRecord } from '../../contracts/webhooks.ts';
import { recordKind } from '../../metadata/records/record-kind.ts';
import type { RecordTable } from '../../metadata/tables/record-table.ts';

export const WEBHOOKS = recordKind({
  what: 'webhook',
  prefix: 'webhook.',
  fields: webhookFields,
  inBackups: true,
  onDamage: 'keep-last',
});

export type WebhookTable = RecordTable<WebhookRecord>;
