// Declares `predastore watch`.

import { STORE } from '../shared-options.ts';

export const WATCH = {
  args: 'BUCKET[/PREFIX]',
  summary: 'print every change of a bucket or prefix, until Ctrl-C',
  options: {
    '--since POSITION': 'continue after this position; default: now',
    '--list': 'list first, and again if the position expires; with --since, only then',
    '--versions': 'report versions and delete markers',
  },
  rules: { mayBeEmpty: ['since'] },
  shared: STORE,
} as const;
