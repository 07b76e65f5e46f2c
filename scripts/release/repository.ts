// What a release asks of git: a clean commit, its files, and tags that name no other commit.

import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../package/tools.ts';
import { goModuleTag } from './go-module.ts';

const CHANGELOG = 'docs/changelog.md';

export interface Candidate {
  readonly checkout: string;
  readonly commit: string;
  /** The time of the commit, in seconds. */
  readonly time: string;
  readonly version: string;
  readonly tags: readonly string[];
  /** The tags that an earlier run has not created. */
  readonly missingTags: readonly string[];
}

/** Throws with the remedy if the checkout's commit cannot be released. */
export function candidateIn(checkout: string): Candidate {
  const git = (...args: string[]): string => run('git', args, checkout).trimEnd();
  const changes = git('status', '--porcelain', '--untracked-files=normal');
  if (changes !== '') throw new Error(`the checkout has changes. Commit or remove them:\n${changes}`);
  const [commit = '', time = ''] = git('log', '-1', '--no-show-signature', '--format=%H %ct').split(' ');
  const { version } = JSON.parse(git('show', `${commit}:package.json`)) as { readonly version: string };
  const committed = (path: string): string[] => git('show', `${commit}:${path}`).split('\n');
  if (!committed(CHANGELOG).some((line) => line.startsWith('## ') && line.split(' ')[1] === version))
    throw new Error(`${CHANGELOG} has no heading "## ${version}". Describe the release there.`);
  const chart = committed('config/helm/predastore/Chart.yaml');
  if (!chart.includes(`version: ${version}`) || !chart.includes(`appVersion: '${version}'`))
    throw new Error(
      `the chart has another version than ${version}. Set version and appVersion in its Chart.yaml.`,
    );
  const tags = [`v${version}`, goModuleTag(version)];
  const missingTags = tags.filter((tag) => git('tag', '--list', tag) === '');
  for (const tag of tags.filter((name) => !missingTags.includes(name))) {
    const tagged = git('rev-parse', `refs/tags/${tag}^{commit}`);
    if (tagged !== commit)
      throw new Error(
        `the tag ${tag} names the commit ${tagged.slice(0, 7)}. Raise the version, or check out that commit.`,
      );
  }
  return { checkout, commit, time, version, tags, missingTags };
}

/** Writes the committed files, and no others, to `work`/source. Returns that directory. */
export function exportCommit({ checkout, commit }: Candidate, work: string): string {
  const [archive, source] = [join(work, 'source.tar'), join(work, 'source')];
  const settings = ['-c', 'tar.umask=022', '-c', 'core.autocrlf=false'];
  run('git', [...settings, 'archive', '--output', archive, commit], checkout);
  mkdirSync(source);
  run('tar', ['--no-same-owner', '-xf', archive, '-C', source]);
  return source;
}

/** The audits and the Go module read the checkout, so it must not have changed since `candidateIn`. */
export function createTags({ checkout, commit }: Candidate): void {
  const now = candidateIn(checkout);
  if (now.commit !== commit)
    throw new Error('the checkout moved to another commit during the build. Run it again.');
  // One transaction creates all tags or none.
  const input = now.missingTags.map((tag) => `create refs/tags/${tag} ${commit}\n`).join('');
  execFileSync('git', ['update-ref', '--stdin'], { cwd: checkout, input, stdio: 'pipe' });
}
