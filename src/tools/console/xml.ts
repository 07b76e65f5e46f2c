// Parses, edits and writes S3 XML documents.
//
// A document is an immutable tree of plain objects. Only `parseXml` needs a browser, so unit tests can run
// the code that reads and edits documents. A path such as `Rule/Status` names elements below a parent.

/** An element has either text or children. The documents that the console writes need no attributes. */
export interface Xml {
  readonly name: string;
  readonly text: string;
  readonly children: readonly Xml[];
}

export function xml(name: string, content: string | readonly Xml[] = ''): Xml {
  return typeof content === 'string'
    ? { name, text: content, children: [] }
    : { name, text: '', children: content };
}

interface TextPolicy {
  createHTML(text: string): string;
}

interface PolicyFactory {
  createPolicy(name: string, rules: TextPolicy): TextPolicy;
}

const RULES: TextPolicy = { createHTML: (text) => text };
/** Chromium asks for it before it parses anything, also XML that is never shown. */
const policy =
  (globalThis as { readonly trustedTypes?: PolicyFactory }).trustedTypes?.createPolicy('replies', RULES) ??
  RULES;

/** Returns as much as the browser could parse. */
export function parseXml(text: string): Xml {
  return treeOf(new DOMParser().parseFromString(policy.createHTML(text), 'application/xml').documentElement);
}

/** Throws unless the whole text is well-formed. Use it for documents that will be written back. */
export function parseStrictXml(text: string): Xml {
  const root = parseXml(text);
  if (hasParserError(root)) throw new Error('The document is not well-formed XML.');
  return root;
}

function treeOf(element: Element): Xml {
  const children = [...element.children].map(treeOf);
  return xml(element.localName, children.length === 0 ? element.textContent : children);
}

function hasParserError({ name, children }: Xml): boolean {
  return name === 'parsererror' || children.some(hasParserError);
}

export function elements(parent: Xml, path: string): readonly Xml[] {
  return path
    .split('/')
    .reduce<readonly Xml[]>(
      (found, name) => found.flatMap(({ children }) => children.filter((child) => child.name === name)),
      [parent],
    );
}

/** The text of the first element at the path; empty if there is none. */
export function textIn(parent: Xml, path: string): string {
  return elements(parent, path)[0]?.text ?? '';
}

/** Replaces the elements at the path. Missing ancestors are created, and emptied ones are removed. */
export function withElements(parent: Xml, path: string, replacements: readonly Xml[]): Xml {
  const [name = '', ...rest] = path.split('/');
  const { children } = parent;
  const index = children.findIndex((child) => child.name === name);
  if (index < 0 && replacements.length === 0) return parent;
  const at = index < 0 ? children.length : index;
  if (rest.length === 0)
    return xml(
      parent.name,
      children.filter((child) => child.name !== name).toSpliced(at, 0, ...replacements),
    );
  const edited = withElements(children[at] ?? xml(name), rest.join('/'), replacements);
  return xml(parent.name, children.toSpliced(at, 1, ...(edited.children.length === 0 ? [] : [edited])));
}

/** Replaces the elements at the path by one for each text that is not empty. */
export function withTexts(parent: Xml, path: string, ...texts: readonly string[]): Xml {
  const name = path.slice(path.lastIndexOf('/') + 1);
  const replacements = texts.filter((text) => text !== '').map((text) => xml(name, text));
  return withElements(parent, path, replacements);
}

export function xmlText({ name, text, children }: Xml): string {
  return `<${name}>${escaped(text)}${children.map(xmlText).join('')}</${name}>`;
}

/** Formats a document with one element on each line. */
export function indentedXml({ name, text, children }: Xml, indent = ''): string {
  if (children.length === 0)
    return text === '' ? `${indent}<${name}/>` : `${indent}<${name}>${escaped(text)}</${name}>`;
  const lines = children.map((child) => indentedXml(child, `${indent}  `));
  return [`${indent}<${name}>`, ...lines, `${indent}</${name}>`].join('\n');
}

function escaped(text: string): string {
  return text.replace(/[&<>\r]/g, (character) => `&#${character.charCodeAt(0)};`);
}
