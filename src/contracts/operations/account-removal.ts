// Declares the admin operation that reports what locks keep of the accounts that Spinifex is removing.

import { operation } from '../declaration.ts';
import { flag, integer, list, object, text } from '../shape.ts';

/** Buckets in one report, and as many snapshots. */
export const REMOVAL_ENTRIES_MAX = 50;

const COUNT = [0, Number.MAX_SAFE_INTEGER] as const;
const account = text(12, 'The account: twelve digits.', '^[0-9]{12}$');

export const adminAccountRemovals = operation('AdminAccountRemovals', {
  kind: 'read',
  about: 'Reports what locks keep of the accounts that Spinifex has marked as TERMINATING.',
  subject: 's3.admin.accountremovals',
  errors: ['ServiceUnavailable'],
  request: {},
  reply: {
    buckets: list(
      REMOVAL_ENTRIES_MAX,
      object({
        account,
        bucket: text([1, 255], 'The bucket.'),
        legal_holds: integer(COUNT, 'Versions under a legal hold.'),
        retained: integer(COUNT, 'Versions under retention.'),
        retained_until: text(64, 'When the last retention ends.').optional(),
        first_key: text(1024, 'The first key with a locked version.').optional(),
        complete: flag('False if the bucket has more versions than were examined.'),
      }),
      'Buckets of the accounts that have Object Lock.',
    ),
    snapshots: list(
      REMOVAL_ENTRIES_MAX,
      object({
        account,
        number: integer(COUNT, 'The number of the snapshot.'),
        name: text(64, 'Its name, if it has one.').optional(),
        locked_until: text(64, 'When its lock ends; absent if it has ended.').optional(),
      }),
      'Snapshots of the accounts that are or were locked.',
    ),
    omitted: integer(COUNT, 'Further buckets and snapshots, which the lists have no room for.'),
  },
});
