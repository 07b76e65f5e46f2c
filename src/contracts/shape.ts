// A schema builder for messages. A `Shape` holds a JSON Schema (draft 2020-12), the TypeScript type inferred
// from it, and the HTTP binding of each member (header, query parameter or XML element).
//
// The module uses no schema library, because those measured added at least 0.15 s to the start of every
// command.

export type JsonSchema = Readonly<Record<string, unknown>>;

/** The HTTP binding of a member. A member without one is an XML element with the member's name. */
export interface Place {
  readonly header?: string;
  /** The prefix of the headers that together form a dictionary. */
  readonly headers?: string;
  readonly query?: string;
  /** The member is the whole document, with this root. */
  readonly document?: string;
  /** The error for a request without that document. Default: MissingRequestBodyError. */
  readonly whenMissing?: 'MalformedXML';
  readonly limitBytes?: number;
  /** The element name, if it differs from the member's. For a list, the name of each item. */
  readonly element?: string;
  /** The items of the list are wrapped in an element that is named after the member. */
  readonly wrapped?: true;
  /** Surrounding white space is ignored. */
  readonly trimmed?: true;
  /** An empty element counts as absent. */
  readonly emptyIsNone?: true;
  /** An empty query parameter is passed on, because policies distinguish it from an absent one. */
  readonly keepsEmpty?: true;
  /** A value that is rejected as unsupported. With `true`, every value is. */
  readonly refused?: string | true;
  /** Child elements that AWS supports and this store rejects by name. */
  readonly lacking?: readonly string[];
}

/** What a shape is made of: the members of an object, or the items of a list. */
interface Parts {
  readonly members?: Members;
  readonly items?: AnyShape;
}

/** The schema of a member. `T` is its TypeScript type, and `Needed` is false if it is optional. */
export class Shape<T, Needed extends boolean = true> {
  readonly schema: JsonSchema;
  readonly parts: Parts;
  readonly needed: Needed;
  readonly place: Place;
  /** Exists only in the type system. */
  declare readonly fitting: T;

  constructor(schema: JsonSchema, parts: Parts, needed: Needed, place: Place = {}) {
    this.schema = schema;
    this.parts = parts;
    this.needed = needed;
    this.place = place;
  }

  optional(): Shape<T, false> {
    return new Shape<T, false>(this.schema, this.parts, false, this.place);
  }

  header(header: string): Shape<T, Needed> {
    return this.#at({ header });
  }

  headers(prefix: string): Shape<T, Needed> {
    return this.#at({ headers: prefix });
  }

  query(query: string): Shape<T, Needed> {
    return this.#at({ query });
  }

  document(root: string, more: Pick<Place, 'whenMissing' | 'limitBytes'> = {}): Shape<T, Needed> {
    return this.#at({ ...this.place, document: root, ...more });
  }

  /** Sets the element name. A list becomes one such element for each item, among the other members. */
  element(element: string): Shape<T, Needed> {
    return this.#at({ element });
  }

  /** Wraps a list in its own element, with this name for its items. */
  wrapping(element: string): Shape<T, Needed> {
    return this.#at({ element, wrapped: true });
  }

  /** Ignores surrounding white space in a document. */
  trimmed(): Shape<T, Needed> {
    return this.#at({ ...this.place, trimmed: true });
  }

  emptyIsNone(): Shape<T, Needed> {
    return this.#at({ ...this.place, emptyIsNone: true });
  }

  keepsEmpty(): Shape<T, Needed> {
    return this.#at({ ...this.place, keepsEmpty: true });
  }

  refused(refused: string | true = true): Shape<T, Needed> {
    return this.#at({ ...this.place, refused });
  }

  lacking(...lacking: readonly string[]): Shape<T, Needed> {
    return this.#at({ ...this.place, lacking });
  }

  #at(place: Place): Shape<T, Needed> {
    return new Shape<T, Needed>(this.schema, this.parts, this.needed, place);
  }
}

export type AnyShape = Shape<unknown, boolean>;
export type Members = Readonly<Record<string, AnyShape>>;

type Flat<T> = { [Name in keyof T]: T[Name] };
type NamesOf<M, Needed extends boolean> = {
  [Name in keyof M]: M[Name] extends Shape<unknown, Needed> ? Name : never;
}[keyof M];

/** The type of an object with these members. */
export type Fitting<M extends Members> = Flat<
  { -readonly [Name in NamesOf<M, true>]: M[Name]['fitting'] } & {
    -readonly [Name in NamesOf<M, false>]?: M[Name]['fitting'];
  }
>;

/** A minimum and a maximum, or only a maximum. */
type Bounds = number | readonly [least: number, most: number];

/** The largest number that messages carry in 32 bits. */
export const INT32_MAX = 0x7fffffff;
/** What HTTP headers can hold: no control characters but tabs. */
export const HEADER_TEXT = '^[^\\u0000-\\u0008\\u000a-\\u001f\\u007f]*$';

/** Text of bounded length, in UTF-16 units. */
export function text(length: Bounds, about?: string, pattern?: string): Shape<string> {
  const matching = pattern === undefined ? {} : { pattern };
  return shape({ type: 'string', ...described(about), ...bounded('Length', length), ...matching });
}

/** Bytes in base64, bounded by the length of their text. */
export function base64(length: number, about?: string): Shape<string> {
  return shape({ type: 'string', ...described(about), maxLength: length, contentEncoding: 'base64' });
}

export function oneOf<const Values extends readonly string[]>(
  values: Values,
  about?: string,
): Shape<Values[number]> {
  return shape({ type: 'string', ...described(about), enum: values });
}

export function integer(range: Bounds, about?: string): Shape<number> {
  const [minimum, maximum] = typeof range === 'number' ? [0, range] : range;
  return shape({ type: 'integer', ...described(about), minimum, maximum });
}

/** A count or a size, which has no limit of its own. */
export function counter(about: string): Shape<number> {
  return integer(Number.MAX_SAFE_INTEGER, about);
}

export function number(range: readonly [number, number], about?: string): Shape<number> {
  return shape({ type: 'number', ...described(about), minimum: range[0], maximum: range[1] });
}

export function flag(about?: string): Shape<boolean> {
  return shape({ type: 'boolean', ...described(about) });
}

export function list<T>(length: Bounds, items: Shape<T>, about?: string): Shape<T[]> {
  const schema = { type: 'array', ...described(about), ...bounded('Items', length), items: items.schema };
  return new Shape<T[]>(schema, { items }, true);
}

/** Names and values that the sender chooses. */
export function dictionary<T>(
  size: number,
  values: Shape<T>,
  { names, about }: { readonly names?: Shape<string>; readonly about?: string } = {},
): Shape<Record<string, T>> {
  const propertyNames = names === undefined ? {} : { propertyNames: names.schema };
  const content = { maxProperties: size, ...propertyNames, additionalProperties: values.schema };
  return shape({ type: 'object', ...described(about), ...content });
}

/** An object with these members and no others. */
export function object<M extends Members>(members: M, about?: string): Shape<Fitting<M>> {
  return new Shape<Fitting<M>>(objectSchema(members, about), { members }, true);
}

function objectSchema(members: Members, about: string | undefined): JsonSchema {
  const entries = Object.entries(members);
  const required = entries.filter(([, member]) => member.needed).map(([name]) => name);
  return {
    type: 'object',
    ...described(about),
    additionalProperties: false,
    ...(required.length === 0 ? {} : { required }),
    properties: Object.fromEntries(entries.map(([name, member]) => [name, member.schema])),
  };
}

function shape<T>(schema: JsonSchema): Shape<T> {
  return new Shape<T>(schema, {}, true);
}

function described(description: string | undefined): { readonly description?: string } {
  return description === undefined ? {} : { description };
}

function bounded(what: 'Length' | 'Items', range: Bounds): Readonly<Record<string, number>> {
  if (typeof range === 'number') return { [`max${what}`]: range };
  return { [`min${what}`]: range[0], [`max${what}`]: range[1] };
}
