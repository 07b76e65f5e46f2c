// Says for every feature how it can stop protecting data, and which finding shows that. features.ts starts no
// feature without an entry here.

import type { Stops } from '../base/platform/task-stops.ts';

const ONLY_REQUESTS = 'It acts only on a request, whose caller gets the error.';
const FAILS_CLOSED = 'It acts only on a request, and refuses access when it fails.';

/** The node needs only the names. */
export const FEATURE_STOPS = {
  traffic: 'It only measures, and no data depends on the result.',
  kms: {
    'vault-unavailable': 'Vault is down or sealed, or refuses the login.',
    'kms-key-unreadable': 'The cluster key does not open a secret.',
  },
  keys: FAILS_CLOSED,
  'access log': {
    'access-log-failing': 'The file cannot be written, or its disk or reader is too slow.',
    'bucket-log-failing': 'A target is gone, or refuses the log.',
  },
  'duplicate process': { 'task-failed': 'Its search fails.' },
  roles: FAILS_CLOSED,
  replication: {
    'replication-paused': 'An operator has paused it.',
    'replication-held': 'A recovery holds it.',
    'replication-failed': 'The other site refuses versions.',
    'replication-excluded': 'Versions cannot be sent.',
    'replication-behind': 'The other site is down or too slow.',
  },
  webhooks: {
    'webhook-unusable': 'A webhook was removed, or no longer serves the account of a bucket.',
    'events-lost': 'A backlog has dropped events.',
    'webhook-held': 'A recovery holds a webhook.',
    'webhook-behind': 'The receiver is down or too slow.',
  },
  oidc: FAILS_CLOSED,
  sts: FAILS_CLOSED,
  iam: FAILS_CLOSED,
  accounts: ONLY_REQUESTS,
  'storage config': ONLY_REQUESTS,
  restart: ONLY_REQUESTS,
  diagnostics: ONLY_REQUESTS,
  events: {
    'events-behind': 'The publisher is stuck or too slow.',
    'events-lost': 'Changes were removed before it read them.',
  },
  snapshots: {
    'schedule-failing': 'The creator of a schedule loses access, a bucket is gone, or a limit is reached.',
  },
  'account removal': 'Spinifex gets the error of each request, and `status` lists what keeps an account.',
  'fast reads': 'Without a lease, a node reads in the ordinary way.',
  'storage classes': {
    'class-lacks-disks': 'No disk of the right kind is left.',
    'class-full': 'The disks of a class are full.',
    'reencoding-stalled': 'Objects cannot move to their class.',
  },
  recovery: { 'deletions-held': 'No operator accepts a provisional recovery.' },
  rename: ONLY_REQUESTS,
  append: ONLY_REQUESTS,
  'NATS logins': { 'task-failing': 'The check that closes revoked logins fails.' },
} as const satisfies Readonly<Record<string, Stops>>;

export type FeatureName = keyof typeof FEATURE_STOPS;
