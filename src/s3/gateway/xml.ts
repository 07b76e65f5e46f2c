// The elements of a parsed XML document (xml-parser.ts), and the functions that write one.
//
// The five predefined entities and character references are decoded here. Writing escapes control characters
// in keys, too.

import { malformedXml } from '../../contracts/s3-errors.ts';

export const XML_DECLARATION = '<?xml version="1.0" encoding="UTF-8"?>\n';
export const S3_NAMESPACE = 'http://s3.amazonaws.com/doc/2006-03-01/';

const PREDEFINED: ReadonlyMap<string, string> = new Map([
  ['amp', '&'],
  ['lt', '<'],
  ['gt', '>'],
  ['quot', '"'],
  ['apos', "'"],
]);

/** Characters that XML 1.0 does not have, written out or as a reference. */
// eslint-disable-next-line no-control-regex -- control characters are what has to be found
export const FOREIGN_TO_XML = /[\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff\p{Surrogate}]/u;

export const NOT_SPACE = /[^ \t\n\r]/;

/** A part of a document that has no effect. */
export interface UnusedPart {
  readonly element: string;
  readonly remedy: string;
}

/**
 * One element of a parsed document: its text, and its children in order by name. It knows which of them were
 * read.
 */
export class XmlElement {
  /** Without its namespace prefix. */
  readonly name: string;
  /** The only attribute that S3 uses: `xsi:type` of a grantee. */
  type: string | undefined;
  /** In the root: the first attribute or text of the document that no reader could use. */
  stray: UnusedPart | undefined;
  #children: XmlElement[] | undefined;
  #rawText = '';
  #text: string | undefined;
  #isTextRead = false;
  #use: 'unread' | 'read' | 'ignored' = 'unread';

  constructor(name: string) {
    this.name = name;
  }

  /** For the parser. Returns the number of children. */
  append(child: XmlElement): number {
    return (this.#children ??= []).push(child);
  }

  /** For the parser: text whose references are not decoded yet. */
  appendText(rawText: string): void {
    if (this.#children === undefined || NOT_SPACE.test(rawText)) this.#rawText += rawText;
  }

  /** The children, without marking them as read. */
  get content(): readonly XmlElement[] {
    return this.#children ?? NONE;
  }

  /** Returns the children that it has removed. */
  remove(matches: (child: XmlElement) => boolean): readonly XmlElement[] {
    const removed = this.content.filter(matches);
    const kept = this.content.filter((child) => !matches(child));
    this.#children = kept.length === 0 ? undefined : kept;
    return removed;
  }

  get isEscaped(): boolean {
    return this.#children === undefined && this.#rawText.includes('&');
  }

  /** The text of an element without children. */
  get text(): string {
    if (this.#children !== undefined) throw malformedXml(`${this.name} must hold text, not elements.`);
    this.#isTextRead = true;
    return this.peekText();
  }

  /** The text, without marking it as read. */
  peekText(): string {
    return (this.#text ??= decodeReferences(this.#rawText));
  }

  /** The element's own text, if it is more than white space and was not read. */
  get unreadText(): UnusedPart | undefined {
    if (this.#isTextRead || !NOT_SPACE.test(this.#rawText) || !NOT_SPACE.test(this.peekText()))
      return undefined;
    const remedy = `${this.name} must hold elements, not text. Put the text into its element, or remove it.`;
    return { element: this.name, remedy };
  }

  children(name: string): readonly XmlElement[] {
    const found = this.#children?.filter((child) => child.name === name) ?? [];
    for (const child of found) child.#use = 'read';
    return found;
  }

  /** The one child of a name; a second one makes the document malformed. */
  child(name: string): XmlElement | undefined {
    let found: XmlElement | undefined;
    for (const child of this.#children ?? NONE) {
      if (child.name !== name) continue;
      if (found !== undefined) throw malformedXml(`Send only one ${name} in ${this.name}.`);
      child.#use = 'read';
      found = child;
    }
    return found;
  }

  /** Lets the named children have content that is not read. */
  leaveOut(...names: readonly string[]): void {
    for (const child of this.#children ?? NONE) if (names.includes(child.name)) child.#use = 'ignored';
  }

  /** The first part in this element that was not read. */
  get overlooked(): UnusedPart | undefined {
    for (const child of this.#children ?? NONE) {
      if (child.#use === 'unread')
        return { element: child.name, remedy: `Remove ${child.name}, or correct its name or its place.` };
      const inside = child.#use === 'read' ? child.overlooked : undefined;
      if (inside !== undefined) return inside;
    }
    return this.stray ?? this.unreadText;
  }
}

const NONE: readonly XmlElement[] = [];

function decodeReferences(text: string): string {
  if (!text.includes('&')) return text;
  return text.replace(/&([^;&]{0,10};?)/g, (_whole, body: string) => {
    if (!body.endsWith(';')) throw malformedXml('Write an ampersand as &amp;.');
    const name = body.slice(0, -1);
    const predefined = PREDEFINED.get(name);
    if (predefined !== undefined) return predefined;
    const hex = /^#x([0-9a-fA-F]{1,6})$/.exec(name);
    const decimal = /^#([0-9]{1,7})$/.exec(name);
    const code = hex?.[1] === undefined ? Number(decimal?.[1] ?? Number.NaN) : parseInt(hex[1], 16);
    const character = code <= 0x10ffff ? String.fromCodePoint(code) : '\0';
    if (FOREIGN_TO_XML.test(character))
      throw malformedXml('Remove the reference to an unknown entity or a control character.');
    return character;
  });
}

// eslint-disable-next-line no-control-regex -- control characters are what has to be found
const CONTROL = /[\u0000-\u0008\u000b-\u001f\ufffe\uffff]/g;
const SPECIAL = new RegExp(`[&<>"]|${CONTROL.source}`);

/** Also escapes control characters. XML 1.0 forbids that, but AWS returns such keys this way. */
export function escapeXml(text: string): string {
  if (!SPECIAL.test(text)) return text;
  // Replacing by a fixed string is several times faster than by a callback.
  return text
    .replace(/&/g, '&amp;')
    .replace(/</g, '&lt;')
    .replace(/>/g, '&gt;')
    .replace(/"/g, '&quot;')
    .replace(CONTROL, (character) => `&#x${character.charCodeAt(0).toString(16).toUpperCase()};`);
}

/** `<name>text</name>`, or nothing when there is no value. */
export function leaf(name: string, value: string | number | boolean | undefined): string {
  if (value === undefined) return '';
  return `<${name}>${typeof value === 'string' ? escapeXml(value) : String(value)}</${name}>`;
}

/** Wraps rendered content in an element. */
export function element(name: string, ...content: readonly string[]): string {
  return `<${name}>${content.join('')}</${name}>`;
}

/** A whole document; S3's namespace on its root. */
export function document(root: string, ...content: readonly string[]): string {
  return `${documentStart(root)}${content.join('')}</${root}>`;
}

/** The XML declaration and the opening tag of the root. */
export function documentStart(root: string): string {
  return `${XML_DECLARATION}<${root} xmlns="${S3_NAMESPACE}">`;
}
