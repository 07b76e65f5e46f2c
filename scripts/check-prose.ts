// Checks the text of the project: the width of comments, the files that comments name, and discouraged words.
//
// Usage: node dist/scripts/check-prose.js

import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';

const COLUMNS_MAX = 110;
const COMMENT = /^\s*(\/\/|\/\*|\*)/;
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

function filesIn(directory: string): string[] {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return names.filter((name) => /\.(ts|rs|md)$/.test(name)).map((name) => join(directory, name));
}

const PAGES = ['README.md', 'CONTRIBUTING.md', 'SECURITY.md', ...filesIn('docs')];
const SOURCES = filesIn('src');
const KNOWN = new Set(
  [...PAGES, ...SOURCES, ...filesIn('test'), ...filesIn('scripts')].map((path) => basename(path)),
);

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

/** Words are checked in the file's name and header. Other comments are reworded when their code changes. */
function sourceFaults(path: string): string[] {
  const lines = readFileSync(path, 'utf8').split('\n');
  const headerLines = lines.findIndex((line) => !/^(\/\/|#!)/.test(line));
  const inLines = lines.flatMap((line, at) =>
    [...commentFaults(line), ...(at < headerLines ? wordFaults(line) : [])].map(
      (fault) => `${path}:${at + 1}: ${fault}`,
    ),
  );
  return [...wordFaults(path).map((fault) => `${path}: ${fault}`), ...inLines];
}

function pageFaults(path: string): string[] {
  const lines = readFileSync(path, 'utf8').split('\n');
  return lines.flatMap((line, at) => wordFaults(line).map((fault) => `${path}:${at + 1}: ${fault}`));
}

const faults = [
  ...SOURCES.filter((path) => path.endsWith('.ts')).flatMap(sourceFaults),
  ...PAGES.flatMap(pageFaults),
];
for (const fault of faults) process.stderr.write(`${fault}\n`);
process.exitCode = faults.length === 0 ? 0 : 1;
