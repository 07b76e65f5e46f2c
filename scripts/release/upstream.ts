// Compares the upstream files that define this store's contract with those that were last reviewed.
//
// The list has only paths and Git blob hashes, because the upstream projects have another licence. The newest
// release is the one that the clone's origin has, so that an outdated clone cannot pass.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { run, writeJson } from '../package/tools.ts';

export const UPSTREAM_OPTION = { upstream: { type: 'string', default: '.cache/upstream' } } as const;
const LIST = 'scripts/release/upstream-files.json';
/** Each of them names the tested releases. */
const GUIDES = ['docs/guide/from-go-predastore.md', 'docs/guide/spinifex.md'];
const RELEASE_TAG = /refs\/tags\/v(\d+\.\d+\.\d+)$/m;
const REMOVED = 'removed';

interface Project {
  readonly repository: string;
  /** How the guides call it. Absent for a library that users do not install. */
  readonly title?: string;
  readonly release: string;
  /** Blob hashes by path. */
  readonly files: Readonly<Record<string, string>>;
}

type Projects = Readonly<Record<string, Project>>;

/** `clones` has a clone of each project under its name. Throws with all that must be read or updated. */
export function requireReviewedUpstream(checkout: string, clones: string): void {
  const projects = Object.entries(listIn(checkout));
  const changes = projects.flatMap(([name, project]) => changesOf(project, join(clones, name)));
  if (changes.length > 0) {
    const remedy = `Read the changes and test those releases. Then run "make upstream ARGS=--accept".`;
    throw new Error(['upstream has changed.', ...changes, remedy].join('\n'));
  }
  for (const guide of GUIDES) {
    const text = readFileSync(join(checkout, guide), 'utf8').replace(/\s+/g, ' ');
    for (const [, { title, release }] of projects) {
      if (title !== undefined && !text.includes(`${title} ${release}`))
        throw new Error(`${guide} does not name the tested release "${title} ${release}". Update it.`);
    }
  }
}

/** Records the newest releases as reviewed. */
export function acceptUpstream(checkout: string, clones: string): void {
  const projects = Object.entries(listIn(checkout)).map(([name, project]) => {
    const newest = newestOf(project, join(clones, name));
    const gone = Object.keys(newest.files).find((path) => newest.files[path] === REMOVED);
    if (gone !== undefined) throw new Error(`${name} no longer has ${gone}. Correct its path in ${LIST}.`);
    return [name, newest] as const;
  });
  writeJson(join(checkout, LIST), Object.fromEntries(projects));
}

function listIn(checkout: string): Projects {
  return JSON.parse(readFileSync(join(checkout, LIST), 'utf8')) as Projects;
}

function changesOf(reviewed: Project, clone: string): readonly string[] {
  const { release, files } = newestOf(reviewed, clone);
  const changed = Object.keys(files).filter((path) => files[path] !== reviewed.files[path]);
  if (release === reviewed.release && changed.length === 0) return [];
  return [
    `git -C ${clone} diff v${reviewed.release} v${release} -- FILE`,
    ...changed.map((path) => `  ${files[path] === REMOVED ? REMOVED : 'changed'}: ${path}`),
    ...(changed.length === 0 ? ['  no listed file has changed'] : []),
  ];
}

function newestOf(project: Project, clone: string): Project {
  if (!existsSync(join(clone, '.git'))) throw new Error(`Run "git clone ${project.repository} ${clone}".`);
  const git = (...args: string[]): string => run('git', args, clone);
  const release = RELEASE_TAG.exec(git('ls-remote', '--tags', '--refs', '--sort=-v:refname', 'origin'))?.[1];
  if (release === undefined) throw new Error(`the origin of ${clone} has no release.`);
  if (git('tag', '--list', `v${release}`) === '')
    throw new Error(`${clone} lacks the release ${release}. Run "git -C ${clone} fetch --tags".`);
  const hashOf = (path: string): string =>
    git('ls-tree', '--object-only', `v${release}`, '--', path).trim() || REMOVED;
  const files = Object.fromEntries(Object.keys(project.files).map((path) => [path, hashOf(path)]));
  return { ...project, release, files };
}
