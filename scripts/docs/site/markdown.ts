// Adapts a page to the site. Code spans, code blocks and comments stay as they are.

const VERBATIM = /^ *```.*\n[^]*?^ *```$|(?<!`)(`+)(?!`)[^]*?(?<!`)\1(?!`)|<!--[^]*?-->|\\./;
const LINK_TARGET = /\]\((?![a-z]+:)([^)\s#]+)/;
/** The manual has no HTML, so anything like a tag is a placeholder. An address in angle brackets is a link. */
const PLACEHOLDER_START = /<(?!https?:)/;
const PARTS = new RegExp(
  [VERBATIM, LINK_TARGET, PLACEHOLDER_START].map(({ source }) => source).join('|'),
  'gm',
);

/** Replaces the path of every relative link, and keeps `<placeholders>` from being read as HTML. */
export function adaptPage(text: string, newPathOf: (path: string) => string): string {
  return text.replace(PARTS, (part: string, _backticks: unknown, path: string | undefined) => {
    if (path !== undefined) return `](${newPathOf(path)}`;
    return part === '<' ? '&lt;' : part;
  });
}
