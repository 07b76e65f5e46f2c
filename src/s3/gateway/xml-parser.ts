// Parses the XML of S3: elements, attributes, text, comments and processing instructions. Document types and
// CDATA are refused, and namespace prefixes are dropped.
//
// It is not a library's, because it has to stop at the first element beyond a limit and take its input in
// slices. The library that it replaces held the event loop for 600 ms on a legal list of 10,000 parts.

import { DOCUMENT_DEPTH_MAX, type DocumentLimits } from '../../contracts/document-limits.ts';
import { malformedXml, type S3Error } from '../../contracts/s3-errors.ts';
import { FOREIGN_TO_XML, NOT_SPACE, XmlElement, type UnusedPart } from './xml.ts';

type Limits = Pick<DocumentLimits, 'nodes' | 'children'>;

const NAME = '[A-Za-z_:\\u00c0-\\uffff][\\w:.\\u00b7-\\uffff-]{0,255}';
const SPACE = '[ \\t\\n]';
const TAG_NAME = new RegExp(NAME, 'y');
const ATTRIBUTE = new RegExp(`${SPACE}+(${NAME})${SPACE}*=${SPACE}*(?:"([^"<]*)"|'([^'<]*)')`, 'y');
const TAG_END = new RegExp(`${SPACE}*/?>`, 'y');
/**
 * The attributes that serializers add: namespaces, which Go writes as `_xmlns:` when it repeats them, and
 * those of XML Schema, under any prefix.
 */
const SCHEMA_ATTRIBUTE = /^(xmlns|_?xmlns:.+|.+:(type|nil|schemaLocation|noNamespaceSchemaLocation))$/;
const INVALID_TAG = 'Correct the syntax of the tags, and write a less-than sign in text as &lt;.';
const ATTRIBUTES_MAX = 16;
/**
 * The maximum length of a text or comment, and so of a slice. It fits a key of 16,384 escaped characters,
 * which has its own error.
 */
export const TEXT_LENGTH_MAX = 128 * 1024;
const [SLASH, GREATER, BANG, QUESTION] = [0x2f, 0x3e, 0x21, 0x3f];

export class XmlParser {
  /** The elements whose text has references, which take time to decode. */
  readonly escaped: XmlElement[] = [];
  readonly #limits: Limits;
  /** The elements that are open, and their names with prefixes. */
  readonly #open: XmlElement[] = [];
  readonly #openNames: string[] = [];
  #root: XmlElement | undefined;
  #nodes = 0;
  #lastItemName = '';
  /** The start of a comment that a later slice must close. */
  #unclosed = '';

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  /** The name of the root's latest child, with its prefix. */
  get lastItemName(): string {
    return this.#lastItemName;
  }

  /** Parses a slice that ends before a `<` or at the end of the document. */
  push(slice: string): void {
    if (FOREIGN_TO_XML.test(slice)) throw malformedXml('Remove the control characters.');
    if (this.#unclosed.length > TEXT_LENGTH_MAX) throw tooLarge('has a comment that is too long');
    const text = this.#unclosed + (slice.includes('\r') ? slice.replace(/\r\n?/g, '\n') : slice);
    this.#unclosed = '';
    let at = 0;
    for (let start = text.indexOf('<'); start >= 0; start = text.indexOf('<', at)) {
      if (start > at) this.#characters(text.slice(at, start));
      at = this.#markup(text, start);
      if (at >= 0) continue;
      this.#unclosed = text.slice(start);
      return;
    }
    if (at < text.length) this.#characters(text.slice(at));
  }

  /** Parses the last slice. Returns the root, or undefined if there was only white space. */
  finish(slice: string, rootName: string, otherName = rootName): XmlElement | undefined {
    this.push(slice);
    if (this.#unclosed !== '' || this.#open.length > 0)
      throw malformedXml('Close every element and comment.');
    if (this.#nodes > 0 && this.#root?.name !== rootName && this.#root?.name !== otherName)
      throw malformedXml(`The root element must be ${rootName}.`);
    return this.#root;
  }

  /** Returns where the markup at `start` ends, or -1 if a later slice may end it. */
  #markup(text: string, start: number): number {
    switch (text.charCodeAt(start + 1)) {
      case SLASH:
        return this.#endTag(text, start + 2);
      case QUESTION:
        return this.#skip(text, start + 2, '?>');
      case BANG:
        if (!text.startsWith('<!--', start))
          throw malformedXml('Remove DOCTYPE, and replace CDATA with escaped text.');
        return this.#skip(text, start + 4, '-->');
      default:
        return this.#startTag(text, start + 1);
    }
  }

  #skip(text: string, from: number, terminator: string): number {
    this.#count();
    const end = text.indexOf(terminator, from);
    return end < 0 ? end : end + terminator.length;
  }

  #startTag(text: string, from: number): number {
    const nameEnd = endOf(TAG_NAME, text, from);
    const name = text.slice(from, nameEnd);
    const element = new XmlElement(localName(name));
    this.#add(element);
    if (this.#open.length === 1) this.#lastItemName = name;
    const end =
      text.charCodeAt(nameEnd) === GREATER
        ? nameEnd + 1
        : endOf(TAG_END, text, this.#attributes(text, nameEnd, element));
    if (text.charCodeAt(end - 2) !== SLASH) {
      this.#open.push(element);
      this.#openNames.push(name);
    }
    return end;
  }

  #attributes(text: string, from: number, element: XmlElement): number {
    const names: string[] = [];
    for (let at = from; ; at = ATTRIBUTE.lastIndex) {
      ATTRIBUTE.lastIndex = at;
      const [, name, double, single] = ATTRIBUTE.exec(text) ?? [];
      if (name === undefined) return at;
      if (names.includes(name) || names.push(name) > ATTRIBUTES_MAX)
        throw malformedXml(`Give ${element.name} at most ${ATTRIBUTES_MAX} attributes, each once.`);
      this.#count();
      this.#attribute(element, name, double ?? single ?? '');
    }
  }

  #attribute(element: XmlElement, name: string, value: string): void {
    if (element.name === 'Grantee' && localName(name) === 'type') element.type = value;
    // MinIO's SDK for Java names the class of a list.
    else if (!SCHEMA_ATTRIBUTE.test(name) && !(name === 'class' && value.startsWith('java.'))) {
      const remedy = `Remove the attribute ${name} of ${element.name}. Write a value as the text of its element.`;
      this.#noteStray({ element: element.name, remedy });
    }
  }

  /** The parser refuses no such part itself, because it also reads the replies of other servers. */
  #noteStray(part: UnusedPart | undefined): void {
    if (this.#root !== undefined) this.#root.stray ??= part;
  }

  #endTag(text: string, from: number): number {
    const name = this.#openNames.pop();
    if (name === undefined || !text.startsWith(name, from))
      throw malformedXml('Each end tag must match its start tag.');
    const element = this.#open.pop();
    if (element?.isEscaped === true) this.escaped.push(element);
    else if (element?.content[0] !== undefined) this.#noteStray(element.unreadText);
    const nameEnd = from + name.length;
    const end = text.charCodeAt(nameEnd) === GREATER ? nameEnd + 1 : endOf(TAG_END, text, nameEnd);
    if (text.charCodeAt(end - 2) === SLASH) throw malformedXml(INVALID_TAG);
    return end;
  }

  #add(element: XmlElement): void {
    this.#count();
    const parent = this.#open.at(-1);
    if (parent === undefined) {
      if (this.#root !== undefined) throw malformedXml('Send only one root element.');
      this.#root = element;
    } else if (parent.append(element) > this.#limits.children) throw tooLarge('has too many elements');
    if (this.#open.length >= DOCUMENT_DEPTH_MAX) throw tooLarge('is nested too deeply');
  }

  #characters(text: string): void {
    const element = this.#open.at(-1);
    if (element !== undefined) element.appendText(text);
    else if (NOT_SPACE.test(text)) throw malformedXml('Remove the text outside the root element.');
  }

  #count(): void {
    this.#nodes += 1;
    if (this.#nodes > this.#limits.nodes) throw tooLarge('has too many elements');
  }
}

/** Parses a document that is small, or that comes from a server that the operator chose. */
export function parseXml(text: string, rootName: string): XmlElement {
  const parser = new XmlParser({ nodes: Infinity, children: Infinity });
  const root = parser.finish(text.charCodeAt(0) === 0xfeff ? text.slice(1) : text, rootName);
  if (root === undefined) throw malformedXml(`The root element must be ${rootName}.`);
  return root;
}

export function tooLarge(problem: string): S3Error {
  return malformedXml(`The document ${problem}.`);
}

/** Where the match of a sticky pattern at `from` ends. */
function endOf(pattern: RegExp, text: string, from: number): number {
  pattern.lastIndex = from;
  if (!pattern.test(text)) throw malformedXml(INVALID_TAG);
  return pattern.lastIndex;
}

function localName(name: string): string {
  return name.slice(name.indexOf(':') + 1);
}
