// Declares `predastore kms`.

import { JSON_OPTION, OPERATOR, OWNER_OPTION } from '../shared-options.ts';

export const KMS = {
  ...OPERATOR,
  summary: 'manage the KMS keys for server-side encryption (SSE-KMS)',
  subcommands: {
    list: { summary: 'list the keys' },
    add: {
      summary: 'create a key',
      options: {
        '--alias NAME': 'an alias, used as alias/NAME',
        '--description TEXT': 'a description',
        '--vault-key NAME': 'the transit key in Vault that wraps the key',
      },
      rules: {
        mayBeEmpty: ['alias', 'description'],
      },
    },
    describe: {
      args: 'KEY',
      summary: 'show a key and count what is encrypted under it',
    },
    show: { args: 'KEY', summary: 'same as describe' },
    rotate: {
      args: 'KEY',
      summary: 'give new objects a new secret; old ones stay readable',
    },
    disable: { args: 'KEY', summary: 'refuse every use of a key' },
    enable: { args: 'KEY', summary: 'undo disable' },
    remove: {
      args: 'KEY',
      summary: 'count what is encrypted under a key, and schedule its deletion',
      options: { '--days N': 'the waiting period, 7 to 30 days; default 30' },
    },
    restore: { args: 'KEY', summary: 'cancel the deletion' },
  },
  sharesOptions: true,
  options: { ...OWNER_OPTION, ...JSON_OPTION },
  details: `KEY is an id, an ARN, or an alias of the account.
REMOVING A KEY MAKES EVERY OBJECT UNDER IT PERMANENTLY UNREADABLE. During the waiting period the key is
disabled, so that you notice what still needs it, and restore cancels the deletion. For a deleted key, list
and describe show whether every node has erased it from its files.`,
} as const;
