// Declares `predastore config`.

import { CONNECTION, JSON_OPTION, OPERATOR } from '../shared-options.ts';

export const CONFIG = {
  ...OPERATOR,
  summary: 'show, change or check the settings of all nodes',
  subcommands: {
    get: {
      args: '[KEY]',
      summary: 'show one setting, or those that are not at their default',
      options: { '--all': 'also show the defaults' },
    },
    set: { args: 'KEY VALUE', summary: 'validate a setting, and store it for all nodes' },
    unset: { args: 'KEY', summary: 'remove a stored setting, so that the file or the default applies' },
    check: {
      summary: "validate this machine's file, and report differences between nodes and pending restarts",
      options: { '--local': 'only validate the file; needs no running node' },
      rules: { overrides: { local: CONNECTION } },
    },
  },
  options: JSON_OPTION,
  details: `KEY is the table and the name of a setting, such as s3.domains. Separate the items of a list with commas.
A stored setting overrides the configuration files. set and unset say if the nodes need a restart.
Addresses, ports, paths and secrets stay in the file of each node.
check exits with 1 if it finds a problem, with 2 if the file is invalid, and with 5 if no node answers.`,
} as const;
