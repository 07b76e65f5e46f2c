// Declares the kinds of cluster-wide records that the view or the layers below the features read. A feature
// declares its kinds in its own folder.

import { quota, rateLimit } from '../../contracts/bucket-settings.ts';
import { providerFields, roleFields } from '../../contracts/roles.ts';
import { count, fields, text, type TypeOf } from '../../contracts/stored-fields.ts';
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

/** By session or holder: the revocation clock at the time of the revocation. */
export const REVOCATIONS = recordKind({
  what: 'revocation',
  prefix: 'revoked.',
  fields: fields({ hour: count }, { atMs: count }),
  inBackups: false,
  onDamage: 'drop',
});

export const historyFields = fields(
  {
    /** Differs after every change of history, also if one backup is restored twice. */
    id: text,
    /** When the history changed. It rises with each change that the metadata knows of. */
    sinceMs: count,
    /** Records up to this revision are from before the change. */
    upTo: count,
  },
  {
    /** `sinceMs` of the history that those records belong to, or zero if that was the first. */
    earlierMs: count,
  },
);

export type History = TypeOf<typeof historyFields>;

/** The last change of history (recovery/history.ts). Read it as `view.decoded.history`. */
export const HISTORY = recordKind({
  what: 'history',
  prefix: 'history',
  fields: historyFields,
  inBackups: true,
  onDamage: 'drop',
});

/** Whether the subject is that of a role, an OIDC provider or a revocation. */
export const isSessionNote = (subject: string): boolean =>
  isNoteSubject(subject) &&
  [ROLES, PROVIDERS, REVOCATIONS].some((kind) => kind.nameIn(subject) !== undefined);
