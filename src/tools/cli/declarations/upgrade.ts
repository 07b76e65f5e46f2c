// Declares `predastore upgrade`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

export const UPGRADE = {
  ...OPERATOR,
  summary: 'show the state of an upgrade, or finalize it',
  subcommands: {
    status: { summary: 'show the release of every node, and the next step' },
    finalize: { summary: 'let the nodes write the formats of this release; it cannot be undone' },
  },
  options: JSON_OPTION,
  details: `Until the upgrade is finalized, any node can go back to the previous release by installing it.
finalize changes nothing and exits with 1 unless every node answers and runs this release.`,
} as const;
