// Checks the text of the project: the width of comments, the files that comments and pages name, and
// discouraged words. Words are checked in the manual, and in the names, comments and test titles of all
// TypeScript files. Messages for operators must count with `counted`, and spell an erasure code as K+M.
// Only the readers of old data and the migrations may name a release before 0.9.0.
//
// Usage: node dist/scripts/check/check-prose.js

import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { missingPaths } from './named-paths.ts';
import { uncountedPlurals } from './uncounted-plurals.ts';

const COLUMNS_MAX = 110;
const COMMENT = /^\s*(\/\/|\/\*|\*)/;
const TRAILING_COMMENT = / \/\/ .*/;
/** The first string after `test(`, `describe(` or the table of an `each`, which may be on the next line. */
const TEST_TITLE = /(?:\b(?:test|describe)[\w.]*|\))\(\s*(['"`])((?:\\.|(?!\1).)*)\1,/g;
const FILE_NAME = /[\w.-]+\.(?:ts|rs|md)\b/g;

/** Words that the project once used instead of the standard terms, each with its replacement. */
const DISCOURAGED: readonly (readonly [word: RegExp, replacement: string])[] = [
  [/\bpatien(ce|t)\b/i, 'timeout or deadline'],
  [/\bcompany\b/i, 'group commit or batch'],
  [/\bstrangers?\b/i, 'unknown peer or unauthenticated client'],
  [/\banew\b/i, 'again, rebuild or re-create'],
  [/\bwhoever\b|\bnobody\b|\bsomebody\b/i, 'the name of the actor'],
  [/\brott(en|ed)\b/i, 'corrupt'],
  [/\bmend(s|ed|er|ing)?\b/i, 'repair or remedy'],
  [/\bvouch(es|ed)?\b/i, 'confirm'],
  [/\btwins?\b/i, 'fallback'],
  [/\bfor good\b/i, 'permanently'],
  [/\bfarewells?\b/i, 'shutdown notice'],
  [/\bglimpse/i, 'peek'],
];

/** The address 0.0.0.0 and the versions of other programs, such as 2.0.1.0, do not match. */
const EARLY_RELEASE = /(?<![\w.])0\.[1-8]\.0(?!\.?\d)/;
/** What these files read or convert was stored by an early release. Nothing else may depend on one. */
const READERS = [
  'src/auth/sessions/role-identity.ts',
  'src/contracts/cluster-version.ts',
  'src/features/replication/outdated-properties.ts',
  'src/features/replication/status/version-state.ts',
  'src/metadata/view/set-aside-views.ts',
  'src/net/bus/jetstream/subject-limits.ts',
  'src/node/migrations/',
  'src/objects/removal.ts',
];

function pathsIn(directory: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' }).map((name) => join(directory, name));
}

function filesIn(directory: string): string[] {
  return pathsIn(directory).filter((path) => /\.(ts|rs|md)$/.test(path));
}

const PAGES = ['README.md', 'CONTRIBUTING.md', 'SECURITY.md', ...filesIn('docs')];
const SOURCES = filesIn('src');
const SUPPORT = [...filesIn('test'), ...filesIn('scripts')];
const KNOWN = new Set([...PAGES, ...SOURCES, ...SUPPORT].map((path) => basename(path)));
const PROJECT = ['src', 'test', 'scripts', 'config', 'schemas', 'subjects'].flatMap(pathsIn);

/** Text in backticks is exempt, because released names stay. */
function wordFaults(text: string): string[] {
  const prose = text.replace(/`[^`]*`/g, '');
  return DISCOURAGED.flatMap(([word, replacement]) => {
    const [found] = word.exec(prose) ?? [];
    return found === undefined ? [] : [`replace "${found}" by ${replacement}`];
  });
}

function commentFaults(line: string): string[] {
  if (!COMMENT.test(line)) return [];
  const missing = (line.match(FILE_NAME) ?? []).filter((name) => !KNOWN.has(name));
  const faults = missing.map((name) => `the comment names ${name}, which does not exist`);
  return line.length > COLUMNS_MAX ? [...faults, `the comment exceeds ${COLUMNS_MAX} columns`] : faults;
}

function commentWordFaults(line: string): string[] {
  return wordFaults(COMMENT.test(line) ? line : (TRAILING_COMMENT.exec(line)?.[0] ?? ''));
}

function messageFaults(line: string): string[] {
  return [
    ...uncountedPlurals(line).map((phrase) => `"${phrase}" is wrong for 1; use counted or countText`),
    ...(/\bRS\(/.test(line) ? ['spell the erasure code as in "RS 2+1"'] : []),
  ];
}

function releaseFaults(line: string): string[] {
  const [release] = EARLY_RELEASE.exec(line) ?? [];
  return release === undefined
    ? []
    : [`only a reader of old data or a migration may name the release ${release}`];
}

function lineFaults(path: string, faultsOf: (line: string) => string[]): string[] {
  const lines = readFileSync(path, 'utf8').split('\n');
  return lines.flatMap((line, at) => faultsOf(line).map((fault) => `${path}:${at + 1}: ${fault}`));
}

/** Checks the name of a file and, in a test, its titles. */
function titleFaults(path: string): string[] {
  const matches = path.startsWith('test/') ? [...readFileSync(path, 'utf8').matchAll(TEST_TITLE)] : [];
  const titles = [path, ...matches.map(([, , title = '']) => title)];
  return titles.flatMap((title) => wordFaults(title).map((fault) => `${path}: ${fault} in "${title}"`));
}

function pathFaults(page: string): string[] {
  return missingPaths(readFileSync(page, 'utf8'), PROJECT).map((path) => `${page}: ${path} does not exist`);
}

const isTypeScript = (path: string): boolean => path.endsWith('.ts');
/** The other layers word the errors of protocols, in which S3 fixes the text or only developers read it. */
const speaksToOperators = (path: string): boolean =>
  /^src\/(tools|cluster|features|contracts|objects\/maintenance|storage\/disks)\/.*\.ts$/.test(path);
const isReader = (path: string): boolean => READERS.some((start) => path.startsWith(start));
const faults = [
  ...SOURCES.filter((path) => !isReader(path)).flatMap((path) => lineFaults(path, releaseFaults)),
  ...SOURCES.filter(speaksToOperators).flatMap((path) => lineFaults(path, messageFaults)),
  ...SOURCES.filter(isTypeScript).flatMap((path) => lineFaults(path, commentFaults)),
  ...[...SOURCES, ...SUPPORT]
    .filter(isTypeScript)
    .flatMap((path) => [...titleFaults(path), ...lineFaults(path, commentWordFaults)]),
  ...PAGES.flatMap((path) => [...lineFaults(path, wordFaults), ...pathFaults(path)]),
];
for (const fault of faults) process.stderr.write(`${fault}\n`);
process.exitCode = faults.length === 0 ? 0 : 1;
