// Formats help text in two columns: a flag or command, and its description.

const INDENT = '  ';

/** One entry; words that reach into the second column have a line of their own. */
export function helpEntry(words: string, texts: readonly string[], column: number): string {
  const head = `${INDENT}${words}`;
  const lines = texts.map((text) => ' '.repeat(column) + text);
  const fits = head.length + INDENT.length <= column;
  const [first, ...rest] = lines;
  if (fits && first !== undefined) return [head + first.slice(head.length), ...rest].join('\n');
  return [head, ...lines].join('\n');
}
