// Declares the commands about the program itself: `predastore version` and `completion`.

import { JSON_OPTION } from '../shared-options.ts';

export const VERSION = {
  summary: 'print the version and the commit of this program',
  options: JSON_OPTION,
} as const;

export const COMPLETION = {
  args: 'SHELL',
  choices: ['bash', 'zsh', 'fish'],
  summary: 'print the completion script for bash, zsh or fish',
  options: JSON_OPTION,
  details: 'Load it with `source <(predastore completion bash)`, or `predastore completion fish | source`.',
} as const;
