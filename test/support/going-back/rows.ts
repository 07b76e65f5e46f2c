// Every kind of state that a store can take back in time: either a row, or the reason why it needs none.

import { ADVICE } from './advice.ts';
import { DELETIONS } from './deletions.ts';
import { IDENTITIES } from './identities.ts';
import { LOST_CHANGES } from './lost-changes.ts';
import { OTHER_SYSTEMS } from './other-systems.ts';

export const ROWS = { ...DELETIONS, ...IDENTITIES, ...OTHER_SYSTEMS, ...LOST_CHANGES, ...ADVICE };

export const WITHOUT_ROW: Readonly<Record<string, readonly string[]>> = {
  'It stores nothing of its own.': [
    'feature diagnostics',
    'feature duplicate process',
    'feature restart',
    'feature storage config',
  ],
  'It checks each login against the keys and sessions, which have rows.': ['feature NATS logins'],
  'It writes ordinary objects, as the setting `logging` says.': ['feature access log'],
  'It describes one stream, and no client or operator sees it.': [
    'subject _b.',
    'subject _b.padding',
    'subject _g.',
    'subject _m.floor',
    'subject _m.truncation',
    'subject _w.',
  ],
  'A node waits out every read lease when it starts.': ['record read-lease'],
  'A node stores it again while it holds a disk, and any node removes an outdated one.': [
    'record held-disk.',
  ],
  'An earlier date of use grants and deletes nothing.': ['record key-use.'],
  'It only keeps a deleted write from being committed, and no write outlasts a recovery.': ['subject _x.'],
  'Every provisional recovery makes the other sites verify, whatever was discarded.': ['record discards.'],
  'It is written when its bucket is deleted, and goes back with that deletion.': ['subject _m.last-policy.'],
  'test/cluster/recovery/matrix.test.ts checks members, classes and versions after each recovery.': [
    'feature storage classes',
    'setting storageClass',
    'subject _m.version',
    'subject c.ring',
    'subject n.',
  ],
};
