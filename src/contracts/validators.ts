// Validates messages of the NATS API against their schemas. This is the only module that uses ajv.
//
// Go's SDK structs send every field: an unset one as `null`, or as `""` if it is an enumeration. Both mean
// absent, so callers remove them first (`withoutAbsent`). Unknown members are rejected, and names are
// case-sensitive. A schema is compiled on first use (5 ms), because compiling all of them would add a second
// to startup. Validation stops at the first error, which bounds the cost of a hostile message.

import { Ajv2020, type ErrorObject, type ValidateFunction } from 'ajv/dist/2020.js';
import { isOperationName, operations, type OperationName } from './operations.ts';
import type { AnyShape, Members, Shape } from './shape.ts';
import { getOrCreate } from '../base/core/maps.ts';

// A test checks the schemas against the meta-schema, whose compilation would cost every process 0.1 s.
const ajv = new Ajv2020({
  strict: true,
  allErrors: false,
  verbose: true,
  meta: false,
  validateSchema: false,
});

const validators = new WeakMap<Shape<unknown>, ValidateFunction>();

/** What is wrong with the parameters of a request, naming the field; `undefined` when nothing is. */
export function validateRequest(operation: string, parameters: unknown): string | undefined {
  if (!isOperationName(operation)) return `unknown operation ${operation}`;
  return validate(operations[operation].request, parameters);
}

/** @internal The same for the result of a reply. Only tests validate replies. */
export function validateReply(operation: OperationName, result: unknown): string | undefined {
  return validate(operations[operation].reply, result);
}

/** What is wrong with a message of this shape. */
export function validate(shape: Shape<unknown>, message: unknown): string | undefined {
  return problemOf(validatorOf(shape), message);
}

function validatorOf(shape: Shape<unknown>): ValidateFunction {
  return getOrCreate(validators, shape, () => ajv.compile(shape.schema));
}

/**
 * Deeper than any valid message. Deeper values are left unchanged, because the schema rejects them anyway.
 */
const DEPTH_MAX = 8;

/** AWS's enumerations that are declared as text, so that their handlers can answer with S3's own errors. */
const TEXT_ENUMERATIONS: ReadonlySet<string> = new Set([
  'ACL',
  'LocationConstraint',
  'ObjectLockLegalHoldStatus',
  'ObjectLockMode',
  'Protocol',
  'RequestPayer',
  'ServerSideEncryption',
  'StorageClass',
]);

/**
 * Removes members that are null, and the empty enumerations of `shape`, all the way down; elements of arrays
 * stay. Returns the same object when there are none.
 */
export function withoutAbsent<T>(value: T, shape?: AnyShape): T {
  return hasNullOrEmpty(value, 0) ? (strip(value, shape, 0) as T) : value;
}

function hasNullOrEmpty(value: unknown, depth: number): boolean {
  if (typeof value !== 'object' || value === null) return value === null || value === '';
  if (depth > DEPTH_MAX) return false;
  for (const name in value)
    if (hasNullOrEmpty((value as Record<string, unknown>)[name], depth + 1)) return true;
  return false;
}

function strip(value: unknown, shape: AnyShape | undefined, depth: number): unknown {
  if (typeof value !== 'object' || value === null || depth > DEPTH_MAX) return value;
  if (!Array.isArray(value)) return stripMembers(value, shape?.parts.members, depth);
  const elements: unknown[] = value;
  const stripped = elements.map((element) => strip(element, shape?.parts.items, depth + 1));
  return stripped.some((element, index) => element !== elements[index]) ? stripped : value;
}

/** `members` is undefined for a dictionary, whose empty values stay. */
function stripMembers(value: object, members: Members | undefined, depth: number): object {
  const kept: [string, unknown][] = [];
  let changed = false;
  for (const [name, member] of Object.entries(value)) {
    const shape = members !== undefined && Object.hasOwn(members, name) ? members[name] : undefined;
    const isAbsent = member === null || (member === '' && members !== undefined && mayBeUnset(name, shape));
    const stripped = strip(member, shape, depth + 1);
    changed ||= isAbsent || stripped !== member;
    if (!isAbsent) kept.push([name, stripped]);
  }
  // `fromEntries` defines properties, so a member named `__proto__` stays data.
  return changed ? Object.fromEntries(kept) : value;
}

/** An unknown member counts as an enumeration, because every release of the SDK may add one. */
function mayBeUnset(name: string, shape: AnyShape | undefined): boolean {
  if (shape === undefined) return true;
  return !shape.needed && (shape.schema['enum'] !== undefined || TEXT_ENUMERATIONS.has(name));
}

function problemOf(validator: ValidateFunction, message: unknown): string | undefined {
  if (validator(message)) return undefined;
  const error = validator.errors?.[0];
  return error === undefined ? 'does not match its schema' : describe(error);
}

function describe(error: ErrorObject): string {
  const parameters = error.params as Readonly<Record<string, unknown>>;
  const place = placeOf(error.instancePath);
  if (error.propertyName !== undefined)
    return `${place} has a member that must not be named ${quote(error.propertyName)}`;
  switch (error.keyword) {
    case 'required':
      return missingField(place, String(parameters['missingProperty']), error.data);
    case 'additionalProperties':
      return unknownField(place, String(parameters['additionalProperty']), error);
    case 'enum':
      return `${place} must be one of ${(parameters['allowedValues'] as unknown[]).join(', ')}`;
    default:
      return place === '' ? 'must be a JSON object' : `${place} ${error.message ?? 'is invalid'}`;
  }
}

function missingField(place: string, name: string, holder: unknown): string {
  const given = sameNameInOtherCase(name, Object(holder) as object);
  const hint = given === undefined ? '' : ` (names are case-exact, got ${given})`;
  return `missing required field ${member(place, name)}${hint}`;
}

function unknownField(place: string, name: string, error: ErrorObject): string {
  const known = (error.parentSchema as { properties?: object } | undefined)?.properties;
  const meant = sameNameInOtherCase(name, known ?? {});
  const hint = meant === undefined ? '' : ` (names are case-exact: ${meant})`;
  return `unknown field ${member(place, name)}${hint}`;
}

function sameNameInOtherCase(name: string, members: object): string | undefined {
  return Object.keys(members).find((other) => other !== name && other.toLowerCase() === name.toLowerCase());
}

/** `/Delete/Objects/1` as `Delete.Objects[1]`. */
function placeOf(instancePath: string): string {
  const parts = instancePath.split('/').slice(1);
  return parts.reduce((place, part) => {
    const name = part.replaceAll('~1', '/').replaceAll('~0', '~');
    return /^\d+$/.test(name) ? `${place}[${name}]` : member(place, name);
  }, '');
}

const NAME_SHOWN_MAX = 100;

function member(place: string, name: string): string {
  const shown = name.slice(0, NAME_SHOWN_MAX);
  return place === '' ? shown : `${place}.${shown}`;
}

function quote(name: string): string {
  return JSON.stringify(name.slice(0, NAME_SHOWN_MAX));
}
