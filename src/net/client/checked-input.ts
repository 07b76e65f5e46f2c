// Refuses the inputs and options of a call that would not reach the node as the caller wrote them. The node
// validates all that arrives, but it cannot notice what JSON has dropped or changed.

import type { OperationDescription } from '../../contracts/operations.ts';
import { validationError } from '../../contracts/s3-errors.ts';
import type { AnyShape } from '../../contracts/shape.ts';

/** Deeper than any valid request, so only a cycle reaches it. */
const DEPTH_MAX = 32;
const LONE_SURROGATE = /\p{Surrogate}/u;
/** NATS trims the value of a header, and refuses line breaks in it. */
const UNFIT_FOR_HEADER = /^\s|\s$|[\r\n\p{Surrogate}]/u;
const OPTION_NAMES: ReadonlyMap<string, string> = new Map([
  ['abortsignal', 'signal'],
  ['signal', 'signal'],
  ['idempotencykey', 'idempotencyKey'],
  ['requestid', 'requestId'],
]);

interface Problem {
  readonly place: string;
  readonly text: string;
}

/** UTF-8 has no form for half of a surrogate pair, and encoders write U+FFFD instead. */
export function isEncodable(text: string): boolean {
  return !LONE_SURROGATE.test(text);
}

/** The name of a value's type, for messages. */
export function kindOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1);
}

/** Does not look at the `Body` of an operation that takes one. */
export function requireSendable({ name, request, takesBody }: OperationDescription, input: unknown): void {
  if (kindOf(input) !== 'Object')
    throw validationError(`The input of ${name} must be an object, but its type is ${kindOf(input)}.`);
  const members = input as Readonly<Record<string, unknown>>;
  if (!takesBody && (members['Body'] ?? undefined) !== undefined)
    throw validationError(`${name} takes no Body. Remove it from the input.`);
  const problem = problemOfMembers(members, request, 0);
  if (problem !== undefined) throw validationError(`${problem.place.slice(1, 200)} ${problem.text}`);
}

function problemOf(value: unknown, shape: AnyShape | undefined, depth: number): Problem | undefined {
  if (typeof value === 'string')
    return isEncodable(value) ? undefined : here('has half of a surrogate pair, which UTF-8 cannot encode.');
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : here(`is ${value}.`);
  if (value === undefined || value === null || typeof value === 'boolean') return undefined;
  if (depth > DEPTH_MAX) return here('contains itself.');
  return problemOfObject(value, shape, depth);
}

function problemOfObject(value: unknown, shape: AnyShape | undefined, depth: number): Problem | undefined {
  if (Array.isArray(value)) return problemOfItems(value, shape?.parts.items, depth);
  const kind = kindOf(value);
  const { toJSON } = value as { readonly toJSON?: (this: unknown) => unknown };
  if (typeof toJSON === 'function') {
    const json = toJSON.call(value) ?? undefined;
    return json === undefined ? here(`is an invalid ${kind}.`) : problemOf(json, shape, depth + 1);
  }
  if (kind === 'Object') return problemOfMembers(value as Record<string, unknown>, shape, depth);
  return here(`has the type ${kind}, which JSON cannot carry. Use a plain object, array, string or number.`);
}

function problemOfItems(items: unknown[], shape: AnyShape | undefined, depth: number): Problem | undefined {
  for (const [index, item] of items.entries()) {
    const problem = problemOf(item, shape, depth + 1);
    if (problem !== undefined) return { place: `[${index}]${problem.place}`, text: problem.text };
  }
  return undefined;
}

function problemOfMembers(
  value: Readonly<Record<string, unknown>>,
  shape: AnyShape | undefined,
  depth: number,
): Problem | undefined {
  const members = shape?.parts.members;
  for (const name of Object.keys(value)) {
    if (depth === 0 && name === 'Body') continue;
    const problem = problemOf(name, undefined, 0) ?? problemOf(value[name], members?.[name], depth + 1);
    if (problem !== undefined) return { place: `.${name}${problem.place}`, text: problem.text };
  }
  const inherited = inheritedMemberOf(value, members);
  if (inherited === undefined) return undefined;
  return { place: `.${inherited}`, text: 'is inherited, and JSON omits it. Copy it into a plain object.' };
}

function inheritedMemberOf(
  value: Readonly<Record<string, unknown>>,
  members: object | undefined,
): string | undefined {
  const prototype = Object.getPrototypeOf(value) as object | null;
  if (prototype === null || Object.getPrototypeOf(prototype) === null) return undefined;
  return Object.keys(members ?? prototype).find(
    (name) => name !== 'Body' && !Object.hasOwn(value, name) && value[name] !== undefined,
  );
}

function here(text: string): Problem {
  return { place: '', text };
}

/**
 * Refuses an option that was meant to have an effect, and would have none. Other unknown names pass, because
 * a program may hand its own options on.
 */
export function requireUsableOptions({ request }: OperationDescription, options: object): void {
  for (const [name, value] of Object.entries(options) as [string, unknown][]) {
    if (value === undefined || (value === null && name === 'requestId')) continue;
    const meant = OPTION_NAMES.get(name.toLowerCase());
    if (meant === undefined && Object.hasOwn(request.parts.members ?? {}, name))
      throw validationError(`${name} is no option. Put it into the input, which is the first argument.`);
    if (meant !== undefined && meant !== name)
      throw validationError(`The option ${name} is called ${meant}.`);
    if (meant !== undefined) requireUsableOption(name, value);
  }
}

function requireUsableOption(name: string, value: unknown): void {
  if (name === 'signal') {
    if (typeof (value as Partial<AbortSignal> | null)?.addEventListener === 'function') return;
    throw validationError('The option signal must be an AbortSignal, such as `controller.signal`.');
  }
  if (typeof value !== 'string' || UNFIT_FOR_HEADER.test(value))
    throw validationError(`The option ${name} must be one line of text, without spaces at its ends.`);
}
