// Refuses a request that has a parameter in a header, as over HTTP. The node reads parameters only from the
// JSON document, so a write with the header `If-None-Match` would otherwise overwrite the object.
//
// Other headers pass, because libraries and proxies add their own. So does a header whose member the document
// has too.

import { getOrCreate } from '../../../base/core/maps.ts';
import type { OperationDescription } from '../../../contracts/operations.ts';
import { validationError } from '../../../contracts/s3-errors.ts';
import { NAME, type HeaderMap } from './envelope.ts';

/** A library may add these to describe the message itself. */
const OF_THE_MESSAGE: ReadonlySet<string> = new Set([
  'cache-control',
  'content-encoding',
  'content-language',
  'content-length',
  'content-type',
  'expires',
  ...Object.values(NAME),
]);
/** These are refused also by an operation that has no such condition. */
const CONDITIONS: ReadonlySet<string> = new Set([
  'if-match',
  'if-modified-since',
  'if-none-match',
  'if-unmodified-since',
]);
/** A member of one word, such as `Tagging`, may share its name with a header of the caller's own. */
const SEVERAL_WORDS = /[a-z][A-Z]/;

/** The members of a request by the header that stands for them, and by the prefix of such headers. */
interface Bindings {
  readonly names: ReadonlyMap<string, string>;
  readonly prefixes: readonly (readonly [prefix: string, member: string])[];
}

const bindings = new Map<OperationDescription, Bindings>();

export function refuseIgnoredHeaders(
  headers: HeaderMap,
  operation: OperationDescription,
  parameters: Readonly<Record<string, unknown>>,
): void {
  for (const [header, value] of headers) {
    if (OF_THE_MESSAGE.has(header) || value === '') continue;
    const { names, prefixes } = getOrCreate(bindings, operation, () => bindingsOf(operation));
    const member = names.get(header) ?? prefixes.find(([prefix]) => header.startsWith(prefix))?.[1];
    if (member === undefined ? !CONDITIONS.has(header) : parameters[member] !== undefined) continue;
    const remedy =
      member === undefined
        ? `${operation.name} has no such condition.`
        : `Send it as the member ${member} of the request.`;
    throw validationError(`Over NATS, the header ${header.slice(0, 100)} has no effect. ${remedy}`);
  }
}

function bindingsOf({ request }: OperationDescription): Bindings {
  const names = new Map<string, string>();
  const prefixes: [string, string][] = [];
  for (const [member, { place }] of Object.entries(request.parts.members ?? {})) {
    if (place.headers !== undefined) prefixes.push([place.headers, member]);
    if (place.header === undefined) continue;
    names.set(place.header, member);
    if (SEVERAL_WORDS.test(member)) names.set(member.toLowerCase(), member);
  }
  return { names, prefixes };
}
