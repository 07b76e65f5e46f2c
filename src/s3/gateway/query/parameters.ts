// Reads the parameters of a query request, and converts them to the request of an operation.
//
// A structure is sent as `Name.Member`, and a list as `Name.member.1`, `Name.member.2` and so on.
// Source: https://smithy.io/2.0/aws/protocols/aws-query-protocol.html.
//
// Invariant: a parameter that the operation does not declare is refused. No message repeats a value, because
// it may be a token.

import { operations, type OperationName } from '../../../contracts/operations.ts';
import { S3Error, validationError } from '../../../contracts/s3-errors.ts';
import type { AnyShape, Members } from '../../../contracts/shape.ts';
import { decodedForm, textOfBytes } from '../../../base/core/text.ts';

const PARAMETERS_MAX = 256;
const NAME_SHOWN_MAX = 64;
/** These belong to the protocol or to a presigned URL. */
const NOT_OF_OPERATION = /^(?:Action|Version|X-Amz-.*)$/;

/** Decodes and merges forms whose characters stand for bytes. */
export function parseForms(...forms: readonly string[]): ReadonlyMap<string, string> {
  const pairs = forms.join('&').split('&', PARAMETERS_MAX + 1);
  if (pairs.length > PARAMETERS_MAX)
    throw validationError(`The request has more than ${PARAMETERS_MAX} parameters.`);
  const parameters = new Map<string, string>();
  for (const pair of pairs.filter((one) => one !== '')) {
    const equals = pair.includes('=') ? pair.indexOf('=') : pair.length;
    const [name, value] = [decoded(pair.slice(0, equals)), decoded(pair.slice(equals + 1))];
    if ((parameters.get(name) ?? value) !== value)
      throw validationError(`The parameter ${shown(name)} has two values.`);
    parameters.set(name, value);
  }
  return parameters;
}

function decoded(raw: string): string {
  try {
    return decodedForm(textOfBytes(raw));
  } catch (error) {
    throw new S3Error('ValidationError', 'The parameters are not percent-encoded UTF-8.', {}, error);
  }
}

/** The node validates the result against the operation's schema. */
export function requestOf(name: OperationName, parameters: ReadonlyMap<string, string>): object {
  const unread = new Map([...parameters].filter(([key]) => !NOT_OF_OPERATION.test(key)));
  const request = takeMembers(unread, '', operations[name].request.parts.members ?? {});
  const [unknown] = unread.keys();
  if (unknown === undefined) return request;
  throw validationError(
    `Predastore does not support the parameter ${shown(unknown)} of ${name}. Leave it out.`,
  );
}

function takeMembers(unread: Map<string, string>, prefix: string, members: Members): object {
  const entries = Object.entries(members).map(([name, shape]) => [name, take(unread, prefix + name, shape)]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined)) as object;
}

/** Removes a value from `unread`. Returns undefined if the request does not have it. */
function take(unread: Map<string, string>, name: string, { parts, schema }: AnyShape): unknown {
  if (parts.items !== undefined) return takeList(unread, name, parts.items);
  if (parts.members !== undefined) {
    const structure = takeMembers(unread, `${name}.`, parts.members);
    return Object.keys(structure).length === 0 ? undefined : structure;
  }
  const text = unread.get(name);
  unread.delete(name);
  return text === undefined ? undefined : scalarOf(text, schema['type']);
}

function takeList(unread: Map<string, string>, name: string, shape: AnyShape): unknown[] | undefined {
  // SDKs send an empty list as an empty value.
  if (unread.get(name) === '' && unread.delete(name)) return [];
  const items: unknown[] = [];
  for (;;) {
    const item = take(unread, `${name}.member.${items.length + 1}`, shape);
    if (item === undefined) return items.length === 0 ? undefined : items;
    items.push(item);
  }
}

/** A value that cannot be converted stays a string, so that schema validation rejects it by name. */
function scalarOf(text: string, type: unknown): string | number | boolean {
  if (type === 'integer' && /^-?\d{1,15}$/.test(text)) return Number(text);
  if (type === 'boolean' && (text === 'true' || text === 'false')) return text === 'true';
  return text;
}

/** A name from the client, shortened for a message. */
export function shown(name: string): string {
  return name.slice(0, NAME_SHOWN_MAX).replace(/[^\w.:-]/g, '?');
}
