// Declares the kinds of cluster-wide records that the metadata plane has tables for. A feature declares a new
// kind in its own folder.

import { quota, rateLimit } from '../../contracts/bucket-settings.ts';
import { keyUsesFields } from '../../contracts/iam.ts';
import { providerFields, roleFields } from '../../contracts/roles.ts';
import { siteFields } from '../../contracts/sites.ts';
import { scheduleFields, type ScheduleRecord } from '../../contracts/snapshot-schedules.ts';
import { count, fields, type Check } from '../../contracts/stored-fields.ts';
import { webhookFields } from '../../contracts/webhooks.ts';
import { isNoteSubject } from '../subjects.ts';
import { recordKind } from './record-kind.ts';

/** By account. */
export const QUOTAS = recordKind({
  what: 'quota',
  prefix: 'quota.',
  fields: fields({ quota }, {}),
  inBackups: true,
  onDamage: 'drop',
});

/** By account. */
export const RATE_LIMITS = recordKind({
  what: 'rate limit',
  prefix: 'rate.',
  fields: fields({ rateLimit }, {}),
  inBackups: true,
  onDamage: 'drop',
});

export const SITES = recordKind({
  what: 'site',
  prefix: 'site.',
  fields: siteFields,
  inBackups: true,
  onDamage: 'keep-last',
});

export const WEBHOOKS = recordKind({
  what: 'webhook',
  prefix: 'webhook.',
  fields: webhookFields,
  inBackups: true,
  onDamage: 'keep-last',
});

const storedSchedule = scheduleFields as Check<Omit<ScheduleRecord, 'v'>>;

/** By `ACCOUNT/NAME`, like roles and providers. */
export const SCHEDULES = recordKind({
  what: 'snapshot schedule',
  prefix: 'schedule.',
  fields: storedSchedule,
  inBackups: true,
  onDamage: 'drop',
});

export const ROLES = recordKind({
  what: 'role',
  prefix: 'role.',
  fields: roleFields,
  inBackups: true,
  onDamage: 'drop',
});

export const PROVIDERS = recordKind({
  what: 'OIDC provider',
  prefix: 'oidc.',
  fields: providerFields,
  inBackups: true,
  onDamage: 'drop',
});

/** By group of access keys. */
export const KEY_USES = recordKind({
  what: 'uses of access keys',
  prefix: 'key-use.',
  fields: keyUsesFields,
  inBackups: true,
  onDamage: 'drop',
});

/** By session or holder: the revocation clock at the time of the revocation. */
export const REVOCATIONS = recordKind({
  what: 'revocation',
  prefix: 'revoked.',
  fields: fields({ hour: count }, { atMs: count }),
  inBackups: false,
  onDamage: 'drop',
});

/** Whether the subject is that of a role, an OIDC provider or a revocation. */
export const isSessionNote = (subject: string): boolean =>
  isNoteSubject(subject) &&
  [ROLES, PROVIDERS, REVOCATIONS].some((kind) => kind.nameIn(subject) !== undefined);
