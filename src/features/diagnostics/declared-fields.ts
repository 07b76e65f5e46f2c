// Copies the fields of a document that are declared, and leaves out all others.

/** Returns what may be shown of a value, or undefined. */
export type Filter = (value: unknown) => unknown;

/**
 * Filters an object, or each object of a list. `names` are separated by white space, and each names a scalar
 * or a list of scalars. A field with an object needs a filter in `nested`, so that no field inside it passes
 * without a declaration.
 */
export function fields(names: string, nested: Readonly<Record<string, Filter>> = {}): Filter {
  const filters = new Map<string, Filter>([
    ...(names.match(/\S+/g) ?? []).map((name) => [name, scalars] as const),
    ...Object.entries(nested),
  ]);
  const filter: Filter = (value) => {
    if (Array.isArray(value)) return value.map(filter);
    if (!isObject(value)) return undefined;
    const entries = Object.entries(value).map(([name, item]) => [name, filters.get(name)?.(item)] as const);
    return Object.fromEntries(entries.filter(([, item]) => item !== undefined));
  };
  return filter;
}

/** The scheme, host and port of a URL. Many receivers authenticate with a token in the path or the query. */
export function urlOrigin(value: unknown): string | undefined {
  return typeof value === 'string' && URL.canParse(value) ? new URL(value).origin : undefined;
}

function scalars(value: unknown): unknown {
  return [value].flat().some(isObject) ? undefined : value;
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}
