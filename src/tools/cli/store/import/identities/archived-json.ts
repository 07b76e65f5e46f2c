// Parses one JSON file of an archive into a map. It refuses what JSON.parse would accept silently, such as a
// name that occurs twice, and never quotes a value, which may be a secret.

import { isUtf8 } from 'node:buffer';
import { anyFields, parsed, type Check } from '../../../../../contracts/stored-fields.ts';
import { ArchiveProblem } from './zip-archive.ts';

const DEPTH_MAX = 16;
const NAME_CHARACTERS_MAX = 1024;
const QUOTED_CHARACTERS_MAX = 128;
/** What a terminal or a log would interpret. */
const CONTROL = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/u;
const SEPARATOR = /\s*:/y;

export function isPlainName(name: string): boolean {
  return name.length <= NAME_CHARACTERS_MAX && name !== '__proto__' && !CONTROL.test(name);
}

/** For messages. `name` has passed `isPlainName`. */
export function quoted(name: string): string {
  return JSON.stringify(
    name.length > QUOTED_CHARACTERS_MAX ? `${name.slice(0, QUOTED_CHARACTERS_MAX)}…` : name,
  );
}

/** The members of a JSON object, which must all pass `check`. Throws ArchiveProblem. */
export function membersOf<T>(file: string, bytes: Buffer, check: Check<T>): ReadonlyMap<string, T> {
  const text = bytes.toString('utf8');
  if (!isUtf8(bytes)) throw new ArchiveProblem(`${file} is not UTF-8 text`);
  const document = parsed(anyFields, text);
  if (document === undefined) throw new ArchiveProblem(`${file} is not a JSON object`);
  const problem = structureProblem(text);
  if (problem !== undefined) throw new ArchiveProblem(`${file} ${problem}`);
  const members = new Map(Object.entries(document));
  for (const [name, value] of members) {
    const where = check(value);
    if (where === undefined) continue;
    const part = where === '' ? '' : ` at ${quoted(where)}`;
    throw new ArchiveProblem(`the entry ${quoted(name)} of ${file} has a missing or invalid value${part}`);
  }
  return members as Map<string, T>;
}

/** Checks the depth and the names of members in valid JSON. */
function structureProblem(text: string): string | undefined {
  const open: (Set<string> | undefined)[] = [];
  const signs = /[[\]{}"]/g;
  while (signs.test(text)) {
    const start = signs.lastIndex - 1;
    const character = text.charAt(start);
    if ('{['.includes(character)) open.push(character === '{' ? new Set() : undefined);
    if ('}]'.includes(character)) open.pop();
    if (open.length > DEPTH_MAX) return 'is nested too deeply';
    if (character !== '"') continue;
    const at = closingQuoteAfter(text, start);
    signs.lastIndex = at + 1;
    SEPARATOR.lastIndex = at + 1;
    const problem = SEPARATOR.test(text) ? nameProblem(text.slice(start, at + 1), open.at(-1)) : undefined;
    if (problem !== undefined) return problem;
  }
  return undefined;
}

function closingQuoteAfter(text: string, start: number): number {
  let at = start + 1;
  while (at < text.length && text[at] !== '"') at += text[at] === '\\' ? 2 : 1;
  return at;
}

function nameProblem(literal: string, siblings: Set<string> | undefined): string | undefined {
  const name = JSON.parse(literal) as string;
  if (!isPlainName(name)) return 'has a name that is reserved, too long, or contains a control character';
  if (siblings?.has(name) === true) return `has the name ${quoted(name)} twice`;
  siblings?.add(name);
  return undefined;
}
