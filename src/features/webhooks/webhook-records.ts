// Declares the records of the webhooks that operators manage at run time.

import { webhookFields } from '../../contracts/webhooks.ts';
import { recordKind } from '../../metadata/records/record-kind.ts';

export const WEBHOOKS = recordKind({
  what: 'webhook',
  prefix: 'webhook.',
  fields: webhookFields,
  inBackups: true,
  onDamage: 'keep-last',
});
