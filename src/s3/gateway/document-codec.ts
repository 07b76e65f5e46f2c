// Converts between XML documents and the members of messages, using the element names in the declared shapes.
//
// A document that does not match AWS's schema is rejected as MalformedXML. The service does further
// validation.

import { operations, type OperationName, type RequestOf } from '../../contracts/operations.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import type { AnyShape, Members } from '../../contracts/shape.ts';
import { present } from '../../base/core/assert.ts';
import { isRefused, notImplemented } from './field-codec.ts';
import { tagsOf, XmlWriter, type Tags } from './xml-writer.ts';
import { malformed, type XmlElement } from './xml.ts';

type DocumentOf<Name extends OperationName, Member> = NonNullable<
  Member extends keyof RequestOf<Name> ? RequestOf<Name>[Member] : never
>;

/** The document of a request, as the declaration of its operation has it. `root` undefined: it is missing. */
export function readDeclared<Name extends OperationName, Member extends keyof RequestOf<Name> & string>(
  root: XmlElement | undefined,
  name: Name,
  member: Member,
): DocumentOf<Name, Member> {
  const shape = present(operations[name].request.parts.members?.[member], 'the member of a declaration');
  // It is read by the very shape that this type is inferred from.
  return readXml(root, (source) => readElement(source, shape)) as DocumentOf<Name, Member>;
}

/**
 * What `read` makes of a document. It has to read every element: an element that it overlooks is an error, or
 * a setting would be accepted and lost.
 */
export function readXml<T>(root: XmlElement | undefined, read: (root: XmlElement) => T): T {
  if (root === undefined) throw malformed();
  const result = read(root);
  const { overlooked } = root;
  if (overlooked === undefined) return result;
  throw new S3Error('MalformedXML', undefined, { fields: { Element: overlooked } });
}

/** What an element says of one thing. */
export function readElement(source: XmlElement, shape: AnyShape): unknown {
  const lacked = shape.place.lacking?.find((name) => source.children(name).length > 0);
  if (lacked !== undefined) throw notImplemented('Element', lacked);
  const { members } = shape.parts;
  if (members !== undefined) return readMembers(source, members);
  const { type } = shape.schema;
  if (type === 'boolean') return flagOf(source.text);
  if (type === 'integer') return integerOf(source.text, shape);
  return textOf(source.text, shape);
}

/** The members that are there; one that has to be and is not makes the document malformed. */
export function readMembers(source: XmlElement, members: Members): Record<string, unknown> {
  const read: Record<string, unknown> = {};
  for (const { name, shape } of layoutsOf(members)) {
    const value =
      shape.parts.items === undefined ? single(source, name, shape) : several(source, name, shape);
    if (value !== undefined) read[name] = value;
    else if (shape.needed) throw malformed();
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

/** Of a list that may be absent, absent and empty are the same. */
function several(source: XmlElement, name: string, shape: AnyShape): unknown[] | undefined {
  const { place, parts, needed } = shape;
  const holder = place.wrapped === true ? source.child(name) : source;
  if (holder === undefined || parts.items === undefined) return undefined;
  const { items } = parts;
  const read = holder.children(place.element ?? name).map((child) => readElement(child, items));
  return read.length === 0 && !needed && place.wrapped !== true ? undefined : read;
}

/** A choice may have white space around it, other text may mean it. */
function textOf(text: string, { schema, place }: AnyShape): string {
  const values = schema['enum'] as readonly string[] | undefined;
  if (values === undefined) return place.trimmed === true ? text.trim() : text;
  const chosen = text.trim();
  if (!values.includes(chosen)) throw malformed();
  return chosen;
}

function flagOf(text: string): boolean {
  const word = text.trim().toLowerCase();
  if (word !== 'true' && word !== 'false') throw malformed();
  return word === 'true';
}

function integerOf(text: string, { schema }: AnyShape): number {
  const word = text.trim();
  const value = Number(word);
  const fits = value >= Number(schema['minimum']) && value <= Number(schema['maximum']);
  if (!/^[+-]?\d+$/.test(word) || !fits) throw malformed();
  return value;
}

/** How a text is written that is the value of a member. */
export type Spelling = (member: string, text: string) => string;

/** Everything of a message that its document says; members that are absent say nothing. */
export function renderMembers(message: object, members: Members): string {
  const out = new XmlWriter();
  writeMembers(out, message, members);
  return out.written.toString();
}

/** The same into a writer. The store has checked its reply against these very shapes. */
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

function writeElement(out: XmlWriter, { tags, members }: Layout, value: unknown, spell?: Spelling): void {
  out.markup(tags.open);
  if (members === undefined) out.text(String(value));
  else writeMembers(out, value as object, members, spell);
  out.markup(tags.close);
}

/** How a member appears in a document. For a list, `tags` and `members` are those of each item. */
interface Layout {
  readonly name: string;
  readonly shape: AnyShape;
  readonly isList: boolean;
  readonly wrapper: Tags | undefined;
  readonly tags: Tags;
  readonly members: Members | undefined;
}

/** A page of a listing has a thousand entries. */
const known = new WeakMap<Members, readonly Layout[]>();

function layoutsOf(members: Members): readonly Layout[] {
  let layouts = known.get(members);
  if (layouts === undefined) {
    layouts = Object.entries(members).flatMap(([name, shape]) =>
      travelsElsewhere(shape) ? [] : layoutOf(name, shape),
    );
    known.set(members, layouts);
  }
  return layouts;
}

function layoutOf(name: string, shape: AnyShape): Layout {
  const { parts, place } = shape;
  return {
    name,
    shape,
    isList: parts.items !== undefined,
    wrapper: place.wrapped === true ? tagsOf(name) : undefined,
    tags: tagsOf(place.element ?? name),
    members: (parts.items ?? shape).parts.members,
  };
}

function travelsElsewhere({ place }: AnyShape): boolean {
  return place.header !== undefined || place.query !== undefined;
}
