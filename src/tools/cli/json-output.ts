// Formats the documents of `--json`. The forms that earlier releases printed stay the default, because
// scripts read them. PREDASTORE_JSON=2 selects one convention for all commands: a document is an object, its
// names are in snake_case, a node is the number `node`, and a failure is a document too.

/** The names below these are data of the user or of AWS, and are never changed. */
const VERBATIM = /policy|policies|trust|tags|metadata$|environment|claims/i;
const MIXED_CASE = /^(?=.*[a-z])(?=.*[A-Z])[A-Za-z0-9]+$/;

export function isUniformJson(): boolean {
  return process.env['PREDASTORE_JSON'] === '2';
}

export function jsonText(document: unknown, indent?: number): string {
  if (!isUniformJson()) return JSON.stringify(document, undefined, indent);
  const plain: unknown = JSON.parse(JSON.stringify(Array.isArray(document) ? { items: document } : document));
  return JSON.stringify(uniform(plain), undefined, indent);
}

function uniform(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(uniform);
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).map(([name, item]: [string, unknown]) => {
    if (name === 'node_id' && /^\d+$/.test(String(item))) return ['node', Number(item)] as const;
    return [snakeCase(name), VERBATIM.test(name) ? item : uniform(item)] as const;
  });
  return Object.fromEntries(entries);
}

function snakeCase(name: string): string {
  if (!MIXED_CASE.test(name)) return name;
  return name
    .replace('ETag', 'Etag')
    .replace(/(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])/g, '_')
    .toLowerCase();
}
