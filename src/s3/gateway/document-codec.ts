// Converts between XML documents and the members of messages, using the element names in the declared shapes.
//
// A document that does not match AWS's schema is rejected as MalformedXML. The service does further
// validation.

import { operations, type OperationName, type RequestOf } from '../../contracts/operations.ts';
import { malformedXml } from '../../contracts/s3-errors.ts';
import type { AnyShape, Members } from '../../contracts/shape.ts';
import { present } from '../../base/core/assert.ts';
import { getOrCreate } from '../../base/core/maps.ts';
import { isRefused, notImplemented } from './field-codec.ts';
import { sendableMetadata } from './header-text.ts';
import { tagsOf, XmlWriter, type Tags } from './xml-writer.ts';
import { FOREIGN_TO_XML, leaf, type XmlElement } from './xml.ts';

type DocumentOf<Name extends OperationName, Member> = NonNullable<
  Member extends keyof RequestOf<Name> ? RequestOf<Name>[Member] : never
>;

/**
 * Reads the request document according to the operation's declaration. `root` is undefined if there is none.
 */
export function readDeclared<Name extends OperationName, Member extends keyof RequestOf<Name> & string>(
  root: XmlElement | undefined,
  name: Name,
  member: Member,
): DocumentOf<Name, Member> {
  const shape = present(operations[name].request.parts.members?.[member], 'the member of a declaration');
  // The cast is safe because the type is inferred from the shape that reads the document.
  return readXml(root, (source) => readElement(source, shape)) as DocumentOf<Name, Member>;
}

/**
 * Runs `read` on a document. An element, text or attribute that it does not read is an error, because a
 * setting would otherwise be accepted and lost.
 */
export function readXml<T>(root: XmlElement | undefined, read: (root: XmlElement) => T): T {
  if (root === undefined) throw malformedXml('Send the document as the body.');
  const result = read(root);
  const { overlooked } = root;
  if (overlooked === undefined) return result;
  throw malformedXml(overlooked.remedy, overlooked.element);
}

/** Reads the value of one element according to its shape. */
export function readElement(source: XmlElement, shape: AnyShape): unknown {
  const lacked = shape.place.lacking?.find((name) => source.children(name).length > 0);
  if (lacked !== undefined) throw notImplemented('Element', lacked);
  const { members } = shape.parts;
  if (members !== undefined) return readMembers(source, members);
  const { type } = shape.schema;
  if (type === 'boolean') return flagOf(source);
  if (type === 'integer') return integerOf(source, shape);
  return textOf(source, shape);
}

/** Reads the members that are present. A missing required member makes the document malformed. */
export function readMembers(source: XmlElement, members: Members): Record<string, unknown> {
  const read: Record<string, unknown> = {};
  for (const { name, shape } of layoutsOf(members)) {
    const value =
      shape.parts.items === undefined ? single(source, name, shape) : several(source, name, shape);
    if (value !== undefined) read[name] = value;
    else if (shape.needed)
      throw malformedXml(
        `Add ${shape.place.wrapped === true ? name : (shape.place.element ?? name)} to ${source.name}.`,
      );
  }
  return read;
}

function single(source: XmlElement, name: string, shape: AnyShape): unknown {
  const own = shape.place.element ?? name;
  const child = source.child(own);
  const value = child && readElement(child, shape);
  if (value === '' && shape.place.emptyIsNone === true) return undefined;
  if (isRefused(value, shape)) throw notImplemented('Element', own);
  return value;
}

/** An empty optional list is treated as absent. */
function several(source: XmlElement, name: string, shape: AnyShape): unknown[] | undefined {
  const { place, parts, needed } = shape;
  const holder = place.wrapped === true ? source.child(name) : source;
  if (holder === undefined || parts.items === undefined) return undefined;
  const { items } = parts;
  const read = holder.children(place.element ?? name).map((child) => readElement(child, items));
  return read.length === 0 && !needed && place.wrapped !== true ? undefined : read;
}

/** White space around an enum value is ignored. In other text it may be significant. */
function textOf({ name, text }: XmlElement, { schema, place }: AnyShape): string {
  const values = schema['enum'] as readonly string[] | undefined;
  if (values === undefined) return place.trimmed === true ? text.trim() : text;
  const chosen = text.trim();
  if (!values.includes(chosen)) throw malformedXml(`${name} must be ${values.join(' or ')}.`);
  return chosen;
}

function flagOf({ name, text }: XmlElement): boolean {
  const word = text.trim().toLowerCase();
  if (word !== 'true' && word !== 'false') throw malformedXml(`${name} must be true or false.`);
  return word === 'true';
}

function integerOf({ name, text }: XmlElement, { schema }: AnyShape): number {
  const word = text.trim();
  const value = Number(word);
  const [least, most] = [Number(schema['minimum']), Number(schema['maximum'])];
  const fits = value >= least && value <= most;
  if (!/^[+-]?\d+$/.test(word) || !fits)
    throw malformedXml(`${name} must be an integer from ${least} to ${most}.`);
  return value;
}

/** Encodes the text value of a member. */
export type Spelling = (member: string, text: string) => string;

/** Renders the members of a message that belong in its document, omitting absent ones. */
export function renderMembers(message: object, members: Members): string {
  const out = new XmlWriter();
  writeMembers(out, message, members);
  return out.written.toString();
}

/** Like `renderMembers`, but into a writer. The store has validated its reply against the same shapes. */
export function writeMembers(out: XmlWriter, message: object, members: Members, spell?: Spelling): void {
  for (const layout of layoutsOf(members)) {
    const { name, wrapper } = layout;
    const value = (message as Readonly<Record<string, unknown>>)[name];
    if (value === undefined) continue;
    if (!layout.isList) {
      writeElement(out, layout, spell && typeof value === 'string' ? spell(name, value) : value, spell);
      continue;
    }
    if (wrapper !== undefined) out.markup(wrapper.open);
    for (const item of value as readonly unknown[]) writeElement(out, layout, item, spell);
    if (wrapper !== undefined) out.markup(wrapper.close);
  }
}

function writeElement(
  out: XmlWriter,
  { tags, members, isDictionary }: Layout,
  value: unknown,
  spell?: Spelling,
): void {
  out.markup(tags.open);
  if (members !== undefined) writeMembers(out, value as object, members, spell);
  else if (isDictionary) writeDictionary(out, value as Readonly<Record<string, string>>);
  else out.text(String(value));
  out.markup(tags.close);
}

const ELEMENT_NAME = /^[A-Za-z][\w.-]*$/;

/** Writes an element for each name. What XML cannot carry would make the whole document unreadable. */
function writeDictionary(out: XmlWriter, dictionary: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(dictionary))
    if (ELEMENT_NAME.test(name))
      out.rendered(leaf(name, FOREIGN_TO_XML.test(text) ? sendableMetadata(text) : text));
}

/** How a member appears in a document. For a list, `tags` and `members` are those of each item. */
interface Layout {
  readonly name: string;
  readonly shape: AnyShape;
  readonly isList: boolean;
  readonly isDictionary: boolean;
  readonly wrapper: Tags | undefined;
  readonly tags: Tags;
  readonly members: Members | undefined;
}

/** Layouts are cached because a page of a listing has a thousand entries. */
const known = new WeakMap<Members, readonly Layout[]>();

function layoutsOf(members: Members): readonly Layout[] {
  return getOrCreate(known, members, () =>
    Object.entries(members).flatMap(([name, shape]) =>
      travelsElsewhere(shape) ? [] : layoutOf(name, shape),
    ),
  );
}

function layoutOf(name: string, shape: AnyShape): Layout {
  const { parts, place } = shape;
  return {
    name,
    shape,
    isList: parts.items !== undefined,
    isDictionary: typeof shape.schema['additionalProperties'] === 'object',
    wrapper: place.wrapped === true ? tagsOf(name) : undefined,
    tags: tagsOf(place.element ?? name),
    members: (parts.items ?? shape).parts.members,
  };
}

function travelsElsewhere({ place }: AnyShape): boolean {
  return place.header !== undefined || place.query !== undefined;
}
