// Parses one JSON file of an archive into a map. It refuses what JSON.parse would accept silently, such as a
// name that occurs twice, and never quotes a value, which may be a secret.

import { isUtf8 } from 'node:buffer';
import { anyFields, parsed, type Check } from '../../../../../contracts/stored-fields.ts';
import { ArchiveProblem } from './zip-archive.ts';
import { repeatedNameIn } from '../../../../../base/core/json-names.ts';

const DEPTH_MAX = 16;
const NAME_CHARACTERS_MAX = 1024;
const QUOTED_CHARACTERS_MAX = 128;
/** What a terminal or a log would interpret. */
const CONTROL = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/u;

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
  const problem = structureProblem(document);
  if (problem !== undefined) throw new ArchiveProblem(`${file} ${problem}`);
  const repeated = repeatedNameIn(text);
  if (repeated !== undefined) throw new ArchiveProblem(`${file} has the name ${repeated} twice`);
  const members = new Map(Object.entries(document));
  for (const [name, value] of members) {
    const where = check(value);
    if (where === undefined) continue;
    const part = where === '' ? '' : ` at ${quoted(where)}`;
    throw new ArchiveProblem(`the entry ${quoted(name)} of ${file} has a missing or invalid value${part}`);
  }
  return members as Map<string, T>;
}

/** Checks the depth and the names of the members. */
function structureProblem(value: unknown, depth = 1): string | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  if (depth > DEPTH_MAX) return 'is nested too deeply';
  for (const [name, member] of Object.entries(value)) {
    if (!isPlainName(name)) return 'has a name that is reserved, too long, or contains a control character';
    const problem = structureProblem(member, depth + 1);
    if (problem !== undefined) return problem;
  }
  return undefined;
}
