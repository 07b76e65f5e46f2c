// Finds a name that occurs twice in one object of a JSON text. JSON.parse would keep only its last value.

import { instanceOf, undefinedOn } from './errors.ts';

const [QUOTE, BACKSLASH, COLON, OPENING, CLOSING] = [0x22, 0x5c, 0x3a, 0x7b, 0x7d];
const SHOWN_CHARACTERS_MAX = 128;

/** The first such name, quoted for a message. The syntax of the text is left to the parser. */
export function repeatedNameIn(json: string): string | undefined {
  const open: Set<string>[] = [];
  let [start, end] = [0, 0];
  for (let at = 0; at < json.length; at += 1) {
    const code = json.charCodeAt(at);
    if (code === QUOTE) {
      start = at;
      end = at = closingQuoteAfter(json, at);
    } else if (code === OPENING) open.push(new Set());
    else if (code === CLOSING) open.pop();
    else if (code === COLON && end > start) {
      const name = nameOf(json.slice(start, end + 1));
      if (open.at(-1)?.has(name) === true) return JSON.stringify(name.slice(0, SHOWN_CHARACTERS_MAX));
      open.at(-1)?.add(name);
      start = end;
    }
  }
  return undefined;
}

function closingQuoteAfter(json: string, start: number): number {
  let at = start + 1;
  while (at < json.length && json.charCodeAt(at) !== QUOTE) at += json.charCodeAt(at) === BACKSLASH ? 2 : 1;
  return at;
}

function nameOf(literal: string): string {
  if (!literal.includes('\\')) return literal.slice(1, -1);
  return undefinedOn(instanceOf(SyntaxError), () => JSON.parse(literal) as string) ?? literal;
}
