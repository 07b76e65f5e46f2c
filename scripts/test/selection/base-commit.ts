// Finds the commit on which the tested change is based, and from it the turn of the rotation.

import { spawnSync } from 'node:child_process';
import { run } from '../../package/tools.ts';

/** Without a known base, the history is cut into steps of this many commits that change src/. */
const STEP_COMMITS = 20;

export interface Base {
  readonly commit: string;
  readonly turn: number;
  /** The paths that differ between that commit and the working tree. */
  readonly changed: readonly string[];
}

/**
 * The base is where HEAD leaves `named`, or else origin/main. A plain clone of the change knows neither. Its
 * base is then the start of the previous step, which a fix of a test or a document does not move.
 */
export function findBase(named: string | undefined, directory = '.'): Base {
  const git = (...args: readonly string[]): string[] => run('git', args, directory).split('\n').slice(0, -1);
  const baseAt = (commit: string, turn: number): Base => ({
    commit,
    turn,
    changed: [...git('diff', '--name-only', commit), ...git('ls-files', '--others', '--exclude-standard')],
  });
  const [head = ''] = git('rev-parse', 'HEAD');
  const options = { cwd: directory, encoding: 'utf8' } as const;
  // This fails if the clone has no such commit, as after a forced push.
  const fork = spawnSync('git', ['merge-base', head, named ?? 'origin/main'], options).stdout.trim();
  if (fork !== '' && fork !== head) return baseAt(fork, git('rev-list', '--first-parent', fork).length);
  const commits = git('rev-list', '--reverse', '--first-parent', head, '--', 'src');
  const turn = Math.floor(commits.length / STEP_COMMITS);
  return baseAt(commits[Math.max(0, (turn - 1) * STEP_COMMITS - 1)] ?? head, turn);
}
