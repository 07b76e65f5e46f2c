// Declares `predastore recovery`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

const CONFIRMATION = {
  '--dry-run': 'only show the report',
  '-y, --yes': 'do not ask for confirmation',
} as const;
const SELECTION = {
  '--upload ID...': 'this reopened upload',
  '--all': 'every reopened upload',
  ...CONFIRMATION,
  '--dry-run': 'only show the report, and the selected uploads',
} as const;

export const RECOVERY = {
  ...OPERATOR,
  summary: 'review and accept a recovery that may have lost changes',
  subcommands: {
    status: { summary: 'list what needs a decision, and what the restored rules would delete' },
    expiring: {
      summary: 'list every recovered object that a lifecycle rule will delete or hide, with the date',
    },
    complete: {
      summary: 'make objects of reopened multipart uploads, with their locks',
      options: {
        ...SELECTION,
        '--all': 'every reopened upload that shows all its parts, except idle ones and replicas',
        '--force': 'also if it replaces or hides an older object, or may lack parts',
      },
    },
    abort: { summary: 'permanently remove reopened multipart uploads', options: SELECTION },
    accept: {
      summary: 'let the nodes delete again, and give up the shards that no object uses',
      options: {
        '--keep-uploads': 'leave reopened uploads open, although they may have been objects',
        ...CONFIRMATION,
      },
    },
  },
  options: JSON_OPTION,
  details: `Until you accept a recovery, the nodes serve, but delete only what clients delete.
complete and abort exit with 1 if they kept an upload.
With --json, expiring prints one line for each version.`,
} as const;
