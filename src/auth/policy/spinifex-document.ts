// Reads the JSON of a policy by the rules with which Spinifex has accepted it, which are those of Go.
// Spinifex stores the text that the user sent. The name of an element may have any case, an unknown element
// is ignored, and an element that is null or an empty list is absent.

import { anyFields, isObject, parsed } from '../../contracts/stored-fields.ts';
import { PolicyProblem, STATEMENT_FIELDS, type Json } from './document.ts';

export interface SpinifexDocument {
  readonly Version: unknown;
  readonly Statement: readonly Json[];
}

/** With the flags `iu`, a pattern folds case exactly as Go does. */
const ELEMENTS = ['Version', 'Statement', ...STATEMENT_FIELDS].map((name) => ({
  name,
  pattern: new RegExp(`^${name}$`, 'iu'),
}));
/** A string, and the colon that makes it a name. */
const STRING = /("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?/g;
/** Go merges repetitions of these elements. Of any other, it takes the last, as `JSON.parse` does. */
const MERGED: ReadonlySet<string> = new Set(['Statement', 'Condition']);

/** Throws PolicyProblem if the text is no policy, or if Go might read it differently. */
export function openSpinifexDocument(text: string): SpinifexDocument {
  if (parsed(anyFields, text) === undefined) throw new PolicyProblem('This policy contains invalid Json');
  let merged = 0;
  const respelled = text.replace(STRING, (whole, quoted: string, colon: string | undefined) => {
    if (colon === undefined) return whole;
    const written = JSON.parse(quoted) as string;
    const element = ELEMENTS.find(({ pattern }) => pattern.test(written))?.name;
    if (element === undefined) return whole;
    if (MERGED.has(element)) merged += 1;
    return `"${element}":`;
  });
  const { Version, Statement } = JSON.parse(respelled) as Json;
  const statements: unknown[] = Array.isArray(Statement) ? Statement : [Statement];
  if (!statements.every(isObject)) throw new PolicyProblem('Missing required field Statement');
  if (merged > 1 + statements.filter((statement) => 'Condition' in statement).length)
    throw new PolicyProblem('The policy repeats a Statement or a Condition element.');
  return { Version, Statement: statements.map(presentElements) };
}

/** Spinifex accepts an empty list as Principal, but the Go version cannot enforce that statement. */
function presentElements(statement: Json): Json {
  const isPresent = ([name, value]: readonly [string, unknown]): boolean =>
    Array.isArray(value) && name !== 'Principal' ? value.length > 0 : value !== null;
  return Object.fromEntries(
    Object.entries(statement).filter((element) => STATEMENT_FIELDS.has(element[0]) && isPresent(element)),
  );
}
