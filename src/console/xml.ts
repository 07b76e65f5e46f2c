// Parses S3 XML documents, and builds them with their text escaped.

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

export function parseXml(text: string): Element {
  return new DOMParser().parseFromString(policy.createHTML(text), 'application/xml').documentElement;
}

/** Elements of this name directly below. */
export function elements(parent: Element, name: string): readonly Element[] {
  return [...parent.children].filter((child) => child.localName === name);
}

/** The text of an element directly below; empty when there is none. */
export function textIn(parent: Element, name: string): string {
  return elements(parent, name)[0]?.textContent ?? '';
}

/** `<name>content</name>`, where content is text or elements made by this function. */
export function xml(name: string, content: string | readonly Xml[]): Xml {
  const inner = typeof content === 'string' ? escaped(content) : content.map(({ text }) => text).join('');
  return { text: `<${name}>${inner}</${name}>` };
}

export interface Xml {
  readonly text: string;
}

function escaped(text: string): string {
  return text.replace(/[&<>"'\r]/g, (character) => `&#${character.charCodeAt(0)};`);
}

/** Indented, for people. */
export function prettyXml(text: string): string {
  const root = parseXml(text);
  return root.localName === 'parsererror' ? text : lines(root, '').join('\n');
}

function lines(element: Element, indent: string): readonly string[] {
  const name = element.localName;
  const content = [...element.children].flatMap((child) => lines(child, `${indent}  `));
  if (content.length > 0) return [`${indent}<${name}>`, ...content, `${indent}</${name}>`];
  const text = element.textContent;
  return [text === '' ? `${indent}<${name}/>` : `${indent}<${name}>${escaped(text)}</${name}>`];
}
