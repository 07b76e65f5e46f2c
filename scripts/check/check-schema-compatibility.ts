// Compares schemas/ and subjects/ with their published versions, and fails for an incompatible change:
//   node dist/scripts/check/check-schema-compatibility.js [git ref]
//
// Without a ref, it compares with the release that existing programs were written against, and with the
// latest published state: the newest tag v*, or else main when on a branch, or else the previous commit.

import { execFileSync } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { brokenPromises, incompatibilities } from '../contracts/compatibility.ts';
import { loadSources } from '../contracts/sources.ts';

/** Release 0.9.0. Its subjects and messages must stay compatible. */
const PROMISED = 'a289062';
/** What that release already called obsolete, and neither sent nor read. The changelog lists it as removed. */
const REMOVED =
  /^(accept|body|grant|send)-header\.v1\S* \$(: (local|quic|token) was removed|\.kind: enum local is no longer allowed)$/;
const FOLDERS = ['schemas', 'subjects'];
const CANDIDATES = ['origin/main', 'main', 'HEAD~1'];

function git(...parameters: string[]): string {
  return execFileSync('git', parameters, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }).trim();
}

function tryGit(...parameters: string[]): string | undefined {
  try {
    return git(...parameters);
  } catch {
    return undefined; // no such tag, ref or repository: the caller has another candidate
  }
}

/** The git ref of the last published contracts; undefined outside a repository. */
function publishedRef(): string | undefined {
  const release = tryGit('describe', '--tags', '--abbrev=0', '--match', 'v*');
  if (release !== undefined) return release;
  const head = tryGit('rev-parse', 'HEAD');
  return CANDIDATES.find((ref) => {
    const commit = tryGit('merge-base', ref, 'HEAD');
    return commit !== undefined && commit !== head;
  });
}

async function problemsSince(ref: string): Promise<string[]> {
  const folder = await mkdtemp(path.join(tmpdir(), 'published-'));
  try {
    const base = git('merge-base', ref, 'HEAD');
    const archive = path.join(folder, 'published.tar');
    git('archive', '--output', archive, base, ...FOLDERS);
    execFileSync('tar', ['-xf', archive, '-C', folder]);
    return await compare(folder);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

async function compare(publishedFolder: string): Promise<string[]> {
  const before = await loadSources(publishedFolder);
  const after = await loadSources('.');
  const current = new Map(after.schemas.map(({ id, schema }) => [id, schema]));
  const problems = before.schemas.flatMap(({ id, schema }) => {
    const now = current.get(id);
    const direction = id.includes('.request.') ? 'request' : 'reply';
    const found = now === undefined ? ['was removed'] : incompatibilities(schema, now, direction);
    return found.map((problem) => `${id} ${problem}`).filter((line) => !REMOVED.test(line));
  });
  return [...problems, ...brokenPromises(before.operations, after.operations)];
}

const promised = tryGit('merge-base', PROMISED, 'HEAD') === undefined ? [] : [PROMISED];
const refs = process.argv[2] === undefined ? [...promised, publishedRef()] : [process.argv[2]];
for (const ref of refs) {
  if (ref === undefined) {
    console.log('compatibility: not checked, there is no git history here');
    continue;
  }
  const problems = await problemsSince(ref);
  for (const problem of problems) console.log(problem);
  console.log(`compatibility: ${problems.length} problems since ${ref}`);
  if (problems.length > 0) process.exitCode = 1;
}
